//! Several histories in one location: a sealed cluster, an empty one with the old id, and one that is switched on again.

use std::fs;
use std::path::{Path, PathBuf};

use rowlock_testing::{Process, ports};
use serde_json::Value;

use crate::backups::backup::sum;
use crate::support::host::Host;
use crate::support::playground::{Playground, connect};
use crate::support::sale::make_events;
use crate::support::shop::text;
use crate::support::{Rowctl, start_node};

/// A cluster of one node.
pub(super) struct Cluster {
    rowctl: Rowctl,
    pub(super) addr: String,
    flags: String,
    pub(super) data: PathBuf,
    node: Option<Process>,
}

impl Cluster {
    /// Starts a node on an empty disk. The cluster's id consists of `digit`.
    pub(super) fn start(dir: &Path, digit: &str, flags: &str) -> Self {
        let (port, id) = (ports::reserve(1), digit.repeat(32));
        let addr = format!("127.0.0.1:{port}");
        let flags = format!(
            "--cluster {id} --node 1 --listen {addr} --peers 1={addr} --replicas 1 --shards 1 {flags}"
        );
        let data = dir.join(format!("node-{port}"));
        let node = Some(start_node(&flags, &data));
        Self { rowctl: Rowctl::at(dir, &addr), addr, flags, data, node }
    }

    pub(super) fn stop(&mut self) {
        self.node = None;
    }

    pub(super) fn restart(&mut self) {
        self.stop();
        self.node = Some(start_node(&self.flags, &self.data));
    }

    /// Lineage must not depend on the newest cluster version.
    pub(super) fn bootstrap(dir: &Path, digit: &str) -> Self {
        let cluster = Self::start(dir, digit, "--bootstrap --initial-cluster-version 2");
        cluster.retry("status");
        cluster
    }

    pub(super) async fn add_events(&self, count: usize) {
        make_events(&connect(self.addr.clone(), None).await, count, 10).await;
    }

    pub(super) fn back_up(&self) -> PathBuf {
        self.dir.join(text(&self.json("backup create --add all"), "/dir"))
    }

    fn restorable_events(&self, flags: &str) -> u64 {
        sum(&self.json(&format!("backup verify all {flags}")), "events")
    }

    pub(super) fn histories(&self, field: &str) -> Vec<Value> {
        let listed = self.json("backup list all");
        listed["histories"].as_array().unwrap().iter().map(|it| it[field].clone()).collect()
    }
}

impl std::ops::Deref for Cluster {
    type Target = Rowctl;

    fn deref(&self) -> &Rowctl {
        &self.rowctl
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_cluster_with_the_newest_backup_does_not_displace_its_successor() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (Cluster::bootstrap(dir.path(), "a"), Cluster::start(dir.path(), "b", ""));
    old.add_events(1).await;
    old.back_up();
    old.json("backup seal all --no-standby --yes");
    new.json("backup restore --take-over all");
    new.add_events(1).await;
    let selling = new.back_up();
    let daily = old.run("backup create all").exits(0);

    let events = new.restorable_events("");
    new.json("backup prune all --keep-last 1 --yes");
    assert_eq!((events, selling.exists()), (2, true));
    daily.notes("is sealed");
    assert_eq!(new.histories("state"), ["current"]);
    assert_eq!(new.histories("predecessor"), ["a".repeat(32)]);

    // The seal's record was pruned with the archive, which the old archiver begins again.
    old.json("backup archive --once all");
    assert_eq!(new.histories("state"), ["replaced", "current"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_cluster_with_the_old_id_does_not_displace_the_lost_one() {
    let dir = tempfile::tempdir().unwrap();
    let lost = Cluster::bootstrap(dir.path(), "a");
    lost.add_events(1).await;
    let real = lost.back_up();
    lost.add_events(1).await;
    lost.json("backup archive --once all");
    let window = lost.json("backup list all")["restorable"][0].take();
    drop(lost);

    let empty = Cluster::bootstrap(dir.path(), "a");
    empty.run("backup archive --once all").exits(1).notes("an earlier cluster with the same id");
    let mixed = empty.run("backup create mixed --from-survivor --lost-shards-from all");
    mixed.exits(1).notes("node 1 was bootstrapped again");
    let daily = empty.run("backup create --add all").exits(0);
    empty.json("backup archive --once all");
    empty.json("backup prune all --keep-last 1 --yes");
    assert!(real.exists(), "the lost cluster's only backup was pruned");
    daily.notes("is empty");
    assert_eq!(empty.json("backup list all")["restorable"][0], window);
    assert_eq!(empty.histories("state"), ["current", "empty"]);
    assert_eq!(empty.restorable_events(""), 2);

    // Its log overtakes the lost one's, and they still are not mixed.
    empty.add_events(5).await;
    empty.json("backup archive --once all");
    let events =
        |name: &Value| empty.restorable_events(&format!("--from-cluster {}", text(name, "")));
    assert_eq!(empty.histories("name").iter().map(events).collect::<Vec<_>>(), [2, 5]);
}

/// Takes a location with unrelated histories of the clusters `aaaa…` and `bbbb…`, of which the second is newer.
fn check_init_needs_a_choice(location: &Path) {
    let host = Host::new();
    let machines = "machines = [{ name = 'a', address = '127.0.0.1' }]";
    host.write_cluster_file(&format!(
        "name = 'shop'\n{machines}\n[backup]\nlocation = '{}'",
        location.display()
    ));

    for flags in ["", "--rehearsal"] {
        let refused = host.run(&format!("rowctl cluster init --restore --dir new {flags}"));
        refused.exits(1).notes("unrelated histories").notes("--from-cluster");
    }
    assert!(!host.path("new").exists());

    host.run("rowctl cluster init --restore --dir new --from-cluster aaaa").exits(0);
    assert!(host.read("new/restore").contains(&format!("history_name={}\n", "a".repeat(32))));
    host.run("new/restore --from-cluster bbbb").exits(1).notes("keys and shards");
}

#[tokio::test(flavor = "multi_thread")]
async fn unrelated_cluster_is_a_fault_and_no_command_restores_it_without_a_choice() {
    let dir = tempfile::tempdir().unwrap();
    let real = Cluster::bootstrap(dir.path(), "a");
    real.add_events(2).await;
    real.back_up();
    drop(real);

    let mistake = Cluster::bootstrap(dir.path(), "b");
    mistake.back_up();
    mistake.json("backup archive --once all");
    mistake.run("doctor").exits(1).says("backup-history-contested");
    mistake.add_events(1).await;
    mistake.json("backup archive --once all");
    mistake.back_up();
    drop(mistake);

    let new = Cluster::start(dir.path(), "c", "");
    for line in [
        "verify all",
        "unpack all",
        "restore all",
        "restore all --dry-run",
        "restore all --take-over",
    ] {
        new.run(&format!("backup {line}")).exits(1).notes("unrelated histories").notes("events: 2");
    }

    let flag = format!("--from-cluster {}", text(&new.histories("id")[0], ""));
    new.run("backup verify all").notes(&flag);
    assert_eq!(new.restorable_events(&flag), 2);
    check_init_needs_a_choice(&dir.path().join("all"));
    let restored = new.run(&format!("backup restore all {flag}")).exits(0).says("Restored 1 shard");
    assert!(restored.stdout.lines().count() <= 12, "{restored}");
}

#[tokio::test(flavor = "multi_thread")]
async fn folder_for_a_restore_beside_a_running_cluster_is_for_a_take_over() {
    let dir = tempfile::tempdir().unwrap();
    let old = Cluster::bootstrap(dir.path(), "a");
    old.add_events(1).await;
    old.back_up();

    let (host, location) = (Host::new(), dir.path().join("all"));
    let machines = "machines = [{ name = 'a', address = '127.0.0.1' }]";
    host.write_cluster_file(&format!(
        "name = 'shop'\n{machines}\n[backup]\nlocation = '{}'",
        location.display()
    ));
    host.run("rowctl cluster init --restore --dir new").exits(0).says("new/restore --take-over");
    assert!(host.path("new/restore.take-over").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn second_bootstrap_does_not_displace_sales_that_only_the_archive_has() {
    let dir = tempfile::tempdir().unwrap();
    let lost = Cluster::bootstrap(dir.path(), "a");
    lost.back_up();
    lost.add_events(2).await;
    lost.json("backup archive --once all");
    drop(lost);
    let second = Cluster::bootstrap(dir.path(), "a");
    second.add_events(1).await;
    second.back_up();
    second.run("backup restore all --dry-run").exits(1).notes("bootstrapped again");
    assert_eq!(second.histories("state"), ["branch", "branch"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn old_cluster_with_the_newest_backup_does_not_displace_its_successor() {
    let dir = tempfile::tempdir().unwrap();
    let (mut old, new) = (Cluster::bootstrap(dir.path(), "a"), Cluster::start(dir.path(), "b", ""));
    old.add_events(1).await;
    old.back_up();
    old.stop();
    new.json("backup restore all");
    new.add_events(1).await;
    new.back_up();
    old.restart();
    old.add_events(1).await;
    old.back_up();
    new.run("backup verify all").exits(1).says("kept running after the restore of");
    new.json("backup abandon all aaaa --yes");
    assert_eq!(new.restorable_events(""), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_that_a_restore_left_behind_are_not_pruned() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (Cluster::bootstrap(dir.path(), "a"), Cluster::start(dir.path(), "b", ""));
    old.add_events(1).await;
    old.back_up();
    old.add_events(1).await;
    old.json("backup archive --once all");
    drop(old);
    let listed = new.json("backup list all");
    new.json(&format!("backup restore all --at {}", text(&listed, "/restorable/0/from")));
    new.back_up();
    new.json("backup prune all --keep-last 1 --yes");
    assert_eq!(["", "--from-cluster aaaa"].map(|flags| new.restorable_events(flags)), [1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_that_is_repeated_after_a_backup_completes_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let (old, mut new) = (Cluster::bootstrap(dir.path(), "a"), Cluster::start(dir.path(), "b", ""));
    old.add_events(1).await;
    old.back_up();
    drop(old);
    new.json("backup restore all");
    let record = dir.path().join(format!("all/.lineage/restore-{}", "b".repeat(32)));
    fs::remove_file(&record).unwrap();
    new.back_up();
    new.run("backup restore all").exits(1).notes("has this backup already");
    assert!(record.exists());
    new.stop();

    let wiped = Cluster::start(dir.path(), "b", "");
    wiped.run("backup restore all").exits(1).notes("the id of the old one");

    // A folder's script names the predecessor, whose history lacks all later sales.
    let host = Host::new();
    let script = format!(
        "set -aeu\nhere=\"$(dirname -- \"$0\")\"\n\
         exec rowctl backup restore '{}' --endpoints={} --from-cluster=aaaa \"$@\"\n",
        dir.path().join("all").display(),
        wiped.addr
    );
    host.write("old/restore", &script);
    host.run("sh old/restore --yes")
        .exits(1)
        .notes("would drop those sales")
        .notes("--drop-later-sales");
    host.run("sh old/restore --dry-run").exits(1).says("would drop those sales");
    host.run("sh old/restore --dry-run --drop-later-sales").exits(0).says("would drop those sales");

    // An operator who types the same choice has decided to go back.
    wiped
        .run("backup restore all --from-cluster aaaa --dry-run")
        .exits(0)
        .says("would drop those sales");
    let other = Cluster::start(dir.path(), "c", "");
    other.run("backup restore all --from-cluster aaaa --dry-run").exits(0).says("lacks its sales");

    new.restart();
    new.json("backup prune all --keep-last 1 --yes");
    new.run("backup restore all").exits(1).notes("is restored already");
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_may_restore_the_predecessor_again_with_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (Cluster::bootstrap(dir.path(), "a"), Cluster::start(dir.path(), "b", ""));
    old.add_events(1).await;
    old.back_up();
    drop(old);
    new.json("backup restore all");
    new.back_up();
    drop(new);

    let wiped = Cluster::start(dir.path(), "b", "");
    let restore = "backup restore all --from-cluster aaaa";
    wiped.run(restore).exits(1).notes("add --yes");
    wiped.run(&format!("{restore} --yes")).exits(0).notes("would drop those sales");
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_backup_is_reported_and_does_not_displace_the_intact_one() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::bootstrap(dir.path(), "a");
    cluster.back_up();
    cluster.add_events(1).await;
    cluster.json("backup archive --once all");
    let damaged = cluster.back_up();
    let file = damaged.join("shard-0000.snapshot");
    fs::write(&file, vec![0; fs::read(&file).unwrap().len()]).unwrap();
    cluster.run("backup prune all --keep-last 1 --yes").exits(1).says("snapshot is damaged");
    fs::remove_file(file).unwrap();
    for line in ["prune all --keep-last 1 --yes", "list all", "restore all --dry-run"] {
        cluster.run(&format!("backup {line}")).exits(1).says("snapshot is missing");
    }
    fs::remove_dir_all(damaged).unwrap();
    assert_eq!(cluster.restorable_events(""), 1);
}

/// Returns all paths under `dir`, with the times of their last changes.
fn contents(dir: &Path) -> Vec<(PathBuf, std::time::SystemTime)> {
    let children = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut found: Vec<_> = children.flat_map(|it| contents(&it.path())).collect();
    found.push((dir.to_owned(), dir.metadata().unwrap().modified().unwrap()));
    found.sort();
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn rehearsals_write_nothing() {
    let copy = Playground::named("copy");
    let (old, all) = (Cluster::bootstrap(&copy.dir, "a"), copy.dir.join("all"));
    old.add_events(1).await;
    old.back_up();
    old.json("backup archive --once all");
    drop(old);

    let (new, before) = (Cluster::start(&copy.dir, "b", ""), contents(&all));
    for line in
        ["verify all", "list all", "restore all --dry-run", "prune all --keep-last 1 --dry-run"]
    {
        new.json(&format!("backup {line}"));
    }
    copy.up("--restore all --nodes 1 --replicas 1").exits(0);
    assert_eq!(contents(&all), before);
}
