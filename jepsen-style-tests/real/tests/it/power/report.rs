//! Tests of `src/power/report.rs`.

use std::path::PathBuf;

use rowlock_jepsen_real::power::Mode;
use rowlock_jepsen_real::power::durability::DurabilityChecker;
use rowlock_jepsen_real::power::report::{Counts, Report};
use rowlock_jepsen_real::power::run::Outcome;

#[test]
fn only_the_production_recovery_mode_decides_the_verdict() {
    let mut report = Report::new(1, PathBuf::new());
    let lost = Outcome::Lost("kept 3 entries, and has 2".to_owned());
    report.flip(Mode::PointInTime, &lost, "bit 3 of byte 6");
    report.flip(Mode::Shipped, &Outcome::Refused("damaged".to_owned()), "bit 3 of byte 6");
    report.cut(Mode::Shipped, &Outcome::Whole, 2, "cut 2");
    assert!(report.ok);
    assert_eq!(report.modes["shipped"].cuts, Counts { whole: 2, ..Counts::default() });
    assert!(report.table().contains("point-in-time: bit 3 of byte 6: kept 3 entries"));
    report.cut(Mode::Shipped, &Outcome::Refused("damaged".to_owned()), 1, "cut 3");
    assert!(!report.ok, "a crash alone must leave a store that opens");
    assert_eq!(report.violations.len(), 1);
}

#[test]
fn finding_keeps_the_time_and_state_of_its_own_opening() {
    let mut report = Report::new(1, PathBuf::new());
    for (at_ns, outcome) in [(1, Outcome::Whole), (2, Outcome::Hung), (3, Outcome::Whole)] {
        report.cut(Mode::Shipped, &outcome, 1, "cut");
        report.explain(at_ns, &DurabilityChecker::default());
    }
    assert_eq!(report.violations[0].at_ns, Some(2));
    assert_eq!(report.violations[0].state[0].0, "shard 0");
}
