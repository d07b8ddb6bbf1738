//! Tests of `src/seasons/mod.rs`.

use rowlock_jepsen_checker::seasons::{Date, ObservedOrder, faults_of};

#[test]
fn divided_lost_unbalanced_stuck_and_doubled_orders_are_each_found() {
    let date = |event: &str| Date {
        event: event.to_owned(),
        seats: vec![1],
        was_sold: true,
        is_paying: false,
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
