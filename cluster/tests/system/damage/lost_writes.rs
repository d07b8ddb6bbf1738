//! "A store in doubt" and "Two histories" of docs/operate/disasters.md.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rowlock_client::types::{BookingId, EventId, UserId};
use rowlock_client::{Error, key};
use rowlock_testing::{Deadline, eventually};
use serde_json::{Value, json};

use crate::support::playground::{Playground, connect, free_ports};
use crate::support::sale::{make_events, stored_bookings};

/// A cluster with one shard and one event.
struct Theatre {
    cluster: Playground,
    event: EventId,
}

impl Theatre {
    async fn open(nodes: u64) -> Self {
        let flags = format!("--apis 0 --shards 1 --nodes {nodes} --replicas {nodes}");
        let cluster = Playground::start(&flags);
        let event = make_events(&cluster.client().await, 1, 100).await[0];
        Self { cluster, event }
    }

    fn dir(&self, node: u64) -> PathBuf {
        self.cluster.data.join(format!("node-{node}"))
    }

    fn start(&self, node: u64) {
        eventually(
            || {
                self.cluster.run(&format!("playground restart-node --node {node}"));
                self.cluster.run("status --output json").stdout
            },
            |status| {
                let status: Value = serde_json::from_str(status).unwrap_or_default();
                status["nodes"][usize::try_from(node - 1).unwrap()]["alive"] == true
            },
        );
    }

    async fn try_hold(&self, via: u64, seat: u32) -> Result<BookingId, Error> {
        let client = connect(self.cluster.addr(via), Some(self.cluster.tls())).await;
        let deadline = Deadline::default();
        loop {
            match client.hold(self.event, &[seat], UserId(7), key::request_key()).await {
                // A node that has just started may not be connected yet.
                Err(error @ Error::Unavailable { .. }) => deadline.pause(error).await,
                answer => return Ok(answer?.value.id),
            }
        }
    }

    async fn hold(&self, via: u64, seat: u32) -> BookingId {
        self.try_hold(via, seat).await.unwrap()
    }

    async fn assert_taken(&self, via: u64, seat: u32) {
        let answer = self.try_hold(via, seat).await;
        assert!(matches!(answer, Err(Error::Refused(_))), "seat {seat}: {answer:?}");
    }

    /// Copies the directory of a stopped node.
    fn save_copy(&self, node: u64) {
        let copied = Command::new("cp")
            .arg("-a")
            .arg(self.dir(node))
            .arg(self.dir(node).with_extension("copy"))
            .status();
        assert!(copied.unwrap().success());
    }

    fn put_copy_back(&self, node: u64) {
        fs::remove_dir_all(self.dir(node)).unwrap();
        fs::rename(self.dir(node).with_extension("copy"), self.dir(node)).unwrap();
    }

    fn delete_logs(&self, node: u64) {
        for name in
            files(&self.dir(node).join("store")).keys().filter(|name| name.ends_with(".log"))
        {
            fs::remove_file(self.dir(node).join("store").join(name)).unwrap();
        }
    }

    /// Returns the bookings that a restore of `backup` has.
    async fn bookings_in(&self, backup: &str) -> BTreeSet<BookingId> {
        let restored = self.cluster.sibling(&format!("from-{backup}"));
        restored.up(&format!("--apis 0 --nodes 1 --restore {backup}")).exits(0);
        stored_bookings(&restored.client().await, &[self.event]).await
    }

    /// Leaves node 1 stopped, with the only record of the holds that this returns. Node 2 runs on another history.
    async fn fork_without_node_1(&self) -> Vec<BookingId> {
        let cluster = &self.cluster;
        cluster.retry("verify");

        // Node 2 never sees the start in which node 3 acknowledges the holds, so it can't tell that the copy is old.
        cluster.kill(2);
        cluster.kill(3);
        self.save_copy(3);
        self.start(3);
        let mut first_holds = Vec::new();
        for seat in 0..4 {
            first_holds.push(self.hold(1, seat).await);
        }

        cluster.kill(1);
        cluster.kill(3);
        self.put_copy_back(3);
        // Several elections give the majority the later term.
        self.start(2);
        for seat in 0..4 {
            self.start(3);
            self.hold(2, 50 + seat).await;
            cluster.kill(2);
            cluster.kill(3);
            self.start(2);
        }
        first_holds
    }

    /// Leaves node 3 stopped, with a store that began with a snapshot after the histories parted. Nodes 1 and 2 run on
    /// old copies, in an earlier term.
    async fn fork_without_repaired_node_3(&self) {
        let cluster = &self.cluster;
        cluster.retry("verify");
        for node in [1, 2] {
            cluster.kill(node);
        }
        for node in [1, 2] {
            self.save_copy(node);
            self.start(node);
        }

        for seat in 0..4 {
            self.hold(1, seat).await;
        }
        for leader in [2, 1, 2, 1, 2, 1] {
            cluster.retry(&format!("shard transfer-leader 0 --to {leader}"));
        }
        cluster.retry("verify");
        cluster.json("node repair 3 --force");
        self.hold(3, 4).await;
        cluster.retry("verify");

        for node in [1, 2, 3] {
            cluster.kill(node);
        }
        for node in [1, 2] {
            self.put_copy_back(node);
            self.start(node);
        }
        self.hold(1, 50).await;
        self.hold(1, 51).await;
    }

    /// Waits until a node that has set its store aside votes again.
    fn await_repair(&self, node: u64) {
        self.cluster.logged(node, &["setting it aside"]);
        self.cluster.retry("shard list --wait");
        self.cluster.retry("verify");
    }
}

fn files(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(dir).unwrap().map(Result::unwrap);
    entries
        .map(|entry| (entry.file_name().into_string().unwrap(), fs::read(entry.path()).unwrap()))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_node_without_its_log_waits_for_the_only_copy_and_then_repairs_itself_once_a_day() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    cluster.kill(3);
    theatre.start(3);
    cluster.kill(2);
    theatre.hold(1, 5).await;

    cluster.kill(3);
    cluster.kill(1);
    theatre.delete_logs(3);
    let damaged = files(&theatre.dir(3).join("store"));
    theatre.start(2);
    theatre.start(3);

    let cause = cluster.await_diagnosis(Some("store-in-doubt"));
    assert_eq!(cause["nodes"], json!([3]));
    assert!(
        cause["steps"][0]["run"].as_str().unwrap().contains("restart-node --node 1"),
        "{cause}"
    );
    cluster.run("status").exits(1).says("shard 0 has no leader");

    theatre.start(1);
    theatre.await_repair(3);
    theatre.assert_taken(3, 5).await;
    assert!(files(&theatre.dir(3).join("store.kept-1/store")) == damaged, "the store was changed");

    cluster.kill(3);
    theatre.delete_logs(3);
    theatre.start(3);
    cluster.logged(3, &["less than a day ago"]);
    eventually(
        || cluster.run("status --output json").json(),
        |status| status["shards"][0]["leader"].is_u64(),
    );
    cluster.run("node accept-loss 3 --yes").exits(1).says("no loss has to be accepted");
    assert_eq!(cluster.json("node repair 3")["outcome"], "repaired");
    assert!(theatre.dir(3).join("store.kept-2/store/CURRENT").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_node_that_has_lost_its_mark_with_its_log_waits_for_the_only_copy_and_repairs_itself() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    cluster.retry("verify");

    // Node 3 has seen no later state of node 2 than this, so it can't tell that the log is short.
    cluster.kill(3);
    let store = theatre.dir(2).join("store");
    let (log, before_sale) =
        files(&store).into_iter().rfind(|(name, _)| name.ends_with(".log")).unwrap();
    theatre.hold(1, 5).await;

    cluster.kill(1);
    cluster.kill(2);
    fs::write(store.join(log), before_sale).unwrap();
    let mark = theatre.dir(2).join("store.mark");
    fs::write(&mark, vec![0; fs::read(&mark).unwrap().len()]).unwrap();

    theatre.start(2);
    theatre.start(3);
    cluster.logged(2, &["store-in-doubt", "store.mark is missing, damaged"]);
    assert_eq!(cluster.await_diagnosis(Some("store-in-doubt"))["nodes"], json!([2]));
    cluster.run("status").exits(1).says("shard 0 has no leader");

    theatre.start(1);
    theatre.await_repair(2);
    theatre.assert_taken(2, 5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_node_in_doubt_repairs_itself_while_another_of_five_is_lost() {
    let theatre = Theatre::open(5).await;
    let cluster = &theatre.cluster;
    theatre.hold(1, 5).await;
    cluster.retry("verify");

    cluster.kill(5);
    cluster.kill(4);
    theatre.delete_logs(4);
    theatre.start(4);

    cluster.logged(4, &["setting it aside"]);
    cluster.retry("node repair 4");

    // The next write needs the repaired node.
    cluster.kill(3);
    theatre.hold(1, 6).await;
    theatre.assert_taken(4, 5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_old_copy_of_a_directory_and_a_directory_deleted_under_its_node_are_repaired() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    cluster.kill(3);
    theatre.save_copy(3);
    theatre.start(3);
    theatre.hold(1, 5).await;
    cluster.retry("verify");

    cluster.kill(3);
    theatre.put_copy_back(3);
    theatre.start(3);
    cluster.logged(3, &["store-in-doubt", "old copy"]);
    theatre.await_repair(3);

    fs::rename(theatre.dir(2), cluster.dir.join("deleted")).unwrap();
    cluster.logged(2, &["store-in-doubt"]);
    theatre.await_repair(2);

    cluster.kill(1);
    theatre.assert_taken(2, 5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_only_record_of_a_sale_survives_a_fork_and_every_repair() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    let first_holds = theatre.fork_without_node_1().await;

    theatre.start(1);
    assert_eq!(cluster.await_diagnosis(Some("history-forked"))["nodes"], json!([1]));
    theatre.start(3);
    theatre.hold(2, 60).await;

    let verdict = cluster.run("verify").exits(1).text();
    assert!(verdict.contains("two histories") && !verdict.contains("damaged"), "{verdict}");
    cluster.run("backup create --from-survivor mixed").exits(1).says("different histories");
    cluster.run("node repair 1 --force").exits(1).says("--discard-fork");
    cluster.run("node replace 1 --yes").exits(1).says("--discard-fork");
    assert_eq!(cluster.json("node repair 1 --discard-fork --yes")["outcome"], "repaired");

    // The running nodes are further along, but the backup has the history that was asked for.
    let kept = theatre.dir(1).join("store.kept-1");
    cluster
        .run(&format!("backup create --from-survivor --node-data {} rescue", kept.display()))
        .exits(0);
    cluster.stop();
    let rescued = cluster.sibling("rescued");
    rescued.up("--apis 0 --nodes 1 --restore rescue").exits(0);
    assert_eq!(
        stored_bookings(&rescued.client().await, &[theatre.event]).await,
        first_holds.into_iter().collect()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_store_in_doubt_with_another_history_is_kept_and_reported_after_its_repair() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    let first_holds = theatre.fork_without_node_1().await;
    theatre.start(3);
    theatre.hold(2, 60).await;

    fs::remove_file(theatre.dir(1).join("store/CURRENT")).unwrap();
    theatre.start(1);
    theatre.await_repair(1);

    cluster.logged(1, &["a kept store has another history"]);
    eventually(|| cluster.run("doctor").text(), |text| text.contains("store.kept-1"));
    let kept = theatre.dir(1).join("store.kept-1");
    cluster
        .run(&format!("backup create --from-survivor --node-data {} rescue", kept.display()))
        .exits(0);
    cluster.stop();
    assert_eq!(theatre.bookings_in("rescue").await, first_holds.into_iter().collect());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_old_copies_with_a_majority_are_suspended_and_doctor_keeps_the_sound_history() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    cluster.retry("verify");
    for node in [1, 2, 3] {
        cluster.kill(node);
    }
    for node in [2, 3] {
        theatre.save_copy(node);
        theatre.start(node);
    }
    theatre.start(1);
    cluster.retry("verify");
    let mut real_holds = Vec::new();
    for seat in 0..4 {
        real_holds.push(theatre.hold(1, seat).await);
    }

    for node in [1, 2, 3] {
        cluster.kill(node);
    }
    for node in [2, 3] {
        theatre.put_copy_back(node);
        theatre.start(node);
    }
    for seat in 50..54 {
        theatre.hold(2, seat).await;
    }

    theatre.start(1);
    for node in [2, 3] {
        cluster.logged(node, &["history-forked", "old copy"]);
    }
    let fork = eventually(|| cluster.first_fault(), |fault| fault["nodes"] == json!([2, 3]));
    let steps = fork["steps"].to_string();
    assert!(steps.contains("--prefer-node 1 rescue-1"), "{fork}");
    assert!(!steps.contains("--discard-fork") && !steps.contains("accept-loss"), "{fork}");
    cluster.run("node accept-loss 2 --yes").exits(1).says("node 1 runs with the other history");

    cluster.run("backup create --from-survivor --prefer-node 1 rescue-1").exits(0);
    cluster.stop();
    let rescued = cluster.sibling("rescued");
    rescued.up("--apis 0 --nodes 1 --restore rescue-1").exits(0);
    assert_eq!(
        stored_bookings(&rescued.client().await, &[theatre.event]).await,
        real_holds.into_iter().collect()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_old_copies_are_suspended_by_a_store_that_joined_after_they_were_made() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    cluster.retry("verify");
    cluster.json("node repair 2 --force");
    for node in [1, 2] {
        cluster.kill(node);
        theatre.save_copy(node);
    }
    theatre.start(1);
    theatre.start(2);
    cluster.retry("verify");
    cluster.json("node repair 3 --force");
    theatre.hold(3, 0).await;
    cluster.retry("verify");

    for node in [1, 2, 3] {
        cluster.kill(node);
    }
    for node in [1, 2] {
        theatre.put_copy_back(node);
        theatre.start(node);
    }
    theatre.hold(1, 50).await;
    // Once the copies have changed their cluster record, they don't take node 3's, which names its new store.
    cluster.json(&format!("node add 127.0.0.1:{}", free_ports()));

    theatre.start(3);
    for node in [1, 2] {
        cluster.logged(node, &["old copy"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_fork_is_reported_against_a_store_that_began_with_a_snapshot() {
    let theatre = Theatre::open(3).await;
    theatre.fork_without_repaired_node_3().await;

    theatre.start(3);
    for node in [1, 2] {
        theatre.cluster.logged(node, &["history-forked", "old copy"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_store_in_doubt_that_began_with_a_snapshot_is_kept_if_the_cluster_has_gone_back() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    theatre.fork_without_repaired_node_3().await;

    fs::remove_file(theatre.dir(3).join("store/CURRENT")).unwrap();
    theatre.start(3);
    // The first kept store is that of the earlier repair.
    eventually(|| cluster.run("doctor").text(), |text| text.contains("store.kept-2"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_node_serves_nothing_until_its_file_is_back_or_the_loss_is_accepted() {
    let theatre = Theatre::open(1).await;
    let cluster = &theatre.cluster;
    theatre.hold(1, 5).await;

    cluster.kill(1);
    let current = theatre.dir(1).join("store/CURRENT");
    fs::rename(&current, cluster.dir.join("CURRENT")).unwrap();
    theatre.start(1);
    cluster.run("verify").exits(1).says("CURRENT is missing");
    cluster.run("node accept-loss 1 --yes").exits(1).says("can't be opened");
    assert!(!cluster.run("doctor").exits(1).text().contains("accept-loss"));

    cluster.kill(1);
    fs::rename(cluster.dir.join("CURRENT"), &current).unwrap();
    theatre.start(1);
    theatre.hold(1, 6).await;

    cluster.kill(1);
    theatre.delete_logs(1);
    theatre.start(1);
    cluster
        .run("backup create --from-survivor rescue")
        .exits(0)
        .says("acknowledged writes are probably missing");
    cluster.run("upgrade status --output json").says("don't roll back");
    cluster.run("node accept-loss 1").exits(1).says("--yes");
    cluster.run("node accept-loss 1 --yes").exits(0);

    theatre.assert_taken(1, 5).await;
    theatre.hold(1, 6).await;
    cluster.run("doctor").says("store.kept-1");

    // A damaged log keeps the node from starting, but not the rest of its store from being saved.
    cluster.kill(1);
    super::damaged_replica::flip_a_byte(&cluster.data, 1);
    let rescue =
        format!("backup create --from-survivor --node-data {} rest", theatre.dir(1).display());
    cluster.run(&rescue).exits(0).says("read only up to the damage");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accepted_node_catches_up_from_a_leader_that_saw_it_go_backwards() {
    let theatre = Theatre::open(3).await;
    let cluster = &theatre.cluster;
    cluster.kill(3);
    theatre.start(3);
    cluster.kill(2);
    theatre.hold(1, 5).await;

    cluster.kill(3);
    theatre.delete_logs(3);
    theatre.start(3);
    cluster.run("node accept-loss 3 --yes").exits(0).says("node 2 may have those orders");

    theatre.hold(1, 6).await;
    theatre.assert_taken(1, 5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_rescue_refuses_a_store_with_a_gap_and_reads_deleted_tables_from_a_running_node() {
    let theatre = Theatre::open(1).await;
    let cluster = &theatre.cluster;
    let store = theatre.dir(1).join("store");
    let mut holds = Vec::new();
    for seat in 0..2 {
        cluster.kill(1);
        theatre.start(1);
        holds.push(theatre.hold(1, seat).await);
    }

    // A manifest that has lost a flush leaves such a table.
    cluster.kill(1);
    let mark = theatre.dir(1).join("store.mark");
    fs::write(store.join("000999.sst"), "forgotten").unwrap();
    fs::rename(&mark, cluster.dir.join("mark")).unwrap();
    theatre.start(1);
    cluster.run("node accept-loss 1 --yes").exits(1).says("may have a gap");
    cluster.run("backup create --from-survivor wrong").exits(1).says("may have a gap");

    cluster.kill(1);
    fs::rename(cluster.dir.join("mark"), mark).unwrap();
    theatre.start(1);
    holds.push(theatre.hold(1, 2).await);
    for name in files(&store).keys().filter(|name| name.ends_with(".sst")) {
        fs::remove_file(store.join(name)).unwrap();
    }
    cluster.run("backup create --from-survivor rescue").exits(0);

    cluster.stop();
    let rescued = cluster.sibling("rescued");
    rescued.up("--apis 0 --nodes 1 --restore rescue").exits(0);
    assert_eq!(
        stored_bookings(&rescued.client().await, &[theatre.event]).await,
        holds.into_iter().collect()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_log_archive_keeps_the_writes_before_an_accepted_loss_apart_from_those_after_it() {
    let theatre = Theatre::open(1).await;
    let cluster = &theatre.cluster;
    cluster.kill(1);
    theatre.start(1);
    cluster.retry("backup create --add all");
    let lost = theatre.hold(1, 0).await;
    cluster.json("backup archive --once all");

    cluster.kill(1);
    theatre.delete_logs(1);
    theatre.start(1);
    cluster.run("doctor").says("--lost-shards-from");
    cluster.run("node accept-loss 1 --yes").exits(0);

    // The new log overtakes the archived one.
    let mut later = Vec::new();
    for seat in 1..20 {
        later.push(theatre.hold(1, seat).await);
    }
    cluster.json("backup create --add all");
    later.push(theatre.hold(1, 20).await);
    cluster.json("backup archive --once all");

    let first = cluster.json("backup list all")["histories"][0]["id"].take();
    let of_first = format!("--from-cluster {}", first.as_str().unwrap());
    cluster.stop();
    for (name, choice, expected) in [("after", "", later), ("before", &*of_first, vec![lost])] {
        let restored = cluster.sibling(name);
        restored.up(&format!("--apis 0 --nodes 1 --restore all {choice}")).exits(0);
        let stored = stored_bookings(&restored.client().await, &[theatre.event]).await;
        assert_eq!(stored, expected.into_iter().collect(), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_archiver_refuses_a_cluster_that_was_reset_to_a_snapshot_and_has_overtaken_the_archive()
{
    let theatre = Theatre::open(1).await;
    let cluster = &theatre.cluster;
    cluster.json("backup create --add all");
    cluster.kill(1);
    theatre.save_copy(1);
    theatre.start(1);
    theatre.hold(1, 0).await;
    cluster.json("backup archive --once all");

    cluster.kill(1);
    theatre.put_copy_back(1);
    theatre.start(1);
    for seat in 1..20 {
        theatre.hold(1, seat).await;
    }

    cluster.run("backup archive --once all").exits(1).says("whose data this one lacks");
    cluster.run("doctor").exits(1).says("archived-writes-lost").says("Stop selling");

    // The log is longer than the archive, so a restore would take it in place of the archived hold.
    cluster.run("backup create --from-survivor all").exits(1).says("name a new directory");
    let rescue = "backup create --from-survivor --lost-shards-from all rescue";
    cluster.run(rescue).exits(1).says("different histories");

    cluster.run("backup verify all").exits(0);

    // The last segment shows the other history too.
    let archive =
        fs::read_dir(cluster.dir.join("all/log-archive")).unwrap().next().unwrap().unwrap();
    let covered = archive.path().join("covered");
    fs::write(&covered, "").unwrap();
    cluster.run("backup archive --once all").exits(1).says("whose data this one lacks");
    fs::remove_file(&covered).unwrap();
    cluster.run("backup archive --once all").exits(1).says("whose data this one lacks");
    cluster.run("backup create --from-survivor all").exits(1).says("name a new directory");
    cluster.run(rescue).exits(1).says("different histories");

    cluster.run("backup create --add all").exits(0).says("is kept apart");
    cluster.run("backup archive --once all").exits(0);
    assert!(!cluster.run("doctor").text().contains("archived-writes-lost"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_rescue_prefers_an_old_copy_neither_to_the_archive_nor_to_the_original() {
    let theatre = Theatre::open(1).await;
    let cluster = &theatre.cluster;
    let mut holds = BTreeSet::from([theatre.hold(1, 0).await]);
    cluster.json("backup create --add all");
    cluster.kill(1);
    theatre.save_copy(1);
    theatre.start(1);
    for seat in 1..10 {
        holds.insert(theatre.hold(1, seat).await);
    }
    cluster.json("backup archive --once all");

    cluster.kill(1);
    let original = cluster.dir.join("original");
    fs::rename(theatre.dir(1), &original).unwrap();
    fs::rename(theatre.dir(1).with_extension("copy"), theatre.dir(1)).unwrap();
    // The second start gives the copy the later term.
    theatre.start(1);
    theatre.hold(1, 50).await;
    cluster.kill(1);
    theatre.start(1);
    theatre.hold(1, 51).await;

    let both = format!("backup create --from-survivor --node-data {} mixed", original.display());
    cluster.run(&both).exits(1).says("different histories").says("original");
    let rescue = "backup create --from-survivor --lost-shards-from all rescue";
    cluster.run(rescue).exits(1).says("different histories").says("--prefer-location");
    cluster.run(&format!("{rescue} --prefer-node 2")).exits(1).says("node 2 is not among");
    cluster.run(&format!("{rescue}-1 --prefer-node 1")).exits(0).says("is left out");
    cluster.run(&format!("{rescue} --prefer-location")).exits(0).says("is left out");

    cluster.stop();
    assert_eq!(theatre.bookings_in("rescue").await, holds);
}
