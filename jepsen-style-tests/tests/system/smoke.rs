//! A short run against real nodes in the shipped set-up: it must find nothing, and must have broken something.

use std::collections::BTreeMap;
use std::time::Duration;

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_base::history::setup::{EVENT_CACHE_KIB, Setup, ZONES};
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_real::run::{Options, run};
use rowlock_jepsen_real::supervisor::sibling;
use rowlock_jepsen_real::tools::Tools;
use rowlock_proto::version::ClusterVersion;

use crate::machine;

const FIRST_SEED: u64 = 20_261;
const RUNS_MAX: u64 = 4;
const OPERATIONS_MIN: usize = 500;
/// Length of the first run: time for all four faults.
const LENGTH: Duration = Duration::from_secs(20);
/// Length of later runs: time for more answers, but not for more faults.
const LONGER: Duration = Duration::from_secs(27);

/// Returns true if a correct cluster may fail this check on a machine that is busy with other tests: it answered too
/// little to be checked by, or late, or the checker had no time to decide.
fn starves(found: &Violation) -> bool {
    found.undecided || matches!(found.check, "coverage" | "deadline" | "lateness")
}

#[test]
fn p3_a_cluster_that_is_killed_and_cut_off_answers_rightly() {
    let machine = machine::alone();
    tokio::runtime::Runtime::new().unwrap().block_on(break_and_judge());
    drop(machine);
}

async fn break_and_judge() {
    let binary = sibling("rowlock-node").expect("run `make build` first");
    let dir = tempfile::tempdir().unwrap();
    let options = |seed: u64| Options {
        binary: binary.clone(),
        dir: dir.path().join(seed.to_string()),
        seed,
        length: if seed == FIRST_SEED { LENGTH } else { LONGER },
        nodes: 3,
        shards: 2,
        replicas: 3,
        workers: 8,
        rate: 150,
        feed_changes: None,
        setup: Setup {
            zones: ZONES,
            client_threads: Some(2),
            user_cache_mib: Some(0),
            limits: [
                (EVENT_CACHE_KIB, 0),
                ("snapshot_entries", 200),
                ("batch_commands", 4),
                ("append_entries", 4),
                ("queued_calls", 16),
            ]
            .into(),
            ..Setup::of(seed, 3)
        },
        kinds: vec![Kind::KillLeader, Kind::IsolateLeader, Kind::KillApi, Kind::PauseApi],
        old_programs: None,
        upgrade_from: ClusterVersion::MINIMUM,
        workloads: vec![
            Workload::Crowd,
            Workload::Watch,
            Workload::Waitlist,
            Workload::SeatRegister,
            Workload::Accounts,
            Workload::Tickets,
        ],
        tools: Tools::none(),
        replay: "this test".to_owned(),
    };
    for seed in FIRST_SEED..FIRST_SEED + RUNS_MAX {
        std::fs::create_dir(dir.path().join(seed.to_string())).unwrap();
    }
    let mut outcome = Box::pin(run(options(FIRST_SEED))).await.unwrap();
    for seed in FIRST_SEED + 1..FIRST_SEED + RUNS_MAX {
        // A run that is too small to check does not pass: another one follows.
        let is_too_little =
            outcome.operations <= OPERATIONS_MIN || outcome.violations.iter().any(starves);
        let is_found = outcome.violations.iter().any(|found| !starves(found));
        if is_found || !is_too_little {
            break;
        }
        outcome = Box::pin(run(options(seed))).await.unwrap();
    }
    assert_eq!(outcome.violations, [], "history in {}", dir.keep().display());
    assert_eq!(outcome.not_run, BTreeMap::new());
    let evidence = outcome.setup.evidence;
    assert_eq!((evidence.tls_nodes, evidence.zones, outcome.setup.api_servers), (3, 3, 2));
    assert!(outcome.operations > OPERATIONS_MIN, "{} operations", outcome.operations);
}
