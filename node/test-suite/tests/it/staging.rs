//! The rounds of `rowlock-node divide-backup`, staged at a new cluster.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use bytes::Bytes;
use futures_util::future::join_all;
use rowlock_proto::v1::backup_client::BackupClient;
use rowlock_proto::{backup, v1};
use rowlock_testing::Process;
use tonic::Status;
use tonic::transport::Channel;

use crate::cluster::{Cluster, SHARDS, channel};
use crate::failure::replicas_agree;

const RUN: Bytes = Bytes::from_static(b"first run");
const OTHER_RUN: Bytes = Bytes::from_static(b"other run");

fn node(cluster: &Cluster, id: u64) -> BackupClient<Channel> {
    BackupClient::new(channel(cluster.addr(id)))
}

/// Cargo names only the programs of this package, so this one is found from the test's own path.
fn node_program() -> PathBuf {
    let program = std::env::current_exe().unwrap().parent().unwrap().with_file_name("rowlock-node");
    assert!(program.exists(), "{} is missing: run make build", program.display());
    program
}

/// Saves a cluster of one node, and writes two rounds to the directories `0` and `1` under `dir`.
async fn divide(old: &Cluster, dir: &Path) {
    let mut command = Command::new(node_program());
    command.args(["divide-backup", "--shards", &SHARDS.to_string(), "--scratch"]);
    command.arg(dir.join("scratch"));
    for shard in 0..SHARDS {
        old.leader(shard).await;
        let saved = node(old, 1).save(v1::SaveShardRequest { shard, min_index: 0 }).await;
        let (mut parts, path) = (saved.unwrap().into_inner(), dir.join(format!("old-{shard}")));
        let mut file = File::create(&path).unwrap();
        parts.message().await.unwrap();
        while let Some(part) = parts.message().await.unwrap() {
            backup::write_chunk(&part.chunk, &mut file).unwrap();
        }
        command.arg(path);
    }
    let child = Process::start(&mut command);
    for to in ["0", "1"].map(|round| dir.join(round)) {
        std::fs::create_dir(&to).unwrap();
        child.write(&format!("{}\n", serde_json::json!({ "to": to })));
    }
    assert_eq!(child.finish().exits(0).stdout.lines().count(), 2);
}

/// Returns the messages that stage a round.
fn parts(dir: &Path, shard: u32, round: u64, run: Bytes) -> Vec<v1::StagePart> {
    let mut file = File::open(dir.join(format!("{round}/shard-{shard}.rows"))).unwrap();
    let chunks = std::iter::from_fn(|| backup::read_chunk(&mut file).unwrap());
    let head = Some(v1::StageHead { shard, run, round, shards: SHARDS });
    let first = v1::StagePart { head, chunk: Bytes::new() };
    let rest = chunks.map(|chunk| v1::StagePart { head: None, chunk: chunk.into() });
    std::iter::once(first).chain(rest).collect()
}

async fn stage(cluster: &Cluster, id: u64, parts: Vec<v1::StagePart>) -> Result<(), Status> {
    node(cluster, id).stage(futures_util::stream::iter(parts)).await.map(drop)
}

async fn begin(cluster: &Cluster, id: u64, shard: u32, round: u64) -> Result<(), Status> {
    let request = v1::BeginRequest { shard, run: RUN, round, ..v1::BeginRequest::default() };
    node(cluster, id).begin(request).await.map(drop)
}

#[track_caller]
fn assert_refused(result: Result<(), Status>, reason: &str) {
    let refusal = result.unwrap_err();
    assert!(refusal.message().contains(reason), "{refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_begin_only_with_every_round_of_one_run() {
    let (old, dir) = (Cluster::start(1), tempfile::tempdir().unwrap());
    let mut client = old.client();
    let event = client.event_on_sale(50, 600_000).await;
    client.hold(event, &[3]).await;
    let seats = client.seats(event).await;
    divide(&old, dir.path()).await;
    let shard = u32::from(event.slot().number()) % SHARDS;
    let rows = |round, run| parts(dir.path(), shard, round, run);
    assert_refused(stage(&old, 1, rows(0, RUN)).await, "is already initialised");
    drop(old);

    let mut new = Cluster::start_for_restore(3);
    let mut for_other_cluster = rows(0, RUN);
    for_other_cluster[0].head.as_mut().unwrap().shards += 1;
    assert_refused(stage(&new, 1, for_other_cluster).await, "divided among 5 shards");
    assert_refused(stage(&new, 1, rows(1, RUN)).await, "lacks round 0");
    stage(&new, 1, rows(0, RUN)).await.unwrap();
    assert_refused(begin(&new, 1, shard, 1).await, "lacks round 1");
    assert_refused(stage(&new, 1, rows(1, OTHER_RUN)).await, "lacks round 0");
    stage(&new, 1, rows(0, OTHER_RUN)).await.unwrap();
    assert_refused(begin(&new, 1, shard, 0).await, "lacks round 0");
    stage(&new, 1, rows(0, RUN)).await.unwrap();
    new.stop(1);
    new.restart(1);
    assert_refused(stage(&new, 1, rows(1, RUN)).await, "lacks round 0");

    for id in 1..=3 {
        stage(&new, id, rows(0, RUN)).await.unwrap();
        let mut broken = rows(1, RUN);
        broken.pop();
        assert_refused(stage(&new, id, broken).await, "ended before its last chunk");
        assert_refused(begin(&new, id, shard, 1).await, "lacks round 1");
        stage(&new, id, rows(1, RUN)).await.unwrap();
    }
    // The caller dies before it has told the third replica.
    let begun = join_all([1, 2].map(|id| begin(&new, id, shard, 1))).await;
    assert!(begun.iter().any(Result::is_ok), "{begun:?}");
    let mut client = new.client();
    assert_eq!(client.seats(event).await, seats);
    client.hold(event, &[4]).await;
    replicas_agree(&new, shard).await;
    assert_refused(begin(&new, 3, shard, 1).await, "is already initialised");
}
