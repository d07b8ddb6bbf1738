//! Terms of sale of an event.

use std::collections::BTreeSet;

use api_base::time::rfc3339;
use axum::http::Method;
use serde_json::{Value, json};

use crate::events::search::until_availability;
use crate::harness::{Server, visa};

#[tokio::test]
async fn fees_and_promotions_change_what_is_paid() {
    let (server, event) = Server::with_event().await;
    let base = format!("/events/{event}");
    http!(server, "organiser" PUT "{base}/fees"
        {"fees": [{"name": "Service", "perPlace": 2.5, "categories": ["Balcony"]}, {"name": "Card", "percent": 1.25}]}
        => 200, .fees[0].perPlace == 2.5, .fees[1].percent == 1.25, .fees[1].perPlace == null);
    let promotion = json!({"code": "HALF", "percent": 50, "minPlaces": 2, "maxUses": 3,
        "until": "2099-01-01T00:00:00Z"});
    let path = format!("{base}/promotions");
    let added = http!(server, "organiser" POST path with promotion
        => 201, .percent == 50.0, .maxUses == 3);
    http!(server, "organiser" POST path with promotion => json == added.json);
    http!(server, "organiser" POST path {"code": "HALF", "perPlace": 1} => 409 "code-exists", .name == "HALF");

    let booked = server.book(&event, "alice").await;
    // 160.00, 5.00 for the places and 1.25 % of 160.00.
    check!(booked => .fees == 7.0, .totalAmount == 167.0, .discount == null, .promotion == null);
    let booking = format!("/bookings/{booked}");
    http!(server, "bob" POST "{booking}/promotion" {"code": "HALF"} => 404 "booking-not-found");
    http!(server, "organiser" POST "{booking}/promotion" {"code": "HALF"} => 404 "booking-not-found");
    http!(server, "alice" POST "{booking}/promotion" {"code": ""} => 422 "invalid");
    http!(server, "alice" POST "{booking}/promotion" {"code": "NONE"} => 422 "promotion-unknown", .name == "NONE");
    http!(server, "alice" POST "{booking}/promotion" {"code": "HALF"}
        => 200, .discount == 80.0, .fees == 6.0, .totalAmount == 86.0, .promotion == "HALF");
    http!(server, "alice" GET booking => .totalAmount == 86.0);
    http!(server, "organiser" GET "{base}/terms" => .promotions[0].uses == 1);
    // The old price is not valid any more.
    http!(server, "alice" POST "{booking}/payment" with visa(167.0) => 422 "amount-mismatch");
    http!(server, "alice" DELETE "{booking}/promotion" => .totalAmount == 167.0, .promotion == null);
    http!(server, "alice" POST "{booking}/payment" with visa(167.0) => 200);

    http!(server, "organiser" DELETE "{base}/promotions/HALF" => 204);
    let seats = server.seats(&event).await;
    let one = http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[3]]});
    http!(server, "bob" POST "/bookings/{one}/promotion" {"code": "HALF"} => 409 "promotion-not-now");
    http!(server, "organiser" DELETE "{base}/promotions/X" => 422 "promotion-unknown");
}

#[tokio::test]
async fn promotion_reports_its_minimum_places() {
    let (server, event) = Server::with_event().await;
    let promotion = json!({"code": "GROUP", "perBooking": 10, "minPlaces": 3});
    http!(server, "organiser" POST "/events/{event}/promotions" with promotion => 201);
    let booked = server.book(&event, "alice").await;
    http!(server, "alice" POST "/bookings/{booked}/promotion" {"code": "GROUP"}
        => 409 "promotion-does-not-fit", .minPlaces == 3, .name == "GROUP");
}

#[tokio::test]
async fn promotion_code_ignores_case_and_surrounding_whitespace() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}/promotions");
    let made = http!(server, "organiser" POST path {"code": " Summer20 ", "percent": 50} => 201, .code == "Summer20");
    http!(server, "organiser" POST path {"code": "Summer20 ", "percent": 50} => json == made.json);
    http!(server, "organiser" POST path {"code": "SUMMER20", "percent": 50} => 409 "code-exists", .name == "Summer20");

    let booked = server.book(&event, "alice").await;
    let booking = format!("/bookings/{booked}/promotion");
    for code in ["Summer20", "SUMMER20", "summer20 ", "\u{a0}Summer20\n"] {
        http!(server, "alice" POST booking {"code": code} => .totalAmount == 80.0, .promotion == "Summer20");
        http!(server, "alice" DELETE booking);
    }
    http!(server, "organiser" DELETE "{path}/sUMMER20" => 204);
    http!(server, "alice" POST booking {"code": "summer20"} => 409 "promotion-not-now");
}

#[tokio::test]
async fn access_code_ignores_case_and_surrounding_whitespace() {
    let (server, event, seats) = Server::with_seats().await;
    let path = format!("/events/{event}/channels/Club");
    http!(server, "organiser" PUT path {} => 200);
    http!(server, "organiser" POST "{path}/codes" {"codes": ["Fan-1 ", "Fan-2"]} => 204);
    http!(server, "organiser" POST "{path}/codes" {"codes": ["FAN-1"]} => 409 "code-exists");
    http!(server, "organiser" POST "{path}/codes" {"codes": ["new", "New"]} => 409 "code-exists");

    let cart =
        |at: usize, code| json!({"eventId": event, "seatIds": [seats[at]], "accessCode": code});
    let held = http!(server, "alice" POST "/bookings" key "k" with cart(0, "FAN-1") => 201, .channel == "Club");
    // The same request again is the same hold, on every server.
    http!(server, "alice" POST "/bookings" key "k" with cart(0, "FAN-1") => json == held.json);
    http!(server, "alice" POST "/bookings" key "k" with cart(1, "FAN-1") => 422 "idempotency-key-reused");
    let at_desk = json!({"seatIds": [seats[1]], "accessCode": " fan-2"});
    http!(server, "organiser" POST "/events/{event}/bookings" with at_desk => 201, .channel == "Club");

    http!(server, "organiser" POST "/events/{event}/revoke-codes" {"codes": ["fan-1", "FAN-2 "]} => 204);
    http!(server, "bob" POST "/bookings" with cart(2, "Fan-1") => 403 "access-code-unknown");
    http!(server, "bob" POST "/bookings" with cart(2, "fan-2") => 403 "access-code-unknown");
}

#[tokio::test]
async fn access_code_opens_its_channel() {
    let (server, event, seats) = Server::with_seats().await;
    let path = format!("/events/{event}/channels/Fan%20club");
    let channel = json!({"opensAt": "2020-01-01T00:00:00Z", "quotas": {"Floor": 1}});
    http!(server, "organiser" PUT path with channel => 200, .name == "Fan club", .quotas == {"Floor": 1});
    http!(server, "organiser" PUT path {"quotas": {"Floor": 2}} => 409 "channel-exists");
    http!(server, "organiser" POST "{path}/seats" {"seatIds": [seats[0]]} => 204);
    http!(server, "organiser" POST "{path}/codes" {"codes": ["a-1", "a-2"], "maxUses": 1} => 204);

    let cart = |seat: usize| json!({"eventId": event, "seatIds": [seats[seat]]});
    http!(server, "alice" POST "/bookings" with cart(0) => 409 "seat-kept", .seatIds == [seats[0]]);
    http!(server, "alice" POST "/bookings" {..cart(0), "accessCode": "nope"} => 403 "access-code-unknown");
    http!(server, "alice" POST "/bookings" {..cart(0), "accessCode": " "} => 422 "invalid");
    let held = http!(server, "alice" POST "/bookings" key "k" {..cart(0), "accessCode": "a-1"}
        => 201, .channel == "Fan club");
    http!(server, "alice" POST "/bookings" key "k" {..cart(0), "accessCode": "a-1"} => json == held.json);
    http!(server, "alice" POST "/bookings" key "k" {..cart(0), "accessCode": "a-2"} => 422 "idempotency-key-reused");
    http!(server, "bob" POST "/bookings" {..cart(1), "accessCode": "a-1"} => 409 "access-code-used-up", .maxUses == 1);

    http!(server, "organiser" POST "/events/{event}/revoke-codes" {"codes": ["a-2"]} => 204);
    http!(server, "bob" POST "/bookings" {..cart(1), "accessCode": "a-2"} => 403 "access-code-unknown");
    let terms = http!(server, "organiser" GET "/events/{event}/terms?limit=1" => .codes[0].code == "a-1",
        .codes[0].uses == 1, .channels[0].places == 1, .channels[0].keptSeatIds == [seats[0]]);
    http!(server, "organiser" GET ("/events/{event}/terms?cursor={}", terms.text_at("/nextCursor"))
        => .codes[0].code == "a-2", .nextCursor == null, .codes[0].revoked == true, .channels == json!([]));

    http!(server, "organiser" POST "/events/{event}/free-seats" {"seatIds": [seats[0]]} => 204);
    http!(server, "organiser" DELETE path => 204);
    http!(server, "organiser" POST "{path}/codes" {"codes": ["b"]} => 409 "channel-closed");
    http!(server, "organiser" DELETE "/events/{event}/channels/x" => 404 "channel-not-found");
}

#[tokio::test]
async fn allocated_places_count_as_sold_out_until_channel_closes() {
    let (server, event, seats) = Server::with_seats().await;
    let (kept, others) = seats.split_at(2);
    let path = format!("/events/{event}/channels/Presale");
    http!(server, "organiser" PUT path {"closesAt": rfc3339(server.cluster.clock_ms() + 60_000)} => 200);
    http!(server, "organiser" POST "{path}/seats" {"seatIds": kept} => 204);
    let about = format!("/events/{event}");
    http!(server, anyone GET about => .status == "ON_SALE", .availableSeats == others.len());

    let rest = http!(server, "carol" POST "/bookings" {"eventId": event, "seatIds": others} => 201);
    server.pay(&rest, "carol").await;
    http!(server, anyone GET about => .status == "SOLD_OUT", .availability == "SOLD_OUT", .availableSeats == 0);
    until_availability(&server, "SOLD_OUT").await;
    http!(server, "bob" POST "{about}/waitlist" {"quantity": 1} => 201, .status == "WAITING");

    server.cluster.advance(60_000);
    http!(server, "bob" GET "{about}/waitlist" => .status == "OFFERED");
    http!(server, anyone GET about => .status == "ON_SALE", .availableSeats == 1);
    until_availability(&server, "MEDIUM").await;
    http!(server, "organiser" GET "{about}/terms" => .channels[0].released == true, .channels[0].keptSeatIds == []);
}

#[tokio::test]
async fn an_event_is_sold_after_its_beginning_if_the_sale_ends_later() {
    const HOUR_MS: u64 = 3_600_000;
    let server = Server::new();
    let (venue, now_ms) = (server.venue().await, server.cluster.clock_ms());
    let date = rfc3339(now_ms + HOUR_MS);
    let festival = server.event_with(&venue, json!({"date": date})).await;
    let concert = server.event_with(&venue, json!({"date": date})).await;
    http!(server, "organiser" PUT "/events/{festival}/sale-end" {"saleEndDate": rfc3339(now_ms + 3 * HOUR_MS)} => 200);
    let hold = async |event: &str, seat: usize, key: &str| {
        let seats = server.seats(event).await;
        http!(server, "alice" POST "/bookings" key key {"eventId": event, "seatIds": [seats[seat]]})
    };
    server.cluster.advance(2 * HOUR_MS);
    check!(hold(&concert, 0, "a").await => 409 "sale-closed");
    let held = check!(hold(&festival, 0, "b").await => 201);
    check!(hold(&festival, 0, "b").await => json == held.json);
    server.pay(&held, "alice").await;
    http!(server, "organiser" POST "/events/{festival}/bookings" {"bestAvailable": {"quantity": 1}} => 201);
    http!(server, anyone GET "/events/{festival}" => .status == "ON_SALE");
    server.cluster.advance(2 * HOUR_MS);
    check!(hold(&festival, 2, "c").await => 409 "sale-closed");
    http!(server, anyone GET "/events/{festival}" => .status == "ENDED");
}

#[tokio::test]
async fn new_limits_and_prices_apply_to_later_holds() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/limits" {"maxPlacesPerOrder": 1}
        => 200, .maxPlacesPerOrder == 1, .maxHeldPlaces == null, .noSingleSeats == false);
    check!(server.book(&event, "alice").await => 409 "order-limit-exceeded", .maxPlacesPerOrder == 1);
    http!(server, "organiser" PUT "/events/{event}/limits" {} => 200);
    let before = server.book(&event, "alice").await;
    let prices = json!({"prices": {"Balcony": 90, "Floor": 300}});
    http!(server, "organiser" PUT "/events/{event}/prices" with prices => .prices == {"Balcony": 90.0, "Floor": 300.0});
    http!(server, "alice" GET "/bookings/{before}" => .totalAmount == 160.0);
}

#[tokio::test]
async fn only_organisers_set_terms_and_invalid_ones_are_refused() {
    let (server, event) = Server::with_event().await;
    let base = format!("/events/{event}");
    let seat = server.seats(&event).await[0].clone();
    let bodies = [
        (Method::PUT, "/limits", json!({})),
        (Method::PUT, "/fees", json!({"fees": []})),
        (Method::PUT, "/prices", json!({"prices": {}})),
        (Method::POST, "/promotions", json!({"code": "A", "percent": 1})),
        (Method::DELETE, "/promotions/A", Value::Null),
        (Method::PUT, "/channels/A", json!({})),
        (Method::DELETE, "/channels/A", Value::Null),
        (Method::POST, "/channels/A/seats", json!({"seatIds": [seat]})),
        (Method::POST, "/channels/A/codes", json!({"codes": ["a"]})),
        (Method::POST, "/free-seats", json!({"seatIds": [seat]})),
        (Method::POST, "/revoke-codes", json!({"codes": ["a"]})),
        (Method::GET, "/terms", Value::Null),
    ];
    for (method, path, body) in bodies {
        let path = format!("{base}{path}");
        let body = || Some(body.clone()).filter(|body| !body.is_null());
        check!(server.call(method.clone(), &path, "", "", body()).await => 401 "not-signed-in");
        check!(server.call(method.clone(), &path, "alice", "", body()).await => 403 "not-allowed");
        check!(server.call(method.clone(), &path, "door", "", body()).await => 403 "not-allowed");
        let nowhere = path.replace(&event, "evt-x");
        check!(server.call(method, &nowhere, "organiser", "", body()).await => 404 "event-not-found");
    }
    let wrong = [
        (Method::PUT, "/limits", json!({"maxHeldPlaces": 0}), "maxHeldPlaces"),
        (Method::PUT, "/fees", json!({"fees": [{"name": "A"}]}), "fees[0]"),
        (Method::PUT, "/fees", json!({"fees": [{"name": "", "percent": 1}]}), "fees[0].name"),
        (Method::PUT, "/prices", json!({"prices": {"Floor": 1}}), "prices.Balcony"),
        (Method::POST, "/promotions", json!({"code": "A", "percent": 101}), "promotion.percent"),
        (Method::POST, "/promotions", json!({"code": "A"}), "promotion"),
        (Method::POST, "/promotions", json!({"code": "A", "percent": 1, "from": "x"}), "from"),
        (Method::PUT, "/channels/A", json!({"quotas": {"Roof": 1}}), "quotas"),
        (Method::PUT, "/channels/A", json!({"maxPlaces": 0}), "maxPlaces"),
        (Method::POST, "/channels/A/codes", json!({"codes": []}), "codes"),
    ];
    for (method, path, body, field) in wrong {
        http!(server, "organiser" (method) "{base}{path}" with body => 422 "invalid", .field == field);
    }
    for (fee, field) in [
        (json!({"name": "A", "percent": 1, "perPlace": 1}), "fees[0]"),
        (json!({"name": "A", "perPlace": 1.001}), "fees[0].perPlace"),
        (json!({"name": "A", "percent": 1, "categories": ["Roof"]}), "fees[0].categories"),
    ] {
        http!(server, "organiser" PUT "{base}/fees" {"fees": [fee]} => 422 "invalid", .field == field);
    }
}

#[tokio::test]
async fn server_generates_unguessable_codes() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}/channels/Friends");
    http!(server, "organiser" PUT path {"opensAt": "2020-01-01T00:00:00Z"} => 200);
    let made = http!(server, "organiser" POST "{path}/codes" key "friends" {"count": 50, "maxUses": 1} => 200);
    let all: BTreeSet<&str> = made.list("/codes").iter().filter_map(Value::as_str).collect();
    assert!(all.len() == 50 && all.iter().all(|code| code.len() == 10), "{all:?}");
    http!(server, "organiser" POST "{path}/codes" key "friends" {"count": 50, "maxUses": 1} => json == made.json); // P4
    let body = json!({"eventId": event, "seatIds": [server.seats(&event).await[0]],
        "accessCode": made.text_at("/codes/7")});
    http!(server, "alice" POST "/bookings" with body => .channel == "Friends");
    for wrong in [json!({"count": 0}), json!({"count": 2, "codes": ["mine"]}), json!({})] {
        http!(server, "organiser" POST "{path}/codes" with wrong => 422 "invalid");
    }
    let made = http!(server, "organiser" POST "/events/{event}/promotions" {"percent": 10});
    assert_eq!((made.status.as_u16(), made.text_at("/code").len()), (201, 10), "{}", made.text);
}

#[tokio::test]
async fn fee_referenced_by_tax_cannot_be_removed() {
    let (server, event) = Server::with_event().await;
    let fee = |name: &str| json!({"fees": [{"name": name, "perPlace": 2.5}]});
    http!(server, "organiser" PUT "/events/{event}/fees" with fee("Service") => 200);
    http!(server, "organiser" PUT "/events/{event}/taxes"
        {"taxes": [{"name": "VAT", "percent": 20, "fees": ["Service"]}]} => 200);
    http!(server, "organiser" PUT "/events/{event}/fees" with fee("Service") => 200);
    http!(server, "organiser" PUT "/events/{event}/fees" with fee("Service fee") => 422 "invalid", .field == "fees");
    http!(server, "organiser" PUT "/events/{event}/fees" {"fees": []} => 422 "invalid", .field == "fees");
    http!(server, "organiser" PUT "/events/{event}/taxes" {"taxes": []} => 200);
    http!(server, "organiser" PUT "/events/{event}/fees" with fee("Service fee") => 200);
}
