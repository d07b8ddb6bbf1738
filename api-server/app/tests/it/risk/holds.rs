//! Tests of `src/risk/holds.rs`.

use std::collections::HashMap;

use rowlock_api_server_app::risk::holds::Holds;
use rowlock_client::types::{BookingId, EventId, UserId};

fn booking(event_no: u128, number: u128) -> BookingId {
    BookingId((event_no << 96) | (number << 68) | 5)
}

#[test]
fn holds_are_found_in_any_order() {
    let (mut holds, mut model) = (Holds::default(), HashMap::new());
    for step in 0..5_000_u128 {
        let (event, user) = (EventId(step % 3), UserId(step));
        let booking = booking(event.0, step * 37 % 200);
        if step % 7 < 4 {
            holds.insert(booking, user, event);
            model.insert(booking, (user, event));
        } else {
            assert_eq!(holds.remove(booking), model.remove(&booking));
        }
        assert_eq!(holds.len, model.len());
    }
    for number in 0..600 {
        let booking = booking(number % 3, number / 3);
        assert_eq!(holds.remove(booking), model.remove(&booking));
    }
    assert!(holds.groups.is_empty());
}

#[test]
fn a_new_event_replaces_a_lost_one_with_its_number() {
    let mut holds = Holds::default();
    holds.insert(booking(1, 2), UserId(1), EventId(1));
    holds.insert(booking(1, 1), UserId(2), EventId(2));
    assert_eq!(holds.remove(booking(1, 2)), None);
    assert_eq!(holds.remove(booking(1, 1)), Some((UserId(2), EventId(2))));
    assert_eq!(holds.len, 0);
}
