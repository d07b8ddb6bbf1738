//! Tests of `src/health/integrity/starts.rs`.

use rowlock_node::health::integrity::starts::Starts;
use rowlock_proto::v1::StoreMark;

fn mark(start: u64, start_id: u64, sequence: u64) -> StoreMark {
    StoreMark { incarnation: 9, accepted_loss_ms: 5, start, start_id, sequence }
}

#[test]
fn p3_store_must_know_the_remembered_start_and_have_got_as_far() {
    let starts = Starts { marks: vec![mark(2, 20, 100), mark(3, 30, 200)] };

    for (remembered, is_complete, case) in [
        (mark(2, 20, 200), true, "all of an earlier start"),
        (mark(3, 30, 900), true, "all of this start"),
        (mark(2, 20, 201), false, "copied while it ran, and caught up by writing"),
        (mark(3, 30, 901), false, "a running machine was reset to a snapshot"),
        (mark(3, 31, 200), false, "copied before a start, and started as often"),
        (mark(4, 40, 200), false, "copied several starts ago"),
        (mark(1, 10, 50), true, "the start is too old to be listed"),
        (StoreMark { incarnation: 8, ..mark(4, 40, 999) }, true, "repaired since"),
        (StoreMark { accepted_loss_ms: 4, ..mark(4, 40, 999) }, true, "accepted since"),
    ] {
        assert_eq!(starts.include(&remembered, 900), is_complete, "{case}");
    }
}
