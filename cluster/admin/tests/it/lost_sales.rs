//! Tests of `src/lost_sales.rs`.

use rowlock_client::restores::LostSaleState::{self, Open, Refunded, Refunding, Resolved};
use rowlock_client::restores::{LostSale, MoneyKind};
use rowlock_client::types::BookingId;
use rowlock_cluster_admin::lost_sales::{can_be_of_event, find, is_due, total};

#[test]
fn refund_excludes_other_decisions_and_a_repeat_changes_nothing() {
    let open = LostSale::open("pi_1", BookingId(7), 500, "JPY", 0);
    let due =
        |from| [Refunding, Resolved, Open].map(|to| is_due(&open.changed(from, "", 1), to).ok());
    assert_eq!(due(Open), [Some(true), Some(true), Some(false)]);
    assert_eq!(due(Resolved), [None, Some(false), Some(true)]);
    assert_eq!([due(Refunding), due(Refunded)], [[Some(false), None, None]; 2]);
    assert_eq!(due(LostSaleState::Booked), [None; 3]);
    assert_eq!(total(&[&open, &open]), "1000 JPY");
    assert!(find(&[open.clone(), open], &BookingId(7).to_string()).is_err());
}

#[test]
fn refund_or_dispute_is_named_by_its_own_id_and_can_only_be_resolved() {
    let charge = LostSale::open("pi_1", BookingId(7), 500, "EUR", 0);
    let mut list = [
        charge.clone().about(MoneyKind::Dispute, "dp_1"),
        charge.clone().about(MoneyKind::Refund, "re_1"),
        charge.clone().about(MoneyKind::FailedRefund, "re_1"),
        charge,
    ];
    for (number, entry) in (0..).zip(&mut list) {
        entry.number = number;
    }

    assert_eq!(["dp_1", "re_1", "pi_1"].map(|name| find(&list, name).unwrap()), [0, 2, 3]);
    assert!(find(&list[..3], "pi_1").is_err());
    assert_eq!([Refunding, Resolved].map(|to| is_due(&list[0], to).ok()), [None, Some(true)]);
}

#[test]
fn later_event_with_the_number_of_a_lost_one_is_not_taken_for_it() {
    let sale = LostSale::open("pi_1", BookingId(7), 500, "EUR", 2_000);
    assert!(can_be_of_event(&sale, 1_000, "EUR"));
    assert!(!can_be_of_event(&sale, 3_000, "EUR") && !can_be_of_event(&sale, 1_000, "USD"));
}
