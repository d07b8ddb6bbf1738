//! Tests of `src/seasons/mod.rs`.

use rowlock_jepsen_checker::seasons::{Date, ObservedOrder, faults_of};

#[test]
fn divided_lost_unbalanced_stuck_and_doubled_orders_are_each_found() {
    let date = |event: &str| Date {
        event: event.to_owned(),
        seats: vec![1],
        was_sold: true,
        is_paying: false,
        owns_seats: true,
        share: 40,
    };
    let whole = || ObservedOrder {
        size: 2,
        balance: 80,
        dates: vec![date("a"), date("b")],
        ..ObservedOrder::default()
    };
    assert_eq!(faults_of(&[whole()]), [""; 0]);
    for (orders, words) in [
        (vec![ObservedOrder { size: 3, ..whole() }], "2 of the 3"),
        (
            vec![ObservedOrder { size: 2, is_acknowledged: true, ..ObservedOrder::default() }],
            "0 of the 2",
        ),
        (vec![ObservedOrder { balance: 120, ..whole() }], "add up to 80"),
        (
            vec![ObservedOrder {
                dates: vec![Date { is_paying: true, ..Date::default() }],
                ..ObservedOrder::default()
            }],
            "never ends",
        ),
        (vec![whole(), whole()], "sold twice"),
    ] {
        assert!(faults_of(&orders)[0].contains(words), "{words}");
    }
}

#[test]
fn offer_that_lost_a_date_or_shares_its_seat_is_found() {
    let held = || Date { seats: vec![1], owns_seats: true, ..Date::default() };
    let offer = |dates| ObservedOrder {
        lead: "offer".to_owned(),
        size: 2,
        dates,
        offered_seats: vec![1],
        ..ObservedOrder::default()
    };
    assert_eq!(faults_of(&[offer(vec![held(), held()])]), [""; 0]);

    let ended = Date { owns_seats: false, ..held() };
    assert!(faults_of(&[offer(vec![held(), ended])])[0].contains("on 1 of 2 dates"));

    let rival = ObservedOrder { size: 1, dates: vec![held()], ..ObservedOrder::default() };
    assert!(faults_of(&[offer(vec![held(), held()]), rival])[0].contains("is offered to"));
}
