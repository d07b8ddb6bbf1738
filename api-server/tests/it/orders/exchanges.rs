//! Exchanging seats of a booking for others.

use serde_json::{Value, json};

use crate::harness::{Reply, Server};
use crate::money::refunds::event_with_policy;

fn places(reply: &Reply) -> Vec<(String, u64)> {
    let seats = reply.list("/seats");
    let seat = |it: &Value| (it["id"].as_str().unwrap().to_owned(), it["place"].as_u64().unwrap());
    seats.iter().map(seat).collect()
}

#[tokio::test]
async fn held_seats_can_be_exchanged() {
    let (server, event, seats) = Server::with_seats().await;
    let booked = server.book(&event, "alice").await;
    let id = booked.text_at("/bookingId");
    let first = booked.text_at("/seats/0/id");
    let body = json!({"seatIds": [seats[3]], "give": [first]});
    let moved = http!(server, "alice" POST "/bookings/{id}/exchange" key "k1" with body
        => 200, .expiresAt == booked.at("/expiresAt"));
    let kept = booked.text_at("/seats/1/id").to_owned();
    assert_eq!(places(&moved), [(kept, 1), (seats[3].clone(), 2)]);
    // P4: the repeated request names a seat that the booking no longer has, and still gets the same answer.
    let again = http!(server, "alice" POST "/bookings/{id}/exchange" key "k1" with body);
    assert_eq!((again.status, places(&again)), (moved.status, places(&moved)));
    let other = json!({"seatIds": [seats[4]], "give": [first]});
    http!(server, "alice" POST "/bookings/{id}/exchange" key "k1" with other => 422 "idempotency-key-reused");
    http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [first]} => 201);
    http!(server, "alice" POST "/bookings/{id}/exchange" {"seatIds": [first]} => 409 "seat-taken", .seatIds == [first]);
}

#[tokio::test]
async fn customer_exchanges_paid_seats_for_cheaper_but_not_dearer_ones() {
    let server = Server::new();
    let event = event_with_policy(&server, "2099-12-15T19:00:00Z").await;
    let seats = server.seats(&event).await;
    let id = check!(server.buy(&event, "alice").await => .totalAmount == 160.0).id();
    let before = http!(server, "alice" GET "/bookings/{id}");
    // Only organisers may exchange the seats of other users.
    let body = json!({"seatIds": [seats[2]], "givePlaces": [0]});
    http!(server, "bob" POST "/bookings/{id}/exchange" with body => 404 "booking-not-found");
    let moved = http!(server, "organiser" POST "/bookings/{id}/exchange" with body => 200, .refunds == null);
    let old = before.text_at("/tickets/0/ticketId");
    assert_ne!(moved.text_at("/tickets/1/ticketId"), old);
    http!(server, "alice" GET "/tickets/{old}" => 404 "ticket-not-found");
    // Fewer seats: the difference is refunded at once, less the fee of the refund policy.
    let less = http!(server, "alice" POST "/bookings/{id}/exchange" key "k" {"seatIds": [seats[2]]}
        => 200, .refunds[0].status == "PAID", .refunds[0].reason == "exchanged", .refunds[0].amount == 70.0,
           .returnFees == 10.0);
    assert_eq!(server.ledger_lines("refund"), 1);
    let again =
        http!(server, "alice" POST "/bookings/{id}/exchange" key "k" {"seatIds": [seats[2]]});
    assert_eq!((again.at("/refunds"), server.ledger_lines("refund")), (less.at("/refunds"), 1));
    http!(server, "alice" POST "/bookings/{id}/exchange" {"seatIds": [seats[3]]}
        => 409 "exchange-dearer", .difference == 170.0);
}

#[tokio::test]
async fn exchange_does_not_refund_non_returnable_tickets() {
    let (server, event) = Server::with_event().await;
    let booked = server.book(&event, "alice").await;
    check!(server.pay(&booked, "alice").await => .totalAmount == 160.0);
    let fewer = json!({"seatIds": [server.seats(&event).await[2]]});
    http!(server, "alice" POST "/bookings/{booked}/exchange" with fewer => 409 "not-returnable");
    let now = http!(server, "alice" GET "/bookings/{booked}");
    assert_eq!((places(&now), now.at("/refunds")), (places(&booked), &Value::Null));
    // Organisers are not bound by the refund policy.
    http!(server, "organiser" POST "/bookings/{booked}/exchange" with fewer => 200, .refunds[0].amount == 80.0);
}

#[tokio::test]
async fn desk_collects_price_difference_of_exchange() {
    let (server, event, seats) = Server::with_seats().await;
    let id = check!(server.buy(&event, "alice").await => .totalAmount == 160.0).id();
    let dearer = json!({"seatIds": [seats[3]], "givePlaces": [0]});
    let asked = http!(server, "organiser" POST "/bookings/{id}/exchange" with dearer => 409 "exchange-dearer");
    let difference = asked.at("/difference").as_f64().unwrap();
    let paid = |tender: &str, amount: f64| {
        let mut body = dearer.clone();
        body["paid"] = json!({"tender": tender, "amount": amount, "reference": "till-7"});
        body
    };
    http!(server, "alice" POST "/bookings/{id}/exchange" with paid("cash", difference) => 403 "not-allowed");
    http!(server, "organiser" POST "/bookings/{id}/exchange" with paid("free", 0.0) => 422 "invalid");
    http!(server, "organiser" POST "/bookings/{id}/exchange" with paid("cash", difference - 1.0)
        => 422 "amount-mismatch");
    let moved = http!(server, "organiser" POST "/bookings/{id}/exchange" key "k" with paid("cash", difference)
        => 200, .receipts[0].tender == "cash", .receipts[0].reference == "till-7", .receipts[0].amount == difference);
    http!(server, "organiser" POST "/bookings/{id}/exchange" key "k" with paid("cash", difference)
        => status moved.status, .receipts == moved.at("/receipts"));
}

#[tokio::test]
async fn invalid_exchanges_change_nothing() {
    let (server, event, seats) = Server::with_seats().await;
    let booked = server.book(&event, "alice").await;
    http!(server, anyone POST "/bookings/{booked}/exchange" {} => 401 "not-signed-in");
    http!(server, "alice" POST "/bookings/bkg-x/exchange" {"seatIds": [seats[4]]} => 404 "booking-not-found");
    http!(server, "alice" POST "/bookings/{booked}/exchange" {} => 400 "malformed");
    let wrong = [
        (json!({"seatIds": []}), "no-seats"),
        (json!({"seatIds": ["nope"]}), "seat-unknown"),
        (json!({"seatIds": [seats[3], seats[3]]}), "seat-repeated"),
        (json!({"seatIds": [seats[3]], "give": [seats[4]]}), "seat-unknown"),
        (json!({"seatIds": [seats[3]], "give": ["nope"]}), "seat-unknown"),
        (json!({"seatIds": [seats[3]], "givePlaces": []}), "invalid"),
    ];
    for (body, code) in wrong {
        http!(server, "alice" POST "/bookings/{booked}/exchange" with body => problem(422, code));
    }
    let now = http!(server, "alice" GET "/bookings/{booked}");
    assert_eq!(places(&now), places(&booked));
}

/// Sells Alice the first seats with these ticket types. Returns the path of her exchanges, and all seats.
async fn buy_types(server: &Server, types: &[&str]) -> (String, Vec<String>) {
    let event = server.event().await;
    let on_sale = json!([{"name": "Adult", "percent": 100}, {"name": "Child", "percent": 50}]);
    server.set(&event, "ticket-types", json!({"ticketTypes": on_sale})).await;

    let seats = server.seats(&event).await;
    let held = http!(server, "alice" POST "/bookings"
        {"eventId": event, "seatIds": seats[..types.len()], "ticketTypes": types} => 201);
    server.pay(&held, "alice").await;
    (format!("/bookings/{held}/exchange"), seats)
}

#[tokio::test]
async fn new_place_without_a_type_gets_that_of_the_place_that_it_replaces() {
    type Body = fn(&[String]) -> Value;
    let cases: [(&[&str], Body, &[&str]); 7] = [
        (&["Child"], |seats| json!({"seatIds": [seats[1]]}), &["Child"]),
        (&["Child", "Child"], |seats| json!({"seatIds": [seats[2]]}), &["Child"]),
        (
            &["Child", "Adult"],
            |seats| json!({"seatIds": [seats[1], seats[2]]}),
            &["Adult", "Child"],
        ),
        (
            &["Adult", "Child"],
            |seats| json!({"seatIds": [seats[2]], "give": [seats[1]]}),
            &["Adult", "Child"],
        ),
        (
            &["Adult", "Child"],
            |seats| json!({"seatIds": [seats[2]], "givePlaces": [1]}),
            &["Adult", "Child"],
        ),
        (
            &["Child"],
            |_| json!({"bestAvailable": {"quantity": 1, "categories": ["Balcony"]}}),
            &["Child"],
        ),
        (&["Adult"], |seats| json!({"seatIds": [seats[0]], "ticketTypes": ["Child"]}), &["Child"]),
    ];

    for (old_types, body, new_types) in cases {
        let server = &Server::new();
        let (path, seats) = buy_types(server, old_types).await;
        let body = body(&seats);

        http!(server, "organiser" POST path key "k" with body => 200, .seats[*].ticketType == new_types);

        // P4: the booking recognises the repeat, also once the journal has forgotten it.
        server.cluster.advance(2 * 24 * 60 * 60 * 1_000);
        server.venue().await;
        http!(server.sibling(), "organiser" POST path key "k" with body => 200, .seats[*].ticketType == new_types);
    }
}

#[tokio::test]
async fn exchange_that_leaves_the_types_unclear_is_refused() {
    for (old_types, new_seats) in [(&["Adult", "Child"][..], 2..3), (&["Child"][..], 1..3)] {
        let server = &Server::new();
        let (path, seats) = buy_types(server, old_types).await;
        let before = server.cluster.records().await;

        let new_seats = &seats[new_seats];
        http!(server, "organiser" POST path {"seatIds": new_seats} => 422 "invalid", .field == "ticketTypes");

        assert_eq!(server.cluster.changed_since(&before).await, []);
    }
}
