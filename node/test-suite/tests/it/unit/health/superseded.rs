//! Tests of `src/health/superseded.rs`.

use rowlock_node::health::superseded::Successors;
use rowlock_proto::v1;

#[test]
fn alarm_outlives_a_restart_until_its_own_location_withdraws_it() {
    let dir = tempfile::tempdir().unwrap();
    let is_raised_after = |location: &str, successor: &str| {
        let successors = Successors::default();
        successors.load(dir.path());
        let report = v1::SuccessorReport { location: location.into(), successor: successor.into() };
        successors.report(dir.path(), report).unwrap();
        successors.alarm().is_some()
    };
    assert!(is_raised_after("a", "new"));
    assert!(is_raised_after("b", ""));
    assert!(!is_raised_after("a", ""));
}
