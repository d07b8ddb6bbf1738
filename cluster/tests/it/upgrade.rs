//! `rowctl upgrade` on playgrounds that begin at an old cluster version.

use std::path::Path;
use std::time::Duration;

use rowlock_client::types::ShardId;
use rowlock_client::user_lists::CONSUMER;
use rowlock_client::{Client, Error};
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::support::playground::Playground;
use crate::support::rowctl;

fn formats(data: &Path) -> [Value; 3] {
    [1, 2, 3].map(|node| {
        let file = std::fs::read(data.join(format!("node-{node}/node.json"))).unwrap();
        serde_json::from_slice::<Value>(&file).unwrap()["format"].clone()
    })
}

#[test]
fn old_playground_is_raised_to_the_minimum_and_finalised_only_with_all_nodes_up() {
    let cluster = Playground::start("--apis 0 --initial-cluster-version 1");
    let data = &cluster.data;
    cluster.json("playground stop");

    // No command was ever applied, and still the shards are not taken for new ones.
    cluster.up("--apis 0").exits(0).notes("rowctl upgrade finalize");
    let status = cluster.json("upgrade status");
    assert_eq!((&status["stage"], &status["cluster_version"]), (&"ready".into(), &4.into()));
    assert_eq!((&status["can_go_back"], &status["below_minimum"]), (&true.into(), &false.into()));
    rowlock_proto::name_commit!();
    assert_eq!(cluster.json("status")["nodes"][0]["version"], rowlock_proto::build::VERSION);
    assert!(rowctl(&["--version"]).stdout.contains(rowlock_proto::build::commit()));

    cluster.kill(3);
    cluster.run("upgrade finalize").exits(1).notes("node 3 does not answer");
    assert_eq!(formats(data), [4, 4, 4]);

    cluster.json("playground restart-node --node 3");
    cluster.retry("status");
    cluster.run("upgrade finalize").exits(1).notes("add --yes");
    cluster.run("upgrade finalize --yes").exits(0).notes("There is no way back");
    assert_eq!(formats(data), [5, 5, 5]);
    assert_eq!(cluster.json("upgrade finalize")["stage"], "finalized");
    assert_eq!(cluster.json("status")["shards"][0]["cluster_version"], 5);
    assert_eq!(cluster.json("verify")["ok"], true);
    let logs = [1, 2, 3].map(|node| cluster.log(node));
    let is_audit =
        |line: &str| line.contains("RaiseVersion") && line.contains("operator/playground");
    assert!(logs.concat().lines().any(is_audit));
}

/// The name under which an API server of the previous release asks for leases.
const PREVIOUS_HOLDER: &str = "api-4711-0123456789abcdef-v4";

/// Asks for a lease as an API server does. The connection ends with the runtime.
fn connect_earlier_api_server(cluster: &Playground) -> (Runtime, Client) {
    let runtime = Runtime::new().unwrap();
    let client = runtime.block_on(cluster.client());
    let answer = runtime.block_on(client.lease_consumer(
        ShardId(0),
        CONSUMER,
        PREVIOUS_HOLDER,
        Duration::from_secs(20),
    ));
    assert!(matches!(answer, Ok(_) | Err(Error::Refused(_))), "{answer:?}");
    (runtime, client)
}

#[test]
fn finalize_is_refused_until_an_earlier_api_server_is_gone() {
    let cluster = Playground::start("--nodes 1 --shards 1 --initial-cluster-version 4");
    let previous = connect_earlier_api_server(&cluster);
    cluster.run("upgrade finalize").exits(1).notes("the API server at 127.0.0.1 (pid 4711)");
    let status = cluster.json("upgrade finalize --minimum");
    assert_eq!((&status["stage"], &status["cluster_version"]), (&"upgrading".into(), &4.into()));

    drop(previous);
    cluster.retry("upgrade finalize --yes");

    let _started_again = connect_earlier_api_server(&cluster);
    cluster.await_diagnosis(Some("api-server-outdated"));
}
