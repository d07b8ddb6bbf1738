//! The payment provider's webhooks: duplicated, late, reordered, forged or missing.

use std::sync::Arc;
use std::time::Duration;

use api_payments::circuit_breaker::CircuitBreaker;
use rowlock_client::types::{BookingId, BookingState};
use serde_json::{Value, json};

use crate::harness::{Reply, Server, visa};
use crate::psp::{Account, Fault, OLD_WEBHOOK_SECRET, Psp, Status, WEBHOOK_SECRET, signature};

const PAID: Account = Account { charges: 1, charged: 16_000, refunded: 0, authorised: 0 };

async fn booked() -> (Psp, Server, BookingId) {
    let (psp, server) = Server::with_stripe(true).await;
    let booking = server.booking().await.parse().unwrap();
    (psp, server, booking)
}

async fn pay(server: &Server, booking: BookingId, method: &str) -> Reply {
    http!(server, "alice" POST "/bookings/{booking}/payment" {"paymentMethodId": method, "amount": 160.0})
}

async fn paid() -> (Psp, Server, BookingId) {
    let (psp, server, id) = booked().await;
    check!(pay(&server, id, "pm_card_visa").await => 200);
    (psp, server, id)
}

fn now_s() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_second()).unwrap()
}

async fn deliver(server: &Server, body: &str, signature: &str) -> Reply {
    http!(server, anyone POST "/webhooks/stripe"
        ["content-type": "application/json", "stripe-signature": signature] raw body.to_owned())
}

pub(crate) async fn tell(server: &Server, event: &Value) -> Reply {
    let body = event.to_string();
    deliver(server, &body, &signature(WEBHOOK_SECRET, now_s(), &body)).await
}

#[tokio::test]
async fn p6_duplicate_late_and_reordered_webhooks_give_same_result() {
    for order in 0..3 {
        let (psp, server, booking) = booked().await;
        check!(pay(&server, booking, "pm_card_threeDSecure2Required").await => 202);
        psp.authenticate_all(true);
        let mut events = psp.events();
        match order {
            0 => events.extend(psp.events()),
            1 => events.reverse(),
            // Only the oldest event.
            _ => events.truncate(1),
        }
        for event in &events {
            check!(tell(&server, event).await => 200, json == {"received": true});
        }
        assert_eq!(server.state(booking).await, BookingState::Confirmed);
        assert_eq!(psp.account(&booking.to_string()), PAID);
        for event in psp.events() {
            check!(tell(&server, &event).await => 200);
        }
        assert_eq!(psp.account(&booking.to_string()), PAID);
    }
}

#[tokio::test]
async fn webhook_body_is_not_trusted() {
    let (psp, server, booking) = booked().await;
    let asked = pay(&server, booking, "pm_card_threeDSecure2Required").await;
    let mut lie = psp.events()[0].clone();
    lie["type"] = json!("payment_intent.succeeded");
    lie["data"]["object"]["status"] = json!("succeeded");
    check!(lie => .data.object.id == asked.text_at("/paymentId"));
    check!(tell(&server, &lie).await => 200);
    assert_eq!(server.state(booking).await, BookingState::Paying);
    let foreign = json!({"type": "payment_intent.succeeded", "data": {"object": {"id": "pi_x"}}});
    check!(tell(&server, &foreign).await => 200);
    check!(tell(&server, &json!({"type": "customer.created", "data": {"object": {"id": "cus_1"}}})).await => 200);
}

#[tokio::test]
async fn only_recently_signed_webhooks_are_accepted() {
    let (_, server, _) = booked().await;
    let body = json!({"type": "x", "data": {"object": {}}}).to_string();
    let now = now_s();
    check!(deliver(&server, &body, "").await => 400 "malformed");
    check!(deliver(&server, &body, "t=1,v1=zz").await => 400 "malformed");
    check!(deliver(&server, &body, &signature("guess", now, &body)).await => 403 "not-allowed");
    check!(deliver(&server, &body, &signature(WEBHOOK_SECRET, now, "another body")).await => 403 "not-allowed");
    check!(deliver(&server, &body, &signature(WEBHOOK_SECRET, now - 400, &body)).await => 403 "not-allowed");
    check!(deliver(&server, &body, &signature(WEBHOOK_SECRET, now + 400, &body)).await => 403 "not-allowed");
    check!(deliver(&server, &body, &signature(WEBHOOK_SECRET, now, &body)).await => 200);
    check!(deliver(&server, &body, &signature(OLD_WEBHOOK_SECRET, now, &body)).await => 200);
    check!(deliver(&server, "[]", &signature(WEBHOOK_SECRET, now, "[]")).await => 400 "malformed");
    let sandbox = Server::new();
    check!(deliver(&sandbox, &body, &signature(WEBHOOK_SECRET, now, &body)).await => 404 "not-found");
}

#[tokio::test]
async fn webhook_that_cannot_be_checked_asks_for_redelivery() {
    let (psp, server, booking) = paid().await;
    psp.dispute("dp_1", "pi_0", 16_000, "needs_response");
    let event = psp.events().pop().unwrap();
    psp.set_down(true);
    check!(tell(&server, &event).await => 503 "payment-provider-down");
    psp.set_down(false);
    server.cluster.faults.down.store(true, std::sync::atomic::Ordering::SeqCst);
    check!(tell(&server, &event).await => 503 "unavailable");
    server.cluster.faults.down.store(false, std::sync::atomic::Ordering::SeqCst);
    check!(tell(&server, &event).await => 200);
    let money = server.cluster.booking_now(booking).await.extras.money.unwrap();
    assert_eq!(money.chargebacks.len(), 1);
}

#[tokio::test]
async fn chargeback_is_recorded_once_and_reversed_when_won() {
    let (psp, server, booking) = paid().await;
    psp.dispute("dp_0", "pi_0", 16_000, "warning_needs_response");
    psp.dispute("dp_1", "pi_0", 16_000, "needs_response");
    psp.dispute("dp_1", "pi_0", 16_000, "under_review");
    let disputes = |psp: &Psp| {
        let mut events = psp.events();
        events.retain(|event| event["type"].as_str().unwrap().starts_with("charge.dispute."));
        events
    };
    for event in disputes(&psp) {
        check!(tell(&server, &event).await => 200);
    }
    let money = server.cluster.booking_now(booking).await.extras.money.unwrap();
    assert_eq!(money.chargebacks.len(), 1);
    assert_eq!(money.chargebacks[0].order.reference, "dp_1");
    assert_eq!(money.chargebacks[0].reversed_ms, None);
    psp.dispute("dp_1", "pi_0", 16_000, "won");
    // First the event about the end of the dispute, and then all older ones.
    for event in disputes(&psp).iter().rev() {
        check!(tell(&server, event).await => 200);
    }
    let money = server.cluster.booking_now(booking).await.extras.money.unwrap();
    assert_eq!(money.chargebacks.len(), 1);
    assert!(money.chargebacks[0].reversed_ms.is_some());
}

#[tokio::test]
async fn manual_refunds_are_detected_and_change_nothing() {
    let (psp, server, booking) = paid().await;
    psp.refund_manually("pi_0", 5_000);
    check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
    assert_eq!(server.state(booking).await, BookingState::Confirmed);
    check!(server.metrics().await => has "payments_total{outcome=\"refunded_elsewhere\"} 1");
}

#[tokio::test]
async fn manually_refunded_amount_is_no_longer_owed() {
    let (psp, server, booking) = paid().await;
    psp.refund_manually("pi_0", 16_000);
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => .refunds[0].status == "PAID");
    assert_eq!(psp.account(&booking.to_string()).refunded, 16_000);
}

#[tokio::test]
async fn p6_unexpected_charge_is_refunded() {
    let (psp, server, booking) = booked().await;
    check!(pay(&server, booking, "pm_card_visa_chargeDeclined").await => 402 "card-declined");
    // Somebody charges the booking with the provider's own tools, without going through this server.
    let stray = psp.charge_manually(&booking.to_string(), 16_000);
    check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
    let account = psp.account(&booking.to_string());
    assert_eq!((account.charged, account.refunded), (16_000, 16_000), "{stray}");
    // The refund is reported too, but was decided here.
    check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
    check!(server.metrics().await => has "payments_total{outcome=\"refunded_elsewhere\"} 0");
    assert_eq!(server.state(booking).await, BookingState::Held);
    assert_eq!(psp.intents()[0].status, Status::Canceled);
}

#[tokio::test]
async fn circuit_breaker_fails_fast_while_provider_is_down() {
    let psp = Psp::start().await.unwrap();
    let guarded = CircuitBreaker::new(Arc::new(psp.client(true)));
    let server = Server::with_provider(Arc::new(guarded));
    let booking = server.booking().await.parse().unwrap();
    psp.set_down(true);
    for number in 0..5 {
        // With a key, as pages send it: the server first looks for an earlier payment with this key, and finds none to
        // ask about.
        http!(server, "alice" POST "/bookings/{booking}/payment" key (format!("k{number}")) with visa(160.0)
            => 503 "payment-provider-down");
    }
    let (asked, attempts) = (psp.calls(), server.cluster.booking_now(booking).await.attempt);
    let down = check!(pay(&server, booking, "pm_card_visa").await => 503 "payment-provider-down");
    let wait: u64 = down.headers["retry-after"].to_str().unwrap().parse().unwrap();
    assert!((1..=6).contains(&wait), "{wait}");
    // Neither the provider nor the booking was touched.
    assert_eq!((psp.calls(), server.cluster.booking_now(booking).await.attempt), (asked, attempts));
    check!(server.metrics().await => has "payment_provider_up{provider=\"stripe\"} 0");
}

#[tokio::test(start_paused = true)]
async fn circuit_breaker_closes_after_one_successful_probe() {
    use api_payments::provider::{Error, NewIntent, Provider};
    use api_payments::sandbox::Sandbox;
    use futures_util::future::join_all;

    use crate::crash_points::{CrashPoint, CrashingProvider, ProviderFault};
    let dir = tempfile::tempdir().unwrap();
    let inner = Arc::new(Sandbox::open(&dir.path().join("ledger.jsonl")).unwrap());
    // Each of the five silent calls passes two crash points, so the probe is the one that stops there.
    let gate = CrashPoint::new(10);
    let gated = CrashingProvider {
        inner,
        gate: Arc::clone(&gate),
        create: ProviderFault::RequestLost,
        fault: ProviderFault::None,
    };
    let guarded = CircuitBreaker::new(Arc::new(gated));
    let new = NewIntent { key: "k".to_owned(), ..super::reconcile::card_intent() };
    for _ in 0..5 {
        assert!(matches!(guarded.create(new.clone()).await, Err(Error::NoResponse(_))));
    }
    assert!(matches!(guarded.retrieve("pi_1").await, Err(Error::Down(_))));
    tokio::time::advance(Duration::from_secs(6)).await;
    assert_eq!(guarded.outage_retry_after(""), None);
    let meanwhile = async {
        gate.stopped().await;
        let others = join_all((0..3).map(|_| guarded.retrieve("pi_1"))).await;
        gate.open();
        others
    };
    let (probe, others) = tokio::join!(guarded.cancel("pi_1"), meanwhile);
    assert!(matches!(probe, Err(Error::NoIntent(_))), "{probe:?}");
    assert!(others.iter().all(|answer| matches!(answer, Err(Error::Down(_)))), "{others:?}");
    // The provider has answered: all calls are allowed again.
    assert!(matches!(guarded.retrieve("pi_1").await, Err(Error::NoIntent(_))));
}

#[tokio::test]
async fn p6_retry_while_provider_is_down_does_not_claim_nothing_was_charged() {
    let (psp, server, booking) = booked().await;
    let path = format!("/bookings/{booking}/payment");
    let pay = async || http!(server, "alice" POST path key "k" with visa(160.0));
    psp.fail_next("confirm", Fault::DoneUnanswered);
    check!(pay().await => 503 "unknown-outcome");
    psp.set_down(true);
    check!(pay().await => 503 "unknown-outcome");
    psp.set_down(false);
    check!(pay().await => 200);
    assert_eq!(psp.account(&booking.to_string()), PAID);
}

#[tokio::test]
async fn p6_a_charge_that_times_out_is_found_by_its_event() {
    let (psp, server, booking) = booked().await;
    psp.fail_next("confirm", Fault::DoneUnanswered);
    check!(pay(&server, booking, "pm_card_visa").await => 503 "unknown-outcome");
    let event = psp.events().pop().unwrap();
    check!(tell(&server, &event).await => 200);
    assert_eq!(server.state(booking).await, BookingState::Confirmed);
    assert_eq!(psp.account(&booking.to_string()), PAID);
}

#[tokio::test]
async fn p6_oldest_of_many_manual_refunds_is_deducted() {
    let (psp, server, booking) = paid().await;
    psp.refund_manually("pi_0", 1_000);
    for _ in 0..500 {
        psp.refund_manually("pi_0", 1);
    }

    http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [0], "reason": "ill"} => 200);

    assert_eq!(psp.account(&booking.to_string()).refunded, 8_000);
}
