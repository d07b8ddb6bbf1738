//! Checks the exact text of each email.

use rowlock_client::types::{
    BookingExtras, BookingId, EventId, EventLife, EventSpec, Refund, SeatCounts, SeatMapHash,
    Ticket, VenueId,
};
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};

use super::*;

const ANN: UserId = UserId(1);
const BOB: UserId = UserId(2);
/// Tuesday, 24 November 2026, 19:30 UTC.
const DATE_MS: u64 = 1_795_548_600_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const HEADER: &str = "New World\nTuesday, 24 November 2026, 19:30 UTC\nTown Hall, Prague\n\n";

fn layout() -> Layout {
    let seat =
        |label: &str| Seat { label: label.to_owned(), x_mm: 0, y_mm: 0, category: 0, flags: 0 };
    let row = Row { label: "A".to_owned(), shape: Shape::Line, seats: vec![seat("1"), seat("2")] };
    Layout::new(SeatMap {
        width_mm: 1,
        height_mm: 1,
        focus_mm: None,
        categories: vec![Category { name: "All".to_owned(), colour: 0 }],
        sections: vec![Section { name: "BALCONY".to_owned(), rows: vec![row] }],
        areas: Vec::new(),
    })
}

fn event(state: EventState) -> Event {
    let spec = EventSpec {
        name: "New World".to_owned(),
        description: String::new(),
        category: "music".to_owned(),
        venue: VenueId(1),
        venue_name: "Town Hall".to_owned(),
        city: "Prague".to_owned(),
        country: "CZ".to_owned(),
        date_ms: DATE_MS,
        sale_start_ms: 0,
        currency: "EUR".to_owned(),
        prices: vec![4_000],
        image_url: String::new(),
        hold_ttl_ms: 600_000,
        max_seats_per_user: 0,
        map: SeatMapHash([0; 32]),
        position_e6: None,
        time_zone: String::new(),
        organisation: None,
    };
    Event {
        id: EventId(7),
        spec,
        state,
        counts: SeatCounts::default(),
        event_no: 1,
        created_ms: 0,
        revision: 0,
        areas: Vec::new(),
        kept: None,
        life: EventLife::default(),
    }
}

/// Returns Ann's booking of two seats; the second ticket is Bob's.
fn booking(state: BookingState) -> Booking {
    let refund = Refund {
        amount: 8_000,
        decided_ms: 0,
        reason: "ill".to_owned(),
        reference: "re_1".to_owned(),
        taxes: Vec::new(),
    };
    let passed = Ticket { place: 1, holder: Some(BOB), version: 1, redeemed: None };
    Booking {
        id: BookingId(5),
        event: EventId(7),
        user: ANN,
        state,
        seats: vec![0, 1],
        prices: vec![4_000, 4_000],
        total: 8_000,
        currency: "EUR".to_owned(),
        created_ms: 0,
        expires_ms: DATE_MS - DAY_MS,
        payment_deadline_ms: 0,
        attempt: 1,
        intent: "pi_1".to_owned(),
        confirmed_ms: 1,
        decline_reason: String::new(),
        extras: BookingExtras {
            refunds: vec![refund],
            tickets: vec![passed],
            ..BookingExtras::default()
        },
    }
}

/// Asserts subject and text of an email, which must begin with `HEADER`.
#[track_caller]
fn assert_email(
    trigger: Trigger,
    (event_state, state): (EventState, BookingState),
    recipient: UserId,
    (subject, rest): (&str, &str),
) {
    let (event, booking) = (event(event_state), booking(state));
    let public_url = "https://shop.example";
    let notification = Notification {
        trigger,
        booking: &booking,
        event: &event,
        recipient,
        public_url,
        order: None,
        receipts: Vec::new(),
    };
    let email = notification.email("ann@example.org", &layout(), &[], &DaysByType::default());
    assert_eq!(email.subject, format!("{subject}: New World"));
    let rest = rest
        .replace("BOTH", "  BALCONY row A, seat 1\n  BALCONY row A, seat 2")
        .replace("PRICED", "  BALCONY row A, seat 1 · €40.00\n  BALCONY row A, seat 2 · €40.00")
        .replace("BKG", &booking.id.reference().to_string())
        .replace("TICKET", &format!("https://shop.example/tickets/{}", booking.id.ticket(1)))
        .replace("PAGE", &format!("https://shop.example/bookings/{}", booking.id))
        .replace("EVENT", &format!("https://shop.example/events/{}", event.id));
    assert_eq!(email.text, format!("{HEADER}{rest}\n"));
}

const SOLD: (EventState, BookingState) = (EventState::Published, BookingState::Confirmed);
const CANCELLED: (EventState, BookingState) = (EventState::Cancelled, BookingState::Refunded);

#[test]
fn email_for_bought_or_transferred_tickets() {
    let bought =
        "PRICED\n\nBooking BKG, €80.00\n\nYour tickets are here, to print or to show:\nPAGE";
    assert_email(Trigger::Sold, SOLD, ANN, ("Your tickets", bought));
    let passed = "This ticket was passed on to you:\n\n  BALCONY row A, seat 2\n\nIt is here, to print or \
                  to show:\nTICKET?passed=1-1";
    let received = Trigger::Received { place: 1, version: 1 };
    assert_email(received, SOLD, BOB, ("A ticket for you", passed));
}

#[test]
fn tickets_transferred_back_get_distinct_links() {
    let (event, booking) = (event(EventState::Published), booking(BookingState::Confirmed));
    let link = |place| {
        let trigger = Trigger::Received { place, version: 2 };
        let public_url = "https://shop.example";
        Notification {
            trigger,
            booking: &booking,
            event: &event,
            recipient: ANN,
            public_url,
            order: None,
            receipts: Vec::new(),
        }
        .link()
    };
    assert_ne!(link(0), link(1));
}

#[test]
fn email_for_a_waitlist_offer() {
    let offered = "You waited for places, and these came free:\n\nPRICED\n\nThey are yours until Monday, 23 \
                   November 2026, 19:30 UTC, for €80.00; then the next in line is asked. Take them \
                   here:\nPAGE?offer";
    let held = (EventState::Published, BookingState::Held);
    assert_email(Trigger::Offered, held, ANN, ("Places for you", offered));
}

#[test]
fn email_for_a_passed_over_waitlist_entry() {
    let skipped = PassedOver { event: EventId(7), entry: 3, user: ANN };
    let event = event(EventState::Published);
    let email = passed_over(skipped, &event, "ann@example.org", "https://shop.example");
    assert_eq!(email.subject, "Places that you can't have: New World");
    let rest = "Places came free, but you have reached the limit per person. So the next in line was asked, \
                and you are no longer on the waitlist. If fewer places will do, you can join it again here:";
    assert_eq!(email.text, format!("{HEADER}{rest}\nhttps://shop.example/events/{}\n", event.id));
}

#[test]
fn email_for_a_cancelled_event() {
    let off = Trigger::Refunded { refund: 0, amount: 8_000 };
    let buyer = "This event was cancelled. These tickets are no longer valid:\n\nBOTH\n\nBooking BKG\n\n\
                 You get €80.00 back, the way you paid.\nPAGE?cancelled";
    assert_email(off, CANCELLED, ANN, ("Cancelled", buyer));
    let guest = "This event was cancelled. These tickets are no longer valid:\n\n  BALCONY row A, seat \
                 2\n\nThe buyer gets the money back.\nEVENT?cancelled";
    assert_email(off, CANCELLED, BOB, ("Cancelled", guest));
    let free = "This event was cancelled. These tickets are no longer valid:\n\nBOTH\n\nBooking BKG\n\
                PAGE?cancelled";
    assert_email(Trigger::Refunded { refund: 0, amount: 0 }, CANCELLED, ANN, ("Cancelled", free));
}

#[test]
fn email_for_a_rescheduled_event() {
    let from_ms = DATE_MS - DAY_MS;
    let moved = Trigger::Rescheduled(Reschedule { revision: 9, at_ms: 2, from_ms, to_ms: DATE_MS });
    let dates = "This event was to be on Monday, 23 November 2026, 19:30 UTC. It is on Tuesday, 24 November \
                 2026, 19:30 UTC now, and these tickets are valid for it:\n\n";
    let buyer = format!("{dates}PRICED\n\nBooking BKG, €80.00\nPAGE?moved=9");
    assert_email(moved, SOLD, ANN, ("Another date", &buyer));
    let guest = format!("{dates}  BALCONY row A, seat 2\n\nYour ticket:\nTICKET?moved=9");
    assert_email(moved, SOLD, BOB, ("Another date", &guest));
}

#[test]
fn emails_for_refunds() {
    let on = (EventState::Published, BookingState::Refunded);
    let all = "These places were returned:\n\nBOTH\n\nBooking BKG\n\nYou get €80.00 back, the \
               way you paid. We write again once it is on its way.\nPAGE";
    let decided = Trigger::Refunded { refund: 0, amount: 8_000 };
    assert_email(decided, on, ANN, ("Given back", all));
    let left = "This booking has a refund. These places are still yours:";
    let some = all.replace("These places were returned:", left);
    assert_email(decided, SOLD, ANN, ("Your refund", &some));
    let paid = "These places were returned:\n\nBOTH\n\nBooking BKG\n\n€80.00 was paid back, \
                the way you paid. Banks may take some days to show it.\nPAGE";
    assert_email(Trigger::PaidBack { refund: 0 }, on, ANN, ("Your money is on its way", paid));
    let late = "Your payment came when the time for these places was over, and others have them:\n\nPRICED\n\n\
                Booking BKG\n\nYou get all of it back, the way you paid: €80.00.\nPAGE";
    let gone = (EventState::Published, BookingState::RefundDue);
    assert_email(Trigger::TooLate, gone, ANN, ("Your payment came too late", late));
    let places = "Your payment for these places came too late";
    let paid = paid.replace("These places were returned", places);
    assert_email(Trigger::PaidBack { refund: 0 }, gone, ANN, ("Your money is on its way", &paid));
}

#[test]
fn only_urgent_triggers_send_an_sms() {
    let text = |trigger, event_state| {
        let (event, booking) = (event(event_state), booking(BookingState::Refunded));
        let public_url = "https://shop.example";
        let notification = Notification {
            trigger,
            booking: &booking,
            event: &event,
            recipient: ANN,
            public_url,
            order: None,
            receipts: Vec::new(),
        };
        notification.sms("+46701234567".to_owned(), &DaysByType::default()).map(|text| text.text)
    };
    let refunded = Trigger::Refunded { refund: 0, amount: 8_000 };
    let off = "New World, Tue 24 Nov 2026, 19:30 UTC, is cancelled:";
    assert_eq!(text(refunded, EventState::Cancelled).as_deref(), Some(off));
    assert_eq!(text(refunded, EventState::Published), None);
    assert_eq!(text(Trigger::PaidBack { refund: 0 }, EventState::Published), None);
    let moved =
        Trigger::Rescheduled(Reschedule { revision: 9, at_ms: 2, from_ms: 1, to_ms: DATE_MS });
    let date = "New World is on another date, Tue 24 Nov 2026, 19:30 UTC:";
    assert_eq!(text(moved, EventState::Published).as_deref(), Some(date));
}
