//! Holds by label, under the customer's limits, with the shop's own data.

use std::sync::atomic::Ordering;

use serde_json::json;

use super::{HOUR_MS, open};
use crate::crash_points::CrashPoint;
use crate::harness::{Server, changed, event_body};
use crate::support::own_shop::{SCOPES, order, seat};

#[tokio::test]
async fn each_customer_has_own_limits_and_the_pause_applies() {
    let (server, shop, event) = open().await;
    http!(server, "shop" POST "{event}/holds" {"customer": "ann", "seats": [seat(1), seat(2)]}
        => 201, .customer == "ann", .totalMinor == 16000, .seats[*].seatNumber == ["1", "2"]);
    http!(server, "shop" POST "{event}/holds" {"customer": "ann", "seats": [seat(3)]} => 409 "limit-exceeded");
    http!(server, "shop" POST "{event}/holds" with order(2) => 409 "seat-taken", .seats == [seat(2)]);
    shop.hold(&server, 3).await;
    http!(server, "sue" POST "{event}/pause" {"reason": "storm"} => 200);
    http!(server, "shop" POST "{event}/holds" {"customer": "bo", "bestAvailable": {"quantity": 1}} => 409 "sale-paused");
}

#[tokio::test]
async fn hold_takes_ticket_types_areas_and_access_codes() {
    let (server, _, event) = open().await;
    http!(server, "sue" PUT "{event}/ticket-types" {"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]} => 200);
    http!(server, "sue" PUT "{event}/channels/Fans" {} => 200);
    http!(server, "sue" POST "{event}/channels/Fans/codes" {"codes": ["fan-1"]} => 204);
    let child = json!({"section": "FLOOR", "row": "B", "number": "2", "ticketType": "Child"});
    http!(server, "shop" POST "{event}/holds"
        {"customer": "ann", "seats": [child], "areas": [{"name": "Pit", "quantity": 1}], "accessCode": "FAN-1"}
        => 201, .totalMinor == 37500, .channel == "Fans", .seats[0].seatNumber == "2", .areas[0].ticketType == "Adult");
}

#[tokio::test]
async fn bad_hold_is_refused_and_changes_nothing() {
    let (server, _, event) = open().await;
    let before = server.cluster.records().await;
    for (change, status, code) in [
        (json!({"seats": [seat(9)]}), 422, "seat-unknown"),
        (json!({"seats": [seat(1), seat(1)]}), 422, "seat-repeated"),
        (json!({"seats": []}), 422, "no-seats"),
        (json!({"seats": vec![seat(1); 101]}), 422, "too-many-seats"),
        (json!({"areas": [{"name": "Roof", "quantity": 1}]}), 422, "area-unknown"),
        (json!({"areas": [{"quantity": 1}]}), 422, "invalid"),
        (json!({"customer": ""}), 422, "invalid"),
        (json!({"customer": 7}), 422, "invalid"),
        (json!({"customer": "ann "}), 422, "invalid"),
        (json!({"reference": "r".repeat(129)}), 422, "invalid"),
        (json!({"reference": ".."}), 422, "invalid"),
        (json!({"metadata": {"a": "m".repeat(633)}}), 422, "invalid"),
        (json!({"metadata": {"card": "4242424242424242"}}), 422, "card-number-refused"),
        (json!({"holdSeconds": 60}), 400, "malformed"),
    ] {
        http!(server, "shop" POST "{event}/holds" with changed(order(1), &change) => problem(status, code));
    }
    http!(server, "shop" POST "{event}/holds?customer=other" with order(1) => 422 "invalid");
    assert_eq!(server.cluster.changed_since(&before).await, []);
    http!(server, "shop" POST "{event}/holds"
        {..order(1), "customer": "c".repeat(128), "reference": "r".repeat(128), "metadata": {"a": "m".repeat(632)}} => 201);
}

#[tokio::test]
async fn reference_finds_one_order_and_is_free_again_after_an_unpaid_hold() {
    let (server, shop, event) = open().await;
    // The time passes the check of card numbers.
    let metadata = json!({"cart": [1, 2], "at": 1_800_000_000_002_u64});
    let first = changed(order(1), &json!({"reference": "2026/ä 1", "metadata": metadata}));
    let second = changed(order(2), &json!({"reference": "2026/ä 1"}));
    let path = format!("/organisations/{}/orders/2026%2F%C3%A4%201", shop.organisation);
    http!(server, "shop" GET path => 404 "booking-not-found");
    let held = http!(server, "shop" POST "{event}/holds" key "k" with first => 201);
    http!(server, "shop" GET path => 200, .bookingId == held.id(), .metadata == metadata, .customer == "c-1");
    http!(server, "shop" POST "{event}/holds" with second => 409 "already-exists", .bookingId == held.id());
    server.cluster.advance(HOUR_MS);
    let next = http!(server, "shop" POST "{event}/holds" with second => 201);
    http!(server, "shop" POST "{event}/holds" key "k" with first => 201, .bookingId == held.id(), .status == "EXPIRED");
    http!(server, "shop" GET path => .bookingId == next.id());
}

#[tokio::test]
async fn p4_repeat_succeeds_at_a_server_that_has_only_seen_its_key_reused() {
    let (server, _, event) = open().await;
    let other = server.sibling();
    let held = http!(server, "shop" POST "{event}/holds" key "k" with order(1) => 201);
    let reuse = changed(order(1), &json!({"seats": [seat(2)]}));
    http!(other, "shop" POST "{event}/holds" key "k" with reuse => 422 "idempotency-key-reused");
    server.cluster.faults.down.store(true, Ordering::SeqCst);
    http!(other, "shop" POST "{event}/holds" key "k" with reuse => 503);
    server.cluster.faults.down.store(false, Ordering::SeqCst);
    http!(other, "shop" POST "{event}/holds" key "k" with order(1) => 201, .bookingId == held.id());
}

#[tokio::test]
async fn p4_key_belongs_to_the_customer_and_outlasts_the_api_key() {
    let (server, shop, event) = open().await;
    let held = http!(server, "shop" POST "{event}/holds" key "k" with order(1) => 201);
    let rotated = shop.key(&server, "manager", &SCOPES).await;
    http!(server, token_in(rotated) POST "{event}/holds" key "k" with order(1) => 201, .bookingId == held.id());
    http!(server, "shop" POST "{event}/holds" key "k" with order(2) => 201, .bookingId != held.id());
    let other = server.sibling();
    http!(other, "shop" POST "{event}/holds" key "k" {..order(1), "reference": "new"} => 422 "idempotency-key-reused");
    http!(server, "shop" GET "/bookings/{held}" => .status == "PENDING", .reference == "order-1");
}

#[tokio::test]
async fn p4_repeat_completes_a_hold_that_was_interrupted_at_any_call() {
    for calls in 0..30 {
        let (server, _, event) = open().await;
        server.cluster.faults.calls_left.store(calls, Ordering::SeqCst);
        let first = http!(server, "shop" POST "{event}/holds" key "k" with order(1));
        server.cluster.faults.calls_left.store(u64::MAX, Ordering::SeqCst);
        let held = http!(server, "shop" POST "{event}/holds" key "k" with order(1) => 201, .status == "PENDING");
        http!(server, "shop" GET "/organisations/me/orders/order-1" => 200, .bookingId == held.id());
        if first.status == 201 {
            return;
        }
    }
    panic!("the hold never succeeded at once");
}

#[tokio::test]
async fn race_for_a_reference_at_any_call_leaves_one_hold() {
    for stop_at in 0..60 {
        let (server, _, event) = open().await;
        let gate = CrashPoint::new(stop_at);
        let other = Server::of_cluster(&server.cluster.crashing_at(&gate), |_| {});
        let path = format!("{event}/holds");
        let mut slow = Box::pin(other.post(&path, "shop", order(1)));
        tokio::select! {
            () = gate.stopped() => {}
            _ = &mut slow => return,
        }
        let fast = http!(server, "shop" POST path {..order(2), "reference": "order-1"});
        gate.open();
        let mut replies = [fast, slow.await];
        replies.sort_by_key(|it| it.status);
        let [won, lost] = replies;
        check!(lost => 409 "already-exists", .bookingId == won.id());
        http!(server, "sue" GET "{event}/bookings?status=PENDING" => .bookings[*].bookingId == [won.id()]);
    }
    panic!("the hold never came to its end");
}

#[tokio::test]
async fn hold_is_extended_and_released_for_its_own_customer_only() {
    let (server, _, event) = open().await;
    let held = http!(server, "shop" POST "{event}/holds" {"customer": "ann", "seats": [seat(1), seat(2)]} => 201);
    http!(server, "shop" POST "/bookings/{held}/extend" {"customer": "bo"} => 404 "booking-not-found");
    http!(server, "shop" DELETE "/bookings/{held}?customer=bo" => 404 "booking-not-found");
    http!(server, "shop" POST "/bookings/{held}/extend?customer=ann" => 200);
    http!(server, "shop" POST "/bookings/{held}/release" {"customer": "ann", "places": [0]} => 200, .totalMinor == 8000);
    http!(server, "shop" DELETE "/bookings/{held}" => 204);
}

#[tokio::test]
async fn p8_customer_needs_an_own_pass_of_the_waiting_room() {
    let (server, shop, event) = open().await;
    http!(server, "sue" POST "{event}/queue" {"admission": {"maxShopping": 1}} => 201);
    http!(server, "shop" POST "{event}/holds" with order(1) => 403 "queue-pass-needed");
    http!(server, "shop" POST "{event}/queue/place" => 403 "not-allowed", .detail has "customer");
    http!(server, "shop" POST "{event}/queue/place?customer=c-1" key "k" => 201);
    http!(server, "shop" POST "{event}/queue/place" key "k" {"customer": "c-2"} => 201);
    server.cluster.advance(2_000);
    http!(server, "shop" GET "{event}/queue/place?customer=c-1" => .status == "ADMITTED");
    http!(server, "shop" GET "{event}/queue/place?customer=c-2" => .status == "WAITING");
    shop.hold(&server, 1).await;
    http!(server, "shop" POST "{event}/holds" with order(2) => 403 "queue-pass-needed");
    http!(server, "shop" DELETE "{event}/queue/place?customer=c-2" => 204);
}

#[tokio::test]
async fn offer_of_the_waitlist_is_paid_like_a_hold() {
    let (server, shop, event) = open().await;
    shop.hold(&server, 1).await;
    shop.hold(&server, 2).await;
    let last = shop.hold(&server, 3).await;
    http!(server, "shop" POST "{event}/waitlist" {"customer": "ann", "quantity": 1, "categories": ["Balcony"]}
        => 201, json omits "ignoredFields");
    http!(server, "shop" DELETE "/bookings/{last}" => 204);
    http!(server, "shop" GET "{event}/waitlist?customer=ann" => .status == "OFFERED");
    let offer = http!(server, "shop" POST "{event}/waitlist/accept?customer=ann" => 200, .customer == "ann");
    http!(server, "shop" POST "/bookings/{offer}/attempts" {"amountMinor": 8000} => 201);
    http!(server, "shop" GET "{event}/attempts?open=true" => .attempts[*].customer == ["ann"]);
}

#[tokio::test]
async fn older_requests_still_ignore_the_fields_of_shops() {
    let (server, venue) = Server::with_venue().await;
    http!(server, "organiser" POST "/events" {..event_body(&venue), "metadata": {}, "customer": "a"} => 201);
    let event = server.event().await;
    http!(server, "alice" POST "/bookings"
        {"eventId": event, "bestAvailable": {"quantity": 1}, "intent": "a", "amountMinor": 1} => 201);
}

#[tokio::test]
async fn refusal_of_a_card_number_names_its_field_and_never_the_number() {
    const CARD: &str = "4242424242424242";
    let (server, _, event) = open().await;
    for (metadata, field) in [
        (json!({"a": {"b": 1}, "note": format!("use {CARD}")}), "metadata.note"),
        (json!({"items": ["x", {"id": 4_242_424_242_424_242_u64}]}), "metadata.items[1].id"),
        (json!({"a": 1, CARD: true}), "metadata"),
        (json!({format!("x{CARD}"): CARD}), "metadata"),
    ] {
        http!(server, "shop" POST "{event}/holds" {..order(1), "metadata": metadata}
            => 422 "card-number-refused", .field == field, .detail starts field, lacks "42424242");
    }
}

#[tokio::test]
async fn times_and_ids_that_no_card_resembles_are_taken_as_metadata() {
    let (server, _, event) = open().await;
    // Each of these passes Luhn's check.
    let metadata = json!({
        "microseconds": 1_800_000_000_000_000_u64,
        "snowflake": "1800000000000000002",
        "date": "20261124193008",
        "prefixed": "id_4242424242424242",
    });
    http!(server, "shop" POST "{event}/holds" {..order(1), "metadata": metadata} => 201, .metadata == metadata);
}
