//! Payments that were left open by a server.

use std::time::Duration;

use api_payments::provider::NewIntent;
use rowlock_client::key::request_key;
use rowlock_client::subject::user_id;
use rowlock_client::types::{BookingId, BookingState};

use crate::harness::{Server, visa};

/// Longer than a payment may go without progress.
const LATER: Duration = Duration::from_secs(60);

/// An intent of 160.00 by card, for no booking.
pub(super) fn card_intent() -> NewIntent {
    NewIntent {
        key: String::new(),
        booking: String::new(),
        event: String::new(),
        user: String::new(),
        reference: String::new(),
        description: String::new(),
        amount: 16_000,
        currency: "USD".to_owned(),
        method: "pm_card_visa".to_owned(),
        request: String::new(),
        fingerprint: String::new(),
        previous: String::new(),
    }
}

/// A booking of alice in payment; the server died after `steps` more steps.
pub(super) async fn left_behind(steps: u32) -> (Server, BookingId, String) {
    let (server, event) = Server::with_event().await;
    let id: BookingId = server.book(&event, "alice").await.id().parse().unwrap();
    let alice = user_id("alice");
    let begun = server.cluster.begin_payment(id, 16_000, alice, request_key()).await.unwrap().value;
    let key = format!("{id}:{}", begun.attempt);
    let new =
        NewIntent { key, booking: id.to_string(), event, user: alice.to_string(), ..card_intent() };
    let intent = server.provider().create(new).await.unwrap().id;
    if steps > 0 {
        let attached =
            server.cluster.attach_intent(id, begun.attempt, &intent, alice, request_key());
        attached.await.unwrap();
    }
    if steps > 1 {
        server.provider().confirm(&intent).await.unwrap();
    }
    (server, id, intent)
}

#[tokio::test]
async fn p6_payment_without_intent_is_failed_without_charge() {
    let (server, id, _) = left_behind(0).await;
    server.reconcile_to(id, BookingState::Held, LATER).await;
    assert_eq!(server.ledger_lines("succeed"), 0);
}

#[tokio::test]
async fn p6_unconfirmed_charge_is_cancelled_before_seats_are_released() {
    let (server, id, intent) = left_behind(1).await;
    server.reconcile_to(id, BookingState::Held, LATER).await;
    assert_eq!(server.ledger_lines("cancel"), 1);
    // A server that wakes up now can't charge any more.
    server.provider().confirm(&intent).await.unwrap();
    assert_eq!(server.ledger_lines("succeed"), 0);
}

#[tokio::test]
async fn p6_successful_charge_confirms_booking() {
    let (server, id, intent) = left_behind(2).await;
    server.reconcile_to(id, BookingState::Confirmed, LATER).await;
    assert_eq!(server.cluster.booking_now(id).await.intent, intent);
    assert_eq!(server.ledger_lines("refund"), 0);
}

#[tokio::test]
async fn waiting_payment_proceeds_after_abandoned_one_is_cancelled() {
    let (server, id, _) = left_behind(1).await;
    let waiting = async { http!(server, "alice" POST "/bookings/{id}/payment" with visa(160)) };
    let (paid, ()) = tokio::join!(waiting, server.reconcile_to(id, BookingState::Confirmed, LATER));
    check!(paid => 200);
    assert_eq!((server.ledger_lines("cancel"), server.ledger_lines("succeed")), (1, 1));
}

#[tokio::test]
async fn payment_in_progress_is_not_reconciled() {
    let (server, id, _) = left_behind(1).await;
    server.reconcile(Duration::ZERO).await;
    assert_eq!(server.state(id).await, BookingState::Paying);
}
