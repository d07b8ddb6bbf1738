//! Tests of `src/money.rs`.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::BookingState;
use rowlock_jepsen_checker::money::{Account, Ask, Booking, Line, Response, check, unbalanced};
use rowlock_jepsen_checker::record::{self, Call, End};

fn call(ask: Ask, response: Response) -> Line {
    record::Line::Call(Call { end_ns: 1, ..Call::new("evt", ask, End::Done(response)) })
}

fn pay() -> Line {
    call(Ask::Pay { booking: "a".to_owned() }, Response::Nothing)
}

fn refund() -> Line {
    call(Ask::Refund { booking: "a".to_owned() }, Response::Nothing)
}

fn refused_as(code: &str, line: Line) -> Line {
    let record::Line::Call(call) = line else { return line };
    record::Line::Call(Call { end: End::Refused(code.to_owned()), ..call })
}

/// Returns the violations found if `asked` was requested, and the booking ends in `state`.
fn wrong_after(asked: Vec<Line>, state: BookingState, account: Account) -> Vec<String> {
    let accounts = BTreeMap::from([("a".to_owned(), account)]);
    let bookings = vec![Booking { id: "a".to_owned(), state, total: 100 }];
    let mut lines = vec![call(Ask::Hold, Response::Booking("a".to_owned()))];
    lines.extend(asked);
    lines.push(call(Ask::Books, Response::Books { bookings, accounts }));
    check(&lines).into_iter().map(|found| found.what).collect()
}

fn wrong(state: BookingState, account: Account) -> Vec<String> {
    wrong_after(vec![pay()], state, account)
}

#[test]
fn p6_ledger_must_balance() {
    let paid = Account { charges: 1, charged: 100, ..Account::default() };
    let back = Account { refunded: 100, ..paid };
    assert_eq!(wrong(BookingState::Confirmed, paid), Vec::<String>::new());
    let asked = vec![pay(), refund()];
    assert_eq!(wrong_after(asked, BookingState::Refunded, back), Vec::<String>::new());
    // Charged twice, and given back once.
    let twice = Account { charges: 2, charged: 200, refunded: 100, ..paid };
    assert_eq!(wrong(BookingState::Confirmed, twice), Vec::<String>::new());
}

#[track_caller]
fn refused(state: BookingState, account: Account) {
    let response = wrong(state, account);
    assert!(response[0].starts_with("P6: booking a"), "{response:?}");
}

const PAID: Account = Account { charges: 1, charged: 100, refunded: 0, set_aside: 0 };

#[test]
fn p6_seats_without_a_charge() {
    refused(BookingState::Confirmed, Account::default());
}

#[test]
fn p6_a_charge_without_seats() {
    refused(BookingState::Refunded, PAID);
    refused(BookingState::Expired, PAID);
}

#[test]
fn p6_two_charges_for_one_booking() {
    refused(BookingState::Confirmed, Account { charges: 2, charged: 200, ..PAID });
}

#[test]
fn p6_a_sale_whose_money_went_back() {
    refused(BookingState::Confirmed, Account { refunded: 100, ..PAID });
}

#[test]
fn p6_more_given_back_than_was_charged() {
    refused(BookingState::Refunded, Account { refunded: 200, ..PAID });
}

#[test]
fn p6_an_authorisation_without_a_booking() {
    refused(BookingState::Confirmed, Account { set_aside: 100, ..PAID });
}

#[test]
fn p6_a_payment_that_never_ends() {
    refused(BookingState::Paying, Account::default());
}

#[test]
fn p6_an_acknowledged_payment_that_came_to_nothing() {
    let response = wrong(BookingState::Expired, Account::default());
    assert!(response[0].contains("but the state is Some(Expired)"), "{response:?}");
}

#[test]
fn p6_a_refund_that_nobody_asked_for() {
    let back = Account { refunded: 100, ..PAID };
    let response = wrong(BookingState::Refunded, back);
    assert!(response[0].contains("but the state is Some(Refunded)"), "{response:?}");
    let refused = vec![pay(), refused_as("not-allowed", refund())];
    assert_eq!(wrong_after(refused, BookingState::Refunded, back).len(), 1);
}

#[test]
fn p6_a_sale_that_nobody_paid() {
    let declined = refused_as("card-declined", pay());
    for asked in [vec![], vec![declined.clone()]] {
        let response = wrong_after(asked, BookingState::Confirmed, PAID);
        assert!(response[0].contains("sold without a payment"), "{response:?}");
    }
    let again = vec![declined, refused_as("payment-in-progress", pay())];
    assert_eq!(wrong_after(again, BookingState::Confirmed, PAID), Vec::<String>::new());
}

#[test]
fn p6_charge_without_a_booking_is_found() {
    let paid = Account { charges: 1, charged: 100, ..Account::default() };
    let accounts = BTreeMap::from([("b".to_owned(), paid)]);
    assert!(unbalanced(&[], &accounts)[0].what.contains("for unknown booking"));
}

#[test]
fn uncharged_sale_is_reported_with_its_booking_and_account() {
    let bookings = vec![Booking { id: "a".to_owned(), state: BookingState::Confirmed, total: 100 }];
    let found = check(&[call(Ask::Books, Response::Books { bookings, accounts: BTreeMap::new() })]);
    let state = format!("{:?}", found[0].state);
    assert!(state.contains("total: 100") && state.contains("charged: 0"), "{state}");
    assert_eq!(found[0].at_ns, Some(1));
}
