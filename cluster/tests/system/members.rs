//! Membership changes under load: nodes are added, removed and replaced while the cluster sells.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use rowlock_testing::{Process, run};
use serde_json::Value;

use crate::support::playground::{Playground, free_ports};
use crate::support::sale::{Calls, Sale};
use crate::support::shop::text;
use crate::support::start_node;

/// Starts a node with the two commands that `rowctl node add` prints, unchanged but for the data folder.
fn start_added(expected: &Value, data: &Path) -> Process {
    let token = text(expected, "/token").replacen("rowctl", env!("CARGO_BIN_EXE_rowctl"), 1);
    run(Command::new("sh").args(["-c", &token]).current_dir(data.parent().unwrap())).exits(0);
    let flags = text(expected, "/start").strip_prefix("rowlock-node --data /var/lib/rowlock/node ");
    start_node(flags.unwrap(), data)
}

fn ids(cluster: &Playground) -> Vec<u64> {
    let nodes = cluster.json("node list");
    nodes.as_array().unwrap().iter().map(|node| node["id"].as_u64().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p10_nodes_come_and_go_and_are_lost_while_tickets_are_sold() {
    let cluster = Playground::start("--apis 0 --shards 4");
    let fourth = format!("127.0.0.1:{}", free_ports());
    let sale = Sale::start(cluster.client().await, 8, Duration::ZERO).await;

    // Steps that would cost a majority are refused, with what to do instead.
    cluster.run("node drain 1").exits(1).notes("add one first");
    cluster.run("node remove 1 --yes").exits(1).notes("rowctl node drain 1");
    cluster.run("node replace 2 --yes").exits(1).notes("is up");

    let expected = cluster.json(&format!("node add {fourth}"));
    assert_eq!(expected["node"], 4);
    assert_eq!(
        cluster.json(&format!("node add {fourth}")),
        expected,
        "asked again, it changes nothing"
    );
    let _fourth = start_added(&expected, &cluster.dir.join("four"));
    cluster.json("group list --wait");
    cluster.json("node drain 1");
    cluster.json("node remove 1 --yes");
    cluster.json("node remove 1 --yes");
    assert_eq!(ids(&cluster), [2, 3, 4]);

    // Node 1 is not needed any more, and node 3 is lost with its disk.
    cluster.kill(1);
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.data.join("node-3")).unwrap();
    let expected = cluster.json("node replace 3 --yes");
    assert_eq!((&expected["node"], &expected["addr"]), (&5.into(), &cluster.addr(3).into()));
    let _fifth = start_added(&expected, &cluster.dir.join("five"));
    let shards = cluster.json("group list --wait");
    for shard in shards.as_array().unwrap() {
        let mut nodes: Vec<u64> =
            shard["nodes"].as_array().unwrap().iter().map(|node| node.as_u64().unwrap()).collect();
        nodes.sort_unstable();
        assert_eq!(nodes, [2, 4, 5], "{shard}");
    }

    let Calls { held, unknown } = sale.finish().await;
    assert!(unknown * 100 <= held.len(), "{unknown} of {}", held.len());
    assert_eq!(cluster.json("verify")["ok"], true);
}

/// Returns a cluster of five replicas whose members were never changed, and that has lost nodes 4 and 5.
fn five_without_two() -> Playground {
    let cluster = Playground::start("--apis 0 --shards 1 --nodes 5 --replicas 5");
    cluster.retry("verify");
    cluster.kill(4);
    cluster.kill(5);
    cluster
}

#[test]
fn p10_majority_replaces_two_lost_nodes_as_its_first_change() {
    let cluster = five_without_two();

    let mut new_nodes = Vec::new();
    for lost in [4, 5] {
        cluster.retry(&format!("node replace {lost} --yes"));
        let expected = cluster.json(&format!("node replace {lost} {} --yes", cluster.addr(lost)));
        new_nodes.push(start_added(&expected, &cluster.dir.join(format!("for-{lost}"))));
    }

    cluster.retry("shard list --wait");
    assert_eq!(ids(&cluster), [1, 2, 3, 6, 7]);
    cluster.retry("verify");
}

#[test]
fn p10_majority_adds_drains_and_removes_nodes_while_two_are_lost() {
    let cluster = five_without_two();
    let add = format!("node add 127.0.0.1:{}", free_ports());

    cluster.retry(&add);
    let _sixth = start_added(&cluster.json(&add), &cluster.dir.join("six"));
    cluster.retry("node drain 4");
    cluster.retry("node remove 4 --yes");

    assert_eq!(ids(&cluster), [1, 2, 3, 5, 6]);
}
