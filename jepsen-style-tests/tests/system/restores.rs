//! One round of backups and restores with the real `rowctl`, without and with an injected bug.

use std::time::Duration;

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_base::history::recorder::{Clock, Recorder};
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_checker::analysis::{Analysis, analyze};
use rowlock_jepsen_checker::restore::{CHECK, sales};
use rowlock_jepsen_real::admin;
use rowlock_jepsen_real::recovery::backup::Backups;
use rowlock_jepsen_real::recovery::tool::INJECTED_BUG;
use rowlock_jepsen_real::recovery::turn::Turn;
use rowlock_jepsen_real::supervisor::{Cluster, Layout, sibling};
use rowlock_jepsen_real::tools::Tools;
use rowlock_jepsen_workload::cart::Carts;
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::seat_register;
use rowlock_jepsen_workload::stage::Stages;
use rowlock_jepsen_workload::watch::Followers;

const SEED: u64 = 1;
const WAIT_MAX: Duration = Duration::from_secs(120);

/// Plays a round on two shards, under load. Keeps only the violations of restores, which no slowness can cause.
async fn round(kinds: &[Kind], bug: &str) -> Analysis {
    let dir = tempfile::tempdir().unwrap();
    let layout = Layout {
        binary: sibling("rowlock-node").expect("run `make build` first"),
        data: dir.path().to_owned(),
        nodes: 1,
        shards: 2,
        replicas: 1,
        tools: Tools::none(),
        images: false,
        clocks: false,
        feed_changes: None,
        bootstrap: true,
        initial_version: None,
        setup: Setup { client_threads: Some(2), ..Setup::default() },
    };
    let cluster = Cluster::start(layout, SEED).await.unwrap();
    let (history, clock) = (dir.path().join("history.jsonl"), Clock::start());
    let env = WorkloadEnv {
        clients: vec![cluster.client(0).await.unwrap()],
        seed: SEED,
        clock,
        until: Duration::from_secs(8),
        history: Some(history.clone()),
        web: None,
    };
    let followers = Followers::start(&env, None).unwrap();
    let carts = Carts::new(Recorder::create(&history, clock).unwrap(), Stages::default());
    let mut buyers = seat_register::start(&env).await.unwrap();
    let mut backups = Backups::prepare(&cluster, env, carts, kinds.to_vec()).await.unwrap();
    backups.rowctl.env.push((INJECTED_BUG, bug.into()));
    let played = backups.play(Turn::default()).await;
    assert!(played.findings.is_empty(), "{played:?} in {}", dir.keep().display());
    buyers.leave().await.unwrap();
    // Flushes their history.
    drop(buyers);
    let ends = admin::revisions(&cluster.direct_addresses()).await;
    followers.finish(&ends, WAIT_MAX).await.unwrap();
    let mut analysis = analyze(&history, &ends).unwrap();
    analysis.violations.retain(|it| [CHECK, sales::SEATS, sales::ORDERS].contains(&it.check));
    analysis
}

#[tokio::test(flavor = "multi_thread")]
async fn restores_by_a_killed_tool_are_prefixes_that_sell() {
    let kinds = [Kind::Restore, Kind::RestoreToTime, Kind::SellRestored];
    let found = Box::pin(round(&kinds, "")).await;
    assert_eq!(found.violations, []);

    let counts = found.cases.counts();
    assert_eq!(counts[CHECK].checked, 6, "three restores of two shards");
    assert_eq!(counts[sales::SEATS].checked, 6, "three buyers in each shard");
    assert_eq!(counts[sales::ORDERS].checked, 1, "the archive's end divides an order");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_that_cuts_all_shards_at_the_slowest_is_caught() {
    let found = Box::pin(round(&[Kind::Archive], "restore-cut-at-slowest")).await.violations;
    assert!(found.iter().any(|it| it.what.contains("was acknowledged")), "{found:?}");
}
