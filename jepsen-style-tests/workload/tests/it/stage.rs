//! Tests of `src/stage.rs`.

use rowlock_jepsen_workload::stage::{Bounds, OPERATIONS_PER_SEAT_MAX, Stage, UNKNOWNS_MAX};
use rowlock_proto::EventId;

fn stage() -> Stage {
    let bounds = Bounds { operations: 10_000, unknowns: UNKNOWNS_MAX, open: 1, seats: 2 };
    Stage::new(EventId(1), bounds)
}

#[test]
fn calls_under_way_count_as_if_their_outcomes_were_unknown() {
    let stage = stage();
    assert!((0..UNKNOWNS_MAX).all(|_| stage.begin(&[0])));
    assert!(!stage.begin(&[1]) && !stage.open());
    stage.end(true);
    assert!(!stage.begin(&[1]) && !stage.open());
    stage.end(false);
    assert!(stage.open() && stage.begin(&[1]));
}

#[test]
fn a_seat_has_no_more_operations_than_a_search_can_bear() {
    let stage = stage();
    let ask = |seats: &[u32]| {
        let begun = stage.begin(seats);
        if begun {
            stage.end(false);
        }
        begun
    };
    assert!(ask(&[]), "of both seats");
    assert!((1..OPERATIONS_PER_SEAT_MAX).all(|_| ask(&[0])));
    assert!(!ask(&[0]) && !ask(&[0, 1]) && !ask(&[]));
    assert!(ask(&[1]) && !stage.open(), "what is new goes to another event");
}
