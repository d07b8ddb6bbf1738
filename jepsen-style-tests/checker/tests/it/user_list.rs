//! Tests of `src/user_list.rs`.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::BookingState;
use rowlock_jepsen_checker::record;
use rowlock_jepsen_checker::user_list::{Ask, Booking, Response, Row, check, differences};

fn booking(state: BookingState, holder: &str) -> Booking {
    let tickets = if state == BookingState::Confirmed {
        BTreeMap::from([(0, "anna".to_owned()), (1, holder.to_owned())])
    } else {
        BTreeMap::new()
    };
    Booking { id: "a".to_owned(), user: "anna".to_owned(), state, tickets }
}

fn row(buyer: bool, tickets: &[u32]) -> Row {
    let state = BookingState::Confirmed;
    Row { booking: "a".to_owned(), state, buyer, tickets: tickets.to_vec() }
}

fn wrong(bookings: &[Booking], anna: Vec<Row>, bert: Vec<Row>) -> Vec<String> {
    let lists = BTreeMap::from([("anna".to_owned(), anna), ("bert".to_owned(), bert)]);
    differences(bookings, &lists).into_iter().map(|it| it.what).collect()
}

#[test]
fn lists_must_match_bookings() {
    let shared = [booking(BookingState::Confirmed, "bert")];
    let right = wrong(&shared, vec![row(true, &[0])], vec![row(false, &[1])]);
    assert_eq!(right, Vec::<String>::new());
    let late = wrong(&shared, vec![row(true, &[0, 1])], vec![]);
    assert!(late[0].contains("anna lists") && late[1].contains("bert does not list"), "{late:?}");
    let whole = [booking(BookingState::Confirmed, "anna")];
    let had_one = wrong(&whole, vec![row(true, &[0, 1])], vec![row(false, &[])]);
    assert_eq!(had_one, Vec::<String>::new());
    let lapsed = [booking(BookingState::Expired, "anna")];
    assert_eq!(wrong(&lapsed, vec![], vec![]), Vec::<String>::new());
    let refunded = [booking(BookingState::Refunded, "anna")];
    assert_eq!(wrong(&refunded, vec![row(true, &[0, 1])], vec![]).len(), 1);
    assert_eq!(wrong(&refunded, vec![], vec![]).len(), 1);
    assert!(wrong(&[], vec![row(true, &[])], vec![])[0].contains("nobody made"));
}

#[test]
fn wrong_row_is_reported_with_the_expected_row() {
    let bookings = vec![booking(BookingState::Confirmed, "bert")];
    let lists = BTreeMap::from([("anna".to_owned(), vec![row(true, &[0, 1])])]);
    let end = record::End::Done(Response::Last { bookings, lists });
    let found = check(&[record::Line::Call(record::Call::new("evt", Ask::Last, end))]);
    assert!(found[0].state.iter().any(|(_, it)| it.contains("tickets: [0]")), "{found:?}");
}
