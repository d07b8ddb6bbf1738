//! Renewals of a half season, on seats that the whole season keeps.

use api_app::auth::orders::booking_of_token;
use serde_json::json;

use super::renewals::pay;
use crate::harness::Server;
use crate::support::seasons::{Season, renewal_tokens, subscriber};

#[tokio::test]
async fn renewal_on_shared_seats_is_offered_changed_and_paid() {
    let server = &Server::new();
    let whole = Season::kept(server).await;
    let half = Season::of(server, whole.events[1..].to_vec(), json!({"name": "Spring"})).await;
    check!(half.offer(&json!([subscriber("ann", &[1, 2])])).await => .kept == 1);

    let token = renewal_tokens(server, "ann").await.remove(0);
    let booking = booking_of_token(&token).unwrap();
    http!(server, bearer(token) PATCH "/bookings/{booking}/renewal" {"places": subscriber("ann", &[2])["places"]} => 200);
    check!(pay(server, &token, 100.0).await => 200);

    // The seat that she gave up is kept for the whole season again.
    assert_eq!(whole.states().await, ["BBBAA", "BSBAA", "BSBAA"]);
    check!(whole.hold("bob", &[0]).await => 201);
}

#[tokio::test]
async fn kept_seat_of_a_paused_season_is_not_offered() {
    let server = &Server::new();
    let whole = Season::kept(server).await;
    let half = Season::of(server, whole.events[1..].to_vec(), json!({"name": "Spring"})).await;
    http!(server, "organiser" PATCH ("/seasons/{}", whole.id) {"paused": true} => 200);

    check!(half.offer(&json!([subscriber("ann", &[1])])).await => .refused[0].code == "seat-taken");
}
