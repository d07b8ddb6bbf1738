//! Names and reasons that the server gives a meaning, and that users therefore can't type.

use api_base::time::rfc3339;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::terms::Channel;
use serde_json::json;

use crate::harness::Server;

const HOUR_MS: u64 = 3_600_000;
const REMOVED: &str = "removed from the plan";

/// Returns an event that begins in an hour, its seats, and a time two hours after its start.
async fn festival() -> (Server, String, Vec<String>, u64) {
    let server = Server::new();
    let venue = server.venue().await;
    let begins_ms = server.cluster.clock_ms().next_multiple_of(1_000) + HOUR_MS;
    let event = server.event_with(&venue, json!({"date": rfc3339(begins_ms)})).await;
    let seats = server.seats(&event).await;
    (server, event, seats, begins_ms + 2 * HOUR_MS)
}

/// Stores a channel without the API's checks, as an earlier release did.
async fn store_channel(server: &Server, event: &str, name: &str, closes_ms: u64) {
    let channel = Channel { name: name.to_owned(), closes_ms, ..Channel::default() };
    server
        .cluster
        .put_channel(event.parse().unwrap(), channel, CLUSTER, request_key())
        .await
        .unwrap();
}

#[tokio::test]
async fn name_and_code_of_the_late_sale_are_refused_unless_they_are_sent_back() {
    let (server, event, seats, late_ms) = festival().await;
    let channel = format!("/events/{event}/channels/Late%20sale");
    http!(server, "organiser" PUT "{channel}" {} => 422 "invalid", .field == "channel");
    http!(server, "organiser" PUT "/events/{event}/channels/Press" {} => 200);
    http!(server, "organiser" POST "/events/{event}/channels/Press/codes" {"codes": [" late-sale"]}
        => 422 "invalid", .field == "codes");

    http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": rfc3339(late_ms)} => 200);
    let terms =
        http!(server, "organiser" GET "/events/{event}/terms" => .channels[1].name == "Late sale");
    http!(server, "organiser" PUT "{channel}" {"closesAt": terms.at("/channels/1/closesAt")} => 200);
    http!(server, "organiser" POST "{channel}/codes" {"codes": ["late-sale"]} => success);

    http!(server, "organiser" PUT "{channel}" {} => 422 "invalid", .field == "channel");
    http!(server, "organiser" POST "{channel}/seats" {"seatIds": [seats[0]]} => 422 "invalid", .field == "channel");
    http!(server, "organiser" GET "/events/{event}/terms" => json == terms.json);
}

#[tokio::test]
async fn stored_channel_named_like_the_late_sale_keeps_its_seats_and_times() {
    let (server, event, seats, late_ms) = festival().await;
    let channel = format!("/events/{event}/channels/Late%20sale");
    store_channel(&server, &event, "Late sale", 0).await;
    http!(server, "organiser" POST "{channel}/seats" {"seatIds": [seats[0]]} => success);
    http!(server, "organiser" POST "{channel}/codes" {"codes": ["crew", "band"]} => success);
    http!(server, "organiser" PUT "{channel}" {"closesAt": rfc3339(late_ms - HOUR_MS)} => 200);
    let terms = http!(server, "organiser" GET "/events/{event}/terms" => 200);

    let revision = server.cluster.revision().await;
    http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": rfc3339(late_ms)} => 409 "event-state-conflict");
    assert_eq!(server.cluster.revision().await, revision);
    http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": null} => 200);
    http!(server, "organiser" GET "/events/{event}/terms" => json == terms.json);

    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]], "accessCode": "late-sale"}
        => .code == "access-code-unknown");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]], "accessCode": "crew"} => 201);
}

#[tokio::test]
async fn stored_code_of_another_channel_is_not_given_to_late_buyers() {
    let (server, event, seats, late_ms) = festival().await;
    store_channel(&server, &event, "Crew", late_ms).await;
    let codes = vec!["late-sale".to_owned()];
    server
        .cluster
        .add_codes(event.parse().unwrap(), "Crew", 0, codes, CLUSTER, request_key())
        .await
        .unwrap();

    http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": rfc3339(late_ms)} => 409 "event-state-conflict");
    server.cluster.advance(2 * HOUR_MS);
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 409 "sale-closed");
}

#[tokio::test]
async fn late_sale_that_was_interrupted_before_its_code_is_completed() {
    let (server, event, seats, late_ms) = festival().await;
    store_channel(&server, &event, "Late sale", late_ms).await;

    http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": rfc3339(late_ms)} => 200);
    server.cluster.advance(2 * HOUR_MS);
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
}

#[tokio::test]
async fn reason_of_removed_seats_is_refused_for_other_seats() {
    let (server, event, seats) = Server::with_seats().await;
    server
        .cluster
        .block_seats(event.parse().unwrap(), &[0], REMOVED, CLUSTER, request_key())
        .await
        .unwrap();

    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[0]], "reason": REMOVED} => 204);
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[0], seats[1]], "reason": REMOVED}
        => 422 "invalid", .field == "reason");
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[1]]} => 201);
}

#[tokio::test]
async fn refund_cannot_pose_as_a_fraud_verdict_a_restored_refund_or_a_removal() {
    let (server, event, seats) = Server::with_seats().await;
    let held =
        http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
    server.pay(&held, "alice").await;

    for (reason, block) in [
        ("The order was not accepted", false),
        ("paid before a restore: re_1", false),
        (REMOVED, true),
    ] {
        http!(server, "organiser" POST "/bookings/{held}/refund" {"reason": reason, "block": block}
            => 422 "invalid", .field == "reason");
    }
    http!(server, "organiser" POST "/bookings/{held}/refund" {"reason": REMOVED} => 200, .refunds len 1);
}
