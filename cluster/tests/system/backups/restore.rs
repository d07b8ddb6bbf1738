//! A new cluster takes its shards from one backup only.

use std::path::Path;

use rowlock_cluster_admin as admin;
use rowlock_cluster_backup::Manifest;
use rowlock_proto::v1;
use rowlock_testing::{Output, Process, Signal};
use tonic::Code;

use crate::support::playground::{Playground, free_ports};
use crate::support::{Rowctl, SELL_OUT, require_servers, start_node};

/// Starts two empty nodes without TLS. Each has one of two shards.
pub(crate) fn start(dir: &Path, port: u16) -> [Process; 2] {
    [0, 1].map(|number| {
        let flags = format!(
            "--cluster {} --node {} --listen 127.0.0.1:{} --peers 1=127.0.0.1:{port},2=127.0.0.1:{} --replicas 1",
            "a".repeat(32),
            number + 1,
            port + number,
            port + 1,
        );
        start_node(&flags, &dir.join(format!("node-{number}")))
    })
}

#[tokio::test]
async fn other_backup_is_refused_at_the_same_time_after_an_interruption_and_after_restarts() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let grpc = format!("127.0.0.1:{}", free_ports());
    let flags = format!(
        "--cluster {} --node 1 --listen {grpc} --peers 1={grpc} --replicas 1 --shards 2 --bootstrap \
         --initial-cluster-version 1",
        "b".repeat(32)
    );
    let old = start_node(&flags, &dir.path().join("old"));
    let backups = ["earlier", "later"];
    let cluster = Rowctl::at(dir.path(), &grpc);
    for backup in backups {
        cluster.run(SELL_OUT).exits(0);
        cluster.run(&format!("backup create {backup}")).exits(0);
    }
    drop(old);

    let port = free_ports();
    let endpoint = format!("127.0.0.1:{port}");
    let nodes = start(dir.path(), port);
    let cluster = Rowctl::at(dir.path(), &endpoint);
    let restore = |backup: &str| Process::start(cluster.command("backup restore").arg(backup));
    let refusal = |backup: &str| restore(backup).finish().exits(1).stderr;
    let outputs = backups.map(restore).map(Process::finish);
    let (winner, loser) = match outputs.each_ref().map(Output::is_success) {
        [true, false] => (&backups[0], &backups[1]),
        [false, true] => (&backups[1], &backups[0]),
        _ => panic!("exactly one restore must succeed: {outputs:?}"),
    };
    assert!(refusal(loser).contains("bound to another backup"));
    assert!(refusal(winner).contains("has this backup already"));

    // The nodes restart as if the restore had broken off before it reached the second.
    drop(nodes);
    std::fs::remove_dir_all(dir.path().join("node-1/store")).unwrap();
    std::fs::remove_file(dir.path().join("node-1/store.mark")).unwrap();
    let [_first, second_node] = start(dir.path(), port);
    assert!(refusal(loser).contains("bound to another backup"));
    let cause = cluster.await_diagnosis(Some("restore-unfinished"));
    assert_eq!(cause["shards"], serde_json::json!([1]));
    // The node itself must refuse a caller that names no backup.
    let head = Some(v1::RestoreHead { shard: 1, ..v1::RestoreHead::default() });
    let parts = futures_util::stream::iter([v1::RestorePart { head, ..Default::default() }]);
    let mut second = admin::backup(&format!("127.0.0.1:{}", port + 1)).await.unwrap();
    let refused = second.restore(parts).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition, "{refused}");
    assert!(refused.message().contains("another backup"), "{refused}");
    restore(winner).finish().exits(0);
    cluster.run("verify").exits(0);
    let status = admin::status(&endpoint).await.unwrap();
    assert_eq!(status.replicas[0].cluster_version, 4, "the restore raises it to the minimum");

    // The only replica of shard 1 is lost.
    cluster.run("backup create nightly").exits(0);
    drop(second_node);
    let create = "backup create --from-survivor rest";
    cluster.run(create).notes("no survivor has a readable replica of shard 1,");
    assert!(!dir.path().join("rest").exists());
    cluster.run(&format!("{create} --lost-shards-from nightly")).exits(0);
    cluster.run("backup verify rest").exits(0);
    let report = Manifest::read(&dir.path().join("rest")).unwrap().survivor.unwrap();
    assert_eq!(report.shards.iter().map(|it| it.node).collect::<Vec<_>>(), [Some(1), None]);
}

#[test]
fn decrypted_files_are_deleted_at_a_hangup_and_by_the_run_after_a_kill() {
    let old = Playground::start("--nodes 1 --apis 0");
    old.json("backup create kept --add");
    old.json("backup archive kept --once");
    let port = free_ports();
    let _nodes = start(&old.dir, port);
    let new = Rowctl::at(&old.dir, &format!("127.0.0.1:{port}"));
    let take_over = |disposition: &str| {
        let rowctl = new.command("backup restore kept --take-over --scratch scratch");
        let mut command = std::process::Command::new("env");
        command.arg(disposition).arg(rowctl.get_program()).args(rowctl.get_args());
        let mut process = Process::start(command.current_dir(&old.dir));
        process.ready(|it| it.stderr.contains("is ready"));
        process
    };
    let is_clean = || std::fs::read_dir(old.dir.join("scratch")).unwrap().next().is_none();
    let process = take_over("--default-signal=HUP");
    process.signal(Signal::SIGHUP);
    process.finish();
    assert!(is_clean());

    // As under `nohup`.
    let mut process = take_over("--ignore-signal=HUP");
    process.signal(Signal::SIGHUP);
    old.json("backup verify kept --scratch scratch");
    process.running();
    process.signal(Signal::SIGKILL);
    process.finish();
    assert!(!is_clean(), "the files of a running process were deleted");
    old.json("backup verify kept --scratch scratch");
    assert!(is_clean());
}
