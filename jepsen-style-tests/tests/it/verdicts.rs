//! A verdict tells a broken promise from a run that proved too little.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::faults::{Fault, FaultLog, Kind};
use rowlock_jepsen_base::history::{Asked, Outcome};
use rowlock_jepsen_checker::{Violation, coverage};
use rowlock_jepsen_report::{Conclusion, Source, Verdict};

const SECOND_NS: u64 = 1_000_000_000;
const RUN: Source = Source::Seed(1);

fn too_few_answers() -> Violation {
    coverage::of_counts(100, 1, 0).unwrap()
}

fn lost_write() -> Violation {
    Violation { check: "final", what: "a sale is missing".to_owned(), ..too_few_answers() }
}

fn verdict_of(findings: &[Violation]) -> Verdict {
    let mut verdict = Verdict::new("histories".into());
    for finding in findings {
        verdict.fail(&RUN, "again", finding);
    }
    verdict
}

#[test]
fn run_that_proved_too_little_is_inconclusive_and_not_ok() {
    let undecided = verdict_of(&[Violation { undecided: true, ..lost_write() }]);
    let mut aborted = verdict_of(&[]);
    aborted.give_up(&RUN, "again", &anyhow::anyhow!("interrupted"));

    for verdict in [verdict_of(&[too_few_answers()]), undecided, aborted] {
        let json = serde_json::to_value(&verdict).unwrap();
        assert_eq!(json["ok"], false);
        assert_eq!(json["conclusion"], "inconclusive");
        assert!(verdict.table().starts_with("INCONCLUSIVE"));
    }
}

#[test]
fn broken_promise_among_gaps_in_coverage_decides_the_verdict() {
    let verdict = verdict_of(&[too_few_answers(), lost_write(), too_few_answers()]);

    let json = serde_json::to_value(&verdict).unwrap();
    assert_eq!(json["conclusion"], "violated");
    assert_eq!(json["failures"][0]["conclusion"], "inconclusive");
    assert_eq!(json["failures"][1]["conclusion"], "violated");
    assert!(verdict.table().starts_with("FAILED"));
}

#[test]
fn operation_counts_once_for_each_kind_of_fault_that_it_meets() {
    let fault = |kind, start: u64, end: u64| Fault {
        kind,
        target: String::new(),
        start_ns: start * SECOND_NS,
        end_ns: end * SECOND_NS,
    };
    let faults = vec![
        fault(Kind::Pause, 10, 12),
        fault(Kind::Pause, 20, 22),
        fault(Kind::KillApi, 21, 23),
        fault(Kind::KillAll, 40, 42),
        fault(Kind::LostMajority, 60, 70),
    ];
    let log = FaultLog { faults, ..FaultLog::default() };
    let operations = [(1, 2), (9, 11), (11, 22), (15, 16), (30, 31)].map(|(start, end)| Asked {
        start_ns: start * SECOND_NS,
        end_ns: end * SECOND_NS,
        outcome: Outcome::Done,
    });

    let expected = BTreeMap::from([(Kind::Pause, 2), (Kind::KillApi, 1), (Kind::KillAll, 0)]);
    assert_eq!(coverage::operations_under_faults(&operations, &log), expected);
}

#[test]
fn fault_with_too_few_operations_makes_the_verdict_inconclusive() {
    let mut verdict = verdict_of(&[]);
    verdict.operations_under_faults = [(Kind::Pause, 5_000), (Kind::KillAll, 19)].into();

    verdict.require_operations(&RUN, "again", 19);
    assert_eq!((verdict.ok, verdict.conclusion), (true, Conclusion::Passed));

    verdict.require_operations(&RUN, "again", 20);
    assert_eq!(verdict.conclusion, Conclusion::Inconclusive);
    let [failure] = verdict.failures.as_slice() else { panic!("{verdict:?}") };
    assert!(failure.what.contains("19 operations met the fault kill-all"), "{failure:?}");
}

#[test]
fn long_finding_is_shortened_only_for_the_terminal() {
    let seats = "Loge ü, ".repeat(200);

    let verdict = verdict_of(&[Violation::new("final", seats.clone())]);

    assert!(verdict.table().lines().all(|line| line.chars().count() < 300));
    assert!(serde_json::to_string(&verdict).unwrap().contains(&seats));
}

#[test]
fn shortened_finding_still_names_both_operations() {
    let seats = serde_json::json!({"state": {"seats": Vec::from_iter(0..500)}});
    let what = format!("a read {seats} returned before a hold {seats} was called");

    let table = verdict_of(&[Violation::new("witness", what)]).table();

    assert!(table.contains("a read {…} returned before a hold {…} was called\n"), "{table}");
}
