//! Refunds that fail at the payment provider after it has reported them as paid.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::BookingId;
use rowlock_facts::attributes::keys::booking::REFUND_REFUSALS;
use rowlock_facts::attributes::values::{RefundRefusal, RefusalKind};
use rowlock_facts::attributes::{self, Patch};
use rowlock_proto::ErrorCode;
use serde_json::{Value, json};

use crate::harness::Server;
use crate::payments::paypal;
use crate::payments::provider_webhooks::tell;
use crate::psp::{Fault, Psp};
use crate::support::seasons::Season;

const SEAT: u64 = 8_000;
const LATER: Duration = Duration::from_secs(60);

/// Alice's order of two seats at Stripe.
struct Order {
    psp: Psp,
    server: Server,
    id: BookingId,
}

impl Order {
    async fn paid() -> Self {
        let (psp, server) = Server::with_stripe(false).await;
        let id = server.buy(&server.event().await, "alice").await.id().parse().unwrap();
        Self { psp, server, id }
    }

    /// Stripe has paid the first seat back, as `re_0`.
    async fn refunded() -> Self {
        let order = Self::paid().await;
        order.refund(0).await;
        order
    }

    async fn refund(&self, place: u32) {
        http!(self.server, "organiser" POST ("/bookings/{}/refund", self.id) {"places": [place], "reason": "ill"} => 200);
    }

    /// Lets a refund fail, and delivers the webhook. Returns that.
    async fn fail(&self, refund: &str) -> Value {
        let event = self.psp.fail_refund(refund);
        check!(tell(&self.server, &event).await => 200);
        event
    }

    /// Returns the provider's id of the first refund, which is empty while that is owed.
    async fn reference(&self) -> String {
        self.server.cluster.booking_now(self.id).await.extras.refunds[0].reference.clone()
    }

    /// Returns the amount that Alice has got back, and the number of refunds that Stripe has made.
    fn at_stripe(&self) -> (u64, usize) {
        (self.psp.account(&self.id.to_string()).refunded, self.psp.refund_count())
    }
}

/// Returns the event that had reported the same refund as paid.
fn success_before(failure: &Value) -> Value {
    let mut event = failure.clone();
    event["type"] = json!("refund.updated");
    event["data"]["object"]["status"] = json!("succeeded");
    event
}

#[tokio::test]
async fn p6_failed_refund_is_paid_again_once_despite_repeated_and_reordered_webhooks() {
    let order = Order::refunded().await;
    let (server, other) = (&order.server, order.server.sibling());
    let failure = order.psp.fail_refund("re_0");
    let success = success_before(&failure);

    // The skipping of a webhook about a recorded refund must not extend to its failure.
    check!(tell(server, &success).await => 200);
    let (first, second) = tokio::join!(tell(server, &failure), tell(&other, &failure));
    assert!(first.status == 200 && second.status == 200, "{} {}", first.text, second.text);
    for event in [&success, &failure, &success, &failure] {
        check!(tell(server, event).await => 200);
        server.reconcile(LATER).await;
    }

    assert_eq!((order.reference().await.as_str(), order.at_stripe()), ("re_1", (SEAT, 2)));
}

#[tokio::test]
async fn p6_failed_refund_shows_as_owed_until_the_reconciler_has_paid_it() {
    let order = Order::refunded().await;
    let Order { psp, server, id } = &order;
    let failure = psp.fail_refund("re_0");
    server.cluster.faults.commands_left.store(0, Ordering::SeqCst);
    check!(tell(server, &failure).await => 503);
    server.cluster.faults.commands_left.store(u64::MAX, Ordering::SeqCst);

    psp.fail_next("refund", Fault::DoneUnanswered);
    check!(tell(server, &failure).await => 200);
    http!(server, "alice" GET "/bookings/{id}" => .refunds[0].status == "OWED");

    server.reconcile_until(LATER, async || order.reference().await == "re_1").await;
    assert_eq!(order.at_stripe(), (SEAT, 2));
}

#[tokio::test]
async fn p6_failure_that_the_provider_does_not_confirm_changes_nothing() {
    let order = Order::refunded().await;
    for (refund, status) in [("re_0", 503), ("re_9", 200)] {
        let object = json!({"id": refund, "payment_intent": "pi_0", "status": "failed"});
        check!(tell(&order.server, &json!({"type": "refund.failed", "data": {"object": object}})).await => status status);
    }
    assert_eq!((order.reference().await.as_str(), order.at_stripe()), ("re_0", (SEAT, 1)));
}

#[tokio::test]
async fn p6_slow_server_cannot_settle_a_refund_whose_failure_has_overtaken_it() {
    for (manual, refund, reference) in
        [(0, "re_0", "re_0"), (5_000, "re_1", "re_1, the rest refunded elsewhere")]
    {
        let order = Order::paid().await;
        if manual > 0 {
            order.psp.refund_manually("pi_0", manual);
        }
        order.psp.fail_next("refund", Fault::DoneUnanswered);
        order.refund(0).await;
        order.psp.fail_next("refund", Fault::Broken);
        order.fail(refund).await;

        let settling =
            order.server.cluster.settle_refund(order.id, 0, reference, CLUSTER, request_key());
        assert!(settling.await.is_err(), "{reference}");
        order.server.reconcile_until(LATER, async || !order.reference().await.is_empty()).await;
        assert_eq!(order.at_stripe().0, SEAT);
    }
}

#[tokio::test]
async fn refund_that_fails_three_times_is_left_to_staff_at_once() {
    let order = Order::refunded().await;
    let Order { server, id, .. } = &order;
    order.fail("re_0").await;
    order.fail("re_1").await;
    let last = order.fail("re_2").await;
    http!(server, "organiser" GET "/bookings/{id}" => .refunds[0].status == "OWED",
        .refunds[0].providerRefusal.reason == "expired_or_canceled_card", .refunds[0].providerRefusal.forGood == true);

    http!(server, "organiser" POST "/bookings/{id}/refunds/0/settle" {"reference": "transfer 7"} => 200);
    check!(tell(server, &last).await => 200);
    assert_eq!((order.reference().await.as_str(), order.at_stripe()), ("transfer 7", (0, 3)));
}

#[tokio::test]
async fn p6_pending_refund_that_fails_three_times_is_left_to_staff() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    psp.set_insufficient_funds();
    order.refund(0).await;
    order.fail("re_0").await;
    order.fail("re_1").await;

    let settle = format!("/bookings/{id}/refunds/0/settle");
    http!(server, "organiser" POST settle {"reference": "transfer 7"} => 409);

    order.fail("re_2").await;
    http!(server, "organiser" POST settle {"reference": "transfer 7"} => 200);
    assert_eq!(order.at_stripe(), (0, 3));
}

#[tokio::test]
async fn p6_failed_refund_is_owed_less_what_the_buyer_has_got_in_other_ways() {
    let charged_back = Order::refunded().await;
    http!(charged_back.server, "organiser" POST ("/bookings/{}/chargebacks", charged_back.id)
        {"reference": "case", "amount": 30, "reason": "fraud"} => 200);
    charged_back.fail("re_0").await;
    assert_eq!(charged_back.at_stripe().0, 5_000);

    let paid_manually = Order::refunded().await;
    let failure = paid_manually.psp.fail_refund("re_0");
    paid_manually.psp.refund_manually("pi_0", SEAT);
    check!(tell(&paid_manually.server, &failure).await => 200);
    assert_eq!(paid_manually.reference().await, "refunded elsewhere");
    assert_eq!(paid_manually.at_stripe(), (SEAT, 2));
}

#[tokio::test]
async fn p6_manual_refund_that_a_later_refund_has_deducted_is_not_deducted_again() {
    let order = Order::refunded().await;
    order.psp.refund_manually("pi_0", 5_000);
    order.refund(1).await;
    order.fail("re_0").await;
    assert_eq!(order.at_stripe().0, 2 * SEAT);
}

#[tokio::test]
async fn p6_only_the_date_whose_refund_has_failed_is_paid_again() {
    let (psp, server) = Server::with_stripe(false).await;
    let ticket = Season::open(&server).await.buy("alice", &[0]).await;
    let dates = [0, 1, 2].map(|date| ticket.text_at(&format!("/dates/{date}/bookingId")));
    for booking in dates {
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => .refunds[0].status == "PAID");
    }

    let failure = psp.fail_refund("re_1");
    for _ in 0..2 {
        check!(tell(&server, &failure).await => 200);
    }
    for (booking, refund) in dates.into_iter().zip(["re_0", "re_3", "re_2"]) {
        http!(server, "organiser" GET "/bookings/{booking}" => .refunds[0].refundId == refund);
    }
    let refunded: u64 = psp.accounts().values().map(|account| account.refunded).sum();
    assert_eq!((refunded, psp.refund_count()), (10_000, 4));
}

#[tokio::test]
async fn p6_failure_that_the_cluster_cannot_record_is_left_to_staff() {
    let order = Order::paid().await;
    let Order { psp, server, id } = &order;
    psp.fail_next("refund", Fault::DoneUnanswered);
    order.refund(0).await;

    for number in 0.. {
        let attempt = format!("attempt-{number}");
        let reporting =
            server.cluster.report_refund(*id, 0, &attempt, true, CLUSTER, request_key());
        if let Err(error) = reporting.await {
            assert_eq!(error.code(), Some(ErrorCode::RefundLimitReached));
            break;
        }
    }
    server.cluster.settle_refund(*id, 0, "re_0", CLUSTER, request_key()).await.unwrap();

    order.fail("re_0").await;
    http!(server, "organiser" GET "/bookings/{id}" => .refunds[0].status == "PAID",
        .refunds[0].providerRefusal.reason == "expired_or_canceled_card", .refunds[0].providerRefusal.forGood == true);
    assert_eq!(order.at_stripe(), (0, 1));
}

#[tokio::test]
async fn p6_failure_with_a_stored_mark_for_staff_is_not_paid_when_its_webhook_is_repeated() {
    let order = Order::refunded().await;
    let Order { psp, server, id } = &order;
    let failure = psp.fail_refund("re_0");

    let reason = "expired_or_canceled_card".to_owned();
    let mark =
        RefundRefusal { at_ms: server.cluster.clock_ms(), kind: RefusalKind::Returned, reason };
    let patch = Patch::default().set(REFUND_REFUSALS.of(&0), mark);
    attributes::write(&server.cluster, *id, patch, CLUSTER, request_key()).await.unwrap();

    check!(tell(server, &failure).await => 200);
    assert_eq!((order.reference().await.as_str(), order.at_stripe()), ("re_0", (0, 1)));
}

#[tokio::test]
async fn p6_failure_that_was_left_to_staff_without_a_mark_is_not_paid_after_another_webhook() {
    let order = Order::refunded().await;
    order.psp.fail_refund("re_0");
    order.refund(1).await;

    order.fail("re_1").await;
    assert_eq!((order.reference().await.as_str(), order.at_stripe()), ("re_0", (SEAT, 3)));
}

#[tokio::test]
async fn p6_failed_refund_of_paypal_is_paid_again_once() {
    let (fake, server, booking) = paypal::paid().await;
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => .refunds[0].refundId == "R0");
    fake.fail_last_refund();

    let up = json!({"rel": "up", "href": "https://paypal.example/v2/payments/captures/C0"});
    for _ in 0..2 {
        http!(server, anyone POST "/webhooks/paypal"
            {"event_type": "PAYMENT.REFUND.FAILED", "resource": {"id": "R0", "status": "FAILED", "links": [up]}} => 200);
        http!(server, "organiser" GET "/bookings/{booking}" => .refunds[0].refundId == "R1");
    }
}
