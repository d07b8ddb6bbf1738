//! Payments that another program began at its own provider: a server reports them, and never ends or refunds them.

use std::sync::Arc;
use std::time::Duration;

use api_payments::provider::NewIntent;
use api_payments::routed::Routed;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, BookingState};

use crate::harness::{Server, visa};
use crate::payments::paypal::Fake;
use crate::payments::reconcile::card_intent;
use crate::shop::pages::Browser;
use crate::support::saga::Bank;

const LATER: Duration = Duration::from_secs(7_200);
/// An id of the form that PayPal gives to orders.
const PAYPAL_ORDER: &str = "5O190127TN364715T";

/// Begins a booking's first attempt, as a program on the client crate does.
pub(crate) async fn begin(server: &Server, id: BookingId, intent: &str) {
    let total = server.cluster.booking_now(id).await.total;
    server.cluster.begin_payment(id, total, CLUSTER, request_key()).await.unwrap();
    server.cluster.attach_intent(id, 1, intent, CLUSTER, request_key()).await.unwrap();
}

/// Has the reconciler check a booking before and after its payment deadline, and returns its state.
pub(crate) async fn reconciled(server: &Server, id: BookingId) -> BookingState {
    for round in 1..=3 {
        server.reconciler.schedule_event_scan(server.cluster.booking_now(id).await.event);
        server.reconcile(LATER * round).await;
    }
    server.state(id).await
}

async fn held(server: &Server) -> BookingId {
    server.booking().await.parse().unwrap()
}

#[tokio::test]
async fn p6_foreign_attempt_keeps_its_seats_beside_paypal_and_is_counted() {
    let fake = Fake::start().await;
    let uuid = "0b9e6c1e-7a52-4f0b-9d0c-3c1f4c1d2e55";
    for intent in ["own-open", uuid, "4711", PAYPAL_ORDER, "ext:shop:1"] {
        let server = Server::with_provider(fake.client(true).await);
        server.reconcile(Duration::ZERO).await;
        server.cluster.advance(60_000);
        let id = held(&server).await;
        begin(&server, id, intent).await;
        assert_eq!(reconciled(&server, id).await, BookingState::Paying, "{intent}");
        check!(server.metrics().await => has "\npayments_unresolved 1\n");
        server.cluster.confirm_payment(id, 1, intent, CLUSTER, request_key()).await.unwrap();
        reconciled(&server, id).await;
        check!(server.metrics().await => has "\npayments_unresolved 0\n");
    }
}

#[tokio::test]
async fn stored_attempt_that_is_older_than_the_marks_is_failed_if_paypal_forgot_it() {
    let fake = Fake::start().await;
    for (intent, state) in [(PAYPAL_ORDER, BookingState::Held), ("own-open", BookingState::Paying)]
    {
        let server = Server::with_provider(fake.client(true).await);
        let id = held(&server).await;
        begin(&server, id, intent).await;

        // The marks begin only with the reconciler's first round.
        assert_eq!(reconciled(&server, id).await, state, "{intent}");
    }
}

#[tokio::test]
async fn foreign_order_in_the_same_paypal_account_is_not_captured() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let id = held(&server).await;
    begin(&server, id, &fake.add_foreign_order(id)).await;
    assert_eq!(reconciled(&server, id).await, BookingState::Paying);
    assert_eq!(fake.account(&id.to_string()).await.charges, 0);
}

#[tokio::test]
async fn foreign_intent_in_the_same_stripe_account_is_neither_cancelled_nor_refunded() {
    for is_late in [false, true] {
        let (psp, server) = Server::with_stripe(false).await;
        let (id, cluster) = (held(&server).await, &server.cluster);
        let new = NewIntent { key: "own".to_owned(), ..card_intent() };
        let intent = server.provider().create(new).await.unwrap().id;
        begin(&server, id, &intent).await;
        assert_eq!(reconciled(&server, id).await, BookingState::Paying);
        server.provider().confirm(&intent).await.unwrap();
        if is_late {
            cluster.fail_payment(id, 1, "timeout", CLUSTER, request_key()).await.unwrap();
            cluster.release(id, CLUSTER, request_key()).await.unwrap();
            check!(server.book(&cluster.booking_now(id).await.event.to_string(), "bob").await => 201);
        }
        cluster.confirm_payment(id, 1, &intent, CLUSTER, request_key()).await.unwrap();
        if !is_late {
            http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => 200, .refunds[0].status == "OWED");
        }
        reconciled(&server, id).await;
        assert_eq!((psp.account("").charged, psp.account("").refunded), (16_000, 0));
        check!(server.metrics().await => has "\nrefunds_owed 1\n");
    }
}

#[tokio::test]
async fn p6_foreign_refund_that_is_due_in_every_round_does_not_keep_payments_from_being_checked() {
    let server = Server::new();
    let (cluster, foreign) = (&server.cluster, held(&server).await);
    begin(&server, foreign, "ext:shop:1").await;
    cluster.confirm_payment(foreign, 1, "ext:shop:1", CLUSTER, request_key()).await.unwrap();
    http!(server, "organiser" POST "/bookings/{foreign}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");
    reconciled(&server, foreign).await;

    // The turn of a refund comes after three payments.
    for _ in 0..5 {
        let abandoned = held(&server).await;
        let total = cluster.booking_now(abandoned).await.total;
        cluster.begin_payment(abandoned, total, CLUSTER, request_key()).await.unwrap();
        server.reconcile_to(abandoned, BookingState::Held, LATER).await;
    }
}

#[tokio::test]
async fn server_without_a_provider_says_so_and_takes_no_test_card() {
    let server = Server::with_provider(Arc::new(Routed::new(Vec::new(), Vec::new())));
    let event = server.event().await;
    let held = server.book(&event, "alice").await;
    http!(server, "alice" POST "/bookings/{held}/payment" with visa(160)
        => 422 "payment-method-unknown", .detail has "takes no online payments");
    let mut browser = Browser::new(&server);
    http!(browser, GET "/events/{event}" => 200, has "takes no online payments", lacks "/hold\"");
}

#[tokio::test]
async fn refund_of_a_foreign_payment_is_paid_in_cash_only_if_its_provider_refused() {
    let server = Server::new();
    let id = held(&server).await;
    begin(&server, id, "own-1").await;
    server.cluster.confirm_payment(id, 1, "own-1", CLUSTER, request_key()).await.unwrap();
    http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");
    server.cluster.advance(25 * 3_600_000);

    let settle = format!("/bookings/{id}/refunds/0/settle");
    http!(server, "organiser" POST settle {"reference": "till", "tender": "cash"} => 409 "booking-state-conflict");
    http!(server, "organiser" POST settle {"reference": "till", "tender": "cash", "providerRefused": true} => 200);
}
