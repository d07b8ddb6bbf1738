//! Tests of `src/deadline.rs`.

use rowlock_jepsen_base::history::{Entry, Function, Kind, Value};
use rowlock_jepsen_checker::deadline::{Timed, Way, check, is_late};
use rowlock_jepsen_checker::{Violation, conservation, money, queue, user_list, waitlist};

const LATE_NS: u64 = 4_000_000_000;

fn line(process: u64, kind: Kind, time_ns: u64) -> Entry {
    let key = "evt".to_owned();
    Entry { process, kind, f: Function::Hold, key, value: Value::default(), time_ns, at: None }
}

/// Calls that took `LATE_NS`, and were answered by `kind`.
fn late(f: Function, kind: Kind, last: bool) -> Vec<Violation> {
    let value = Value { last, ..Value::default() };
    let line = |kind, time_ns| Entry { f, value: value.clone(), ..line(1, kind, time_ns) };
    check(&[line(Kind::Invoke, 0), line(kind, LATE_NS)], Way::Cluster)
}

#[test]
fn a_hold_that_is_answered_too_late() {
    let found = late(Function::Hold, Kind::Ok, false);
    assert!(found[0].what.contains("process 1 Hold"), "{found:?}");
}

#[test]
fn a_release_that_is_given_up_too_late() {
    assert_eq!(late(Function::Release, Kind::Info, false).len(), 1);
}

#[test]
fn a_call_that_never_ends() {
    let lines = [line(1, Kind::Invoke, 0), line(2, Kind::Invoke, 0), line(2, Kind::Ok, 5)];
    assert_eq!(check(&lines, Way::Cluster), [], "it may still end");
    let later = [line(3, Kind::Invoke, LATE_NS), line(3, Kind::Ok, LATE_NS + 5)];
    let found = check(&[&lines[..], &later].concat(), Way::Cluster);
    assert!(matches!(&found[..], [one] if one.what.contains("has no answer")), "{found:?}");
}

#[test]
fn call_with_a_longer_deadline_is_not_late() {
    assert_eq!(late(Function::Confirm, Kind::Ok, false), [], "three calls");
    assert_eq!(late(Function::Read, Kind::Ok, true), [], "a last look");
}

#[test]
fn each_workload_has_its_deadlines() {
    let outlives_by = |ask: &dyn Timed, way: Way, seconds: u64| {
        is_late(seconds * 1_000_000_000, ask.time_max(way))
    };
    let outlives = |ask: &dyn Timed, seconds| outlives_by(ask, Way::Cluster, seconds);
    let user = || "ann".to_owned();
    let join = queue::Ask::Join { user: user() };
    assert!(outlives(&join, 4) && !outlives(&join, 3));
    assert!(outlives_by(&join, Way::Http, 20) && !outlives_by(&join, Way::Http, 19));
    assert!(outlives(&queue::Ask::Pay { user: user() }, 9), "never over HTTP");
    assert!(outlives(&waitlist::Ask::Pay { entry: 1 }, 9));
    assert!(outlives(&conservation::Ask::Refund { booking: user() }, 7));
    assert!(!outlives(&money::Ask::Pay { booking: user() }, 26));
    assert!(outlives(&money::Ask::Pay { booking: user() }, 27), "nobody waits so long");
    assert!(outlives(&user_list::Ask::Appear { booking: user() }, 35));
}
