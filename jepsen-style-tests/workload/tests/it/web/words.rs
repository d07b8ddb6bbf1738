//! Tests of `src/web/words.rs`.

use rowlock_client::queue::QueueStanding;
use rowlock_client::types::SeatId;
use rowlock_client::waitlist::WaitStanding;
use rowlock_jepsen_workload::web::words::{booking, place, sold, waiter};
use rowlock_proto::{BookingId, EventId, UserId};
use serde_json::{Value, json};

const USER: UserId = UserId(7);
const EVENT: EventId = EventId(5);

#[test]
fn a_booking_is_read_as_the_client_has_it() {
    let id = BookingId(9);
    let seat = |seat| json!({"id": SeatId::new(EVENT, seat).to_string(), "price": 25.00});
    let response = |total: &str| {
        let total: Value = serde_json::from_str(total).unwrap();
        json!({
            "bookingId": id.to_string(), "eventId": EVENT.to_string(),
            "userId": USER.to_string(), "status": "PENDING", "seats": [seat(3), seat(4)],
            "areas": [{"quantity": 2}], "totalAmount": total, "currency": "EUR",
            "promotion": "HALF"
        })
    };
    let read = booking(&response("106.00"), USER).unwrap();
    assert_eq!((read.id, read.event, read.user), (id, EVENT, USER));
    assert_eq!((read.seats, read.extras.areas[0].count, read.total), (vec![3, 4], 2, 10_600));
    assert_eq!((&*read.extras.promotion, &*read.extras.channel), ("HALF", ""));
    let total = |text: &str| booking(&response(text), USER).unwrap().total;
    assert_eq!(["26.50", "26.05", "0.07", "80"].map(total), [2_650, 2_605, 7, 8_000]);
    assert_eq!(booking(&response("1"), UserId(8)), None, "it is another's");
}

#[test]
fn waiter_converts_to_the_client_type() {
    let event = EVENT.to_string();
    let response = json!({"eventId": event, "entry": 4, "status": "WAITING", "position": 2});
    let read = place(&response, USER).unwrap();
    assert_eq!((read.entry, read.standing, read.position), (4, QueueStanding::Waiting, 2));
    let offer = json!({"bookingId": BookingId(9).to_string()});
    let response =
        json!({"eventId": event, "entry": 1, "status": "OFFERED", "quantity": 3, "offer": offer});
    let read = waiter(&response, USER).unwrap();
    assert_eq!((read.standing, read.wish.quantity), (WaitStanding::Offered, 3));
    assert_eq!((read.position, read.booking), (0, Some(BookingId(9))));
    assert_eq!(waiter(&json!({"status": "WAITING"}), USER), None);
}

#[test]
fn a_list_shows_what_is_sold() {
    let row =
        |id: u128, status: &str| json!({"bookingId": BookingId(id).to_string(), "status": status});
    let response = json!({"bookings": [row(1, "CONFIRMED"), row(2, "PENDING")]});
    assert_eq!(sold(&response, USER), Some(vec![BookingId(1)]));
    assert_eq!(sold(&json!({}), USER), None);
}
