//! The raise to the minimum cluster version: by hand, by a restore, and by a take-over.

use std::path::Path;

use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, EventId, UserId};
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::upgrade::desk_ends;
use rowlock_proto::v1;
use rowlock_testing::{Process, ports};
use serde_json::Value;

use crate::support::playground::connect;
use crate::support::sale::make_events;
use crate::support::{Rowctl, require_servers, start_node};

const RAISE: &str = "upgrade finalize --minimum";
const AT_VERSION_1: &str = "--bootstrap --initial-cluster-version 1";

/// Nodes without TLS, each of which has a replica of both shards.
struct Cluster {
    rowctl: Rowctl,
    addr: String,
    nodes: Vec<Process>,
}

impl Cluster {
    /// The cluster's id consists of `digit`.
    fn start(dir: &Path, digit: &str, count: u16, flags: &str) -> Self {
        require_servers();
        let port = ports::reserve(count);
        let addr = |node: u16| format!("127.0.0.1:{}", port + node - 1);
        let peers: Vec<_> = (1..=count).map(|node| format!("{node}={}", addr(node))).collect();

        let start = |node: u16| {
            let flags = format!(
                "--cluster {} --node {node} --listen {} --peers {} --shards 2 --replicas {count} {flags}",
                digit.repeat(32),
                addr(node),
                peers.join(",")
            );
            start_node(&flags, &dir.join(format!("{digit}-{node}")))
        };
        let nodes = (1..=count).map(start).collect();
        Self { rowctl: Rowctl::at(dir, &addr(1)), addr: addr(1), nodes }
    }

    async fn event(&self) -> EventId {
        make_events(&connect(self.addr.clone(), None).await, 1, 10).await[0]
    }

    async fn hold(&self, event: EventId, seat: u32) -> BookingId {
        let client = connect(self.addr.clone(), None).await;
        client.hold(event, &[seat], UserId(7), request_key()).await.unwrap().value.id
    }

    /// Returns the output of `upgrade status`, which exits with 1 while a node is down.
    fn status(&self) -> Value {
        self.rowctl.run("upgrade status --output json").json()
    }

    fn versions(&self) -> Vec<u64> {
        let status = self.status();
        let shards = status["shards"].as_array().unwrap().iter();
        shards.map(|shard| shard["cluster_version"].as_u64().unwrap()).collect()
    }
}

#[tokio::test]
async fn old_cluster_is_diagnosed_and_backed_up_and_then_raised_with_a_node_down() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path(), "a", 3, AT_VERSION_1);
    cluster.rowctl.retry("status");
    cluster.hold(cluster.event().await, 0).await;

    let status = cluster.status();
    assert_eq!(status["stage"], "ready");
    assert_eq!((&status["below_minimum"], &status["can_go_back"]), (&true.into(), &true.into()));
    let fault = cluster.rowctl.await_diagnosis(Some("below-minimum-version"));
    assert!(fault["steps"][0]["run"].as_str().unwrap().contains(RAISE), "{fault}");
    for command in ["verify", "backup create kept --add", "backup archive kept --once"] {
        cluster.rowctl.json(command);
    }

    drop(cluster.nodes.pop());
    cluster.rowctl.run("upgrade finalize --yes").exits(1).notes("node 3 does not answer");
    assert_eq!(cluster.versions(), [1, 1]);
    cluster.rowctl.run(RAISE).exits(0).says("Cluster version 4 is in force in all shards");
    assert_eq!(cluster.versions(), [4, 4]);
    assert_eq!(cluster.rowctl.json(RAISE)["below_minimum"], false);
}

#[test]
fn cluster_without_a_majority_is_left_as_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path(), "a", 2, AT_VERSION_1);
    cluster.rowctl.retry("status");

    drop(cluster.nodes.pop());
    cluster.rowctl.run(RAISE).exits(1);
    assert_eq!(cluster.versions(), [1, 1]);
}

#[tokio::test]
async fn raise_that_was_interrupted_between_two_shards_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path(), "a", 1, AT_VERSION_1);
    cluster.rowctl.retry("status");
    let client = connect(cluster.addr.clone(), None).await;
    desk_ends::begin(&client).await.unwrap();
    let mut node = admin::node(&cluster.addr).await.unwrap();
    node.raise_version(v1::RaiseVersionRequest { shard: 0, version: 4 }).await.unwrap();
    assert_eq!(cluster.versions(), [4, 1]);

    let raised = cluster.rowctl.json(RAISE);
    assert_eq!((&raised["cluster_version"], &raised["can_go_back"]), (&4.into(), &true.into()));
    assert!(!desk_ends::is_due(&client).await.unwrap());
}

#[tokio::test]
async fn restore_of_an_old_backup_issues_no_lost_reference_again_and_finishes_its_raise() {
    let dir = tempfile::tempdir().unwrap();
    let old = Cluster::start(dir.path(), "a", 1, AT_VERSION_1);
    let event = old.event().await;
    old.rowctl.json("backup create kept --add");
    let lost = old.hold(event, 0).await;
    drop(old);

    let new = Cluster::start(dir.path(), "b", 1, "");
    new.rowctl.json("backup restore kept");
    assert_eq!(new.versions(), [4, 4]);
    new.rowctl.run("backup restore kept").exits(1).notes("has this backup already");

    // This is the state after a restore that broke off during the copy of the desks' ends.
    let client = connect(new.addr.clone(), None).await;
    desk_ends::begin(&client).await.unwrap();
    new.rowctl.json("backup restore kept");
    assert!(!desk_ends::is_due(&client).await.unwrap());

    let reference = new.hold(event, 0).await.reference().to_string();
    assert_ne!(reference, lost.reference().to_string());
}

#[tokio::test]
async fn take_over_raises_the_new_cluster_and_leaves_the_sealed_one_as_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let old = Cluster::start(dir.path(), "a", 1, "--bootstrap --initial-cluster-version 3");
    let event = old.event().await;
    old.rowctl.json("backup create kept --add");
    old.rowctl.json("backup archive kept --once");
    old.rowctl.json("backup seal kept --no-standby --yes");
    old.rowctl.run(RAISE).exits(1).notes("nothing was changed: it is sealed");

    let new = Cluster::start(dir.path(), "b", 1, "");
    new.rowctl.json("backup restore kept --take-over");
    assert_eq!((old.versions(), new.versions()), (vec![3, 3], vec![4, 4]));
    new.hold(event, 0).await;
}
