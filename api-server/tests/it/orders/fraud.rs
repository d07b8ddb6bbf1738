//! Bot and fraud protection: which orders are refused, reviewed or let through.

use api_app::money::payment::pay::{Payment, charge};
use api_app::request::Request;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::harness::{Reply, Server};
use crate::support::waiting::guarded;

#[tokio::test]
async fn a_robot_that_holds_the_best_seats_again_and_again_is_stopped_and_a_family_is_not() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/risk" {"lookFrom": 50, "refuseFrom": 100} => 200);
    let mut held = 0;
    let refused = loop {
        let booked = http!(server, "robot" POST "/bookings" {"eventId": event, "bestAvailable": {"quantity": 1}});
        if booked.status != 201 {
            break booked;
        }
        held += 1;
        assert!(held < 10_000, "nobody stops it");
        http!(server, "robot" DELETE "/bookings/{booked}" => 204);
    };
    check!(refused => 403 "order-refused");
    assert!(held >= 20, "stopped after {held} holds");
    // Not everywhere.
    let other = server.event().await;
    http!(server, "robot" POST "/bookings" {"eventId": other, "bestAvailable": {"quantity": 1}} => 201);

    for _ in 0..4 {
        let booked = http!(server, "family" POST "/bookings" {"eventId": event, "bestAvailable": {"quantity": 1}}
            => 201);
        check!(server.pay(&booked, "family").await => .tickets[0].status == "VALID");
    }
    http!(server, "organiser" GET "/events/{event}/risk/orders" => .orders == []); // nothing speaks against them
}

#[tokio::test]
async fn order_under_review_is_paid_but_tickets_are_withheld() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/risk" {"lookFrom": 40} => 200);
    server.add_user("alice").await;
    let risky = |booked: &Reply| {
        let amount = booked.at("/totalAmount");
        json!({"paymentMethodId": "pm_card_riskLevelElevated", "amount": amount})
    };
    let booked = server.book(&event, "alice").await;
    let path = format!("/bookings/{booked}");
    let paid = http!(server, "alice" POST "{path}/payment" with risky(&booked)
        => 200, .status == "CONFIRMED", .tickets[0].status == "UNDER_REVIEW", .tickets[0].code == null);
    let ticket = paid.text_at("/tickets/0/ticketId");
    http!(server, "alice" GET "/tickets/{ticket}/download" => 409 "order-under-review");
    http!(server, "door" POST "/tickets/redeem" {"ticketId": ticket, "door": "North"} => 409 "order-under-review");

    // The reasons are the organiser's business.
    http!(server, "alice" GET path => .risk == null);
    let reason = json!({"rule": "payment-provider", "points": 40});
    http!(server, "organiser" GET path => .risk == {"score": 40, "reasons": [reason], "status": "WAITING"});
    http!(server, "organiser" GET "/events/{event}/risk/orders?waiting=true" => .orders len 1);

    http!(server, "organiser" POST "{path}/judgement" {"fine": true} => 200);
    assert_eq!(server.until_emails(1).await.len(), 1);
    http!(server, "alice" GET path => .tickets[0].status == "VALID", .tickets[0].code starts "RWL1.");

    // P6: a fraudulent payment is refunded, and its seats are free for others again.
    let seats = server.seats(&event).await;
    let rest = json!({"eventId": event, "seatIds": &seats[2..4]});
    let booked = http!(server, "mallory" POST "/bookings" with rest);
    http!(server, "mallory" POST "/bookings/{booked}/payment" with risky(&booked) => 200);
    for _ in 0..2 {
        http!(server, "organiser" POST "/bookings/{booked}/judgement" {"fine": false} => 200, .status == "REFUNDED");
    }
    assert_eq!(server.ledger_lines("refund"), 1);
    http!(server, "carol" POST "/bookings" with rest => 201);
    http!(server, "organiser" GET "/events/{event}/risk/orders?waiting=true" => .orders == []);
    let rules = http!(server, "organiser" GET "/events/{event}/risk");
    let rule = rules.list("/rules").iter().find(|rule| rule["rule"] == "payment-provider");
    check!(rule.unwrap() => .orders == 2, .fine == 1, .fraud == 1);
}

#[tokio::test]
async fn risky_sale_that_is_not_scored_yet_gets_its_email_only_after_approval() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/risk" {"lookFrom": 40} => 200);
    server.add_user("alice").await;
    let booked = server.book(&event, "alice").await;
    let held = server.app.inventory.booking(booked.id().parse().unwrap()).await.unwrap().value;
    let payment = Payment {
        parts: Vec::new(),
        booking: held.id,
        user: held.user,
        method: "pm_card_riskLevelElevated".to_owned(),
        amount: None,
        shown: None,
        known: None,
        request: Request::from_number(1),
        fingerprint: [0; 32],
    };
    // Unlike the route, this stops before it asks for the provider's score.
    Box::pin(charge(&server.app, payment)).await.unwrap();
    server.send_emails().await;
    assert_eq!(server.emails().len(), 0);
    http!(server, "organiser" GET "/events/{event}/risk/orders?waiting=true" => .orders len 1);
    http!(server, "organiser" POST "/bookings/{booked}/judgement" {"fine": true} => 200);
    assert_eq!(server.until_emails(1).await.len(), 1);
}

#[tokio::test]
async fn verdict_on_a_payment_that_came_too_late_is_refused() {
    let (server, event, seats) = Server::with_seats().await;
    let cart = json!({"eventId": event, "seatIds": [seats[0]]});
    let held = http!(server, "alice" POST "/bookings" with cart => 201);
    let (cluster, id) = (&server.cluster, held.id().parse().unwrap());
    cluster.note_risk(id, Vec::new(), true, CLUSTER).await.unwrap();
    let attempt =
        cluster.begin_payment(id, 8_000, CLUSTER, request_key()).await.unwrap().value.attempt;
    cluster.attach_intent(id, attempt, "pi_1", CLUSTER, request_key()).await.unwrap();
    cluster.fail_payment(id, attempt, "silent", CLUSTER, request_key()).await.unwrap();
    cluster.advance(3_600_000);
    http!(server, "bob" POST "/bookings" with cart => 201);
    cluster.confirm_payment(id, attempt, "pi_1", CLUSTER, request_key()).await.unwrap();
    assert!(cluster.booking_now(id).await.extras.risk.is_some());

    for fine in [true, false] {
        http!(server, "organiser" POST "/bookings/{held}/judgement" {"fine": fine} => 409 "booking-state-conflict");
    }
}

#[tokio::test]
async fn at_a_peak_the_waiting_room_asks_for_a_proof_of_work() {
    let server = Server::with(|options| options.proof_of_work_from = Some(0));
    let event = guarded(&server, json!({})).await;
    let asked = http!(server, "alice" POST "/events/{event}/queue/place" => 403 "proof-needed");
    let mut solution = asked.at("/challenge").clone();
    let (salt, wanted) = (asked.text_at("/challenge/salt"), asked.text_at("/challenge/challenge"));
    let max = asked.at("/challenge/maxnumber").as_u64().unwrap();
    let is_it = |number: &u64| hex::encode(Sha256::digest(format!("{salt}{number}"))) == wanted;
    solution["number"] = json!((0..=max).find(is_it).unwrap());
    let proof = STANDARD.encode(solution.to_string()).replace('+', "%2B").replace('=', "%3D");
    http!(server, "bob" POST "/events/{event}/queue/place?proof={proof}" => 403 "proof-needed");
    http!(server, "alice" POST "/events/{event}/queue/place?proof={proof}" => 201);
}

#[tokio::test]
async fn p9_stale_seat_read_reports_its_age() {
    let (server, event) = Server::with_event().await;
    let seats = format!("/events/{event}/seats");
    http!(server, anyone GET seats => header["rowlock-age-ms"] == null);
    // The first answer has to be current: the age of the replica is not known yet.
    for path in [format!("{seats}?maxAge=60"), format!("/events/{event}?maxAge=60")] {
        let old = server.until(&path, |it| it.headers.contains_key("rowlock-age-ms")).await;
        let age_ms: u64 = old.headers["rowlock-age-ms"].to_str().unwrap().parse().unwrap();
        assert!(old.status == 200 && age_ms <= 60_000, "{age_ms}");
    }
    http!(server, anyone GET "{seats}?maxAge=3601" => 422 "invalid");
    http!(server, anyone GET "/events/search" => header["rowlock-age-ms"] != null);
}
