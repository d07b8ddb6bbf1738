//! Paying over Stripe's HTTP API, against a provider of our own.

use std::sync::Arc;
use std::time::Duration;

use api_payments::test_mode::wrap_if_test;
use rowlock_client::types::{BookingId, BookingState};
use serde_json::json;

use crate::crash_points::{CrashPoint, CrashingProvider, ProviderFault};
use crate::harness::{Server, visa};
use crate::psp::{Account, Fault, Psp, Status};

const PAID: Account = Account { charges: 1, charged: 16_000, refunded: 0, authorised: 0 };

async fn booked(apart: bool) -> (Psp, Server, String) {
    let psp = Psp::start().await.unwrap();
    let server = Server::with_provider(wrap_if_test(Arc::new(psp.client(apart))));
    let booking = server.booking().await;
    (psp, server, booking)
}

async fn reconciled(server: &Server, booking: &str, wanted: BookingState) {
    let id: BookingId = booking.parse().unwrap();
    server.reconcile_to(id, wanted, Duration::from_secs(60)).await;
}

#[tokio::test]
async fn p6_payment_is_authorised_then_seats_are_committed_then_it_is_captured() {
    for apart in [true, false] {
        let (psp, server, booking) = booked(apart).await;
        let paid = check!(server.pay_with(&booking, "pm_card_visa", "k").await
            => 200, .status == "CONFIRMED", .paymentId == "pi_0", .tickets[0].test == true);
        assert_eq!(psp.account(&booking), PAID);
        // The provider's own pages show what the money is for.
        check!(json!(psp.intents()[0].metadata) => .rowlock_event starts "evt-", .rowlock_user starts "usr-");
        let told: Vec<_> = psp.events().iter().map(|event| event["type"].clone()).collect();
        let aside = json!("payment_intent.amount_capturable_updated");
        assert_eq!(told.contains(&aside), apart, "{told:?}");
        check!(server.pay_with(&booking, "pm_card_visa", "k").await => json == paid.json);
        assert_eq!(psp.account(&booking), PAID);
    }
}

#[tokio::test]
async fn p4_slow_copy_of_a_payment_succeeds_after_a_refund() {
    for (key, status) in [("k", 200), ("another", 409)] {
        let ((psp, server, booking), gate) = (booked(false).await, CrashPoint::new(0));
        let slow = server.sibling();
        *server.cluster.faults.before_order_change.lock().unwrap() = Some(gate.clone());
        let (copy, ()) = tokio::join!(slow.pay_with(&booking, "pm_card_visa", key), async {
            gate.stopped().await;
            check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
            http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "Illness"} => 200);
            gate.open();
        });
        assert_eq!(copy.status, status, "{}", copy.json);
        assert_eq!(psp.account(&booking).charges, 1);
    }
}

#[tokio::test]
async fn p4_second_key_of_a_payment_still_succeeds_after_a_refund() {
    let (psp, server, booking) = booked(false).await;
    for key in ["first", "second"] {
        check!(server.pay_with(&booking, "pm_card_visa", key).await => 200);
    }
    let other = server.sibling();
    for (place, status) in [(0, "CONFIRMED"), (1, "REFUNDED")] {
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [place], "reason": "Illness"} => 200);
        for key in ["first", "second"] {
            check!(other.pay_with(&booking, "pm_card_visa", key).await => 200, .status == status);
        }
        let new = other.pay_with(&booking, "pm_card_visa", "new").await;
        new.expect_status(new.status.is_client_error(), &"4xx");
    }
    assert_eq!(psp.account(&booking), Account { refunded: 16_000, ..PAID });
}

#[tokio::test]
async fn p4_repeated_payment_after_a_refund_is_unknown_while_the_provider_is_down() {
    let (psp, server, booking) = booked(false).await;
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [0], "reason": "Illness"} => 200);
    psp.set_down(true);
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 503 "unknown-outcome");
}

#[tokio::test]
async fn declined_card_is_reported_and_never_charged_again() {
    let (psp, server, booking) = booked(true).await;
    for (method, reason) in [
        ("pm_card_visa_chargeDeclined", "generic_decline"),
        ("pm_card_chargeDeclinedInsufficientFunds", "insufficient_funds"),
    ] {
        check!(server.pay_with(&booking, method, method).await => 402 "card-declined", .declineCode == reason);
    }
    assert!(psp.intents().iter().all(|intent| intent.status == Status::Canceled));
    // Both requests again, the older one as well: their outcomes are found, and nothing is charged again.
    for method in ["pm_card_visa_chargeDeclined", "pm_card_chargeDeclinedInsufficientFunds"] {
        check!(server.pay_with(&booking, method, method).await => 402 "card-declined");
    }
    assert_eq!(psp.intents().len(), 2);
    http!(server, "alice" POST "/bookings/{booking}/payment" key "pm_card_visa_chargeDeclined" with visa(160.0)
        => 422 "idempotency-key-reused");
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
    assert_eq!(psp.account(&booking), PAID);
}

/// Stripe charges €0.50 or more. Customers must hear of that before they enter a card, not after.
#[tokio::test]
async fn total_below_stripe_minimum_is_refused_before_charging() {
    let psp = Psp::start().await.unwrap();
    let server = Server::with_provider(wrap_if_test(Arc::new(psp.client(true))));
    let venue = server.venue().await;
    let prices = json!({"currency": "EUR", "prices": {"Balcony": 0.24, "Floor": 0.25}});
    let event = server.event_with(&venue, prices).await;
    let seats = server.seats(&event).await;
    let booked = http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": seats[..2]});
    http!(server, "alice" POST "/bookings/{booked}/payment" with visa(0.48)
        => 422 "invalid", .field == "paymentMethodId", .leastAmount == 0.5);
    assert_eq!(psp.intents().len(), 0);
    let booked = http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": seats[3..]});
    http!(server, "alice" POST "/bookings/{booked}/payment" with visa(0.5) => 200);
    assert_eq!(psp.intents().len(), 1);
}

#[tokio::test]
async fn unknown_payment_method_is_reported() {
    let (psp, server, booking) = booked(true).await;
    check!(server.pay_with(&booking, "pm_Unknown", "").await => 422 "payment-method-unknown");
    check!(server.pay_with(&booking, "4242424242424242", "").await => 422 "card-number-refused");
    check!(server.pay_with(&booking, "pm_../v1/refunds", "").await => 422 "payment-method-unknown");
    assert_eq!(psp.intents().len(), 0);
    check!(server.pay_with(&booking, "pm_card_visa", "").await => 200);
}

#[tokio::test]
async fn three_d_secure_goes_on_once_the_customer_has_answered() {
    for (done, status) in [(true, 200), (false, 402)] {
        let (psp, server, booking) = booked(true).await;
        check!(server.pay_with(&booking, "pm_card_threeDSecure2Required", "k").await
            => 202, .action.type == "client", .action.clientSecret == "pi_0_secret");
        psp.authenticate_all(done);
        check!(server.pay_with(&booking, "pm_card_threeDSecure2Required", "k").await => status status);
        let wanted = if done { PAID } else { Account::default() };
        assert_eq!(psp.account(&booking), wanted);
    }
}

#[tokio::test]
async fn p6_charge_with_lost_response_is_found() {
    for (deed, fault) in [
        ("confirm", Fault::DoneHung),
        ("confirm", Fault::DoneUnanswered),
        ("capture", Fault::DoneHung),
        ("capture", Fault::Broken),
        ("capture", Fault::Lost),
    ] {
        let (psp, server, booking) = booked(true).await;
        psp.fail_next(deed, fault);
        check!(server.pay_with(&booking, "pm_card_visa", "k").await => 503 "unknown-outcome");
        reconciled(&server, &booking, BookingState::Confirmed).await;
        assert_eq!(psp.account(&booking), PAID, "{deed} {fault:?}");
        check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
    }
}

#[tokio::test]
async fn p6_a_confirmation_that_never_came_is_cancelled() {
    let (psp, server, booking) = booked(true).await;
    psp.fail_next("confirm", Fault::Lost);
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 503 "unknown-outcome");
    reconciled(&server, &booking, BookingState::Held).await;
    assert_eq!(psp.intents()[0].status, Status::Canceled);
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
    assert_eq!(psp.account(&booking), PAID);
}

#[tokio::test]
async fn payment_in_flight_when_its_event_is_cancelled_does_not_ask_for_a_retry() {
    for (method, status, code, detail) in [
        ("pm_card_visa", 409, "sale-closed", "the event was cancelled"),
        ("pm_card_visa_chargeDeclined", 402, "card-declined", "the booking was released"),
    ] {
        // Each call has two crash points, so the payment stops when the bank has answered.
        let (psp, gate) = (Psp::start().await.unwrap(), CrashPoint::new(3));
        let server = Server::with_provider(Arc::new(CrashingProvider {
            inner: Arc::new(psp.client(true)),
            gate: Arc::clone(&gate),
            create: ProviderFault::None,
            fault: ProviderFault::None,
        }));
        let event = server.event().await;
        let booking = server.book(&event, "alice").await.id();

        let (reply, ()) = tokio::join!(server.pay_with(&booking, method, "k"), async {
            gate.stopped().await;
            http!(server, "organiser" POST "/events/{event}/cancel" {} => 200);
            gate.open();
        });

        reply.problem(status, code);
        assert!(reply.text.contains(detail), "{}", reply.text);
        assert_eq!(server.state(booking.parse().unwrap()).await, BookingState::Released);
        assert_eq!(psp.account(&booking), Account::default());
    }
}

#[tokio::test]
async fn p6_refund_is_paid_once_across_servers() {
    let (psp, server, booking) = booked(true).await;
    check!(server.pay_with(&booking, "pm_card_visa", "").await => 200);
    psp.fail_next("refund", Fault::DoneUnanswered);
    let body = json!({"places": [0], "reason": "ill"});
    http!(server, "organiser" POST "/bookings/{booking}/refund" key "r" with body => .refunds[0].status == "OWED");
    assert_eq!(psp.account(&booking).refunded, 8_000);
    http!(server, "organiser" POST "/bookings/{booking}/refund" key "r" with body
        => .refunds[0].status == "PAID", .refunds[0].refundId == "re_0");
    assert_eq!(psp.account(&booking).refunded, 8_000);
}

#[tokio::test]
async fn refused_refund_is_requested_again() {
    let (psp, server, booking) = booked(true).await;
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
    psp.refuse_refunds(1);
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "closed"} => .refunds[0].status == "OWED");
    server.cluster.advance(2 * 3_600_000);
    let done = async || psp.account(&booking).refunded != 0;
    server.reconcile_until(Duration::from_secs(3_600), done).await;
    assert_eq!(psp.account(&booking).refunded, 16_000);
}

#[tokio::test]
async fn rate_limited_provider_calls_wait_and_succeed() {
    let (psp, server, booking) = booked(true).await;
    for deed in ["create", "confirm", "capture"] {
        psp.fail_next(deed, Fault::TooMany);
    }
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
    assert_eq!(psp.account(&booking), PAID);
}

#[tokio::test]
async fn a_refund_that_the_provider_can_not_pay_is_settled_by_hand_after_a_day() {
    let (psp, server, booking) = booked(true).await;
    check!(server.pay_with(&booking, "pm_card_visa", "k").await => 200);
    psp.refuse_refunds(u32::MAX);
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "closed"} => .refunds[0].status == "OWED");
    let path = format!("/bookings/{booking}/refunds/0/settle");
    http!(server, "organiser" POST path {"reference": "transfer 7"} => 409 "booking-state-conflict");
    server.cluster.advance(25 * 3_600_000);
    http!(server, "organiser" POST path {"reference": "transfer 7"} => .refunds[0].status == "PAID");
    psp.refuse_refunds(0);
    server.reconcile(Duration::from_secs(60)).await;
    assert_eq!(psp.account(&booking).refunded, 0);
}
