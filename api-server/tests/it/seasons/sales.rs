//! Setting a season up, and buying it.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use crate::crash_points::CrashPoint;
use crate::harness::{Server, cash, visa};
use crate::support::brands;
use crate::support::seasons::{DAY_MS, Season, body, dates, in_days};

#[tokio::test]
async fn p11_season_ticket_has_one_charge_one_email_and_no_fees() {
    let server = &Server::new();
    server.add_user("alice").await;
    let season = Season::open(server).await;
    server.set(&season.events[0], "fees", json!({"fees": [{"name": "Fee", "perPlace": 2}]})).await;
    server
        .set(
            &season.events[2],
            "taxes",
            json!({"taxes": [{"name": "Tax", "percent": 10, "included": false}]}),
        )
        .await;
    check!(season.free().await => .pricesMinor.Balcony == 10_333);
    let ticket = check!(season.buy("alice", &[0]).await => .totalMinor == 10_333, .dates[0].totalMinor == 3_334, .dates[1].totalMinor == 3_333);
    assert_eq!(season.states().await, ["SAAAA"; 3]);
    assert_eq!(server.ledger_lines("succeed"), 1);
    http!(server, "alice" GET "/bookings/{ticket}" => .seasonId == season.id, .channel == "Sundays");
    server.send_emails().await;
    let [email] = &server.emails()[..] else { panic!("not one email") };
    let email = api_testing::mime::Part::parse(email);
    assert_eq!(
        (email.header("Subject"), email.all("application/pdf").len()),
        ("Your season ticket: Sundays", 1)
    );
    assert!(email.text("text/plain").contains("$103.33"));
}

#[tokio::test]
async fn p1_seat_that_is_taken_on_one_date_is_not_offered_and_holds_no_other() {
    let server = &Server::new();
    let season = Season::open(server).await;
    server.buy(&season.events[1], "bob").await;
    check!(season.free().await => .availableSeatIds len 3);
    check!(season.hold("alice", &[1, 2]).await => 409 "seat-taken");
    assert_eq!(season.states().await, ["AAAAA", "SSAAA", "AAAAA"]);
}

#[tokio::test]
async fn kept_seats_are_sold_only_by_season_until_their_time_and_late_buyers_pay_less() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    assert_eq!(season.states().await, ["BBBAA"; 3]);
    season.buy("alice", &[0]).await;
    server.cluster.advance(31 * DAY_MS);
    check!(season.buy("bob", &[1]).await => .totalMinor == 6_666, .dates len 2);
    assert_eq!(season.states().await[1..], ["SSAAA"; 2]);
    server.cluster.advance(7 * DAY_MS);
    check!(season.hold("cy", &[2]).await => 409 "sale-closed");
}

#[tokio::test]
async fn no_date_and_no_other_seat_can_be_had_at_the_season_price() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let held = season.hold("alice", &[0, 1]).await;
    let (part, first) = (held.text_at("/dates/1/bookingId"), &season.events[0]);
    http!(server, "organiser" POST "/events/{first}/promotions" {"code": "HALF", "percent": 50} => 201);
    let single = server.book(&server.event().await, "alice").await;
    http!(server, "alice" POST "/bookings/{held}/payment" with visa(66.68) => 422 "amount-mismatch");
    for refused in [
        http!(server, "alice" POST "/bookings/{part}/payment" with visa(66.66)),
        http!(server, "organiser" POST "/bookings/{part}/confirm-direct" with cash(66.66)),
        http!(server, "alice" POST "/bookings/{held}/payment" {..visa(133.34), "withBookingIds": [part]}),
        http!(server, "alice" POST "/bookings/{single}/payment" {..visa(226.66), "withBookingIds": [part]}),
        http!(server, "alice" POST "/bookings/{single}/payment" {..visa(226.68), "withBookingIds": [held.id()]}),
        http!(server, "alice" POST "/bookings/{held}/promotion" {"code": "HALF"}),
        http!(server, "alice" POST "/bookings/{held}/release" {"places": [0]}),
        http!(server, "alice" POST "/bookings/{held}/exchange" {"seatIds": [server.seats(first).await[2]]}),
    ] {
        check!(refused => 409 "season-indivisible");
    }
    assert_eq!(server.ledger_lines("create"), 0);
    http!(server, "alice" POST "/bookings/{held}/extend" => 200);
    assert!(server.cluster.booking_now(part.parse().unwrap()).await.extras.extended);
    http!(server, "alice" DELETE "/bookings/{part}" => 204);
    assert_eq!(season.states().await, ["AAAAA"; 3]);
}

#[tokio::test]
async fn date_that_is_cancelled_before_the_payment_is_left_out() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let held = season.hold("alice", &[0]).await;
    season.cancel(1).await;
    http!(server, "alice" POST "/bookings/{held}/payment" with visa(100) => 422 "amount-mismatch", .totalMinor == 6_667);
    http!(server, "alice" POST "/bookings/{held}/payment" with visa(66.67) => 200);
    assert_eq!(season.states().await[2], "SAAAA");
}

#[tokio::test]
async fn desk_sells_before_the_online_sale_and_prints_only_its_own_cards() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (online, path) = (season.buy("alice", &[0]).await, format!("/seasons/{}", season.id));
    http!(server, "organiser" GET "/bookings/{online}/season" => .cards len 0);
    http!(server, "organiser" GET "/bookings/{online}/season-cards.pdf" => 409);
    for (change, code) in [
        (json!({"saleStartDate": in_days(server, 1)}), "sale-not-open"),
        (json!({"paused": true}), "sale-paused"),
    ] {
        http!(server, "organiser" PATCH path with change => 200);
        check!(season.hold("bob", &[1]).await => .code == code);
    }
    let held = http!(server, "organiser" POST "{path}/desk-bookings" {"seatIds": [server.seats(&season.events[0]).await[1]]} => 201);
    http!(server, "organiser" PUT "/bookings/{held}/buyer" {"name": "Dee", "email": "dee@example.org"} => success);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(100) => 200);
    http!(server, "organiser" GET ("/bookings/{}", held.text_at("/dates/2/bookingId")) => .status == "CONFIRMED", .buyer.name == "Dee");
    http!(server, "organiser" GET "/bookings/{held}/season-cards.pdf" => 200);
}

#[tokio::test]
async fn desk_sells_the_date_whose_online_sale_has_ended_and_the_shop_sells_the_rest() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (first, path) = (&season.events[0], format!("/seasons/{}", season.id));
    http!(server, "organiser" PUT "/events/{first}/sale-end"
        {"saleEndDate": in_days(server, 28), "deskSaleEndDate": in_days(server, 30)} => 200);
    server.cluster.advance(29 * DAY_MS);

    check!(season.buy("alice", &[0]).await => .totalMinor == 6_666, .dates len 2);

    http!(server, "organiser" GET "{path}/seats?atDesk=true" => .pricesMinor.Balcony == 10_000);
    let held = http!(server, "organiser" POST "{path}/desk-bookings" {"seatIds": [server.seats(first).await[1]]} => 201, .dates len 3);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(100) => 200);
    assert_eq!(season.states().await, ["ASAAA", "SSAAA", "SSAAA"]);
}

#[tokio::test]
async fn date_that_was_ended_by_hand_is_left_out() {
    let server = &Server::new();
    let season = Season::open(server).await;
    http!(server, "organiser" POST ("/events/{}/end", season.events[2]) => success);

    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE", .dates[2].included == false);
    check!(season.buy("alice", &[0]).await => .totalMinor == 6_667, .dates len 2);
}

#[tokio::test]
async fn half_season_sells_kept_seats_and_gives_unpaid_ones_back() {
    let server = &Server::new();
    let whole = Season::kept(server).await;
    let half = Season::of(server, whole.events[1..].to_vec(), json!({"name": "Spring"})).await;
    check!(half.free().await => .availableSeatIds len 5);

    half.buy("alice", &[0]).await;
    let held = check!(half.hold("bob", &[1]).await => 201);
    http!(server, "bob" DELETE "/bookings/{held}/season" => 204);

    assert_eq!(whole.states().await, ["BBBAA", "SBBAA", "SBBAA"]);
    check!(whole.hold("cy", &[0]).await => 409 "seat-taken");
}

#[tokio::test]
async fn season_that_is_not_on_sale_shares_no_kept_seats() {
    for is_paused in [true, false] {
        let server = &Server::new();
        let change = match is_paused {
            true => json!({"paused": true}),
            false => json!({"saleStartDate": in_days(server, 10)}),
        };
        let whole = Season::kept(server).await;
        http!(server, "organiser" PATCH ("/seasons/{}", whole.id) with change => 200);

        let half = Season::of(server, whole.events[1..].to_vec(), json!({"name": "Spring"})).await;
        check!(half.free().await => .availableSeatIds len 2);
    }
}

#[tokio::test]
async fn season_with_unfit_dates_is_refused_and_changes_nothing() {
    let (server, venue) = &Server::with_venue().await;
    let events = dates(server, venue, 2).await;
    let other_currency = server.event_with(venue, json!({"currency": "EUR"})).await;
    let own_shop = server.event_with(venue, json!({"soldBy": "api"})).await;
    let (other_hall, revision) = (server.event().await, server.cluster.revision().await);
    for second in [&other_currency, &own_shop, &other_hall, &events[0]] {
        http!(server, "organiser" POST "/seasons" {..body(&events), "eventIds": [events[0], second]} => 422 "invalid", .field == "eventIds");
    }
    http!(server, "organiser" POST "/seasons" {..body(&events), "keepSections": ["FLOOR"]} => 422 "invalid", .field == "keepUntil");
    assert_eq!(server.cluster.revision().await, revision);
    http!(server, anyone GET "/seasons" => .seasons len 0);
    let season = http!(server, "organiser" POST "/seasons" with body(&events) => 201);
    http!(server, "organiser" POST "/seasons" with body(&events) => 409 "already-exists");
    http!(server, "organiser" PATCH "/seasons/{season}" {"eventIds": events} => 400);
    http!(server, anyone GET "/seasons" => .seasons[0].status == "ON_SALE");
}

#[tokio::test]
async fn p4_server_that_dies_at_any_call_leaves_a_setup_and_a_hold_that_a_repeat_completes() {
    let (first, venue) = Server::with_venue().await;
    let events = dates(&first, &venue, 2).await;
    let (seats, until) = (first.seats(&events[0]).await, in_days(&first, 20));
    let both = async |server: &Server| {
        let season = http!(server, "organiser" POST "/seasons" key "s" {..body(&events), "keepUntil": until} => 201).id();
        (
            http!(server, "alice" POST "/seasons/{season}/bookings" key "h" {"seatIds": seats[..1]} => 201),
            season,
        )
    };
    for point in 1..300 {
        let (server, gate) =
            (&Server::of_cluster(&first.cluster.copy(), |_| {}), CrashPoint::new(point));
        let dying =
            Server::over(server.cluster.crashing_at(&gate), Arc::clone(&server.app.provider));
        dying.stop_indexer();
        tokio::select! {
            _ = both(&dying) => return assert!(point > 10),
            () = gate.stopped() => {}
        }

        // The repeat would otherwise wait for the end of the dead server's lease.
        dying.stop_after(0);
        api_app::operations::round(&server.app, Duration::from_secs(3_600)).await;
        let (held, id) = both(server).await;
        http!(server, "alice" POST "/bookings/{held}/payment" with visa(100) => 200);
        assert_eq!(
            Season { server, id, events: events.clone() }.states().await,
            ["SBBBB"; 2],
            "{point}"
        );
    }
    panic!("the requests never ended");
}

#[tokio::test]
async fn organisers_page_links_to_a_season_only_while_it_is_on_sale() {
    let server = &Server::new();
    let organisation = brands::found(server, "Quay").await;
    let (venue, mut events) = (server.venue().await, Vec::new());
    for _ in 0..2 {
        events.push(server.event_with(&venue, json!({"organisationId": organisation})).await);
    }
    let link = format!("/seasons/{}", Season::of(server, events, json!({})).await.id);
    http!(server, anyone GET root "/o/{organisation}" => has link);
    http!(server, "organiser" PATCH link {"paused": true} => 200);
    http!(server, anyone GET root "/o/{organisation}" => 200, lacks link);
}
