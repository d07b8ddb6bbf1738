//! Chargebacks that an organiser puts on record.

use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Server, visa};
use crate::support::seasons::{Season, Subscriber};

fn chargeback(reference: &str, amount: f64) -> Value {
    json!({"reference": reference, "amount": amount, "reason": "fraudulent", "voidTickets": true})
}

#[tokio::test]
async fn chargeback_is_recorded_once_and_visible_only_to_organisers() {
    let (server, booking) = Server::with_booking().await;
    let path = format!("/bookings/{booking}/chargebacks");
    http!(server, "organiser" POST path with chargeback("arn-1", 160.0) => 409 "booking-state-conflict");
    http!(server, "alice" POST "/bookings/{booking}/payment" with visa(160.0) => 200);

    http!(server, anyone POST path with chargeback("arn-1", 160.0) => 401 "not-signed-in");
    http!(server, "alice" POST path with chargeback("arn-1", 160.0) => 403 "not-allowed");
    for wrong in [
        json!({"reference": "", "amount": 160.0, "reason": "fraudulent"}),
        json!({"reference": "arn-1", "amount": 0, "reason": "fraudulent"}),
        json!({"reference": "arn-1", "amount": 160.001, "reason": "fraudulent"}),
        json!({"reference": "arn-1", "amount": 160.0, "reason": ""}),
    ] {
        http!(server, "organiser" POST path with wrong => 422 "invalid");
    }
    http!(server, "organiser" POST path with chargeback("arn-1", 160.01) => 422 "chargeback-too-much");

    let marked = http!(server, "organiser" POST path with chargeback("arn-1", 160.0)
        => 200, .chargebacks[0].reference == "arn-1", .chargebacks[0].amount == 160.0,
           .chargebacks[0].ticketsVoid == true, .chargebacks[0].reversedAt == null);
    http!(server, "organiser" POST path with chargeback("arn-1", 160.0) => .chargebacks == marked.at("/chargebacks"));
    http!(server, "organiser" POST path with chargeback("arn-1", 80.0) => 422 "idempotency-key-reused");
    http!(server, "alice" GET "/bookings/{booking}" => .chargebacks == null, .tickets[0].status == "VOID");

    http!(server, "organiser" POST "{path}/arn-2/reverse" {} => 404 "chargeback-not-found");
    http!(server, "organiser" POST "{path}/arn-1/reverse" {}
        => 200, .chargebacks[0].reversedAt is "string", .chargebacks[0].ticketsVoid == false);
    http!(server, "alice" GET "/bookings/{booking}" => .tickets[0].status == "VALID");
}

/// Records a chargeback without asking to void the tickets.
async fn record(server: &Server, booking: &str, reference: &str, amount: u32) {
    http!(server, "organiser" POST "/bookings/{booking}/chargebacks"
        {"reference": reference, "amount": amount, "reason": "fraud"} => 200);
}

async fn reverse(server: &Server, booking: &str, reference: &str) {
    http!(server, "organiser" POST "/bookings/{booking}/chargebacks/{reference}/reverse" => 200);
}

async fn expect_tickets(server: &Server, booking: &str, statuses: &[&str]) {
    http!(server, "organiser" GET "/bookings/{booking}" => .tickets[*].status == statuses);
}

#[tokio::test]
async fn chargebacks_that_add_up_to_the_price_close_every_door_until_one_is_reversed() {
    for version in [ClusterVersion::MINIMUM, ClusterVersion::NEWEST] {
        let server = &Server::resumed(Cluster::at_version(version), "");
        let event = server.event().await;
        let paid = server.buy(&event, "alice").await;
        let (booking, code) = (&paid.id(), paid.text_at("/tickets/0/code"));

        record(server, booking, "first", 100).await;
        expect_tickets(server, booking, &["VALID", "VALID"]).await;

        record(server, booking, "second", 60).await;
        http!(server, "organiser" GET "/bookings/{booking}"
            => .tickets[*].status == ["VOID", "VOID"], .chargebacks[*].ticketsVoid == [true, true]);
        http!(server, "door" POST "/tickets/redeem" {"code": code, "door": "North"} => 409 "ticket-void");
        http!(server, "door" POST "/tickets/redeem" {"ticketId": paid.text_at("/tickets/1/ticketId"), "door": "North"}
            => 409 "ticket-void");
        http!(server, "door" GET "/events/{event}/door-list" => .tickets[*].refusal == ["ticket-void", "ticket-void"]);
        http!(server, "door" POST "/events/{event}/scans" {"scans": [offline_scan("s1", code)]}
            => .results[0].status == "VOID");

        reverse(server, booking, "first").await;
        http!(server, "door" POST "/tickets/redeem" {"code": code, "door": "North"} => 200);
    }
}

fn offline_scan(id: &str, code: &str) -> Value {
    json!({"scanId": id, "code": code, "door": "South", "scannedAt": "2020-01-01T19:00:00Z"})
}

#[tokio::test]
async fn p4_scan_that_admitted_before_the_chargeback_is_recognised_after_it() {
    let server = &Server::new();
    let event = server.event().await;
    let paid = server.buy(&event, "alice").await;
    let online = json!({"code": paid.text_at("/tickets/0/code"), "door": "North"});
    let offline = json!({"scans": [offline_scan("s1", paid.text_at("/tickets/1/code"))]});
    http!(server, "door" POST "/tickets/redeem" key "k" with online => 200);
    http!(server, "door" POST "/events/{event}/scans" with offline => .results[0].status == "ADMITTED");

    record(server, &paid.id(), "case", 160).await;

    http!(server, "door" POST "/tickets/redeem" key "k" with online => 200);
    http!(server, "door" POST "/events/{event}/scans" with offline => .results[0].status == "REPEATED");
}

#[tokio::test]
async fn chargeback_of_what_a_refund_has_left_voids_the_other_ticket() {
    let server = &Server::new();
    let booking = &server.buy(&server.event().await, "alice").await.id();
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [0], "reason": "ill"} => 200);

    record(server, booking, "case", 80).await;

    expect_tickets(server, booking, &["VOID"]).await;
}

#[tokio::test]
async fn chargeback_that_a_refund_has_deducted_leaves_the_other_ticket_valid() {
    let server = &Server::new();
    let booking = &server.buy(&server.event().await, "alice").await.id();
    record(server, booking, "case", 80).await;

    http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [0], "reason": "ill"} => 200);

    expect_tickets(server, booking, &["VALID"]).await;
}

#[tokio::test]
async fn chargeback_that_other_dates_have_deducted_leaves_a_paid_ticket_valid() {
    let server = &Server::new();
    let ticket = Season::open(server).await.buy("alice", &[3, 4]).await;
    let dates = ticket.texts("/dates/*/bookingId");
    record(server, &dates[0], "case", 400).await;
    server.cluster.advance(1_000);

    // The refunds of two dates use up the chargeback, so Alice has paid in full for the third.
    for date in &dates[1..] {
        http!(server, "organiser" POST "/bookings/{date}/refund" {"reason": "ill"} => 200);
    }
    http!(server, "organiser" POST ("/bookings/{}/refund", dates[0]) {"places": [0], "reason": "ill"}
        => .refunds[*].amountMinor == [10_000]);

    expect_tickets(server, &dates[0], &["VALID"]).await;
}

#[tokio::test]
async fn whole_chargeback_of_a_season_ticket_stops_its_card_on_all_dates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (card, booking) = (alice.card().await, alice.booking(0).to_owned());

    record(server, &booking, "first", 40).await;
    check!(alice.scan(&card, 0).await => 200);

    record(server, &booking, "second", 60).await;
    for (date, event) in season.events.iter().enumerate() {
        check!(alice.scan(&card, date).await => 409 "ticket-void", .cardReason == "CHARGEBACK");
        http!(server, "organiser" GET "/events/{event}/door-list" => .ended[*].cardReason == ["CHARGEBACK"]);
    }

    reverse(server, &booking, "second").await;
    for date in 0..season.events.len() {
        check!(alice.scan(&card, date).await => 200);
    }
}
