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
pub fn booking(response: &Value, user: UserId) -> Option<Booking> {
    let event: EventId = response["eventId"].as_str()?.parse().ok()?;
    let text = |name: &'static str| response[name].as_str().unwrap_or_default().to_owned();
    let area = AreaLine { area: AREA, count: places(response), price: 0 };
    let owner: UserId = response["userId"].as_str()?.parse().ok()?;
    if owner != user {
        return None;
    }

    let mut extras = BookingExtras::default();
    extras.areas = vec![area];
    (extras.promotion, extras.channel) = (text("promotion"), text("channel"));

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
        extras,
    })
}

/// The place of the user who asks, in the waiting room of an event.
pub fn place(response: &Value, user: UserId) -> Option<QueuePlace> {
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
pub fn waiter(response: &Value, user: UserId) -> Option<Waiter> {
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
pub fn sold(response: &Value, _: UserId) -> Option<Vec<BookingId>> {
    let rows = response["bookings"].as_array()?.iter();
    let sold = rows.filter(|row| state(row) == Some(BookingState::Confirmed));
    sold.map(|row| row["bookingId"].as_str()?.parse::<BookingId>().ok()).collect()
}
