//! Zones, rebalancing and the rebuilding of dead nodes, with real processes.

use std::collections::BTreeSet;
use std::path::Path;

use rowlock_client::types::{BookingId, EventId, UserId};
use rowlock_client::{Client, key};
use rowlock_cluster_admin as admin;
use rowlock_proto::v1;
use rowlock_testing::{Process, eventually, logged, ports};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::sale::{make_events, stored_bookings};
use crate::support::{Rowctl, require_servers, start_node};

fn numbers(list: &Value) -> Vec<u64> {
    list.as_array().unwrap().iter().map(|it| it.as_u64().unwrap()).collect()
}

/// Returns one field of each item.
fn each(list: &Value, field: &str) -> Value {
    list.as_array().unwrap().iter().map(|it| it[field].clone()).collect()
}

/// Returns the result of a command, whatever its exit code. It is null if there is none.
fn shown(line: &str, cluster: &Rowctl) -> Value {
    serde_json::from_str(&cluster.run(&format!("{line} --output json")).stdout).unwrap_or_default()
}

async fn hold_in_all(client: &Client, events: &[EventId], seat: u32) -> Vec<BookingId> {
    let mut held = Vec::new();
    for &event in events {
        let booking = client.hold(event, &[seat], UserId(7), key::request_key()).await;
        held.push(booking.unwrap().value.id);
    }
    held
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p10_every_shard_sells_after_a_rebalance_and_the_loss_of_a_whole_zone() {
    let cluster = Playground::start("--nodes 6 --zones a,a,b,b,c,c --apis 0");
    let zones_of = |shard: &Value| -> BTreeSet<u64> {
        numbers(&shard["nodes"]).iter().map(|node| (node - 1) / 2).collect()
    };
    let is_spread =
        |shards: &Value| shards.as_array().unwrap().iter().all(|it| zones_of(it).len() == 3);
    let shards = cluster.json("group list --wait");
    assert!(is_spread(&shards), "{shards}");
    let buyers = cluster.client().await;
    let events = make_events(&buyers, 96, 4).await;
    let used: BTreeSet<_> = events.iter().map(|event| buyers.shard_of(event.slot())).collect();
    assert_eq!(used.len(), 6);
    let mut held = hold_in_all(&buyers, &events, 0).await;

    // An operator puts two replicas of shard 0 into one zone.
    let nodes = numbers(&shards[0]["wanted"]);
    let (from, to) = (nodes[2].to_string(), (((nodes[1] - 1) ^ 1) + 1).to_string());
    cluster.run(&format!("group move 0 --from {from} --to {to}")).notes("warning: zone");
    assert_eq!(cluster.await_diagnosis(Some("zone-majority"))["shards"], json!([0]));
    let before = each(&cluster.json("group list --wait"), "wanted");
    let planned = cluster.json("cluster rebalance --dry-run");
    let kinds = each(&planned["moves"], "kind");
    assert_eq!(kinds.as_array().unwrap().iter().filter(|it| *it == "replica").count(), 1);
    assert_eq!(each(&cluster.json("group list --wait"), "wanted"), before);
    // This transfer lasts, so only the rebalance can undo it.
    let follower = shards[1]["wanted"][1].to_string();
    cluster.retry(&format!("group transfer-leader 1 --to {follower}"));
    let made = cluster.json("cluster rebalance");
    assert_eq!(each(&made["nodes"], "replicas"), json!([3, 3, 3, 3, 3, 3]));
    assert!(is_spread(&cluster.json("group list --wait")));
    let balance = || {
        let leads = each(&cluster.json("node list"), "leads");
        let moves = cluster.json("cluster rebalance --dry-run")["moves"].clone();
        json!({"leads": leads, "moves": moves})
    };
    eventually(balance, |it| *it == json!({"leads": [1, 1, 1, 1, 1, 1], "moves": []}));

    cluster.kill(1);
    cluster.kill(2);
    held.extend(hold_in_all(&buyers, &events, 1).await);
    let stored = stored_bookings(&buyers, &events).await;
    assert_eq!(stored, held.into_iter().collect());
    let zones = json!(["a", "a", "b", "b", "c", "c"]);
    assert_eq!(each(&shown("status", &cluster)["nodes"], "zone"), zones);
    assert_eq!(each(&shown("node list", &cluster), "zone"), zones);
    let planned = cluster.json("cluster rebalance --dry-run");
    assert_eq!(planned["down"], json!([1, 2]));
    assert!(!planned["moves"].to_string().contains("replica"), "{planned}");
}

/// The first nodes of a cluster, which are started by hand.
pub(crate) struct Founders<'a> {
    pub(crate) dir: &'a Path,
    pub(crate) port: u16,
    pub(crate) nodes: u16,
    pub(crate) flags: &'static str,
}

impl Founders<'_> {
    fn addr(&self, node: u16) -> String {
        format!("127.0.0.1:{}", self.port + node - 1)
    }

    fn endpoints(&self) -> String {
        (1..=self.nodes).map(|node| self.addr(node)).collect::<Vec<_>>().join(",")
    }

    pub(crate) fn rowctl(&self) -> Rowctl {
        Rowctl::at(self.dir, &self.endpoints())
    }

    fn start(&self, node: u16, zone: &str) -> Process {
        self.start_with(node, &format!("--shards 2 --zone={zone}"))
    }

    pub(crate) fn start_with(&self, node: u16, more: &str) -> Process {
        let peers: Vec<_> = (1..=self.nodes).map(|it| format!("{it}={}", self.addr(it))).collect();
        let flags = format!(
            "--cluster {} --node {node} --listen {} --peers {} --bootstrap {more} {}",
            "c".repeat(32),
            self.addr(node),
            peers.join(","),
            self.flags,
        );
        start_node(&flags, &self.dir.join(format!("node-{node}")))
    }
}

/// Waits until all replicas are in their places, and the nodes have this many each.
fn await_replicas(cluster: &Rowctl, expected: &Value) {
    let has = |nodes: &Value, field| nodes.is_array() && each(nodes, field) == *expected;
    eventually(|| shown("node list", cluster), |it| has(it, "replicas") && has(it, "wanted"));
}

#[tokio::test]
async fn p10_new_and_dead_nodes_get_and_lose_their_replicas_without_a_command() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let (port, flags) = (ports::reserve(5), "--rebuild-after-seconds 2");
    let founders = Founders { dir: dir.path(), port, nodes: 4, flags };
    let endpoints = founders.endpoints();
    let cluster = founders.rowctl();
    let start = |(node, zone)| founders.start(node, zone);
    let [_first, second, third, _fourth] = [(1, "a"), (2, "c"), (3, "c"), (4, "b")].map(start);
    await_replicas(&cluster, &json!([2, 1, 1, 2]));

    drop(third);
    await_replicas(&cluster, &json!([2, 2, 0, 2]));
    assert_eq!(shown("node list", &cluster)[2]["dead"], true);
    let _third = start((3, "c"));
    await_replicas(&cluster, &json!([2, 1, 1, 2]));

    // Node 2 began shard 1, and must not do so again on an empty disk.
    drop(second);
    await_replicas(&cluster, &json!([2, 0, 2, 2]));
    std::fs::remove_dir_all(dir.path().join("node-2")).unwrap();
    let _second = start((2, "c"));
    logged(&dir.path().join("node-2.log"), &["the shard already exists"]);
    await_replicas(&cluster, &json!([2, 1, 1, 2]));
    let mut first = admin::diagnosis(&founders.addr(1)).await.unwrap();
    let metrics = first.metrics(v1::MetricsRequest {}).await.unwrap().into_inner().text;
    assert!(metrics.contains("rowlock_zone_info{zone=\"a\"} 1"), "{metrics}");

    let addr = founders.addr(5);
    assert_eq!(shown(&format!("node add {addr}"), &cluster)["node"], 5);
    assert_eq!(shown("node list", &cluster)[4]["wanted"], 0, "its zone is not known yet");
    let flags = format!(
        "--cluster {} --node 5 --listen {addr} --join {endpoints} --zone a",
        "c".repeat(32)
    );
    let _fifth = start_node(&flags, &dir.path().join("node-5"));
    await_replicas(&cluster, &json!([1, 1, 1, 2, 1]));
    eventually(|| shown("verify", &cluster), |verified| verified["ok"] == true);
}
