//! Tests scans, transfers, moves, refunds and other operations on one date of a season ticket.

use std::time::Duration;

use rowlock_client::imports::barcode_hash;
use serde_json::json;

use crate::events::plan_changes::plan;
use crate::harness::{Reply, Server};
use crate::support::seasons::{DAY_MS, Season, body, dates, in_days};

fn booking(ticket: &Reply, date: usize) -> &str {
    ticket.text_at(&format!("/dates/{date}/bookingId"))
}

async fn scan(season: &Season<'_>, ticket: &Reply, date: usize) -> Reply {
    http!(season.server, "organiser" POST "/tickets/redeem" {"code": ticket.at("/cards/0/code"), "eventId": season.events[date], "door": "North"})
}

#[tokio::test]
async fn p7_card_admits_once_on_each_date_together_with_its_ticket() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[0]).await;
    for (date, event) in season.events.iter().enumerate() {
        let hash =
            hex::encode(barcode_hash(event.parse().unwrap(), ticket.text_at("/cards/0/code")));
        http!(server, "organiser" GET "/events/{event}/door-list" => .tickets[0].oldBarcodeHash == hash, .tickets[0].isTest == true);
        let own = http!(server, "alice" GET ("/bookings/{}", booking(&ticket, date)));
        check!(scan(&season, &ticket, date).await => 200);
        check!(scan(&season, &ticket, date).await => 409 "ticket-redeemed");
        http!(server, "organiser" POST "/tickets/redeem" {"code": own.at("/tickets/0/code"), "door": "North"} => 409 "ticket-redeemed");
    }
}

#[tokio::test]
async fn date_that_is_sent_or_moved_ends_the_card_for_that_date_only() {
    let server = &Server::new();
    server.add_user("alice").await;
    let season = Season::kept(server).await;
    let ticket = season.buy("alice", &[0]).await;
    let first = http!(server, "alice" GET "/bookings/{ticket}");
    http!(server, "alice" POST ("/tickets/{}/send", first.text_at("/tickets/0/ticketId")) {"email": "bo@example.org"} => success);
    let other = server.event().await;
    let new = http!(server, "organiser" POST "/events/{other}/bookings" {"seatIds": server.seats(&other).await[..1]} => 201);
    http!(server, "organiser" POST ("/bookings/{}/move", booking(&ticket, 1)) {"toBookingId": new.id(), "carryPayment": true, "tender": "cash", "reference": "till"} => 200);
    assert_eq!(season.states().await, ["SBBAA", "ABBAA", "SBBAA"]);
    http!(server, "alice" GET "/bookings/{ticket}/season" => .cards[0].eventIds len 2);
    for date in [0, 1] {
        check!(scan(&season, &ticket, date).await => 409);
    }
    check!(scan(&season, &ticket, 2).await => 200);
}

#[tokio::test]
async fn customer_cannot_return_a_date_and_exchanges_only_to_public_seats() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    let (first, seats) = (&season.events[0], server.seats(&season.events[0]).await);
    server.set(first, "refund-policy", json!({"hoursBefore": 1})).await;
    let ticket = season.buy("alice", &[0]).await;
    http!(server, "alice" POST "/bookings/{ticket}/refund" {"reason": "ill"} => .code == "not-returnable");
    http!(server, "alice" POST "/bookings/{ticket}/exchange" {"seatIds": [seats[1]]} => 409 "seat-kept");
    http!(server, "organiser" POST "/events/{first}/free-seats" {"seatIds": [seats[1]]} => success);
    http!(server, "alice" POST "/bookings/{ticket}/exchange" {"seatIds": [seats[1]]} => 200, .totalMinor == 3_334);
    assert_eq!(season.states().await[..2], ["ASBAA", "SBBAA"]);
    check!(scan(&season, &ticket, 0).await => 200, .seat.seatNumber == "2");
}

#[tokio::test]
async fn p6_cancelled_date_refunds_its_share_and_a_refunded_seat_goes_to_the_waitlist() {
    let server = &Server::new();
    let season = Season::of(
        server,
        dates(server, &server.venue().await, 3).await,
        json!({"keepUntil": in_days(server, 20)}),
    )
    .await;
    let ticket = season.buy("alice", &[0]).await;
    let intent = server.cluster.booking_now(ticket.id().parse().unwrap()).await.intent;
    let refunded = async || server.provider().charge_of(&intent).await.unwrap().refunded();
    season.cancel(0).await;
    server.reconcile_until(Duration::from_secs(3_600), async || refunded().await > 0).await;
    assert_eq!(refunded().await, 3_334);
    let waitlist = format!("/events/{}/waitlist", season.events[1]);
    http!(server, "bob" POST waitlist {"quantity": 1} => success);
    http!(server, "organiser" POST ("/bookings/{}/refund", booking(&ticket, 1)) {"reason": "ill"} => 200);
    http!(server, "bob" GET waitlist => .status == "OFFERED");
    assert_eq!(refunded().await, 6_667);
    check!(scan(&season, &ticket, 2).await => 200);
}

#[tokio::test]
async fn postponed_date_stays_the_first_to_be_held_and_an_added_one_is_no_part() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    let first = &season.events[0];
    let added = http!(server, "organiser" POST "/events/{first}/dates" {"dates": [in_days(server, 70)], "publish": true} => success);
    http!(server, "organiser" GET ("/events/{}/terms", added.text_at("/dates/0/eventId")) => .channels len 0);
    http!(server, "organiser" PATCH "/events/{first}" {"date": in_days(server, 60)} => 200);
    server.cluster.advance(38 * DAY_MS);
    check!(season.buy("alice", &[0]).await => .dates len 2, .dates[0].eventId == first, .totalMinor == 6_667);
}

#[tokio::test]
async fn waiting_room_and_limit_of_one_date_also_stop_the_season() {
    let server = &Server::new();
    let season = Season::open(server).await;
    http!(server, "organiser" PATCH ("/events/{}", season.events[1]) {"maxSeatsPerUser": 1} => 200);
    check!(season.hold("alice", &[0, 1]).await => 409 "limit-exceeded");
    http!(server, "organiser" POST ("/events/{}/queue", season.events[2]) {} => success);
    check!(season.hold("alice", &[0]).await => 403 "queue-pass-needed");
    assert_eq!(season.states().await, ["AAAAA"; 3]);
}

#[tokio::test]
async fn seat_that_one_plan_adds_is_not_sold_for_the_season() {
    let server = &Server::new();
    let season = Season::open(server).await;
    http!(server, "organiser" PUT ("/events/{}/seat-map", season.events[0]) with plan("A", "1,4") => 204);
    check!(season.free().await => .availableSeatIds len 5);
    check!(season.hold("alice", &[5]).await => 409 "seat-taken");
    season.buy("alice", &[2]).await;
}

#[tokio::test]
async fn corrected_or_deleted_buyer_changes_on_all_dates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let held = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
        {"seatIds": server.seats(&season.events[1]).await[..1], "buyer": {"email": "typo@example.org"}} => 201);
    server.pay_as(&held, held.token()).await;
    let ticket = http!(server, bearer(held.token()) GET "/bookings/{held}/season" => .cards len 1);
    // A guest may not change the address, since a new one would transfer the season ticket.
    http!(server, bearer(held.token()) PUT "/bookings/{held}/buyer" {"email": "friend@example.org"} => 403);
    let (buyer, last) = (format!("/bookings/{}/buyer", booking(&ticket, 1)), booking(&ticket, 2));
    http!(server, "organiser" PUT buyer {"email": "bea@example.org"} => success);
    http!(server, "organiser" GET "/bookings/{last}" => .buyer.email == "bea@example.org");
    check!(scan(&season, &ticket, 2).await => 409);
    http!(server, "organiser" DELETE buyer => success);
    http!(server, "organiser" GET "/bookings/{last}" => .buyer.email == null);
}

#[tokio::test]
async fn new_codes_for_one_date_end_the_card_on_all() {
    let server = &Server::new();
    server.add_user("alice").await;
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[0]).await;
    http!(server, "alice" POST ("/bookings/{}/new-codes", booking(&ticket, 1)) => 200);
    for date in 0..3 {
        check!(scan(&season, &ticket, date).await => 409);
    }
}

#[tokio::test]
async fn fraud_verdict_on_one_date_decides_all_and_the_card_waits_for_it() {
    for (fine, cards, states) in [(true, 1, "SAAAA"), (false, 0, "AAAAA")] {
        let server = &Server::new();
        let season = Season::open(server).await;
        for event in &season.events[..2] {
            http!(server, "organiser" PUT "/events/{event}/risk" {"lookFrom": 40} => 200);
        }
        let held = season.hold("alice", &[0]).await;
        http!(server, "alice" POST "/bookings/{held}/payment" {"paymentMethodId": "pm_card_riskLevelElevated", "amount": 100} => 200);
        http!(server, "alice" GET "/bookings/{held}/season" => .cards len 0);
        http!(server, "organiser" POST "/bookings/{held}/judgement" {"fine": fine} => 200);
        assert_eq!(
            http!(server, "alice" GET "/bookings/{held}/season").list("/cards").len(),
            cards
        );
        assert_eq!(season.states().await, [states; 3]);
    }
}

#[tokio::test]
async fn report_by_channel_separates_season_tickets_from_single_ones() {
    let server = &Server::new();
    let season = Season::open(server).await;
    season.buy("alice", &[2]).await;
    server.buy(&season.events[1], "bob").await;
    let path = format!("/reports/sales?events={}&by=channel", season.events[1]);
    http!(server, "organiser" GET path => .events[0].rows[0].name == "", .events[0].rows[0].gross == 160.0,
        .events[0].rows[1].name == "Sundays", .events[0].rows[1].gross == 33.33, .events[0].total.gross == 193.33);
    http!(server, "organiser" GET "{path}&format=csv" => has ["event,name,channel,", ",Sundays,USD,1,0,1,33.33,"]);
}

#[tokio::test]
async fn date_with_an_added_seat_can_join_a_season_and_one_with_other_labels_cannot() {
    let (server, venue) = &Server::with_venue().await;
    let mut events = dates(server, venue, 3).await;
    http!(server, "organiser" PUT ("/events/{}/seat-map", events[0]) with plan("A", "1,4") => 204);
    http!(server, "organiser" PUT ("/events/{}/seat-map", events[2]) with plan("AA", "1,3") => 204);
    http!(server, "organiser" POST "/seasons" with body(&events) => 422 "invalid", .field == "eventIds");
    events.pop();
    let season = Season::of(server, events, json!({"keepUntil": in_days(server, 20)})).await;
    season.buy("alice", &[2]).await;
    assert_eq!(season.states().await, ["BBSBBA", "BBSBB"]);
}

#[tokio::test]
async fn subscriber_who_changed_seats_date_by_date_is_flagged_and_listed_by_the_usual_label() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[0]).await;
    for date in [1, 2] {
        let seats = server.seats(&season.events[date]).await;
        http!(server, "organiser" POST ("/bookings/{}/exchange", booking(&ticket, date)) {"seatIds": [seats[2]]} => 200);
    }
    http!(server, "organiser" PUT ("/events/{}/seat-map", season.events[2]) with plan("AA", "1,3") => 204);
    http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
        => .subscribers[0].places len 1, .subscribers[0].places[0].row == "A", .subscribers[0].places[0].seatNumber == "1",
        .doubts[0].reasons[0] == "EXCHANGED");
}
