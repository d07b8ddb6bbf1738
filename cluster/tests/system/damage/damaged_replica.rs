//! "A damaged replica" of docs/operate/disasters.md, on three nodes without a spare one, while tickets are sold.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rowlock_client::types::ShardId;
use rowlock_testing::{eventually, until};
use serde_json::Value;

use crate::support::playground::Playground;
use crate::support::sale::Sale;

/// Flips a byte in the middle of a node's largest write-ahead log, and returns that log.
pub(super) fn flip_a_byte(data: &Path, node: u64) -> PathBuf {
    let files = fs::read_dir(data.join(format!("node-{node}/store"))).unwrap();
    let logs = files.map(|file| file.unwrap().path());
    let logs = logs.filter(|path| path.extension().is_some_and(|end| end == "log"));
    let path = logs.max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();

    let file = OpenOptions::new().read(true).write(true).open(&path).unwrap();
    let length = eventually(|| file.metadata().unwrap().len(), |length| *length > 0);
    let mut byte = [0];
    file.read_exact_at(&mut byte, length / 2).unwrap();
    file.write_all_at(&[!byte[0]], length / 2).unwrap();
    path
}

/// Flips a byte in the log of a running node, and returns the fault that `rowctl doctor` reports for it.
///
/// If the byte is near the end that the node last saw, the node notices the change at once, saves the log's writes from
/// memory, and deletes the file. No damage is left then, so the next log is damaged instead.
fn damage_running_node(cluster: &Playground, node: u64) -> Value {
    let mut damaged_log = flip_a_byte(&cluster.data, node);
    let first_fault = || {
        if !damaged_log.exists() {
            damaged_log = flip_a_byte(&cluster.data, node);
        }
        cluster.first_fault()
    };
    eventually(first_fault, |fault| fault["kind"] == "replica-damaged")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_flipped_byte_is_found_and_repaired_in_a_running_and_in_a_stopped_node() {
    let cluster = Playground::start("--apis 0 --shards 2");
    let data = &cluster.data;
    let (client, shard) = (cluster.client().await, ShardId(0));
    let lagging = client.register_consumer(shard, "lagging", None).await.unwrap().value.position;
    let sale = Sale::start(client.clone(), 4, Duration::from_millis(25)).await;

    // The alarm names the command.
    let cause = damage_running_node(&cluster, 2);
    assert_eq!(cause["nodes"], serde_json::json!([2]));
    assert_eq!(cause["steps"][0]["run"], format!("rowctl node repair 2 --data {}", data.display()));
    let found = cluster.run("verify").exits(1).text();
    assert!(found.contains("node 2: replica-damaged: the store is damaged"), "{found}");
    assert!(found.contains("rowctl node repair 2") && !found.contains("node 1: "), "{found}");
    assert!(cluster.log(2).contains("rowctl node repair 2"));
    eventually(|| cluster.json("node list"), |nodes| nodes[1]["leads"] == 0);
    cluster.run("node repair 1 --force").exits(1).says("node 2 is damaged too");
    // A second run follows the repair that the first one has begun.
    assert_eq!(cluster.json("node repair 2 --no-wait")["outcome"], "begun");
    let outcome = &cluster.json("node repair 2")["outcome"];
    assert!(outcome == "repaired" || outcome == "not-damaged", "{outcome}");
    assert_eq!(cluster.json("node repair 2")["outcome"], "not-damaged");
    assert_eq!(cluster.log(2).matches("setting it aside").count(), 1);

    // The repaired node is needed for a majority from here on.
    cluster.kill(3);
    flip_a_byte(data, 3);
    until("the node refuses to start", async || {
        cluster.run("playground restart-node --node 3");
        cluster
            .log(3)
            .contains("is damaged. Don't delete any of its files. Run `rowctl node repair 3`")
    })
    .await;
    assert_eq!(cluster.json("node repair 3")["outcome"], "repaired");

    // No founding replica is left after this.
    cluster.kill(1);
    fs::remove_dir_all(data.join("node-1")).unwrap();
    assert_eq!(cluster.json("node repair 1")["outcome"], "repaired");

    sale.finish().await;
    // The new replicas have the changes that the consumer has yet to read.
    let unread = cluster.client().await.watch(shard, lagging).next().await;
    assert!(unread.is_ok(), "{unread:?}");
    client.unregister_consumer(shard, "lagging").await.unwrap();
    assert_eq!(cluster.json("verify")["ok"], true);
    cluster.await_diagnosis(None);
}

#[test]
fn p10_node_that_runs_on_a_wiped_disk_is_repaired_by_leaders_of_several_shards() {
    let cluster = Playground::start("--apis 0 --shards 6");
    cluster.kill(3);
    fs::remove_dir_all(cluster.data.join("node-3")).unwrap();
    cluster.run("playground restart-node --node 3");
    assert_eq!(cluster.json("node repair 3")["outcome"], "repaired");
}
