//! Tests of `src/analytics/steps.rs`.

use std::sync::Arc;

use rowlock_client::types::{
    AreaLine, Booking, BookingExtras, BookingId, BookingState, Change, ChangeKind, EventId, UserId,
};
use rowlock_cluster_feeds::analytics::Row;
use rowlock_cluster_feeds::analytics::steps::{Event, Hall, areas_with};

const ID: BookingId = BookingId(1);
const EVENT: EventId = EventId(2);

fn change(revision: u64, kind: ChangeKind) -> Change {
    let (command, principal, key, encoded) = (String::new(), None, None, None);
    Change { revision, index: 1, time_ms: 1, principal, command, key, encoded, kind }
}

/// A booking that has one seat for 70, and these places in areas.
fn booking(areas: Vec<AreaLine>) -> Booking {
    let mut extras = BookingExtras::default();
    extras.areas = areas;

    Booking {
        id: ID,
        event: EVENT,
        user: UserId(3),
        state: BookingState::Confirmed,
        seats: vec![0],
        prices: vec![70],
        total: 220,
        currency: "USD".to_owned(),
        created_ms: 0,
        expires_ms: 0,
        payment_deadline_ms: 0,
        attempt: 1,
        intent: String::new(),
        confirmed_ms: 1,
        decline_reason: String::new(),
        extras,
    }
}

#[test]
fn sale_is_exported_as_it_was_despite_later_changes() {
    let names = vec!["Stalls".to_owned(), "Floor".to_owned()];
    let hall = Arc::new(Hall { names, seats: vec![0], areas: vec![1] });
    let event = Event { hall, ..Event::default() };
    let (areas, state) = (vec![(0, 3)], BookingState::Confirmed);
    let standing = change(6, ChangeKind::PlacesChanged { event: EVENT, booking: ID, areas, state });
    let (user, seats, intent) = (UserId(3), vec![0], String::new());
    let sold =
        ChangeKind::SeatsSold { event: EVENT, booking: ID, user, seats, amount: 220, intent };
    let sold = change(7, sold);
    let paid = |before: &Change, amount: u64, count: u32| {
        let now = booking(vec![AreaLine { area: 0, count, price: 50 }]);
        let areas = areas_with(Some(before), &sold);
        let rows = event.places("paid", EVENT, ID, (&[0], areas), Some(&now), amount);
        let of = |row: Row| (row.price_category, row.places, row.received);
        rows.into_iter().map(of).collect::<Vec<_>>()
    };
    let (floor, stalls) = (("Floor".to_owned(), 3, 150), ("Stalls".to_owned(), 1, 70));
    // Two were refunded, or one came by exchange.
    assert_eq!(paid(&standing, 220, 1), [floor.clone(), stalls.clone()]);
    assert_eq!(paid(&standing, 220, 4), [floor.clone(), stalls.clone()]);
    // All of them came by exchange.
    let other = change(6, ChangeKind::Other);
    assert_eq!(paid(&other, 70, 3), std::slice::from_ref(&stalls));
    // The change before was not read.
    assert_eq!(paid(&change(5, ChangeKind::Other), 220, 3), [floor, stalls]);
}
