//! Refunds of one date, while another date of its payment records a chargeback.

use rowlock_client::types::ChargebackOrder;

use super::*;

/// Pays for two seats on one date and one on another. The bank then takes `amount` back, which the first date records.
async fn disputed(amount: u64) -> (Shop, Bank, Order) {
    let ((shop, first), bank) = (Shop::with_hold().await, Bank::new(Status::Charged));
    let event = shop.engine.create_event(shop.hall, Key::of("other"), hamlet(&shop.cluster));
    let second = event.await.unwrap().hold(alice(), Key::of("second")).best(1).await.unwrap();
    let paid = first.pay_with(std::slice::from_ref(&second), &bank).await.unwrap();
    assert!(matches!(paid, Paid::Sold(_)));

    let (reference, reason) = ("case".to_owned(), "fraud".to_owned());
    let chargeback = ChargebackOrder { reference, amount, reason, void: false };
    let client = shop.engine.client();
    client.mark_chargeback(first.id, chargeback, CLUSTER, request_key()).await.unwrap();
    (shop, bank, second)
}

#[tokio::test]
async fn p6_refund_deducts_what_the_bank_has_returned_on_another_date() {
    for (taken, due) in [(1_000, PRICE - 1_000), (2 * PRICE, 0)] {
        let (_shop, bank, second) = disputed(taken).await;

        let refunded = second.refund(&bank).await.unwrap();

        assert_eq!((refunded.owed.len(), bank.balance()), (0, 3 * PRICE - due));
    }
}

#[tokio::test]
async fn p6_recovery_deducts_it_from_a_refund_that_staff_have_decided() {
    let (shop, bank, second) = disputed(1_000).await;
    let client = shop.engine.client();
    let refund = rowlock_client::refunds::BookingRefund::default();
    client.refund_booking(second.id, refund, CLUSTER, request_key()).await.unwrap();

    for _ in 0..2 {
        shop.cluster.advance(PAST_HOLD).await;
        shop.recover(&bank).await;
        assert_eq!(bank.balance(), 2 * PRICE + 1_000);
    }
}
