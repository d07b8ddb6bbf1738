//! Refunds that the payment provider refuses: the pause before the next request, and what staff see and may do.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::money::payment::refunds::pay_owed;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, Named};
use tokio::time::Instant;

use crate::harness::Server;
use crate::operations::logs::Log;
use crate::payments::paypal;
use crate::payments::provider_webhooks::tell;
use crate::psp::Psp;
use crate::support::seasons::Season;

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);
const MINUTE_MS: u64 = 60_000;

/// Alice has paid 160.00 at Stripe.
async fn paid() -> (Psp, Server, BookingId) {
    let (psp, server) = Server::with_stripe(false).await;
    let id = server.buy(&server.event().await, "alice").await.id().parse().unwrap();
    (psp, server, id)
}

/// Stripe has refused to refund Alice's payment, and would pay if it were asked again.
async fn refused() -> (Psp, Server, BookingId) {
    let (psp, server, id) = paid().await;
    psp.refuse_refunds(1);
    http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"}
        => .refunds[0].status == "OWED", .refunds[0].providerRefusal.reason == "charge_disputed");
    (psp, server, id)
}

/// Runs the reconciler until it has put the booking's next check off for much longer than after an outage.
pub(super) async fn until_put_off(server: &Server, id: BookingId) {
    let next_check = || server.reconciler.lock_backlog().payments.get(&id).copied();
    let is_put_off = async || next_check().is_some_and(|at| at > Instant::now() + 20 * MINUTE);
    server.reconcile_until(MINUTE, is_put_off).await;
}

async fn until_refunded(psp: &Psp, server: &Server, ahead: Duration, amount: u64) {
    let refunded = || psp.accounts().values().map(|account| account.refunded).sum::<u64>();
    server.reconcile_until(ahead, async || refunded() >= amount).await;
    assert_eq!(refunded(), amount);
}

#[tokio::test]
async fn refused_refund_waits_an_hour_also_after_a_take_over() {
    let (psp, first, id) = refused().await;
    let calls = psp.calls();
    until_put_off(&first, id).await;

    first.cluster.advance(30 * MINUTE_MS);
    let successor = first.sibling();
    until_put_off(&successor, id).await;
    assert_eq!(psp.calls(), calls);
    check!(successor.metrics().await => has "\nrefunds_owed 1\n");

    first.cluster.advance(60 * MINUTE_MS);
    until_refunded(&psp, &successor, HOUR, 16_000).await;
    http!(first, "organiser" GET "/bookings/{id}" => .refunds[0].status == "PAID", lacks "providerRefusal");
}

#[tokio::test]
async fn refused_refund_waits_although_the_cluster_cannot_store_the_refusal() {
    let (psp, server, id) = paid().await;
    psp.refuse_refunds(u32::MAX);
    let calls = psp.calls();
    let all = Named { places: &[], seats: &[] };
    server.cluster.refund_places(id, all, "ill", false, CLUSTER, request_key()).await.unwrap();

    server.cluster.faults.commands_left.store(0, Ordering::SeqCst);
    until_put_off(&server, id).await;

    assert!(psp.calls() > calls);
    http!(server, "organiser" GET "/bookings/{id}" => .refunds[0].status == "OWED", lacks "providerRefusal");
}

#[tokio::test]
async fn managers_see_the_reason_and_the_buyer_does_not() {
    let (_psp, server, id) = refused().await;
    let event = server.cluster.booking_now(id).await.event;
    for path in [format!("/bookings/{id}"), format!("/events/{event}/refunds?owed=true")] {
        http!(server, "organiser" GET path
            => .refunds[0].providerRefusal.reason == "charge_disputed", .refunds[0].providerRefusal.forGood == false);
    }
    http!(server, "alice" GET "/bookings/{id}" => .refunds[0].status == "OWED", lacks "providerRefusal");
}

#[tokio::test]
async fn outage_is_no_refusal_and_is_retried_soon() {
    let (psp, server, id) = paid().await;
    psp.set_down(true);
    http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"}
        => .refunds[0].status == "OWED", lacks "providerRefusal");
    let calls = psp.calls();
    server.reconcile_until(MINUTE, async || psp.calls() > calls).await;

    psp.set_down(false);
    until_refunded(&psp, &server, MINUTE, 16_000).await;
}

#[tokio::test]
async fn refund_with_lasting_server_errors_blocks_no_later_one_and_is_settled_by_hand_after_a_day()
{
    let (psp, server, id) = paid().await;
    psp.break_refunds(2);
    let (refund, settle) =
        (format!("/bookings/{id}/refund"), format!("/bookings/{id}/refunds/0/settle"));
    http!(server, "organiser" POST refund {"places": [0], "reason": "ill"} => .refunds[0].status == "OWED");
    until_put_off(&server, id).await;

    http!(server, "organiser" POST refund {"places": [1], "reason": "ill"}
        => .refunds[0].providerRefusal.reason == "server_error", .refunds[1].status == "PAID");
    http!(server, "organiser" POST settle {"reference": "transfer 7"} => 409, .detail has "manually after");

    server.cluster.advance(25 * 60 * MINUTE_MS);
    // The shard's clock moves only with a command.
    server.venue().await;
    http!(server, "organiser" POST settle {"reference": "transfer 7"} => 200, .refunds[0].status == "PAID");
    assert_eq!(psp.account(&id.to_string()).refunded, 8_000);
}

#[tokio::test]
async fn p6_refund_that_waits_for_a_new_key_blocks_no_later_one_and_is_not_settled_by_hand() {
    let psp = Psp::start().await.unwrap();
    let in_first_minute = psp.client(false).with_clock(|| 15_000);
    let server = Server::with_provider(Arc::new(in_first_minute));
    let id = server.buy(&server.event().await, "alice").await.id();
    psp.refuse_refunds(1);

    let refund = format!("/bookings/{id}/refund");
    http!(server, "organiser" POST refund {"places": [0], "reason": "ill"} => .refunds[0].status == "OWED");
    http!(server, "organiser" POST refund {"places": [1], "reason": "ill"}
        => .refunds[0].status == "OWED", .refunds[1].status == "PAID");
    http!(server, "organiser" POST "/bookings/{id}/refunds/0/settle" {"reference": "transfer 7"}
        => 409, .detail has "may still pay");
}

#[tokio::test]
async fn refusal_is_forgotten_once_the_provider_accepts_the_refund() {
    let (psp, server, id) = refused().await;
    psp.set_insufficient_funds();
    server.cluster.advance(120 * MINUTE_MS);
    server.reconcile_until(HOUR, async || psp.refund_count() == 1).await;
    http!(server, "organiser" GET "/bookings/{id}" => .refunds[0].status == "OWED", lacks "providerRefusal");
}

#[tokio::test]
async fn end_of_a_dispute_or_an_inquiry_ends_the_wait() {
    for (open, closed) in [("needs_response", "won"), ("warning_needs_response", "warning_closed")]
    {
        let (psp, server, id) = paid().await;
        psp.dispute("dp_1", "pi_0", 3_000, open);
        check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
        psp.refuse_refunds(1);
        http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");
        until_put_off(&server, id).await;

        psp.dispute("dp_1", "pi_0", 3_000, closed);
        check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
        until_refunded(&psp, &server, MINUTE, 16_000).await;
    }
}

#[tokio::test]
async fn refused_refund_that_a_chargeback_has_cut_is_paid_under_another_key() {
    let (psp, server, id) = refused().await;
    http!(server, "organiser" POST "/bookings/{id}/chargebacks" {"reference": "case", "amount": 30, "reason": "fraud"} => 200);
    server.cluster.advance(120 * MINUTE_MS);
    until_refunded(&psp, &server, HOUR, 13_000).await;
}

#[tokio::test]
async fn refund_of_one_date_does_not_repeat_the_refused_ones_of_other_dates() {
    let (psp, server) = Server::with_stripe(false).await;
    let ticket = Season::open(&server).await.buy("alice", &[0]).await;
    psp.dispute("dp_1", "pi_0", 300, "needs_response");
    check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
    psp.refuse_refunds(u32::MAX);

    for date in 0..3 {
        let booking = ticket.text_at(&format!("/dates/{date}/bookingId"));
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");
    }

    // One refund takes six calls, since Stripe repeats its answer for the first key.
    let first =
        server.cluster.booking_now(ticket.text_at("/dates/0/bookingId").parse().unwrap()).await;
    let calls = psp.calls();
    assert!(pay_owed(&server.app, &first).await.is_none());
    assert!(psp.calls() - calls < 12, "{} calls", psp.calls() - calls);
}

#[tokio::test]
async fn repeated_refusal_is_logged_once() {
    let log = Log::default();
    let _kept = log.keep();
    let (psp, server, id) = refused().await;
    psp.refuse_refunds(u32::MAX);

    let booking = server.cluster.booking_now(id).await;
    assert!(pay_owed(&server.app, &booking).await.is_none());
    let text = log.text();
    assert_eq!(text.matches("the payment provider refused a refund").count(), 1);
    assert!(!text.contains("paying a refund failed"));
}

#[tokio::test]
async fn p6_attempt_to_settle_asks_the_provider_at_once_and_is_refused_if_that_pays() {
    let (psp, server, id) = refused().await;
    http!(server, "organiser" POST "/bookings/{id}/refunds/0/settle" {"reference": "transfer 7"}
        => 409 "booking-state-conflict", .detail has "has paid");
    http!(server, "organiser" GET "/bookings/{id}" => .refunds[0].refundId == "re_0");
    assert_eq!(psp.account(&id.to_string()).refunded, 16_000);
}

#[tokio::test]
async fn refund_beyond_the_limit_of_paypal_is_settled_by_hand_at_once() {
    let (fake, server, booking) = paypal::paid().await;
    fake.limit_refunds(1);
    let path = format!("/bookings/{booking}/refund");
    http!(server, "organiser" POST path {"places": [0], "reason": "ill"} => .refunds[0].status == "PAID");
    http!(server, "organiser" POST path {"places": [1], "reason": "ill"}
        => .refunds[1].providerRefusal.reason == "max_number_of_refunds_exceeded",
        .refunds[1].providerRefusal.forGood == true);

    http!(server, "organiser" POST "/bookings/{booking}/refunds/1/settle" {"reference": "transfer 7", "tender": "invoice"}
        => 200, .refunds[1].status == "PAID");
    http!(server, "organiser" GET "/bookings/{booking}" => lacks "providerRefusal");
}
