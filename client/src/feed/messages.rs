//! Messages about changes, for external programs. Webhooks and message brokers send the same messages.
//!
//! A message says what happened, and to which things, by their ids in the API. Receivers that need more ask the API.
//! The only personal data in a message are ids of users.

use std::collections::BTreeMap;

use jiff::Timestamp;
use rowlock_proto::SeatId;
use serde_json::{Value, json};

use crate::inventory::terms::TermsChange;
use crate::model::error::Error;
use crate::model::types::{
    Booking, BookingId, BookingState, Change, ChangeKind, EventId, EventState, MoneyChange,
    SeatsReturned,
};
use crate::sales::exchange;
use crate::transport::client::Client;

/// Largest number of cached events. Beyond it the cache is cleared, and fills again as needed.
const EVENTS_MAX: usize = 4_096;

/// Message about a change, as far as the change itself says it. [`Reader`] adds the rest.
#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    /// Such as `booking.confirmed`.
    pub kind: &'static str,
    pub about: About,
    pub data: Value,
}

/// The thing that a message is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum About {
    Event(EventId),
    Booking(BookingId),
    /// Sent only if the booking was paid by then: a change of a cart is no news yet.
    Exchange(BookingId),
}

/// Name of the `nth` message of a change, from 0. It stays the same however often the message is sent.
pub fn id(shard: u32, revision: u64, nth: usize) -> String {
    match nth {
        0 => format!("msg_{shard}_{revision}"),
        _ => format!("msg_{shard}_{revision}_{nth}"),
    }
}

/// RFC 3339 in UTC.
pub fn time(ms: u64) -> String {
    let ms = i64::try_from(ms).unwrap_or(i64::MAX);
    Timestamp::from_millisecond(ms).unwrap_or(Timestamp::MAX).to_string()
}

/// Returns all messages of a change, in an order that never changes: ids depend on it.
pub fn all(change: &Change) -> Vec<Message> {
    of_sale(change).into_iter().chain(of_seats(change)).collect()
}

/// The number of a place in a ticket's id. A booking has at most 100 places.
fn item(place: u32) -> u8 {
    u8::try_from(place).unwrap_or(u8::MAX)
}

/// Returns a change's message about sales, tickets or events, if it has one: this is what webhooks are called for.
pub fn of_sale(change: &Change) -> Option<Message> {
    let exchanged = change.command == exchange::COMMAND;
    let (kind, about, data) = match &change.kind {
        ChangeKind::EventChanged { event, state } => {
            let kind = match (change.command.as_str(), state) {
                ("publish-event", _) => "event.published",
                // Receivers see a grace period as buyers do: as a pause.
                ("pause-sales", _) | ("schedule-cancellation", EventState::Paused) => {
                    "event.paused"
                }
                ("resume-sales", _) | ("revoke-cancellation", EventState::Published) => {
                    "event.resumed"
                }
                ("cancel-event", _) => "event.cancelled",
                _ => return None,
            };
            (kind, About::Event(*event), json!({}))
        }
        ChangeKind::Terms { event, change: TermsChange::DateMoved { from_ms, to_ms } } => {
            let dates = json!({"date": time(*to_ms), "previousDate": time(*from_ms)});
            ("event.moved", About::Event(*event), dates)
        }
        ChangeKind::SeatsSold { booking, user, .. } if !exchanged => {
            let mut data = json!({"bookingId": booking.to_string(), "userId": user.to_string()});
            // Receivers that write to buyers must be able to skip orders that another system has confirmed.
            if change.command == crate::sales::IMPORT_COMMAND {
                data["imported"] = json!(true);
            }
            ("booking.confirmed", About::Booking(*booking), data)
        }
        // The one change that every exchange makes, whether seats came or places in areas.
        ChangeKind::Money { booking, change: MoneyChange::PlacesExchanged { .. } } => {
            let data = json!({"bookingId": booking.to_string()});
            ("booking.exchanged", About::Exchange(*booking), data)
        }
        // All else in an exchange is a part of it. Money alone goes back where a bank gave a dispute up.
        ChangeKind::PlacesRefunded { booking, places, .. } if !exchanged && !places.is_empty() => {
            let data = json!({"bookingId": booking.to_string()});
            ("booking.refunded", About::Booking(*booking), data)
        }
        ChangeKind::TicketTransferred { booking, place, to, .. } if !exchanged => {
            let ticket = booking.ticket(item(*place)).to_string();
            let data = json!({"bookingId": booking.to_string(), "ticketId": ticket,
                "userId": to.to_string()});
            ("ticket.transferred", About::Booking(*booking), data)
        }
        ChangeKind::TicketRedeemed { booking, place, door } => {
            let ticket = booking.ticket(item(*place)).to_string();
            let data = json!({"bookingId": booking.to_string(), "ticketId": ticket, "door": door});
            ("ticket.redeemed", About::Booking(*booking), data)
        }
        ChangeKind::TicketUnredeemed { booking, place } => {
            let ticket = booking.ticket(item(*place)).to_string();
            let mut data = json!({"bookingId": booking.to_string(), "ticketId": ticket});
            if change.command == "check-out-ticket" {
                data["left"] = json!(true);
            }
            ("ticket.unredeemed", About::Booking(*booking), data)
        }
        // The reason is left out: it may name people.
        ChangeKind::TicketVoided { booking, place, reason: _ } => {
            let ticket = booking.ticket(item(*place)).to_string();
            let data = json!({"bookingId": booking.to_string(), "ticketId": ticket});
            ("ticket.voided", About::Booking(*booking), data)
        }
        _ => return None,
    };
    Some(Message { kind, about, data })
}

/// Returns a change's messages about seats that come and go, and money that follows a sale. At an on-sale these are
/// many.
fn of_seats(change: &Change) -> Vec<Message> {
    let booking_alone = |kind, booking: &BookingId| {
        let data = json!({"bookingId": booking.to_string()});
        vec![Message { kind, about: About::Booking(*booking), data }]
    };
    match &change.kind {
        ChangeKind::SeatsHeld { event, booking, seats, .. } if !seats.is_empty() => {
            let data =
                json!({"bookingId": booking.to_string(), "seatIds": seat_ids(*event, seats)});
            vec![Message { kind: "seats.held", about: About::Booking(*booking), data }]
        }
        ChangeKind::SeatsReturned(returned) => released(returned).into_iter().collect(),
        ChangeKind::HoldsExpired(all) => all.iter().filter_map(released).collect(),
        // Places in areas are reported separately from seats, as the cluster does.
        ChangeKind::PlacesChanged { event, booking, areas, state } => {
            let line = |(area, count): &(u32, u32)| json!({"areaId": area_id(*event, *area), "quantity": count});
            let areas: Vec<Value> = areas.iter().map(line).collect();
            let mut data = json!({"bookingId": booking.to_string(), "areas": areas});
            let kind = match reason(*state) {
                Some(reason) => {
                    data["reason"] = json!(reason);
                    "seats.released"
                }
                None if *state == BookingState::Held => "seats.held",
                None => return Vec::new(),
            };
            vec![Message { kind, about: About::Booking(*booking), data }]
        }
        // The reason is left out: it may name people.
        ChangeKind::SeatsBlocked { event, seats, reason: _ } => {
            let data = json!({"seatIds": seat_ids(*event, seats)});
            vec![Message { kind: "seats.blocked", about: About::Event(*event), data }]
        }
        ChangeKind::SeatsUnblocked { event, seats } => {
            let data = json!({"seatIds": seat_ids(*event, seats)});
            vec![Message { kind: "seats.unblocked", about: About::Event(*event), data }]
        }
        ChangeKind::RefundSettled { booking, .. } => booking_alone("refund.paid", booking),
        ChangeKind::Money { booking, change: MoneyChange::ChargedBack(_) } => {
            booking_alone("booking.charged-back", booking)
        }
        _ => Vec::new(),
    }
}

fn released(returned: &SeatsReturned) -> Option<Message> {
    let SeatsReturned { event, booking, seats, state } = returned;
    if seats.is_empty() {
        return None;
    }
    let data = json!({"bookingId": booking.to_string(), "seatIds": seat_ids(*event, seats),
        "reason": reason(*state).unwrap_or("released")});
    Some(Message { kind: "seats.released", about: About::Booking(*booking), data })
}

/// Why places came back; `None`: they did not.
fn reason(state: BookingState) -> Option<&'static str> {
    match state {
        BookingState::Released => Some("released"),
        BookingState::Expired => Some("expired"),
        BookingState::Refunded | BookingState::RefundDue => Some("refunded"),
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed => None,
    }
}

fn seat_ids(event: EventId, seats: &[u32]) -> Vec<String> {
    seats.iter().map(|&seat| SeatId::new(event, seat).to_string()).collect()
}

/// An area's id is a seat's id with another prefix.
fn area_id(event: EventId, area: u32) -> String {
    SeatId::new(event, area).to_string().replacen("seat", "area", 1)
}

/// Adds data to messages that changes do not have.
#[derive(Debug)]
pub struct Reader {
    client: Client,
    /// Events by slot and number, as booking ids name them.
    events: BTreeMap<(u16, u32), EventId>,
}

impl Reader {
    pub const fn new(client: Client) -> Self {
        Self { client, events: BTreeMap::new() }
    }

    /// `None`: the booking no longer exists.
    async fn booking(&self, id: BookingId) -> Result<Option<Booking>, Error> {
        match self.client.booking(id).await {
            Ok(found) => Ok(Some(found.value)),
            Err(Error::Refused(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Caches the event of a booking, so that nobody has to query it.
    fn learn(&mut self, booking: BookingId, event: EventId) {
        if self.events.len() >= EVENTS_MAX {
            self.events.clear();
        }
        self.events.insert(place(booking), event);
    }

    /// Returns the event that a message of `change` is about. `None`: it no longer exists.
    pub async fn event_of(
        &mut self,
        change: &Change,
        about: About,
    ) -> Result<Option<EventId>, Error> {
        let booking = match about {
            About::Event(event) => return Ok(Some(event)),
            About::Booking(booking) | About::Exchange(booking) => booking,
        };
        if let Some(event) = self.events.get(&place(booking)) {
            return Ok(Some(*event));
        }
        let event = match &change.kind {
            ChangeKind::SeatsHeld { event, .. }
            | ChangeKind::SeatsSold { event, .. }
            | ChangeKind::PlacesChanged { event, .. }
            | ChangeKind::SeatsReturned(SeatsReturned { event, .. }) => *event,
            ChangeKind::HoldsExpired(all) => match all.iter().find(|it| it.booking == booking) {
                Some(returned) => returned.event,
                None => return Ok(None),
            },
            _ => match self.booking(booking).await? {
                Some(found) => found.event,
                None => return Ok(None),
            },
        };
        self.learn(booking, event);
        Ok(Some(event))
    }

    /// Returns the complete data of a message of `change`. `None`: it is about a cart, and not sent.
    pub async fn data(
        &self,
        change: &Change,
        message: Message,
        event: EventId,
    ) -> Result<Option<Value>, Error> {
        let mut data = message.data;
        if let About::Exchange(booking) = message.about {
            let was_paid = |it: &Booking| (1..=change.time_ms).contains(&it.confirmed_ms);
            let booking = self.booking(booking).await?.filter(was_paid);
            let Some(booking) = booking else { return Ok(None) };
            data["userId"] = json!(booking.user.to_string());
        }
        data["eventId"] = json!(event.to_string());
        Ok(Some(data))
    }
}

fn place(booking: BookingId) -> (u16, u32) {
    (booking.slot().number(), booking.locator().event_no())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::types::UserId;

    const EVENT: EventId = EventId(1);
    const BOOKING: BookingId = BookingId(1);

    fn told(command: &str, kind: ChangeKind) -> Vec<Message> {
        let (command, principal) = (command.to_owned(), None);
        let change = Change {
            revision: 1,
            index: 1,
            time_ms: 1,
            principal,
            command,
            key: None,
            encoded: None,
            kind,
        };
        all(&change)
    }

    fn kind(command: &str, kind: ChangeKind) -> Option<&'static str> {
        told(command, kind).first().map(|message| message.kind)
    }

    #[test]
    fn an_edit_is_no_publication_and_an_exchange_is_one_thing() {
        let (event, booking) = (EVENT, BOOKING);
        let changed = || ChangeKind::EventChanged { event, state: EventState::Published };
        assert_eq!(kind("publish-event", changed()), Some("event.published"));
        assert_eq!(kind("update-event", changed()), None);
        let sold = || ChangeKind::SeatsSold {
            event,
            booking,
            user: UserId(1),
            seats: vec![1],
            amount: 1,
            intent: String::new(),
        };
        assert_eq!(kind("confirm-payment", sold()), Some("booking.confirmed"));
        assert_eq!(kind(exchange::COMMAND, sold()), None);
        let (gone, came) = (vec![0], vec![1]);
        let change = MoneyChange::PlacesExchanged { gone, came, amount: 0 };
        let exchanged = ChangeKind::Money { booking, change };
        assert_eq!(kind(exchange::COMMAND, exchanged), Some("booking.exchanged"));
        let undone = || ChangeKind::TicketUnredeemed { booking, place: 0 };
        assert_eq!(kind("unredeem-ticket", undone()), Some("ticket.unredeemed"));
        let voided = || ChangeKind::TicketVoided { booking, place: 0, reason: String::new() };
        assert_eq!(kind("void-ticket", voided()), Some("ticket.voided"));
        let back = |places: &[u32]| {
            let places = places.to_vec();
            ChangeKind::PlacesRefunded { booking, refund: 0, places, amount: 1 }
        };
        assert_eq!(kind("refund-places", back(&[0])), Some("booking.refunded"));
        assert_eq!(kind(exchange::COMMAND, back(&[0])), None);
        assert_eq!(kind("reverse-chargeback", back(&[])), None, "no place was given back");
    }

    #[test]
    fn holds_that_end_together_are_told_one_by_one() {
        let returned = |seats: &[u32], state| {
            let seats = seats.to_vec();
            SeatsReturned { event: EVENT, booking: BOOKING, seats, state }
        };
        let all = vec![
            returned(&[4, 5], BookingState::Expired),
            // This booking had only places in areas, which were reported already.
            returned(&[], BookingState::Expired),
            returned(&[6], BookingState::Released),
        ];
        let told = told("expire-due", ChangeKind::HoldsExpired(all));
        let seen: Vec<_> = told.iter().map(|it| (it.kind, &it.data["reason"])).collect();
        assert_eq!(
            seen,
            [("seats.released", &json!("expired")), ("seats.released", &json!("released"))]
        );
        assert_eq!(told[0].data["seatIds"][1], SeatId::new(EVENT, 5).to_string());
        assert_eq!((id(3, 7, 0), id(3, 7, 1)), ("msg_3_7".to_owned(), "msg_3_7_1".to_owned()));
    }

    #[test]
    fn places_in_areas_are_seats_too() {
        let areas = |state| {
            let areas = vec![(0, 3)];
            told(
                "hold-cart",
                ChangeKind::PlacesChanged { event: EVENT, booking: BOOKING, areas, state },
            )
        };
        let held = areas(BookingState::Held);
        assert_eq!(
            (held[0].kind, &held[0].data["areas"][0]["quantity"]),
            ("seats.held", &json!(3))
        );
        assert!(held[0].data["areas"][0]["areaId"].as_str().unwrap().starts_with("area-"));
        assert_eq!(areas(BookingState::Released)[0].kind, "seats.released");
        assert_eq!(areas(BookingState::Confirmed), [], "`booking.confirmed` says so");
    }
}
