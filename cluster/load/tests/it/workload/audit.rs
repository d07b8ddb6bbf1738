//! Tests of `src/workload/audit.rs`.

use rowlock_client::types::{
    Booking, BookingExtras, BookingId, BookingState, EventId, SeatState, UserId,
};
use rowlock_cluster_load::workload::audit::{Found, count_violations};

fn booking(seats: &[u32], state: BookingState) -> Booking {
    Booking {
        id: BookingId(1),
        event: EventId(1),
        user: UserId(1),
        state,
        seats: seats.to_vec(),
        prices: vec![1; seats.len()],
        total: 0,
        currency: "USD".to_owned(),
        created_ms: 0,
        expires_ms: 0,
        payment_deadline_ms: 0,
        attempt: 0,
        intent: String::new(),
        confirmed_ms: 0,
        decline_reason: String::new(),
        extras: BookingExtras::default(),
    }
}

#[test]
fn a_seat_sold_twice_is_found() {
    use BookingState::{Confirmed, Held, Released};
    use SeatState::{Available, Sold};
    let clean = [booking(&[0, 1], Confirmed), booking(&[1, 2], Released)];
    assert_eq!(count_violations(&clean, &[Sold, Sold, Available]), Found::default());
    let twice = [booking(&[0, 1], Confirmed), booking(&[1, 2], Held)];
    let found = count_violations(&twice, &[Sold, Sold, SeatState::Held]);
    assert_eq!((found.double_sales, found.mismatches), (1, 1));
    let free = count_violations(&[booking(&[0], Confirmed)], &[Available]);
    assert_eq!((free.double_sales, free.mismatches), (0, 1));
}
