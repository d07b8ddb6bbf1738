//! Requests and answers of the HTTP API, in the client's types.
//!
//! Invariants:
//! - `None` stands for an answer that lacks expected data.
//! - Fields that no workload uses are left empty: prices of single places, times, and the wishes of waitlist entries.

use rowlock_client::queue::{QueuePlace, QueueStanding};
use rowlock_client::types::{AreaLine, Booking, BookingExtras, BookingState, SeatId};
use rowlock_client::waitlist::{WaitStanding, Waiter, Wish};
use rowlock_proto::{BookingId, EventId, UserId};
use serde_json::{Value, json};

/// The only area that events have here.
const AREA: u32 = 0;

/// Returns the request for a booking of the best available seats, of places in the area, or of both.
pub(crate) fn order(event: EventId, seats: u32, places: u32, code: Option<&str>) -> Value {
    let mut order = json!({"eventId": event.to_string()});
    if seats > 0 {
        order["bestAvailable"] = json!({"quantity": seats});
    }
    if places > 0 {
        // The id of an area is that of a seat with another prefix.
        let area = SeatId::new(event, AREA).to_string().replacen("seat", "area", 1);
        order["areas"] = json!([{"areaId": area, "quantity": places}]);
    }
    if let Some(code) = code {
        order["accessCode"] = json!(code);
    }
    order
}

/// Returns the request for a booking of these seats.
pub(crate) fn order_of_seats(event: EventId, seats: &[u32]) -> Value {
    let ids: Vec<String> = seats.iter().map(|&seat| SeatId::new(event, seat).to_string()).collect();
    json!({"eventId": event.to_string(), "seatIds": ids})
}

/// Returns the items of a list in an answer.
fn listed<'a>(response: &'a Value, name: &'static str) -> impl Iterator<Item = &'a Value> {
    response[name].as_array().into_iter().flatten()
}

fn number(response: &Value) -> Option<u32> {
    u32::try_from(response.as_u64()?).ok()
}

/// Seats of a booking.
pub(crate) fn seats(response: &Value, event: EventId) -> Vec<u32> {
    let seat = |seat: &Value| seat["id"].as_str()?.parse::<SeatId>().ok()?.index_in(event);
    listed(response, "seats").filter_map(seat).collect()
}

/// Returns the number of places that a booking has in areas.
pub(crate) fn places(response: &Value) -> u32 {
    listed(response, "areas").filter_map(|area| number(&area["quantity"])).sum()
}

/// Returns the state of a booking as its owner sees it: in payment, it is still held.
pub(crate) fn state(response: &Value) -> Option<BookingState> {
    match response["status"].as_str()? {
        "PENDING" => Some(BookingState::Held),
        "CONFIRMED" => Some(BookingState::Confirmed),
        "CANCELLED" => Some(BookingState::Released),
        "EXPIRED" => Some(BookingState::Expired),
        // The money was refunded or is owed: the status does not say which.
        _ => None,
    }
}

/// Returns an amount in cents: all events here are sold for euros.
fn cents(response: &Value) -> Option<u64> {
    let text = response.as_number()?.to_string();
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    format!("{whole}{fraction:0<2}").parse().ok()
}

/// A booking of the user who asks.
pub(crate) fn booking(response: &Value, user: UserId) -> Option<Booking> {
    let event: EventId = response["eventId"].as_str()?.parse().ok()?;
    let text = |name: &'static str| response[name].as_str().unwrap_or_default().to_owned();
    let area = AreaLine { area: AREA, count: places(response), price: 0 };
    let owner: UserId = response["userId"].as_str()?.parse().ok()?;
    if owner != user {
        return None;
    }
    Some(Booking {
        id: response["bookingId"].as_str()?.parse().ok()?,
        event,
        user,
        state: state(response)?,
        seats: seats(response, event),
        prices: Vec::new(),
        total: cents(&response["totalAmount"])?,
        currency: text("currency"),
        created_ms: 0,
        expires_ms: 0,
        payment_deadline_ms: 0,
        attempt: 0,
        intent: String::new(),
        confirmed_ms: 0,
        decline_reason: String::new(),
        extras: BookingExtras {
            areas: vec![area],
            promotion: text("promotion"),
            channel: text("channel"),
            ..BookingExtras::default()
        },
    })
}

/// The place of the user who asks, in the waiting room of an event.
pub(crate) fn place(response: &Value, user: UserId) -> Option<QueuePlace> {
    let standing = match response["status"].as_str()? {
        "IN_DRAW" => QueueStanding::InDraw,
        "WAITING" => QueueStanding::Waiting,
        "ADMITTED" => QueueStanding::Admitted,
        "OVER" => QueueStanding::Over,
        "LEFT" => QueueStanding::Left,
        _ => return None,
    };
    Some(QueuePlace {
        event: response["eventId"].as_str()?.parse().ok()?,
        user,
        entry: number(&response["entry"])?,
        standing,
        position: number(&response["position"]).unwrap_or(0),
        ahead: 0,
        wait_ms: None,
        admitted_until_ms: 0,
    })
}

/// The entry of the user who asks, on the waitlist of an event.
pub(crate) fn waiter(response: &Value, user: UserId) -> Option<Waiter> {
    let standing = match response["status"].as_str()? {
        "WAITING" => WaitStanding::Waiting,
        "OFFERED" => WaitStanding::Offered,
        "BOUGHT" => WaitStanding::Bought,
        "DECLINED" => WaitStanding::Declined,
        "EXPIRED" => WaitStanding::RanOut,
        "PASSED_OVER" => WaitStanding::PassedOver,
        "LEFT" => WaitStanding::Left,
        "CLOSED" => WaitStanding::EventOver,
        _ => return None,
    };
    let booking = match response["offer"]["bookingId"].as_str() {
        Some(id) => Some(id.parse().ok()?),
        None => None,
    };
    Some(Waiter {
        event: response["eventId"].as_str()?.parse().ok()?,
        user,
        entry: number(&response["entry"])?,
        wish: Wish { quantity: number(&response["quantity"])?, ..Wish::default() },
        joined_ms: 0,
        standing,
        position: number(&response["position"]).unwrap_or(0),
        booking,
        until_ms: 0,
    })
}

/// Bookings of the user's own list that are sold.
pub(crate) fn sold(response: &Value, _: UserId) -> Option<Vec<BookingId>> {
    let rows = response["bookings"].as_array()?.iter();
    let sold = rows.filter(|row| state(row) == Some(BookingState::Confirmed));
    sold.map(|row| row["bookingId"].as_str()?.parse::<BookingId>().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let response = json!({"eventId": event, "entry": 1, "status": "OFFERED", "quantity": 3, "offer": offer});
        let read = waiter(&response, USER).unwrap();
        assert_eq!((read.standing, read.wish.quantity), (WaitStanding::Offered, 3));
        assert_eq!((read.position, read.booking), (0, Some(BookingId(9))));
        assert_eq!(waiter(&json!({"status": "WAITING"}), USER), None);
    }

    #[test]
    fn a_list_shows_what_is_sold() {
        let row = |id: u128, status: &str| json!({"bookingId": BookingId(id).to_string(), "status": status});
        let response = json!({"bookings": [row(1, "CONFIRMED"), row(2, "PENDING")]});
        assert_eq!(sold(&response, USER), Some(vec![BookingId(1)]));
        assert_eq!(sold(&json!({}), USER), None);
    }
}
