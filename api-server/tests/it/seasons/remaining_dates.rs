//! Refusals, repeats and documents of changes to all dates of a purchase. `tests/purchases` checks their effects.

use std::sync::atomic::Ordering;

use api_testing::mime::Part;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::{Server, cash, wait_for};
use crate::pdf;
use crate::support::seasons::{DAY_MS, Season, dates, in_days};

#[tokio::test]
async fn refund_of_a_seat_leaves_out_the_date_that_has_begun() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let ticket = season.buy("alice", &[0, 1]).await;
    server.cluster.advance(31 * DAY_MS);
    // A shard's clock advances with its commands.
    server.venue().await;

    http!(server, "organiser" POST "/bookings/{ticket}/refund" {"dates": "remaining", "seatIds": [seats[1]], "reason": "ill"} => 200);

    http!(server, "alice" GET "/bookings/{ticket}/purchase" => 200,
        .bookings[0].totalMinor == 6_668, .bookings[0].remaining == false,
        .bookings[1].totalMinor == 3_333, .bookings[2].totalMinor == 3_333, .bookings[2].remaining == true);
    http!(server, "organiser" POST "/bookings/{ticket}/refund" {"dates": "remaining", "seatIds": [seats[1]], "reason": "ill"} => 409);
}

#[tokio::test]
async fn refused_change_of_remaining_dates_changes_no_date() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let ticket = season.buy("alice", &[0]).await;
    let last = &season.events[2];
    http!(server, "bob" POST "/bookings" {"eventId": last, "seatIds": [server.seats(last).await[1]]} => 201);
    let before = server.cluster.records().await;

    let refund = format!("/bookings/{ticket}/refund");
    http!(server, "alice" POST refund {"dates": "remaining", "reason": "ill"} => 403);
    http!(server, "organiser" POST refund {"dates": "remaining", "reason": "ill", "places": [0]} => 422, has "Refund a standing place on each date");
    http!(server, "organiser" POST refund {"dates": "remaining", "reason": "ill", "amount": 100.01} => 422 "refund-too-much", .refundableMinor == 10_000);

    let exchange = format!("/bookings/{ticket}/exchange");
    http!(server, "alice" POST exchange {"dates": "remaining", "seatIds": [seats[2]]} => 403);
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[3]]} => 409 "booking-state-conflict");
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[0], seats[2]]} => 409 "booking-state-conflict");
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[2]], "paid": cash(1)} => 422);

    assert_eq!(server.cluster.changed_since(&before).await, []);

    // This one has reserved the seat on the earlier dates.
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[1]]} => 409 "seat-taken", .eventId == last);
    assert_eq!(season.states().await[..2], ["SAAAA"; 2]);
}

/// Keeps one seat of each event for a channel, whose access code is its name.
async fn keep_seat(server: &Server, events: &[String], channel: &str, seat: usize) {
    for event in events {
        let seats = server.seats(event).await;
        let path = format!("/events/{event}/channels/{channel}");
        http!(server, "organiser" PUT path {} => 200);
        http!(server, "organiser" POST "{path}/seats" {"seatIds": [seats[seat]]} => 204);
        http!(server, "organiser" POST "{path}/codes" {"codes": [channel]} => 204);
    }
}

#[tokio::test]
async fn reseating_takes_the_seats_of_the_bookings_own_channel_and_of_no_other() {
    let server = &Server::new();
    let events = dates(server, &server.venue().await, 3).await;
    keep_seat(server, &events, "Club", 1).await;
    keep_seat(server, &events, "Press", 2).await;

    let mut holds = Vec::new();
    for event in &events {
        let seats = server.seats(event).await;
        let held = http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]], "accessCode": "Club"} => 201);
        holds.push(held.id());
    }
    http!(server, "alice" POST ("/bookings/{}/payment", holds[0])
        {"paymentMethodId": "pm_card_visa", "amount": 240, "withBookingIds": holds[1..]} => 200);

    let seats = server.seats(&events[0]).await;
    let exchange = format!("/bookings/{}/exchange", holds[0]);
    http!(server, "organiser" POST exchange {"seatIds": [seats[2]]} => 409 "seat-kept");
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[2]]} => 409 "seat-taken");

    http!(server, "organiser" POST exchange {"seatIds": [seats[1]]} => 200);
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[1]]} => 200);
    for booking in &holds {
        http!(server, "alice" GET "/bookings/{booking}" => .seats[*].seatNumber == ["2"]);
    }
}

/// Alice pays for a child's ticket on each of three dates. Returns the events and her bookings.
async fn buy_child_tickets(server: &Server) -> (Vec<String>, Vec<String>) {
    let events = dates(server, &server.venue().await, 3).await;
    let types = json!({"ticketTypes": [{"name": "Adult", "percent": 100}, {"name": "Child", "percent": 50}]});

    let mut holds = Vec::new();
    for event in &events {
        server.set(event, "ticket-types", types.clone()).await;
        let seats = server.seats(event).await;
        let held = http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]], "ticketTypes": ["Child"]} => 201);
        holds.push(held.id());
    }
    http!(server, "alice" POST ("/bookings/{}/payment", holds[0])
        {"paymentMethodId": "pm_card_visa", "amount": 120, "withBookingIds": holds[1..]} => 200);
    (events, holds)
}

#[tokio::test]
async fn reseating_keeps_a_ticket_type_that_was_changed_or_removed() {
    let server = &Server::new();
    let (events, bookings) = buy_child_tickets(server).await;
    let dearer = json!([{"name": "Adult", "percent": 100}, {"name": "Child", "percent": 75}]);
    let without_child = json!([{"name": "Adult", "percent": 100}]);
    for (event, types) in events.iter().zip([dearer, without_child, json!([])]) {
        server.set(event, "ticket-types", json!({"ticketTypes": types})).await;
    }

    let seats = server.seats(&events[0]).await;
    http!(server, "organiser" POST ("/bookings/{}/exchange", bookings[0]) {"dates": "remaining", "seatIds": [seats[1]]} => 200);

    for booking in &bookings {
        http!(server, "alice" GET "/bookings/{booking}"
            => .seats[*].seatNumber == ["2"], .seats[*].ticketType == ["Child"], .totalMinor == 4_000);
    }
}

#[tokio::test]
async fn staff_reseat_a_subscriber_onto_kept_seats() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    let seats = server.seats(&season.events[0]).await;
    let ticket = season.buy("alice", &[0]).await;

    let exchange = format!("/bookings/{ticket}/exchange");
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[1]]} => 200);
    assert_eq!(season.states().await, ["ASBAA"; 3]);

    http!(server, "organiser" POST exchange {"seatIds": [seats[2]]} => 200);
    assert_eq!(season.states().await, ["AASAA", "ASBAA", "ASBAA"]);
}

#[tokio::test]
async fn staff_reseat_a_subscriber_onto_seats_that_another_season_shares() {
    let server = &Server::new();
    let whole = Season::kept(server).await;
    let half = Season::of(server, whole.events[1..].to_vec(), json!({"name": "Spring"})).await;
    keep_seat(server, &half.events, "Press", 3).await;
    let seats = server.seats(&half.events[0]).await;
    let ticket = half.buy("alice", &[0]).await;
    let exchange = format!("/bookings/{ticket}/exchange");

    http!(server, "alice" POST exchange {"seatIds": [seats[1]]} => 409 "seat-kept");
    http!(server, "organiser" POST exchange {"seatIds": [seats[3]]} => 409 "seat-kept");

    // The old seat goes back to the season that keeps it.
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[1]]} => 200);
    assert_eq!(whole.states().await, ["BBBAA", "BSBBA", "BSBBA"]);
    http!(server, "organiser" POST exchange {"seatIds": [seats[2]]} => 200);
    assert_eq!(whole.states().await, ["BBBAA", "BBSBA", "BSBBA"]);
    check!(whole.hold("bob", &[0]).await => 201);
}

#[tokio::test]
async fn subscriber_is_not_reseated_onto_the_kept_seats_of_a_paused_season() {
    let server = &Server::new();
    let whole = Season::kept(server).await;
    let half = Season::of(server, whole.events[1..].to_vec(), json!({"name": "Spring"})).await;
    let seats = server.seats(&half.events[0]).await;
    let ticket = half.buy("alice", &[0]).await;
    http!(server, "organiser" PATCH ("/seasons/{}", whole.id) {"paused": true} => 200);

    let exchange = format!("/bookings/{ticket}/exchange");
    http!(server, "organiser" POST exchange {"seatIds": [seats[1]]} => 409 "seat-kept");
    http!(server, "organiser" POST exchange {"dates": "remaining", "seatIds": [seats[1]]} => 409 "seat-taken");
}

#[tokio::test]
async fn p4_goodwill_is_paid_once_although_a_date_begins_before_the_repeat() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[0]).await;
    server.cluster.advance(30 * DAY_MS - DAY_MS / 4);
    let goodwill = json!({"dates": "remaining", "reason": "noise", "amount": 30});
    // An earlier refund with the same reason must not be taken for a part of this one.
    http!(server, "organiser" POST "/bookings/{ticket}/refund" key "first" with goodwill.clone() => 200);
    for date in ticket.texts("/dates/*/bookingId") {
        http!(server, "alice" GET "/bookings/{date}/receipts" => 200);
    }

    // Two commands store the operation and its decision, and the third refunds the first date.
    server.cluster.faults.commands_left.store(3, Ordering::SeqCst);
    http!(server, "organiser" POST "/bookings/{ticket}/refund" key "second" with goodwill.clone() => .code == "unknown-outcome");
    server.cluster.faults.commands_left.store(u64::MAX, Ordering::SeqCst);
    server.cluster.advance(DAY_MS / 2);
    server.venue().await;
    http!(server, "organiser" POST "/bookings/{ticket}/refund" key "second" with goodwill.clone() => 200);

    // After a day, the journal has forgotten the request.
    server.cluster.advance(2 * DAY_MS);
    server.venue().await;
    http!(server, "organiser" POST "/bookings/{ticket}/refund" key "second" with goodwill => 200);

    http!(server, "alice" GET "/bookings/{ticket}/season" => .totalMinor == 4_000);
    assert_eq!(server.ledger_lines("refund"), 6);
}

/// Lets the journal forget all requests. Returns another server, which has not seen their bodies.
async fn days_later(server: &Server, days: u64) -> Server {
    server.cluster.advance(days * DAY_MS);
    // A shard's clock advances with its commands.
    server.venue().await;
    server.sibling()
}

#[tokio::test]
async fn p4_refund_of_remaining_dates_is_recognised_as_long_as_its_bookings_exist() {
    for days in [2, 100] {
        for choice in ["seat", "all", "amount"] {
            let server = &Server::new();
            let season = Season::open(server).await;
            let seats = server.seats(&season.events[0]).await;
            let ticket = season.buy("alice", &[0, 1]).await;
            let mut refund = json!({"dates": "remaining", "reason": "ill"});
            match choice {
                "seat" => refund["seatIds"] = json!([seats[1]]),
                "amount" => refund["amount"] = json!(30),
                _ => {}
            }
            let path = format!("/bookings/{ticket}/refund");
            http!(server, "organiser" POST path key "once" with refund.clone() => 200);

            let later = &days_later(server, days).await;

            // The second repeat finds the first one in the journal.
            for _ in 0..2 {
                http!(later, "organiser" POST path key "once" with refund.clone() => 200, .refunds len 1);
            }
            assert_eq!(server.ledger_lines("refund"), 3, "{choice}, {days} days");
        }
    }
}

#[tokio::test]
async fn p4_old_key_of_a_refund_of_remaining_dates_is_refused_for_other_seats_or_money() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let ticket = season.buy("alice", &[0, 1]).await;
    let path = format!("/bookings/{ticket}/refund");
    let of_seats = json!({"dates": "remaining", "reason": "ill", "seatIds": [seats[1]]});
    let of_amount = json!({"dates": "remaining", "reason": "ill", "amount": 30});
    http!(server, "organiser" POST path key "seats" with of_seats.clone() => 200);
    http!(server, "organiser" POST path key "amount" with of_amount.clone() => 200);

    let later = &days_later(server, 2).await;

    for other in [json!([seats[0]]), json!([seats[0], seats[1]])] {
        let mut refund = of_seats.clone();
        refund["seatIds"] = other;
        http!(later, "organiser" POST path key "seats" with refund => 422 "idempotency-key-reused");
    }
    for other in [20, 40] {
        let mut refund = of_amount.clone();
        refund["amount"] = json!(other);
        http!(later, "organiser" POST path key "amount" with refund => 422 "idempotency-key-reused");
    }
    http!(later, "organiser" POST path key "seats" with of_amount => 422 "idempotency-key-reused");
    assert_eq!(server.ledger_lines("refund"), 6);
}

#[tokio::test]
async fn p4_cash_refund_is_recognised_after_a_later_chargeback() {
    for dates in [None, Some("remaining")] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let seats = server.seats(&season.events[0]).await;
        let ticket = season.buy("alice", &[0, 1]).await;
        let path = format!("/bookings/{ticket}/refund");
        let refund =
            json!({"dates": dates, "reason": "ill", "seatIds": [seats[1]], "tender": "cash"});
        http!(server, "organiser" POST path key "once" with refund.clone() => 200);
        http!(server, "organiser" POST "/bookings/{ticket}/chargebacks"
            {"reference": "dp_1", "amount": 10, "reason": "disputed", "voidTickets": false} => success);

        let later = &days_later(server, 2).await;

        http!(later, "organiser" POST path key "once" with refund => 200, .refunds len 1);
    }
}

#[tokio::test]
async fn p4_reseating_is_recognised_after_all_dates_have_passed() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let ticket = season.buy("alice", &[0]).await;
    let path = format!("/bookings/{ticket}/exchange");
    let exchange = json!({"dates": "remaining", "seatIds": [seats[1]]});
    http!(server, "organiser" POST path key "once" with exchange.clone() => 200);

    let later = &days_later(server, 100).await;

    http!(later, "organiser" POST path key "once" with exchange.clone() => 200, .seats[*].seatNumber == ["2"]);
    http!(later, "organiser" POST path key "another" with exchange => 409 "booking-state-conflict");
}

#[tokio::test]
async fn email_about_a_cash_refund_names_the_rounded_amounts() {
    let server = &Server::new();
    let venue = server.venue().await;
    let mut events = Vec::new();
    for days in [30, 37, 44] {
        let date = json!({"date": in_days(server, days), "currency": "CHF"});
        events.push(server.event_with(&venue, date).await);
    }
    server.add_user("alice").await;
    let ticket = Season::of(server, events, json!({})).await.buy("alice", &[0]).await;

    http!(server, "organiser" POST "/bookings/{ticket}/refund" {"dates": "remaining", "reason": "ill", "tender": "cash"} => 200);

    // The shares of 33.34, 33.33 and 33.33 are each handed over as 33.35.
    let text = wait_for("the refund's email", async || {
        server.send_emails().await;
        let mut emails = server.emails().into_iter().map(|email| Part::parse(&email));
        let refund = emails.find(|email| email.header("Subject").starts_with("Your refund"))?;
        Some(refund.text("text/plain"))
    })
    .await;
    assert!(text.contains("100.05") && !text.contains("33.33"), "{text}");
}

#[tokio::test]
async fn statement_names_the_season_each_receipt_and_the_sums() {
    let server = &Server::new();
    let season = Season::open(server).await;
    for event in &season.events {
        server.set(event, "taxes", json!({"taxes": [{"name": "VAT", "percent": 25}]})).await;
    }
    let ticket = season.buy("alice", &[3]).await;
    let dates = ticket.texts("/dates/*/bookingId");

    let file = http!(server, "alice" GET ("/bookings/{}/statement.pdf", dates[1]) => 200);

    let text = pdf::text(&file.text);
    for expected in ["Sundays", "300.00", "240.00", "60.00"] {
        assert!(text.contains(expected), "{expected} is not in {text}");
    }
    for date in dates {
        let receipts = http!(server, "alice" GET "/bookings/{date}/receipts");
        assert!(text.contains(receipts.text_at("/receipts/0/number")), "{text}");
    }
}

#[tokio::test]
async fn staff_see_that_a_purchase_is_divided_and_mend_it_by_correcting_the_wrong_date() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id) {"seatIds": [seats[0]], "buyer": {"email": "typo@example.org"}} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(100) => 200);

    // Before version 5, a program can change one booking through the client.
    let right =
        rowlock_client::types::Buyer { email: "ann@example.org".to_owned(), ..Default::default() };
    server
        .cluster
        .set_buyer(held.id().parse().unwrap(), Some(right), rowlock_client::CLUSTER)
        .await
        .unwrap();
    server.cluster.finalize().await;
    http!(server, "organiser" GET "/bookings/{held}/purchase" => .divided == true, .bookings[2].sameBuyer == false);

    http!(server, "organiser" PUT ("/bookings/{}/buyer", held.text_at("/dates/1/bookingId")) {"email": "ann@example.org"} => 200);
    http!(server, "organiser" GET "/bookings/{held}/purchase" => .divided == false, .bookings[2].sameBuyer == true);
}
