//! Refunds that were made in the provider's own pages, and refunds that are made here after them.

use rowlock_client::types::{BookingId, BookingState};
use serde_json::{Value, json};

use crate::harness::{Reply, Server, TIMEOUT};
use crate::payments::paypal;
use crate::payments::provider_webhooks::tell;
use crate::psp::{API_KEY, Fault, Psp};
use crate::support::saga::Bank;

/// The price of each of the two seats.
const SEAT: u64 = 8_000;

/// A booking that alice has paid by card.
async fn by_card() -> (Psp, Server, String) {
    let (psp, server) = Server::with_stripe(true).await;
    let booking = server.buy(&server.event().await, "alice").await.id();
    (psp, server, booking)
}

async fn refund(server: &Server, booking: &str, key: &str, places: Value) -> Reply {
    http!(server, "organiser" POST "/bookings/{booking}/refund" key key {"places": places, "reason": "ill"})
}

/// State and name of a refund.
fn shown(reply: &Reply, number: usize) -> (&str, &str) {
    let word = |name: &str| reply.text_at(&format!("/refunds/{number}/{name}"));
    (word("status"), word("refundId"))
}

#[tokio::test]
async fn p6_manually_refunded_part_is_not_paid_again() {
    let (psp, server, booking) = by_card().await;
    psp.refund_manually("pi_0", 5_000);
    let back = refund(&server, &booking, "k", json!([0, 1])).await;
    let wanted = ("PAID", "re_1, the rest refunded elsewhere");
    assert_eq!(shown(&back, 0), wanted, "{}", back.text);
    check!(back => .refunds[0].amount == 160.0);
    assert_eq!(psp.account(&booking).refunded, 2 * SEAT);
    assert_eq!(shown(&refund(&server, &booking, "k", json!([0, 1])).await, 0), wanted);
    // In total, no the provider has refunded more than the booking records.
    check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
    check!(server.metrics().await => has "payments_total{outcome=\"refunded_elsewhere\"} 0");
}

#[tokio::test]
async fn p6_seat_by_seat_refunds_total_the_decided_amount() {
    let (psp, server, booking) = by_card().await;
    // More than the first seat cost.
    psp.refund_manually("pi_0", 10_000);
    let first = refund(&server, &booking, "", json!([0])).await;
    assert_eq!(shown(&first, 0), ("PAID", "refunded elsewhere"), "{}", first.text);
    assert_eq!(psp.account(&booking).refunded, 10_000);
    let second = refund(&server, &booking, "", json!([1])).await;
    assert_eq!(shown(&second, 1), ("PAID", "re_1, the rest refunded elsewhere"));
    assert_eq!(psp.account(&booking).refunded, 2 * SEAT);
}

#[tokio::test]
async fn p6_remainder_with_lost_response_is_paid_once() {
    let (psp, server, booking) = by_card().await;
    psp.refund_manually("pi_0", 5_000);
    psp.fail_next("refund", Fault::DoneUnanswered);
    let owed = refund(&server, &booking, "k", json!([0, 1])).await;
    assert_eq!(shown(&owed, 0), ("OWED", ""), "{}", owed.text);
    let paid = refund(&server, &booking, "k", json!([0, 1])).await;
    assert_eq!(shown(&paid, 0), ("PAID", "re_1, the rest refunded elsewhere"));
    assert_eq!(psp.account(&booking).refunded, 2 * SEAT);
}

/// The provider is down, and an organiser pays a part of the refund manually.
#[tokio::test]
async fn p6_manual_partial_payment_of_owed_refund_is_not_paid_twice() {
    let (psp, server, booking) = by_card().await;
    psp.set_down(true);
    let owed = refund(&server, &booking, "", json!([0])).await;
    assert_eq!(shown(&owed, 0), ("OWED", ""), "{}", owed.text);
    psp.refund_manually("pi_0", 5_000);
    psp.set_down(false);
    let id: BookingId = booking.parse().unwrap();
    let done =
        async || !server.cluster.booking_now(id).await.extras.refunds[0].reference.is_empty();
    server.reconcile_until(TIMEOUT, done).await;
    assert_eq!(psp.account(&booking).refunded, SEAT);
}

/// The whole refund was requested before, and the provider remembers under that key that it refused.
#[tokio::test]
async fn earlier_refusal_does_not_block_remaining_refund() {
    let (psp, server, booking) = by_card().await;
    psp.refund_manually("pi_0", 5_000);
    let http = crate::http().build().unwrap().post(format!("{}/v1/refunds", psp.url));
    let http = http.bearer_auth(API_KEY).header("idempotency-key", format!("{booking}:refund:0"));
    let refused = http.form(&[("payment_intent", "pi_0"), ("amount", "16000")]).send().await;
    assert_eq!(refused.unwrap().status(), 400);
    let back = refund(&server, &booking, "", json!([0, 1])).await;
    assert_eq!(shown(&back, 0).0, "PAID", "{}", back.text);
    assert_eq!(psp.account(&booking).refunded, 2 * SEAT);
}

#[tokio::test]
async fn p6_refund_made_in_paypal_dashboard_is_detected_and_offset() {
    let (fake, server, booking) = paypal::paid().await;
    fake.refund_by_hand("50.00");
    paypal::report_refund(&server, "PAYMENT.CAPTURE.REFUNDED").await;
    check!(server.metrics().await => has "payments_total{outcome=\"refunded_elsewhere\"} 1");
    assert_eq!(server.state(booking.parse().unwrap()).await, BookingState::Confirmed);
    let first = refund(&server, &booking, "", json!([0])).await;
    assert_eq!(shown(&first, 0), ("PAID", "R1, the rest refunded elsewhere"), "{}", first.text);
    assert_eq!(fake.account(&booking).await.refunded, SEAT);
    let second = refund(&server, &booking, "", json!([1])).await;
    assert_eq!(shown(&second, 1), ("PAID", "R2"), "{}", second.text);
    assert_eq!(fake.account(&booking).await.refunded, 2 * SEAT);
}

/// An event is cancelled after the payout: Stripe accepts the refunds, and has nothing to pay them with.
#[tokio::test]
async fn p6_pending_stripe_refund_stays_owed_until_paid() {
    let (psp, server, booking) = by_card().await;
    psp.set_insufficient_funds();
    let owed = refund(&server, &booking, "", json!([0])).await;
    assert_eq!(shown(&owed, 0), ("OWED", ""), "{}", owed.text);
    let calls = psp.calls();
    server.reconcile(TIMEOUT).await;
    server.reconcile(TIMEOUT).await;
    // The refund is not requested again and again, and raises no alert: nobody here can do anything about it.
    assert!(psp.calls() <= calls + 4, "{} calls, then {}", calls, psp.calls());
    assert!(server.metrics().await.contains("\nrefunds_owed 0\n"));
    http!(server, "organiser" POST "/bookings/{booking}/refunds/0/settle" {"reference": "till-9"}
        => 409 "booking-state-conflict");

    // After 45 days the refund fails, and is owed as before. Then there is money for it.
    psp.end_refunds("failed");
    check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
    let id: BookingId = booking.parse().unwrap();
    let refunds = server.cluster.booking_now(id).await.extras.refunds;
    assert_eq!((refunds.len(), refunds[0].reference.as_str()), (1, "re_1"));
    assert_eq!(psp.account(&booking).refunded, SEAT);
}

#[tokio::test]
async fn p6_pending_stripe_refund_is_settled_when_stripe_reports_success() {
    let (psp, server, booking) = by_card().await;
    psp.set_insufficient_funds();
    refund(&server, &booking, "", json!([0, 1])).await;
    psp.end_refunds("succeeded");
    check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
    let id: BookingId = booking.parse().unwrap();
    assert_eq!(server.cluster.booking_now(id).await.extras.refunds[0].reference, "re_0");
    assert_eq!(psp.account(&booking).refunded, 2 * SEAT);
}
