//! The runbooks, one after the other, with a `rowctl` that is killed. Their own purchases are the only load.

use std::path::Path;
use std::time::Duration;

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_checker::analysis::analyze;
use rowlock_jepsen_checker::recovery::CERTIFICATES;
use rowlock_jepsen_real::nemesis;
use rowlock_jepsen_real::nemesis::runbooks::{Site, lost_majority};
use rowlock_jepsen_real::nemesis::schedule::Step;
use rowlock_jepsen_real::supervisor::{Cluster, Layout, sibling};
use rowlock_jepsen_real::tools::Tools;
use rowlock_testing::slices;

async fn start(dir: &Path, history: &Path, clock: Clock) -> (Cluster, Site) {
    let layout = Layout {
        binary: sibling("rowlock-node").expect("run `make build` first"),
        data: dir.to_owned(),
        nodes: 3,
        shards: 1,
        replicas: 3,
        tools: Tools::none(),
        images: false,
        clocks: false,
        feed_changes: None,
        bootstrap: true,
        initial_version: None,
        setup: Setup { tls: true, client_threads: Some(2), ..Setup::default() },
    };
    let cluster = Cluster::start(layout, 1).await.unwrap();
    std::fs::write(history, "").unwrap();
    let site = Site::new(&cluster, vec![cluster.client(0).await.unwrap()], history, clock).unwrap();
    (cluster, site)
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_take_over_is_the_last_fault_of_its_run() {
    let dir = tempfile::tempdir().unwrap();
    let (history, clock) = (dir.path().join("history.jsonl"), Clock::start());
    let (mut cluster, site) = start(dir.path(), &history, clock).await;
    // Its backup needs a folder of this name.
    std::fs::write(dir.path().join("take-over"), "").unwrap();
    let step = |kind| Step { kind, at: Duration::ZERO, lasts: Duration::ZERO, pick: 0 };
    let mut steps = vec![step(Kind::TakeOver), step(Kind::AddNode)];
    let played = nemesis::play(&mut cluster, &site, &mut steps, clock).await;
    assert!(played.is_abandoned, "{played:?}");
    assert_eq!(steps, [step(Kind::TakeOver)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn p1_node_that_lost_synced_writes_sells_no_seat_twice() {
    let dir = tempfile::tempdir().unwrap();
    let (history, clock) = (dir.path().join("history.jsonl"), Clock::start());
    let (mut cluster, site) = start(dir.path(), &history, clock).await;

    // Consecutive picks choose each of a fault's losses. The first one cuts the log short.
    let kinds = [(Kind::LostWal, 3), (Kind::LostManifest, 2), (Kind::OldCopy, 2)];
    let losses =
        kinds.into_iter().flat_map(|(kind, count)| (0..count).map(move |pick| (kind, pick)));

    for (kind, pick) in slices::or_usual(losses, [(Kind::LostWal, 0)]) {
        let mut steps = vec![Step { kind, at: Duration::ZERO, lasts: Duration::ZERO, pick }];
        let played = nemesis::play(&mut cluster, &site, &mut steps, clock).await;
        let is_sound = played.findings.is_empty() && played.missed.is_empty();
        assert!(is_sound, "{played:?} in {}", dir.keep().display());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_sells_after_each_runbook() {
    let dir = tempfile::tempdir().unwrap();
    let (history, clock) = (dir.path().join("history.jsonl"), Clock::start());
    let (mut cluster, site) = start(dir.path(), &history, clock).await;
    // The first node loses its disk: it then waits to bootstrap the shard, which must not block its repair.
    for (pick, kind) in (0..).zip([Kind::WipedDisk, Kind::TakeOver, Kind::LostZone]) {
        let mut steps = vec![Step { kind, at: Duration::ZERO, lasts: Duration::ZERO, pick }];
        let played = nemesis::play(&mut cluster, &site, &mut steps, clock).await;
        let is_sound = played.findings.is_empty() && played.missed.is_empty();
        assert!(is_sound, "{played:?} in {}", dir.keep().display());
    }
    Box::pin(lost_majority::lose(&mut cluster, &site, &[], 1)).await.unwrap();
    site.record.close().unwrap();
    let mut found = analyze(&history, &[].into()).unwrap();
    found.violations.retain(|it| it.check == "recovery");
    assert_eq!(found.violations, []);
    assert!(found.cases.counts()["recovery"].checked >= 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn take_over_ends_well_after_a_second_fault() {
    let dir = tempfile::tempdir().unwrap();
    let (history, clock) = (dir.path().join("history.jsonl"), Clock::start());
    let (mut cluster, mut site) = start(dir.path(), &history, clock).await;
    site.accompanying = vec![Kind::KillInTakeOver];

    // The pick decides in which phase the node is killed.
    for pick in slices::or_usual(0..6, [0]) {
        let kind = Kind::TakeOver;
        let mut steps = vec![Step { kind, at: Duration::ZERO, lasts: Duration::ZERO, pick }];
        let played = nemesis::play(&mut cluster, &site, &mut steps, clock).await;

        let is_struck = played.faults.iter().any(|it| it.kind == Kind::KillInTakeOver);
        let is_sound = played.findings.is_empty() && played.missed.is_empty();
        assert!(is_struck && is_sound, "{played:?} in {}", dir.keep().display());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_present_the_certificates_that_were_renewed_during_a_pause() {
    let dir = tempfile::tempdir().unwrap();
    let (history, clock) = (dir.path().join("history.jsonl"), Clock::start());
    let (mut cluster, mut site) = start(dir.path(), &history, clock).await;
    site.accompanying = vec![Kind::RenewCertificates];

    let lasts = Duration::from_secs(1);
    let mut steps = vec![Step { kind: Kind::Pause, at: Duration::ZERO, lasts, pick: 0 }];
    let played = nemesis::play(&mut cluster, &site, &mut steps, clock).await;
    assert!(played.findings.is_empty() && played.missed.is_empty(), "{played:?}");

    site.record.close().unwrap();
    let mut found = analyze(&history, &[].into()).unwrap();
    found.violations.retain(|it| it.check == CERTIFICATES);
    assert_eq!(found.violations, []);
    assert_eq!(found.cases.counts()[CERTIFICATES].checked, 3);
}
