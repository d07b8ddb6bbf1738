//! Payments whose customers have to authenticate them first.

use std::sync::Arc;
use std::time::Duration;

use rowlock_client::types::{BookingId, BookingState};
use serde_json::json;

use crate::harness::{Reply, Server};
use crate::support::live_provider::Live;

const CHALLENGED: &str = "pm_card_threeDSecure2Required";

/// A booking of alice whose payment waits for her.
async fn waiting(key: &str) -> (Server, String, Reply) {
    let (server, booking) = Server::with_booking().await;
    let asked = check!(server.pay_with(&booking, CHALLENGED, key).await => 202);
    (server, booking, asked)
}

async fn answer(server: &Server, asked: &Reply, success: bool) -> Reply {
    let path = format!("/payments/{}/authenticate", asked.text_at("/paymentId"));
    http!(server, "alice" POST path {"clientSecret": asked.text_at("/action/clientSecret"), "success": success})
}

#[tokio::test]
async fn authenticated_payment_is_confirmed() {
    let (server, booking, asked) = waiting("k").await;
    check!(asked
        => .status == "PENDING", .action.type == "redirect", .action.redirectUrl starts "/sandbox/challenges/");
    assert_eq!(server.ledger_lines("succeed"), 0);
    // The same request again gets the same challenge.
    check!(server.pay_with(&booking, CHALLENGED, "k").await => status asked.status, json == asked.json);
    check!(answer(&server, &asked, true).await => 200, .status == "SUCCEEDED");
    // The booking is confirmed without another request from its customer.
    http!(server, "alice" GET "/bookings/{booking}" => .status == "CONFIRMED");
    check!(server.pay_with(&booking, CHALLENGED, "k").await => 200, .tickets len 2);
    assert_eq!((server.ledger_lines("create"), server.ledger_lines("succeed")), (1, 1));
}

#[tokio::test]
async fn a_payment_whose_customer_refuses_is_declined() {
    let (server, booking, asked) = waiting("k").await;
    check!(answer(&server, &asked, false).await => .status == "DECLINED");
    check!(server.pay_with(&booking, CHALLENGED, "k").await
        => 402 "card-declined", .declineCode == "authentication_failed");
    check!(server.pay_with(&booking, "pm_card_visa", "k2").await => 200);
    assert_eq!(server.ledger_lines("succeed"), 1);
}

#[tokio::test]
async fn paying_with_another_card_cancels_pending_authentication() {
    let (server, booking, asked) = waiting("k").await;
    check!(server.pay_with(&booking, "pm_card_visa", "k2").await => 200);
    assert_eq!((server.ledger_lines("cancel"), server.ledger_lines("succeed")), (1, 1));
    // The customer's answer comes too late now.
    check!(answer(&server, &asked, true).await => .status == "CANCELED");
    assert_eq!(server.ledger_lines("succeed"), 1);
}

#[tokio::test]
async fn authentication_requires_client_secret() {
    let (server, _, asked) = waiting("").await;
    let path = format!("/payments/{}/authenticate", asked.text_at("/paymentId"));
    let guess = json!({"clientSecret": "guess", "success": true});
    http!(server, "alice" POST path with guess => 404 "not-found");
    http!(server, anyone POST path with guess => 401 "not-signed-in");
    http!(server, "bob" POST "/payments/pi_none/authenticate" with guess => 404 "not-found");
    assert_eq!(server.ledger_lines("succeed"), 0);
}

#[tokio::test]
async fn p6_unauthenticated_payment_is_cancelled_before_seats_are_released() {
    let (server, booking, _) = waiting("k").await;
    let id: BookingId = booking.parse().unwrap();
    // The customer has the time of the hold, and five minutes.
    for _ in 0..50 {
        server.reconcile(Duration::from_secs(600)).await;
        tokio::task::yield_now().await;
        assert_eq!(server.state(id).await, BookingState::Paying);
    }
    let has_ended = async || server.state(id).await != BookingState::Paying;
    server.reconcile_until(Duration::from_secs(1_600), has_ended).await;
    assert_eq!((server.ledger_lines("cancel"), server.ledger_lines("succeed")), (1, 0));
    server.pay_with(&booking, CHALLENGED, "k").await;
    let read = server.cluster.booking_now(id).await;
    assert!(matches!(read.state, BookingState::Held | BookingState::Paying));
}

#[tokio::test]
async fn challenge_page_reveals_no_booking_in_live_mode() {
    let server = Server::with_provider(Arc::new(Live));
    http!(server, anyone GET root "/sandbox/challenges/pi_1" => 404 "not-found");
}
