//! Tests of `src/money/bill.rs`.

use rowlock_api_server_app::layout::Layout;
use rowlock_api_server_app::money::bill::lines;
use rowlock_client::money::{BookingMoney, Receipt};
use rowlock_client::terms::{Fee, Sum};
use rowlock_client::types::{
    AreaLine, Booking, BookingExtras, BookingId, BookingState, EventId, Tender, UserId,
};
use rowlock_proto::seat_map::{Area, Category, Row, Seat, SeatMap, Section, Shape};

/// Returns a layout with two seats of the category "Stalls", and a standing area of the category "Floor".
fn layout() -> Layout {
    let seat =
        |label: &str| Seat { label: label.to_owned(), x_mm: 0, y_mm: 0, category: 0, flags: 0 };
    let row = Row { label: "A".to_owned(), shape: Shape::Line, seats: vec![seat("1"), seat("2")] };
    let category = |name: &str| Category { name: name.to_owned(), colour: 0 };
    let floor = Area {
        name: "Floor".to_owned(),
        category: 1,
        capacity: 9,
        x_mm: 0,
        y_mm: 0,
        width_mm: 1,
        height_mm: 1,
    };
    Layout::new(SeatMap {
        width_mm: 1,
        height_mm: 1,
        focus_mm: None,
        categories: vec![category("Stalls"), category("Floor")],
        sections: vec![Section { name: "Stalls".to_owned(), rows: vec![row] }],
        areas: vec![floor],
    })
}

/// Returns a booking of two seats at 30.00 and three standing places at 18.50.
fn booking(discount: u64, fees: u64) -> Booking {
    let mut extras = BookingExtras::default();
    extras.areas = vec![AreaLine { area: 0, count: 3, price: 1_850 }];
    (extras.discount, extras.fees) = (discount, fees);
    extras.promotion = if discount == 0 { String::new() } else { "SPRING".to_owned() };

    Booking {
        id: BookingId(1),
        event: EventId(7),
        user: UserId(1),
        state: BookingState::Held,
        seats: vec![0, 1],
        prices: vec![3_000, 3_000],
        total: 11_550 - discount + fees,
        currency: "GBP".to_owned(),
        created_ms: 0,
        expires_ms: 0,
        payment_deadline_ms: 0,
        attempt: 0,
        intent: String::new(),
        confirmed_ms: 0,
        decline_reason: String::new(),
        extras,
    }
}

fn fee(name: &str, sum: Sum, categories: &[u32]) -> Fee {
    Fee { name: name.to_owned(), sum, categories: categories.to_vec() }
}

/// Asserts the bill's lines other than the places, and that the bill adds up to the booking's total.
#[track_caller]
fn assert_lines(booking: &Booking, fees: &[Fee], expected: &[&str]) {
    let lines = lines(booking, &layout(), fees);
    let shown = lines.iter().map(|line| format!("{} {}", line.name, line.amount("GBP")));
    assert_eq!(shown.collect::<Vec<_>>(), expected);
    let sum: i128 = lines.iter().map(|line| line.minor).sum();
    assert_eq!(11_550 + sum, i128::from(booking.total));
}

#[test]
fn each_fee_gets_a_named_line() {
    let fees = [
        fee("Service", Sum::PerPlace(250), &[]),
        fee("Order", Sum::PerBooking(195), &[]),
        fee("Restoration", Sum::Share(725), &[0]),
        fee("Parking", Sum::PerPlace(100), &[9]),
    ];
    let expected = ["Service £12.50", "Order £1.95", "Restoration £4.35"];
    assert_lines(&booking(0, 1_880), &fees, &expected);
}

#[test]
fn fee_that_free_places_do_not_pay_keeps_its_name() {
    let mut booking = booking(0, 120);
    booking.prices = vec![6_000, 0];
    assert_lines(&booking, &[fee("Service", Sum::PerPlace(30), &[])], &["Service £1.20"]);
}

#[test]
fn percentage_fee_applies_after_the_discount() {
    let fees = [fee("Levy", Sum::Share(1_000), &[])];
    assert_lines(&booking(1_550, 1_000), &fees, &["Discount SPRING -£15.50", "Levy £10.00"]);
}

#[test]
fn fees_with_unknown_split_share_one_line() {
    assert_lines(&booking(0, 1_445), &[], &["Fees £14.45"]);
    // The event's fees have changed since the booking was made.
    let now = [fee("Service", Sum::PerPlace(300), &[])];
    assert_lines(&booking(0, 1_445), &now, &["Fees £14.45"]);
    let shared = [fee("Levy", Sum::Share(1_000), &[0])];
    assert_lines(&booking(1_000, 500), &shared, &["Discount SPRING -£10.00", "Fees £5.00"]);
}

#[test]
fn complimentary_booking_deducts_the_full_price() {
    let (reference, reason) = (String::new(), "press".to_owned());
    let sale = Receipt { tender: Tender::Complimentary, amount: 0, reference, reason, at_ms: 0 };
    let money = BookingMoney { direct: true, receipts: vec![sale], ..BookingMoney::default() };
    let mut given = Booking { total: 0, ..booking(0, 0) };
    given.extras.money = Some(Box::new(money));

    assert_lines(&given, &[], &["Complimentary -£115.50"]);
}
