//! One cluster sells: a restore refuses beside the old cluster, and that seals itself if it returns.

use std::fs;
use std::path::Path;

use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_proto::v1;
use rowlock_testing::until;
use serde_json::json;

use crate::backups::lineage::Cluster;
use crate::support::playground::{Playground, connect};
use crate::support::sale::make_events;

/// Returns false if the cluster is sealed, and otherwise puts an event on sale.
async fn takes_writes(client: &Client) -> bool {
    // Making an event would wait for the end of the seal.
    let mut is_sealed = false;
    until("a leader", async || match client.unregister_consumer(ShardId(0), "probe").await {
        Ok(_) => true,
        Err(error) => {
            is_sealed = error.to_string().contains("sealed");
            is_sealed
        }
    })
    .await;

    if !is_sealed {
        make_events(client, 1, 10).await;
    }
    !is_sealed
}

async fn sells(cluster: &Cluster) -> bool {
    takes_writes(&connect(cluster.addr.clone(), None).await).await
}

/// Returns the cluster `aaaa…`, which has a backup in `all`, and the empty `bbbb…`.
async fn old_and_new(dir: &Path) -> (Cluster, Cluster) {
    let (old, new) = (Cluster::bootstrap(dir, "a"), Cluster::start(dir, "b", ""));
    old.add_events(1).await;
    old.back_up();
    (old, new)
}

/// Returns an old cluster that has come back after its restore, and has not read the location yet.
async fn replaced(dir: &Path) -> (Cluster, Cluster) {
    let (mut old, new) = old_and_new(dir).await;
    old.stop();
    new.json("backup restore all");
    old.restart();
    (old, new)
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_restore_is_refused_while_the_old_cluster_answers() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = old_and_new(dir.path()).await;
    let folder = old.back_up();
    old.json("backup create single");
    old.json("backup create survivor --from-survivor");

    for source in [
        "all",
        "all --yes",
        "all --dry-run",
        "all --read-only-location",
        &format!("all --ignore-address {}", old.addr),
        folder.to_str().unwrap(),
        "single",
        "survivor",
    ] {
        new.run(&format!("backup restore {source}")).exits(1).says("is still running");
    }

    assert!(!new.data.join("restored-from").exists());
    old.back_up();
    assert!(sells(&old).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn proxy_in_front_of_a_stopped_node_does_not_stop_a_restore() {
    let dir = tempfile::tempdir().unwrap();
    let (mut old, new) = old_and_new(dir.path()).await;
    old.stop();

    let listener = tokio::net::TcpListener::bind(&old.addr).await.unwrap();
    let proxy = tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    new.json("backup restore all");
    proxy.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_second_restore_is_refused_while_the_first_answers() {
    let dir = tempfile::tempdir().unwrap();
    let (mut old, _new) = replaced(dir.path()).await;
    old.stop();

    // The first has no backup yet, and the second may even have its id.
    for digit in ["b", "c"] {
        let second = Cluster::start(dir.path(), digit, "");
        second.run("backup restore all --yes").exits(1).notes("is still running");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_replaced_cluster_is_sealed_until_its_successor_is_abandoned() {
    let dir = tempfile::tempdir().unwrap();
    let (mut old, mut new) = replaced(dir.path()).await;
    old.back_up();
    assert!(!sells(&old).await);
    old.restart();
    assert!(!sells(&old).await);
    assert!(old.await_diagnosis(Some("superseded"))["steps"].to_string().contains("/all bbbb"));

    new.back_up();
    assert!(sells(&new).await);

    // None of these shows that the successor is gone.
    old.run("backup seal all --undo").exits(1).notes("rowctl backup abandon");
    old.json("backup archive all --once");
    old.json("backup archive all --forget --yes");
    fs::rename(dir.path().join("all"), dir.path().join("away")).unwrap();
    old.back_up();
    assert!(!sells(&old).await);
    fs::remove_dir_all(dir.path().join("all")).unwrap();
    fs::rename(dir.path().join("away"), dir.path().join("all")).unwrap();

    // The operator's context still leads to the successor.
    new.stop();
    assert_eq!(new.json("backup abandon all bbbb --yes")["unsealed_nodes"], json!([old.addr]));
    assert!(sells(&old).await);
    old.restart();
    old.back_up();
    assert!(sells(&old).await);

    old.run("backup abandon all bbbb --undo").exits(1).notes("will seal itself");
    old.json("backup abandon all bbbb --undo --yes");
    old.back_up();
    assert!(!sells(&old).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn sales_from_before_a_cluster_has_sealed_itself_are_not_pruned() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = replaced(dir.path()).await;
    old.add_events(1).await;
    old.back_up();
    let sealed = old.back_up();

    new.back_up();
    new.json("backup prune all --keep-last 1 --yes");
    assert!(sealed.exists());
    assert_eq!(new.histories("state"), ["branch", "current"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_archiver_seals_and_lifts_by_what_it_reads() {
    let dir = tempfile::tempdir().unwrap();
    let (mut old, mut new) = replaced(dir.path()).await;
    old.json("backup archive all --once");
    assert!(!sells(&old).await);

    // The command reaches no node.
    new.stop();
    old.stop();
    old.json("backup abandon all bbbb --yes");
    old.restart();
    assert!(!sells(&old).await);

    let mut archiver = old.spawn("backup archive all");
    archiver.ready(|it| it.stderr.contains("archiving to"));
    assert!(sells(&old).await);

    old.json("backup abandon all bbbb --undo --yes");
    until("the seal", async || old.run("status").text().contains("superseded")).await;
    assert!(!sells(&old).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_node_that_was_down_takes_on_the_seal_of_its_peers() {
    let old = Playground::start("--apis 0 --shards 1");
    old.json("backup create --add all");

    // The playground has another CA than the operator's, as after `rowctl cluster init --restore`.
    let new = Cluster::start(&old.dir, "b", "");
    new.run("backup restore all").exits(1).notes("accepts connections");
    let ignored = [1, 2, 3].map(|node| format!("--ignore-address {}", old.addr(node))).join(" ");
    new.json(&format!("backup restore all {ignored}"));

    old.kill(3);
    old.retry("backup create all");
    old.json("playground restart-node --node 3");
    until("the seal of node 3", async || old.run("status").text().contains("sealed on node 3"))
        .await;
    assert!(!takes_writes(&old.client().await).await);

    old.stop();
    old.up("--apis 1 --shards 1").exits(0).notes("is sealed, and sells nothing");

    drop(new);
    old.json("backup abandon all bbbb --yes");
    until("the end of all seals", async || old.run("status").is_success()).await;
    assert!(takes_writes(&old.client().await).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoning_a_successor_leaves_the_seal_of_an_operator() {
    let dir = tempfile::tempdir().unwrap();
    let (old, mut new) = old_and_new(dir.path()).await;
    old.json("backup seal all --no-standby --yes");
    new.json("backup restore all");
    old.back_up();

    new.stop();
    assert_eq!(old.json("backup abandon all bbbb --yes")["unsealed_nodes"], json!([]));
    old.back_up();
    assert!(!sells(&old).await);

    old.json("backup seal all --undo");
    old.back_up();
    assert!(sells(&old).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_playground_seals_nothing_even_with_a_backup_in_the_location() {
    let copy = Playground::named("copy");
    let (mut old, new) = old_and_new(&copy.dir).await;
    copy.up("--restore all --nodes 1 --replicas 1 --apis 0").exits(0);

    // A real restore can't be finished in it either, which would record it as the successor.
    old.stop();
    copy.run("backup restore all --yes").exits(1).notes("nothing was changed");
    old.restart();

    copy.json("backup create all");
    copy.json("backup archive all --once");
    assert_eq!(old.histories("state"), ["current", "branch"]);
    new.run("backup restore all --yes").exits(1).notes("is still running");
    old.back_up();
    assert!(sells(&old).await);

    old.stop();
    new.json("backup restore all --yes");
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_restore_is_refused_while_a_replaced_cluster_sells() {
    let dir = tempfile::tempdir().unwrap();
    let (old, mut lost) = replaced(dir.path()).await;
    lost.back_up();
    lost.stop();
    assert_eq!(old.histories("state"), ["replaced", "current"]);

    let third = Cluster::start(dir.path(), "c", "");
    third.run("backup restore all --yes").exits(1).notes(&format!("{} answers", old.addr));
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_backup_from_under_a_seal_is_not_restored_after_that_is_undone() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = old_and_new(dir.path()).await;
    old.json("backup seal all --no-standby --yes");
    old.json("backup create single");
    old.json("backup seal all --undo");

    new.run("backup restore single --yes").exits(1).notes("is still running");
}

#[tokio::test(flavor = "multi_thread")]
async fn report_of_an_earlier_release_does_not_seal() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::bootstrap(dir.path(), "a");

    // Release 0.3.0 has left this file after a trial restore.
    fs::write(cluster.data.join("successors.json"), r#"{"/backups":"bbbb"}"#).unwrap();
    cluster.restart();
    assert!(sells(&cluster).await);

    // Its archiver repeats the report, also for a playground.
    let report =
        v1::SuccessorReport { location: "/backups".to_owned(), successor: "bbbb".to_owned() };
    let mut node = rowlock_cluster_admin::backup(&cluster.addr).await.unwrap();
    node.report_successor(report).await.unwrap();
    assert!(sells(&cluster).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_restore_that_cannot_record_itself_needs_a_flag() {
    let dir = tempfile::tempdir().unwrap();
    let (mut old, new) = old_and_new(dir.path()).await;
    old.stop();

    // Permissions would not stop root, but a directory in the place of the record does.
    let blocked = dir.path().join(format!("all/.lineage/restore-{}", "b".repeat(32)));
    fs::create_dir_all(&blocked).unwrap();
    for flag in ["", "--yes"] {
        new.run(&format!("backup restore all {flag}")).exits(1).notes("--read-only-location");
        assert!(!new.data.join("restored-from").exists());
    }

    let restored = new.run("backup restore all --read-only-location").exits(0);
    restored.notes("Keep the old cluster stopped");
    assert!(sells(&new).await);

    // Its backups alone are no reason to stop a shop: they may have been moved without the record that abandons them.
    fs::remove_dir(blocked).unwrap();
    new.back_up();
    assert_eq!(new.histories("state"), ["replaced", "current"]);
    old.restart();
    old.run("backup create --add all").exits(0).notes("both may sell the same seats");
    assert!(sells(&old).await);
}
