//! Tests of `src/sweep.rs`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::history::{Entry, Function, Kind, Value};
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::analysis::analyze;
use rowlock_jepsen_report::Source;
use rowlock_jepsen_sim::Outcome;
use rowlock_jepsen_sim::choice::Choice;
use rowlock_jepsen_sim::coverage::FULL_SWEEP_SEEDS;
use rowlock_jepsen_sim::injected::InjectedBug;
use rowlock_jepsen_sim::sweep::{Sum, Sweep, keep, sweep, verdict};

fn sweep_of(seeds: u64) -> Sweep {
    Sweep::new(7, seeds, PathBuf::new())
}

#[test]
fn checker_that_gives_up_fails_the_sweep_with_a_report() {
    let mut sum = Sum::default();
    sum.cases.count("office", "records", 20);
    sum.cases.tolerate("office", 4);
    let (mut verdict, dir) = (verdict(&sweep_of(20), &sum), tempfile::tempdir().unwrap());
    verdict.report_rest(dir.path());
    assert!(!verdict.ok);
    let page = std::fs::read_to_string(verdict.failures[0].report.as_ref().unwrap()).unwrap();
    assert!(page.contains("office left 4 of 20 records undecided"));
}

#[test]
fn a_seed_that_is_alone_leaves_its_history() {
    let found = [Violation::new("blind", "no order".to_owned())];
    assert!(sweep_of(1).keeps(&[]));
    assert!(!sweep_of(2).keeps(&[]) && sweep_of(2).keeps(&found));
    assert!(Sweep { keeps_all: true, ..sweep_of(2) }.keeps(&[]));
}

#[test]
fn saved_history_can_be_checked_again() {
    let dir = tempfile::tempdir().unwrap();
    let line = |kind, time_ns| Entry {
        process: 1,
        kind,
        f: Function::Read,
        key: "evt".to_owned(),
        value: Value::default(),
        time_ns,
        at: None,
    };
    let log = FaultLog { recorded: true, unrest: vec![(1, 2)], ..FaultLog::default() };
    let entries = vec![line(Kind::Invoke, 1), line(Kind::Info, 2)];
    let outcome = Outcome { entries, log: log.clone(), ..Outcome::default() };
    keep(dir.path(), 7, &outcome);
    let path = dir.path().join("seed-7.jsonl");
    assert_eq!(FaultLog::read(&FaultLog::path_of(&path)).unwrap(), log);
    let checked = analyze(&path, &BTreeMap::new()).unwrap();
    assert_eq!((checked.operations.len(), checked.violations), (1, Vec::new()));
}

#[test]
fn zero_without_a_reason_fails_only_a_full_sweep() {
    let fails = |sweep: &Sweep, zero: &str| {
        verdict(sweep, &Sum::default()).failures.iter().any(|it| it.what.contains(zero))
    };
    let (full, zero) = (sweep_of(FULL_SWEEP_SEEDS), "hold-seats was never refused");
    assert!(fails(&full, zero) && fails(&full, "cold-event-loaded was never reached"));
    assert!(
        !fails(&full, "checksum was never refused")
            && !fails(&full, "expire-due was never refused")
    );
    assert!(!fails(&sweep_of(FULL_SWEEP_SEEDS - 1), zero));
    assert!(!fails(&Sweep { steps: Some(Vec::new()), ..full }, zero));
}

#[test]
fn checker_without_a_case_fails_only_a_full_sweep() {
    let mut sum = Sum::default();
    sum.cases.count("age", "items", 1);
    sum.cases.count("desk", "scripts", 0);
    let idle = |seeds| {
        let failures = verdict(&sweep_of(seeds), &sum).failures.into_iter();
        failures.map(|it| it.what).filter(|it| it.ends_with("decided no case")).collect::<Vec<_>>()
    };
    let expected =
        ["desk", "majority", "staleness"].map(|it| format!("coverage: {it} decided no case"));
    assert_eq!(idle(FULL_SWEEP_SEEDS), expected);
    assert_eq!(idle(FULL_SWEEP_SEEDS - 1), Vec::<String>::new());
}

#[test]
fn step_that_the_plan_lacks_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let replay = Sweep { steps: Some(vec![0, 999]), ..Sweep::new(7, 1, dir.path().to_owned()) };
    let error = sweep(&replay).unwrap_err().to_string();
    assert_eq!(error, "seed 7 has no fault 999: --plan lists its faults");
}

#[test]
fn chosen_fault_that_never_happened_fails_the_sweep() {
    let choice = Choice { only: [rowlock_jepsen_sim::Kind::Kill].into(), ..Choice::default() };
    let sweep = Sweep { choice, ..sweep_of(2) };
    let mut sum = Sum { operations: 100, done: 100, ..Sum::default() };
    assert!(verdict(&sweep, &sum).failures[0].what.contains("kill never happened"));
    sum.faults.insert("kill", 1);
    assert!(verdict(&sweep, &sum).ok);
}

#[test]
fn one_seed_need_not_decide_much() {
    let sum = Sum { operations: 100, done: 1, ..Sum::default() };
    assert_eq!(verdict(&sweep_of(1), &sum).failures, []);
    let failures = verdict(&sweep_of(2), &sum).failures;
    assert_eq!(failures[0].of, Source::Run("seeds 7 to 8".to_owned()));
    assert_eq!(failures[0].replay, "rowlock-jepsen sim --seed 7 --seeds 2");
}

#[test]
fn a_bug_that_needs_no_fault_is_shown_without_one() {
    let found = vec![Violation::new("blind", "no order".to_owned())];
    let failed = vec![(9, found, Some(Vec::new()))];
    let failures = verdict(&sweep_of(20), &Sum { failed, ..Sum::default() }).failures;
    assert_eq!(failures[0].of, Source::Seed(9));
    assert_eq!(failures[0].replay, "rowlock-jepsen sim --seed 9 --seeds 1 --steps");
}

#[test]
fn sweep_names_its_folder_only_if_it_saved_histories() {
    let names_folder =
        |sweep: &Sweep| verdict(sweep, &Sum::default()).table().contains("histories:");

    assert!(!names_folder(&sweep_of(2)));
    assert!(names_folder(&Sweep { keeps_all: true, ..sweep_of(2) }));
}

#[test]
fn sweep_that_misses_its_injected_bug_does_not_pass() {
    let mut sweep = sweep_of(1);
    sweep.choice.injected = InjectedBug::named("stale-read");

    let missed = verdict(&sweep, &Sum::default());

    assert!(!missed.ok && missed.table().contains("stale-read was not found"), "{missed:?}");
}
