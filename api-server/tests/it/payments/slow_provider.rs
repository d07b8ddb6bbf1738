//! A provider that answers every call, but slowly. Tokio's clock jumps over each delay.

use std::sync::Arc;
use std::time::Duration;

use api_app::money::payment::refunds::pay_owed;
use api_payments::circuit_breaker::CircuitBreaker;
use rowlock_client::budgets::DAY_MS;

use crate::crash_points::{CrashPoint, CrashingProvider, ProviderFault};
use crate::harness::{Server, pass, until};
use crate::psp::{Fault, Psp};

const DELAY: Duration = Duration::from_secs(4);

async fn paid() -> (Psp, Server, String) {
    let psp = Psp::start().await.unwrap();
    let server = Server::with_provider(Arc::new(CircuitBreaker::new(Arc::new(psp.client(true)))));
    let booking = server.booking().await;
    check!(server.pay_with(&booking, "pm_card_visa", "").await => 200);
    (psp, server, booking)
}

/// Awaits `request`, while each of the provider's next `calls` calls takes [`DELAY`].
async fn with_slow_calls<T>(psp: &Psp, calls: u32, request: impl Future<Output = T>) -> T {
    psp.fail_randomly(0, &[(1_000, Fault::Slow(DELAY))]);
    let earlier_calls = psp.calls();
    let clock = Box::pin(async {
        for call in 1..=calls {
            until("the next call", async || psp.calls() >= earlier_calls + call).await;
            pass(DELAY).await;
        }
        psp.fail_randomly(0, &[]);
    });

    let (reply, ()) = tokio::join!(request, clock);
    reply
}

#[tokio::test]
async fn refund_is_paid_although_each_call_takes_four_seconds() {
    let (psp, server, booking) = paid().await;

    let refund = Box::pin(async {
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "Illness"} => 200)
    });
    let refunded = with_slow_calls(&psp, 3, refund).await;

    check!(refunded => .refunds[0].status == "PAID");
    assert_eq!(psp.account(&booking).refunded, 16_000);
}

#[tokio::test]
async fn request_leaves_refunds_to_the_reconciler_before_it_would_time_out() {
    let (psp, server, booking) = paid().await;
    psp.set_down(true);
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [0], "reason": "Illness"} => 200);
    psp.set_down(false);

    // The request has two refunds to pay, and each needs at least three calls.
    let refund = Box::pin(async {
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [1], "reason": "Illness"} => 200)
    });
    let refunded = with_slow_calls(&psp, 5, refund).await;
    check!(refunded => .refunds[0].status == "PAID", .refunds[1].status == "OWED");

    let is_paid = async || psp.account(&booking).refunded == 16_000;
    server.reconcile_until(Duration::from_secs(3_600), is_paid).await;
    assert_eq!(psp.refund_count(), 2);
}

#[tokio::test]
async fn p6_refund_that_staff_settle_while_an_earlier_one_is_paid_is_not_requested() {
    let (psp, server, booking) = paid().await;
    psp.set_down(true);
    for place in [0, 1] {
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [place], "reason": "Illness"} => 200);
    }
    psp.set_down(false);

    server.cluster.advance(2 * DAY_MS);
    // The shard's clock moves only with a command.
    server.venue().await;

    // Another server has read both refunds, and waits for the answer about the first.
    let gate = CrashPoint::new(1);
    let provider = CrashingProvider {
        inner: Arc::new(psp.client(true)),
        gate: Arc::clone(&gate),
        create: ProviderFault::None,
        fault: ProviderFault::None,
    };
    let slow = Server::over(server.cluster.clone(), Arc::new(provider));
    let owing = server.cluster.booking_now(booking.parse().unwrap()).await;

    // Stripe refuses the second refund when staff ask, and would pay it under its next key.
    let settle = Box::pin(async {
        gate.stopped().await;
        psp.refuse_refunds(1);
        http!(server, "organiser" POST "/bookings/{booking}/refunds/1/settle" {"reference": "transfer 7"} => 200);
        gate.open();
    });
    let (settled, ()) = tokio::join!(Box::pin(pay_owed(&slow.app, &owing)), settle);

    assert_eq!(psp.account(&booking).refunded, 8_000);
    assert!(settled.is_some());
}
