//! Tests of `src/witness.rs`.

use rowlock_jepsen_base::history::Position;
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::record::{Call, End, Line};
use rowlock_jepsen_checker::witness::{calls, unplaced};

#[test]
fn http_repeat_may_have_the_position_of_its_unanswered_first_copy() {
    let line = |ask, start_ns: u64, at: Option<(u64, u64)>, way| {
        let at = at.map(|(term, index)| Position {
            shard: 0,
            term,
            index,
            revision: index,
            log_time_ms: 0,
        });
        let call = Call::new("evt", ask, at.map_or(End::Unknown, |_| End::Done(())));
        Line::<_, _, ()>::Call(Call { start_ns, end_ns: start_ns + 1, at, way, ..call })
    };
    let fails = |first, term, way| {
        let other = line("bob", 10, Some((1, 8)), way);
        !calls(&[line(first, 0, None, way), other, line("ann", 20, Some((term, 7)), way)])
            .is_empty()
    };
    assert!(!fails("ann", 1, Way::Http));
    assert!(fails("eve", 1, Way::Http), "no copy came before");
    assert!(fails("ann", 0, Way::Http), "a read is never stored");
    assert!(fails("ann", 1, Way::Cluster), "a node gives a repeat a new position");
}

#[test]
fn answers_of_which_none_has_a_position_are_found() {
    let found = |placed: &[bool]| unplaced(placed.iter().copied()).len();
    assert_eq!(found(&[false; 100]), 1);
    assert_eq!(found(&[&[false; 100][..], &[true]].concat()), 0);
    assert_eq!(found(&[false; 99]), 0, "too few to say");
}
