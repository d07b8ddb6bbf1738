//! A payment begins with the hold that its request has read, which may have changed since.

use api_app::money::payment::pay::{Paid, Payment, charge};
use api_app::request::Request;
use rowlock_proto::{ErrorCode, UserId};

use crate::harness::{Reply, Server};

async fn hold_and_its_payment() -> (Server, Reply, Payment) {
    let (server, event) = Server::with_event().await;
    let booked = server.book(&event, "alice").await;
    let held = server.app.inventory.booking(booked.id().parse().unwrap()).await.unwrap();
    let payment = Payment {
        parts: Vec::new(),
        booking: held.value.id,
        user: held.value.user,
        method: "pm_card_visa".to_owned(),
        amount: None,
        shown: None,
        known: Some(Box::new(held)),
        request: Request::from_number(1),
        fingerprint: [0; 32],
    };
    (server, booked, payment)
}

async fn pay(server: &Server, payment: Payment) -> Result<Paid, ErrorCode> {
    Box::pin(charge(&server.app, payment)).await.map_err(|problem| problem.code())
}

#[tokio::test]
async fn p6_hold_that_was_released_since_it_was_read_is_not_charged() {
    let (server, booked, payment) = hold_and_its_payment().await;
    http!(server, "alice" DELETE "/bookings/{booked}" => 204);
    assert_eq!(pay(&server, payment).await.unwrap_err(), ErrorCode::BookingStateConflict);
    assert_eq!(server.ledger_lines("create"), 0);
}

#[tokio::test]
async fn p6_hold_that_was_paid_since_it_was_read_is_charged_once() {
    let (server, booked, payment) = hold_and_its_payment().await;
    server.pay(&booked, "alice").await;
    assert!(matches!(pay(&server, payment).await.unwrap(), Paid::Done(_)));
    assert_eq!(server.ledger_lines("create"), 1);
}

#[tokio::test]
async fn known_hold_of_another_user_is_not_found() {
    let (server, _, payment) = hold_and_its_payment().await;
    let refused = pay(&server, Payment { user: UserId(7), ..payment }).await;
    assert_eq!(refused.unwrap_err(), ErrorCode::BookingNotFound);
}
