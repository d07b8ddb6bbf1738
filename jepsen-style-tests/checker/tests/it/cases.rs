//! Tests of `src/cases.rs`.

use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::cases::{Cases, Count};

#[test]
fn checker_over_its_limit_or_without_a_decision_fails() {
    let fails = |check, total, undecided| {
        let mut cases = Cases::default();
        cases.count(check, "cases", total);
        cases.tolerate(check, undecided);
        !cases.over_limit().is_empty()
    };
    assert!(!fails("blind", 1_000, 12) && fails("blind", 1_000, 13));
    assert!(!fails("office", 100, 7) && fails("office", 100, 8));
    assert!(!fails("office", 2, 1) && fails("office", 1, 1));
    assert!(!fails("feed", 0, 0));
}

#[test]
fn undecided_result_is_not_counted_as_checked() {
    let wrong = Violation::new("feed", "a gap".to_owned());
    let found = vec![Violation { undecided: true, ..wrong.clone() }, wrong.clone()];
    let mut strict = Cases::default();
    strict.count("feed", "shards", 3);
    let mut tolerant = strict.clone();
    strict.note_failures(&found);
    assert_eq!(tolerant.decided("feed", found), [wrong]);
    let count = Count { unit: "shards", checked: 2, undecided: 1, undecided_max: 0 };
    assert_eq!(strict.counts()["feed"], count);
    assert_eq!(tolerant.counts()["feed"], Count { undecided_max: 2, ..count });
}
