//! Tests of `src/workload/seats.rs`.

use rowlock_client::types::EventId;
use rowlock_cluster_load::workload::seats::{Cursor, InTurn, SeatOrder, Wanted};

#[test]
fn every_pair_is_given_once() {
    for order in [SeatOrder::EventByEvent, SeatOrder::InTurn] {
        let cursor = Cursor::new((0..3).map(EventId).collect(), 10, order);
        assert!(cursor.touched().is_empty());
        let mut given = Vec::new();
        while let Some(pair) = cursor.next() {
            given.push(pair);
        }
        assert_eq!(given.len(), 15);
        given.sort_unstable();
        given.dedup();
        assert_eq!(given.len(), 15);
        assert_eq!(cursor.touched().len(), 3);
    }
}

#[test]
fn an_event_is_left_once() {
    let events = InTurn::new(vec![EventId(1), EventId(2)]);
    assert_eq!((events.current(), events.touched().len()), (Some(EventId(1)), 1));
    events.sold_out(EventId(1));
    events.sold_out(EventId(1));
    assert_eq!((events.current(), events.touched().len()), (Some(EventId(2)), 2));
    events.sold_out(EventId(2));
    assert_eq!((events.current(), events.touched().len()), (None, 2));
}

#[test]
fn wanted_seats_run_out() {
    let mut wanted = Wanted::new(5);
    let [a, b] = wanted.pick().unwrap();
    assert_ne!(a, b);
    wanted.gone(&[a, b]);
    assert!(!wanted.pick().unwrap().contains(&a));
    wanted.gone(&[0, 1, 2, 3]);
    assert_eq!(wanted.pick(), None);
}
