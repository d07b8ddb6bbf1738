//! Checks the subject, the words, the links and the files of each email.

use std::sync::{Arc, LazyLock};

use api_base::email::Email;
use api_base::ticket_days::DaysByType;
use api_documents::tickets::Signer;
use api_domain::card::CardUse;
use ed25519_dalek::SigningKey;
use rowlock_api_server_app::brand::Brand;
use rowlock_api_server_app::layout::Layout;
use rowlock_api_server_app::money::bill::Bill;
use rowlock_api_server_app::notify::details::Details;
use rowlock_api_server_app::notify::templates::{Notification, passed_over};
use rowlock_api_server_app::notify::trigger::{PassedOver, Reschedule, Trigger};
use rowlock_api_server_app::tickets::printed::Printer;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{
    Booking, BookingExtras, BookingId, BookingState, Event, EventId, EventSpec, EventState, Refund,
    SeatMapHash, Ticket, UserId, VenueId,
};
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};

const ANN: UserId = UserId(1);
const BOB: UserId = UserId(2);
/// Tuesday, 24 November 2026, 19:30 UTC.
const DATE_MS: u64 = 1_795_548_600_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const BASE: &str = "https://shop.example";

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
    Event::new(EventId(7), spec, state)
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
    let mut extras = BookingExtras::default();
    (extras.refunds, extras.tickets) = (vec![refund], vec![passed]);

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
        extras,
    }
}

const SOLD: (EventState, BookingState) = (EventState::Published, BookingState::Confirmed);
const CANCELLED: (EventState, BookingState) = (EventState::Cancelled, BookingState::Refunded);
const RETURNED: (EventState, BookingState) = (EventState::Published, BookingState::Refunded);

fn printer((event_state, state): (EventState, BookingState)) -> Printer {
    let mut booking = booking(state);
    if event_state == EventState::Cancelled {
        api_domain::stored_texts::CANCELLED_REASON
            .clone_into(&mut booking.extras.refunds[0].reason);
    }
    Printer {
        poster: None,
        event: event(event_state),
        booking,
        layout: Arc::new(layout()),
        days: DaysByType::default(),
        ticket_types: Vec::new(),
        terms: None,
        street: "1 Main Street".to_owned(),
        seller: None,
        brand: Brand::plain(BASE),
        logo: None,
    }
}

fn notification(printer: &Printer, trigger: Trigger, recipient: UserId) -> Notification<'_> {
    static LEDGER: LazyLock<Ledger> = LazyLock::new(Ledger::default);
    Notification {
        trigger,
        ledger: &LEDGER,
        details: Details::default(),
        is_of_desk: false,
        is_of_subscriber: false,
        card_use: CardUse::NotAllTickets,
        booking: &printer.booking,
        event: &printer.event,
        recipient,
        can_sign_in: true,
        base_url: BASE,
        order_token: None,
        tickets_token: "TOKEN".to_owned(),
        receipts: Vec::new(),
    }
}

fn email(trigger: Trigger, states: (EventState, BookingState), recipient: UserId) -> Email {
    let (printer, signer) = (printer(states), Signer::new(SigningKey::from_bytes(&[3; 32])));
    let to = "ann@example.org".to_owned();
    notification(&printer, trigger, recipient).email(to, &printer, &Bill::default(), &signer)
}

/// Asserts an email's subject, parts of its text, and the endings of its attachments.
#[track_caller]
fn assert_email(email: &Email, subject: &str, parts: &[&str], files: &[&str]) {
    assert_eq!(email.subject, subject);
    for part in parts {
        assert!(email.text.contains(part), "{part} is not in {}", email.text);
    }
    let endings = email.attachments.iter().map(|it| it.name.rsplit('.').next().unwrap());
    assert_eq!(endings.collect::<Vec<_>>(), files, "{subject}");
}

const ONE_TICKET: &[&str] = &["pdf", "ics", "png"];

#[test]
fn buyer_gets_the_whole_bill_but_no_code_of_a_ticket_that_was_sent_on() {
    let (id, bought) = (BookingId(5), email(Trigger::Sold, SOLD, ANN));
    let expected = format!(
        "Thank you for your order. Enjoy the event!\n\n\
         New World\nTuesday, 24 November 2026, 19:30 UTC\nTown Hall, 1 Main Street, Prague\n\n\
         View your tickets:\n{BASE}/t/TOKEN\n\n\
         Order {}\n  BALCONY, row A, seat 1 · €40.00\n  BALCONY, row A, seat 2 · sent on · €40.00\n  \
         Total · €80.00\n\n\
         Manage your order:\n{BASE}/bookings/{id}\n\n---\n\n",
        id.reference()
    );
    assert!(bought.text.starts_with(&expected), "{}", bought.text);
    assert_email(&bought, "Your tickets: New World", &["can't be refunded"], ONE_TICKET);
}

#[test]
fn holder_gets_the_ticket_without_prices() {
    let received = email(Trigger::Received { place: 1, version: 1 }, SOLD, BOB);
    let parts = ["  BALCONY, row A, seat 2\n", "/t/TOKEN", "?passed=1-1"];
    assert_email(&received, "A ticket for you: New World", &parts, ONE_TICKET);
    assert!(!received.text.contains('€') && !received.html.unwrap().contains('€'));
}

#[test]
fn tickets_transferred_back_get_distinct_links() {
    let printer = printer(SOLD);
    let link = |place| notification(&printer, Trigger::Received { place, version: 2 }, ANN).link();
    assert_ne!(link(0), link(1));
}

#[test]
fn waitlist_emails_have_no_tickets() {
    let offered = email(Trigger::Offered, (EventState::Published, BookingState::Held), ANN);
    let parts = ["until Monday, 23 November 2026, 19:30 UTC", "Total · €80.00", "?offer"];
    assert_email(&offered, "Tickets are available: New World", &parts, &[]);
    let skipped = PassedOver { event: EventId(7), entry: 3, user: ANN };
    let (event, to) = (event(EventState::Published), "ann@example.org".to_owned());
    let passed = passed_over(skipped, &event, to, &Brand::plain(BASE));
    let page = format!("{BASE}/events/{}", event.id);
    assert_email(&passed, "You have left the waitlist: New World", &[&page], &[]);
}

#[test]
fn cancellation_updates_calendars_and_names_the_refund_to_the_buyer_only() {
    let off = Trigger::Refunded { refund: 0, amount: 8_000 };
    let (buyer, holder) = (email(off, CANCELLED, ANN), email(off, CANCELLED, BOB));
    assert_email(&buyer, "Cancelled: New World", &["You get €80.00 back", "?cancelled"], &["ics"]);
    assert!(String::from_utf8_lossy(&buyer.attachments[0].bytes).contains("STATUS:CANCELLED"));
    assert_email(&holder, "Cancelled: New World", &["The buyer gets", "/events/"], &["ics"]);
    assert!(!holder.text.contains('€') && !holder.text.contains("seat 1"), "{}", holder.text);
}

#[test]
fn new_date_brings_each_holder_new_tickets() {
    let from_ms = DATE_MS - DAY_MS;
    let moved = Trigger::Rescheduled(Reschedule { revision: 9, at_ms: 2, from_ms, to_ms: DATE_MS });
    let parts = ["from Monday, 23 November 2026, 19:30 UTC to Tuesday, 24 November", "?moved=9"];
    for holder in [ANN, BOB] {
        assert_email(&email(moved, SOLD, holder), "New date: New World", &parts, ONE_TICKET);
    }
}

#[test]
fn refund_emails_name_the_sum_and_the_tickets() {
    let decided = Trigger::Refunded { refund: 0, amount: 8_000 };
    let subject = "Your refund for New World";
    let parts = ["You get €80.00 back", "no longer valid:\n\n  BALCONY, row A, seat 1\n"];
    assert_email(&email(decided, RETURNED, ANN), subject, &parts, &["ics"]);
    assert_email(&email(decided, SOLD, ANN), subject, &["These tickets stay valid:"], &[]);
    let paid = email(Trigger::PaidBack { refund: 0 }, RETURNED, ANN);
    assert_email(&paid, "Your refund for New World is on its way", &["refunded €80.00"], &["ics"]);
    let late = email(Trigger::TooLate, (EventState::Published, BookingState::RefundDue), ANN);
    assert_email(&late, "Your payment came too late: New World", &["refund of €80.00"], &[]);
}

#[test]
fn only_urgent_triggers_send_an_sms() {
    let text = |trigger, states| {
        let (printer, to) = (printer(states), "+46701234567".to_owned());
        notification(&printer, trigger, ANN).sms(to, &printer.days).map(|sms| sms.text)
    };
    let refunded = Trigger::Refunded { refund: 0, amount: 8_000 };
    let off = "New World, Tue 24 Nov 2026, 19:30 UTC, is cancelled:";
    assert_eq!(text(refunded, CANCELLED).as_deref(), Some(off));
    assert_eq!(text(refunded, RETURNED), None);
    assert_eq!(text(Trigger::PaidBack { refund: 0 }, RETURNED), None);
    let moved =
        Trigger::Rescheduled(Reschedule { revision: 9, at_ms: 2, from_ms: 1, to_ms: DATE_MS });
    let date = "New World is on another date, Tue 24 Nov 2026, 19:30 UTC:";
    assert_eq!(text(moved, SOLD).as_deref(), Some(date));
}
