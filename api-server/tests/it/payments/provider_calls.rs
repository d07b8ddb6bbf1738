//! The calls that a server makes to a provider for refunds and webhooks, their pace, and their metrics.

use std::time::Duration;

use futures_util::future::join_all;
use rowlock_client::types::BookingId;
use serde_json::{Value, json};

use super::paypal::Fake;
use super::provider_webhooks::tell;
use crate::harness::{Reply, Server, pass};
use crate::psp::Fault;
use crate::support::saga::Bank;

/// Returns the three events that Stripe sends for a booking's first refund.
async fn refund_events(server: &Server, id: BookingId, refund_id: &str) -> [Value; 3] {
    let booking = server.cluster.booking_now(id).await;
    let refund = json!({"id": refund_id, "payment_intent": booking.intent, "status": "succeeded",
        "metadata": {"rowlock_refund": format!("{id}:refund:0")}});
    let charge = json!({"id": "ch_1", "payment_intent": booking.intent, "currency": "usd",
        "amount_refunded": booking.extras.refunds[0].amount, "metadata": {"rowlock_booking": id.to_string()}});

    [
        json!({"type": "refund.created", "data": {"object": refund}}),
        json!({"type": "charge.refunded", "data": {"object": charge}}),
        json!({"type": "refund.updated", "data": {"object": refund, "previous_attributes": {"metadata": {}}}}),
    ]
}

fn counted(operation: &str, work: &str, calls: u32) -> String {
    format!(
        r#"payment_provider_calls_total{{provider="stripe",operation="{operation}",work="{work}"}} {calls}"#
    )
}

#[tokio::test]
async fn cancelled_date_takes_at_most_four_calls_for_each_refund_with_its_webhooks() {
    let (psp, server) = Server::with_stripe(true).await;
    let event = server.event().await;
    let mut sold: Vec<BookingId> = Vec::new();
    for (who, seat) in ["alice", "bob", "carol"].into_iter().zip(server.seats(&event).await) {
        let booked = http!(server, who POST "/bookings" {"eventId": event, "seatIds": [seat]});
        sold.push(server.pay(&booked, who).await.id().parse().unwrap());
    }

    let calls_of_sales = psp.calls();
    http!(server, "organiser" POST "/events/{event}/cancel" {} => 200);
    for &id in &sold {
        let reference = async || {
            let booking = server.cluster.booking_now(id).await;
            booking.extras.refunds.first().map(|it| it.reference.clone()).unwrap_or_default()
        };
        let is_paid = async || !reference().await.is_empty();
        server.reconcile_until(Duration::from_secs(60), is_paid).await;

        for event in refund_events(&server, id, &reference().await).await {
            check!(tell(&server, &event).await => 200);
        }
    }

    let calls = psp.calls() - calls_of_sales;
    assert!(calls <= 4 * 3, "{calls} calls");
    let metrics = server.metrics().await;
    for operation in ["get_intent", "list_refunds", "create_refund"] {
        assert!(metrics.contains(&counted(operation, "refund", 3)), "{metrics}");
    }
    assert!(metrics.contains(&counted("capture", "request", 3)), "{metrics}");
    assert!(!metrics.contains(r#"work="webhook""#), "{metrics}");
}

#[tokio::test]
async fn p6_webhook_about_an_owed_refund_is_read_only_if_its_status_has_changed() {
    let (psp, server) = Server::with_stripe(false).await;
    let id: BookingId = server.buy(&server.event().await, "alice").await.id().parse().unwrap();
    psp.set_insufficient_funds();
    http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");

    let calls = psp.calls();
    let events = refund_events(&server, id, "re_0").await;
    for event in &events {
        check!(tell(&server, event).await => 200);
    }
    assert_eq!(psp.calls(), calls);

    psp.end_refunds("succeeded");
    let [.., mut paid] = events;
    paid["data"]["previous_attributes"] = json!({"status": "pending"});
    check!(tell(&server, &paid).await => 200);
    http!(server, "alice" GET "/bookings/{id}" => .refunds[0].status == "PAID");
    assert!(server.metrics().await.contains(&counted("list_refunds", "webhook", 2)));
}

#[tokio::test]
async fn refund_beyond_those_that_are_recorded_is_still_detected() {
    let (psp, server) = Server::with_stripe(false).await;
    let id: BookingId = server.buy(&server.event().await, "alice").await.id().parse().unwrap();
    http!(server, "organiser" POST "/bookings/{id}/refund" {"places": [0], "reason": "ill"} => .refunds[0].status == "PAID");
    psp.refund_manually("pi_0", 1_000);

    // The second refund has the key of the first, as one that a restore has lost can.
    let [created, mut charge, _] = refund_events(&server, id, "re_1").await;
    charge["data"]["object"]["amount_refunded"] = json!(9_000);
    for event in [created, charge] {
        check!(tell(&server, &event).await => 200);
    }
    check!(server.metrics().await => has "payments_total{outcome=\"refunded_elsewhere\"} 2");
}

#[tokio::test]
async fn webhooks_of_a_declined_payment_need_no_call() {
    let (psp, server) = Server::with_stripe(true).await;
    let booking = server.booking().await;
    check!(server.pay_with(&booking, "pm_card_visa_chargeDeclined", "k").await => 402);

    let (calls, events) = (psp.calls(), psp.events());
    for event in &events {
        check!(tell(&server, event).await => 200);
    }
    assert_eq!((events.len(), psp.calls()), (2, calls));
}

#[tokio::test]
async fn retry_after_a_rate_limit_is_counted() {
    let (psp, server) = Server::with_stripe(false).await;
    psp.fail_next("create", Fault::TooMany);
    server.buy(&server.event().await, "alice").await;

    let metrics = server.metrics().await;
    assert!(metrics.contains(&counted("create_intent", "request", 2)), "{metrics}");
    check!(metrics => has "payment_provider_rate_limits_total{provider=\"stripe\"} 1");
}

/// Returns an event about a dispute that Stripe does not have. It takes one turn of the quota, and one call.
fn idle_event() -> Value {
    json!({"type": "charge.dispute.created", "data": {"object": {"id": "dp_404"}}})
}

/// Delivers all events at once, on a paused clock.
async fn flood(server: &Server, events: &[Value]) -> Vec<Reply> {
    tokio::time::pause();
    let replies = join_all(events.iter().map(|event| tell(server, event))).await;
    tokio::time::resume();
    replies
}

/// Counts the webhooks that were not refused for lack of quota. On a paused clock, their calls may time out.
fn count_turns(replies: &[Reply]) -> usize {
    for reply in replies.iter().filter(|reply| reply.status != 200) {
        reply.problem(503, "payment-provider-down");
    }
    replies.iter().filter(|reply| !reply.text_at("/detail").contains("quota")).count()
}

#[tokio::test]
async fn p6_webhook_that_a_flood_crowds_out_gets_503_and_is_handled_when_it_is_repeated() {
    let (psp, server) = Server::with_stripe(false).await;
    let booked = server.buy(&server.event().await, "alice").await;
    psp.dispute("dp_1", "pi_0", 16_000, "needs_response");
    let dispute = psp.events().pop().unwrap();

    // Webhooks get one turn a second, and wait for five seconds.
    server.app.payment_quota.set_per_second(5);
    let mut events = vec![idle_event(); 40];
    events.push(dispute.clone());
    let replies = flood(&server, &events).await;
    assert!((4..=7).contains(&count_turns(&replies)), "{}", count_turns(&replies));
    check!(&replies[40] => 503 "payment-provider-down", .detail has "quota");

    server.app.payment_quota.set_per_second(u16::MAX);
    check!(tell(&server, &dispute).await => 200);
    http!(server, "organiser" GET "/bookings/{booked}" => .chargebacks len 1);
}

#[tokio::test(start_paused = true)]
async fn flood_of_paypal_webhooks_gets_503_instead_of_waiting_in_line() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    server.app.payment_quota.set_per_second(1);

    let deliver = async || {
        http!(server, anyone POST "/webhooks/paypal"
            {"event_type": "CUSTOMER.DISPUTE.CREATED", "resource": {"dispute_id": "PP-D-404"}})
    };
    let began = tokio::time::Instant::now();
    let replies = join_all((0..40).map(|_| deliver())).await;

    // The paused clock shows at most the two waits, and the timeout of a call.
    assert!(began.elapsed() < Duration::from_secs(20), "{:?}", began.elapsed());
    assert!((1..=20).contains(&count_turns(&replies)), "{}", count_turns(&replies));
}

#[tokio::test]
async fn rate_limit_of_the_provider_slows_background_work_for_a_while() {
    let (psp, server) = Server::with_stripe(false).await;
    server.app.payment_quota.set_per_second(25);
    let events = vec![idle_event(); 20];
    assert_eq!(count_turns(&flood(&server, &events).await), 20);

    psp.fail_next("read", Fault::TooMany);
    assert!(server.provider().retrieve("pi_0").await.is_err());
    let turns = count_turns(&flood(&server, &events).await);
    assert!(turns <= 7, "{turns}");

    pass(Duration::from_secs(10)).await;
    assert_eq!(count_turns(&flood(&server, &events).await), 20);
}
