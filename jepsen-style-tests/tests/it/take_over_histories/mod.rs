//! Histories across a take-over, and the records of other runbooks: right ones pass, and doctored ones don't.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::Operation;
use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::feed::{self, Evidence};
use rowlock_jepsen_checker::recovery::{self, Line};
use rowlock_proto::backup::REVISIONS_SKIPPED;

use crate::script::Script;

/// Ann holds seat 0 in the old cluster's seventh term, and Bob then holds `seat` in the successor's first.
fn across(seat: u32) -> Script {
    let mut h = Script::default();
    h.hold("ann", &[0], 0, 10).at.as_mut().unwrap().term = 7;
    h.hold("bob", &[seat], 30, 40).at.as_mut().unwrap().revision += REVISIONS_SKIPPED;
    h.operations.iter_mut().for_each(|it| it.at.as_mut().unwrap().shard = 0);
    h
}

fn sealed(revision: u64, last_revision: u64, refuses: bool) -> Line {
    Line::Sealed { shard: 0, at_ns: 20_000_000, revision, last_revision, refuses }
}

fn found(line: Line, operations: &[Operation]) -> String {
    let found = recovery::check(&[line], operations, &mut Cases::default());
    found.into_iter().map(|it| it.what).collect()
}

#[test]
fn terms_begin_again_only_in_a_successor() {
    let mut h = across(1);
    h.accepted();
    h.operations[1].at.as_mut().unwrap().revision = 2;
    h.refused_by(&["witness"]);
}

#[test]
fn p3_hold_that_a_take_over_lost_is_rejected() {
    across(0).refused_by(&["blind", "witness"]);
}

#[test]
fn p1_sealed_cluster_that_goes_on_is_rejected() {
    let mut h = across(1);
    assert_eq!(found(sealed(1, 1, true), &h.operations), "");
    assert!(found(sealed(1, 2, true), &h.operations).contains("went on to 2"));
    assert!(found(sealed(1, 1, false), &h.operations).contains("did not refuse"));
    assert!(found(sealed(0, 0, true), &h.operations).contains("answered later"));
    assert!(found(sealed(1, 1, true), &h.operations[..1]).contains("both sides"));
    let old = h.operations[0].at;
    h.read("HA", 22, 25).at = old;
    assert!(found(sealed(1, 1, true), &h.operations).contains("answered later"));
}

#[test]
fn feed_continues_in_a_successor_but_not_across_other_gaps() {
    let line = |after: u64| feed::Line {
        watcher: 0,
        session: after,
        shard: 0,
        after,
        revision: after + 1,
        index: after + 1,
        time_ms: 1,
        expired: false,
        key: None,
        digest: String::new(),
        part: String::new(),
    };
    let lines = [0, REVISIONS_SKIPPED + 5, REVISIONS_SKIPPED + 9].map(line);
    assert_eq!(feed::check(&lines[..2], &[], &BTreeMap::new()), []);
    assert_eq!(feed::check(&lines, &[], &BTreeMap::new()).len(), 1);
    // The old feed was followed to its end, but with a gap.
    let lines = [0, 3, REVISIONS_SKIPPED + 5].map(line);
    assert!(!Evidence::of(&lines).knows(0, 2));
}

#[test]
fn shard_that_stops_selling_is_rejected() {
    let sale = |error| Line::Sale { shard: 1, at_ns: 0, when: "without a zone".to_owned(), error };
    assert_eq!(found(sale(None), &[]), "");
    assert!(found(sale(Some("no leader".to_owned())), &[]).contains("sold nothing without a zone"));
}

#[test]
fn p3_sale_that_a_survivors_backup_lost_is_rejected() {
    let survived = |restored: [&str; 2]| Line::Survived {
        event: "evt-1".to_owned(),
        acknowledged: ["a".to_owned()].into(),
        restored: restored.map(str::to_owned).into(),
    };
    assert_eq!(found(survived(["a", "unanswered"]), &[]), "");
    assert!(found(survived(["b", "c"]), &[]).contains("lacks sales"));
}

fn renewed(new_expiry_s: u64, used_expiry_s: Option<u64>) -> Line {
    Line::Renewed {
        server: "node 2".to_owned(),
        at_ns: 0,
        during: Kind::Pause,
        old_expiry_s: 100,
        new_expiry_s,
        used_expiry_s,
    }
}

#[test]
fn server_that_does_not_use_its_renewed_certificate_is_rejected() {
    assert_eq!(found(renewed(200, Some(200)), &[]), "");
    assert!(found(renewed(200, Some(100)), &[]).contains("node 2 still uses the old"));
    assert!(found(renewed(200, Some(50)), &[]).contains("uses neither"));
    assert!(found(renewed(200, None), &[]).contains("showed no certificate"));
    assert!(found(renewed(100, Some(100)), &[]).contains("got no certificate"));
}

#[test]
fn certificates_are_counted_only_where_they_were_renewed() {
    let count = |line| {
        let mut cases = Cases::default();
        recovery::check(&[line], &[], &mut cases);
        cases.counts().get(recovery::CERTIFICATES).map(|count| count.checked)
    };

    assert_eq!(count(renewed(200, Some(200))), Some(1));
    assert_eq!(count(sealed(1, 1, true)), None);
}
