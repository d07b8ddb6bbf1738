//! Input that is wrong: a precise answer, and nothing changes.

use api_app::tokens::Role;
use axum::body::Body;
use serde_json::json;

use crate::harness::{Reply, Server};

#[tokio::test]
async fn invalid_seats_get_specific_errors() {
    let (server, venue) = Server::with_venue().await;
    let event = server.event_with(&venue, json!({})).await;
    let other = server.event_with(&venue, json!({"name": "Other"})).await;
    let (seats, foreign) = (server.seats(&event).await, server.seats(&other).await);
    let unknown = rowlock_proto::SeatId::new(event.parse().unwrap(), 99).to_string();
    let many: Vec<String> = (0..10_000)
        .map(|index| rowlock_proto::SeatId::new(event.parse().unwrap(), index).to_string())
        .collect();
    let sizes = server.cluster.sizes().await;
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": ["seat-nonsense"]} => 422 "seat-unknown");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [unknown]} => 422 "seat-unknown");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0], seats[0]]} => 422 "seat-repeated");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0], foreign[0]]}
        => 422 "seat-of-another-event");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": []} => 422 "no-seats");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": many} => 422 "too-many-seats");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": "seat"} => 400 "malformed");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [1]} => 400 "malformed");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": null} => 400 "malformed");
    http!(server, "alice" POST "/bookings" {"eventId": "evt-nowhere", "seatIds": [seats[0]]} => 404 "event-not-found");
    http!(server, "alice" POST "/bookings" {"eventId": event} => 400 "malformed", .detail has "seatIds");
    assert_eq!(server.cluster.sizes().await, sizes);
}

async fn send(server: &Server, path: &str, kind: &str, body: impl Into<Body>) -> Reply {
    http!(server, "organiser" POST path ["content-type": kind] raw body)
}

#[tokio::test]
async fn malformed_bodies_get_specific_errors() {
    let server = Server::new();
    let json = "application/json";
    check!(send(&server, "/bookings", json, "").await => 400 "malformed");
    check!(send(&server, "/bookings", json, "{").await => 400 "malformed");
    check!(send(&server, "/bookings", json, "[]").await => 400 "malformed");
    check!(send(&server, "/bookings", json, "{\"eventId\": 5, \"seatIds\": []}").await => 400 "malformed");
    check!(send(&server, "/bookings", json, "{\"eventId\": \"x\", \"seatIds\": []} {}").await => 400 "malformed");
    let nested = "[".repeat(5_000) + &"]".repeat(5_000);
    check!(send(&server, "/bookings", json, nested).await => 400 "malformed");
    check!(send(&server, "/bookings", json, "{\"note\": \"4242 4242 4242 4242\"}").await => 422 "card-number-refused", .field == "note");
    check!(send(&server, "/bookings", json, "{\"note\": 4242424242424242}").await => 422 "card-number-refused");
    check!(send(&server, "/bookings", json, "{\"eventId\":\"x\",\"seatIds\":[\"a\",7]}").await
        => 400 "malformed", .field == "seatIds[1]");
    check!(send(&server, "/bookings", json, vec![b'{', 0xff, b'}']).await => 400 "malformed");
    check!(send(&server, "/bookings", "text/plain", "{}").await => 415 "unsupported-media-type");
    let form = "application/x-www-form-urlencoded";
    check!(send(&server, "/auth/login", form, "a=b").await => 415 "unsupported-media-type");
    let spaces = |count: usize| " ".repeat(count);
    check!(send(&server, "/bookings", json, spaces(600 << 10)).await => 413 "too-large");
    check!(send(&server, "/bookings", json, spaces(500 << 10)).await => 400 "malformed");
    check!(send(&server, "/events", json, spaces(70 << 10)).await => 413 "too-large");
    check!(send(&server, "/venues", json, spaces(33 << 20)).await => 413 "too-large");
    assert_eq!(server.cluster.sizes().await, [0; 4]);
}

#[tokio::test]
async fn invalid_tokens_are_refused() {
    let server = Server::new();
    let good = server.token("alice", Role::Customer);
    let (head, rest) = good.split_once('.').unwrap();
    let (claims, signature) = rest.split_once('.').unwrap();
    http!(server, bearer(good) GET "/users/me" => 200);
    http!(server, anyone GET "/users/me" ["authorization": format!("bearer {good}")] => 200);
    for bad in [
        String::new(),
        "Bearer".to_owned(),
        "Bearer x".to_owned(),
        format!("Basic {good}"),
        format!("Bearer {head}.{claims}."),
        format!("Bearer {head}.{claims}.{}", signature.to_ascii_uppercase()),
        format!("Bearer eyJhbGciOiJub25lIn0.{claims}."),
        format!("Bearer {}", "a".repeat(10_000)),
    ] {
        http!(server, anyone GET "/users/me" ["authorization": bad]
            => 401 "not-signed-in", header["www-authenticate"] != null);
    }
}

#[tokio::test]
async fn card_number_is_refused_whatever_is_written_beside_it() {
    let server = Server::new();
    for note in [
        "4242 4242 4242 4242 12/29",
        "4242424242424242 12 29 123",
        "Card no.4242424242424242",
        "12/29 4242 4242 4242 4242",
    ] {
        http!(server, "alice" POST "/bookings" {"note": note} => 422 "card-number-refused");
    }
}
