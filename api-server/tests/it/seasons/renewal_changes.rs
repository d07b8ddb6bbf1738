//! Changes of open renewals, late and repeated offers, and the deletion of a season.

use std::sync::Arc;

use api_app::auth::orders::booking_of_token;
use rowlock_client::CLUSTER;
use rowlock_client::combined::OrderShare;
use rowlock_client::seasons::SeasonAmendment;
use rowlock_client::types::{BookingId, RequestKey};
use serde_json::{Value, json};

use super::renewals::pay;
use crate::crash_points::CrashPoint;
use crate::harness::{Server, cash};
use crate::support::seasons::{DAY_MS, Season, dates, in_days, renewal_tokens, subscriber};

pub(super) fn seat(number: u32) -> Value {
    json!({"section": "BALCONY", "row": "A", "seatNumber": number.to_string()})
}

/// Offers Ann these seats, and returns her token and the path of her booking.
pub(super) async fn offer_to_ann(season: &Season<'_>, seats: &[u32]) -> (String, String) {
    check!(season.offer(&json!([subscriber("ann", seats)])).await => .kept == 1);
    let token = renewal_tokens(season.server, "ann").await.remove(0);
    let path = format!("/bookings/{}", booking_of_token(&token).unwrap());
    (token, path)
}

#[tokio::test]
async fn subscriber_renews_one_other_seat_with_the_same_link() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season, &[1, 2]).await;

    for change in [
        json!({"places": [seat(1), seat(2), seat(3)]}),
        json!({"prices": {"Balcony": 1, "Floor": 1}}),
        json!({"renewUntil": in_days(server, 20)}),
        json!({"substitutes": []}),
    ] {
        http!(server, bearer(token) PATCH "{path}/renewal" with change => 403 "not-allowed");
    }
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(3)]} => 200, .totalMinor == 10_000);
    check!(season.offer(&json!([subscriber("ann", &[1, 2])])).await => .kept == 0, .repeated == 1);

    check!(pay(server, &token, 100.0).await => 200);
    assert_eq!(season.states().await, ["BBSAA"; 3]);
    http!(server, bearer(token) GET "{path}/season" => .cards len 1);
    http!(server, "organiser" PATCH "{path}/renewal" {"places": [seat(1)]} => 409 "booking-state-conflict");
}

async fn take_first_seat_of_last_date(season: &Season<'_>) {
    let (server, event) = (season.server, &season.events[2]);
    let seats = server.seats(event).await;
    http!(server, "dee" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
}

#[tokio::test]
async fn seat_that_is_taken_on_one_date_changes_nothing() {
    let server = &Server::new();
    let season = Season::open(server).await;
    take_first_seat_of_last_date(&season).await;
    let (token, path) = offer_to_ann(&season, &[2]).await;
    let before = season.states().await;

    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(1)]} => 409 "seat-taken");
    assert_eq!(season.states().await, before);
    check!(pay(server, &token, 100.0).await => 200);
}

/// Stops one of the commands that hold or amend a date, after `passing` others.
pub(super) fn stop_after(server: &Server, passing: u32) -> Arc<CrashPoint> {
    let gate = CrashPoint::new(passing);
    *server.cluster.faults.before_season_hold.lock().unwrap() = Some(Arc::clone(&gate));
    gate
}

#[tokio::test]
async fn new_seat_is_reserved_on_all_dates_before_the_first_changes() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season, &[2]).await;
    let last = &season.events[2];
    let seats = server.seats(last).await;
    http!(server, "organiser" POST "/events/{last}/free-seats" {"seatIds": [seats[0]]} => success);

    let gate = stop_after(server, 0);
    let change = async {
        http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(1)]} => 200);
    };
    let rival = async {
        gate.stopped().await;
        http!(server, "dee" POST "/bookings" {"eventId": last, "seatIds": [seats[0]]} => 409);
        gate.open();
    };
    tokio::join!(Box::pin(change), Box::pin(rival));

    check!(pay(server, &token, 100.0).await => 200);
    assert_eq!(season.states().await, ["SBAAA"; 3]);
}

#[tokio::test]
async fn overlapping_changes_take_effect_one_after_the_other() {
    let server = &Server::new();
    let season = Season::of_dates(server, 2).await;
    let (token, path) = offer_to_ann(&season, &[1]).await;

    let seats = async {
        http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(2)]} => 200);
    };
    let price = async {
        http!(server, "organiser" PATCH "{path}/renewal" {"prices": {"Balcony": 50, "Floor": 300}} => 200);
    };
    tokio::join!(Box::pin(seats), Box::pin(price));

    assert_eq!(season.states().await, ["BRAAA"; 2]);
    check!(pay(server, &token, 50.0).await => 200);
}

#[tokio::test]
async fn p4_late_repeat_of_a_change_leaves_a_later_one() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (_, path) = offer_to_ann(&season, &[1]).await;

    for (name, number) in [("k1", 2), ("k2", 3), ("k1", 2)] {
        http!(server, "organiser" PATCH "{path}/renewal" key name {"places": [seat(number)]} => 200);
    }
    assert_eq!(season.states().await, ["BARAA"; 3]);
}

#[tokio::test]
async fn program_cannot_pay_a_renewal_whose_dates_differ() {
    use rowlock_client::combined::OrderShare;

    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, _) = offer_to_ann(&season, &[1]).await;
    let (client, lead) = (&server.cluster, booking_of_token(&token).unwrap());

    let mut shares = Vec::new();
    for id in [lead].into_iter().chain(link_differing_dates(&season, lead).await) {
        shares.push(OrderShare::new(id, client.booking_now(id).await.total));
    }
    let begun = client.begin_order(lead, &shares, CLUSTER, RequestKey(9)).await.unwrap().value;
    let refused = client.join_parts(begun.as_lead().unwrap()).await.unwrap_err();

    assert_eq!(refused.error.code(), Some(rowlock_proto::ErrorCode::BookingStateConflict));
    for share in shares {
        let state = client.booking_now(share.booking).await.state;
        assert_eq!(state, rowlock_client::types::BookingState::Held);
    }
}

/// Sends two commands of overlapping changes, as an earlier release could: one moves the lead from the first seat to the third, and the other links it
/// to parts that still have the first. Returns the parts.
async fn link_differing_dates(season: &Season<'_>, lead: BookingId) -> Vec<BookingId> {
    let app = &season.server.app;
    let stored = api_app::seasons::Season::read(app, &season.id).await.unwrap().value;
    let before = app.inventory.order(lead).await.unwrap().value;
    let parts = before.ledger.season.as_deref().unwrap().parts.clone();

    let mut amendment = SeasonAmendment::default();
    (amendment.seen_seats, amendment.seats, amendment.held_seats) = (vec![0], vec![2], vec![2]);
    amendment.prices = stored.shares(stored.next());
    app.inventory.amend_season_hold(lead, amendment, CLUSTER, RequestKey(7)).await.unwrap();
    app.inventory
        .link_season(lead, parts.clone(), Vec::new(), CLUSTER, RequestKey(8))
        .await
        .unwrap();
    parts
}

#[tokio::test]
async fn p11_payment_during_overlapping_changes_is_refused_and_then_buys_one_seat() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, _) = offer_to_ann(&season, &[1]).await;

    // The payment stops after it has read the renewal, and before it begins.
    let gate = CrashPoint::new(0);
    *server.cluster.faults.before_order_change.lock().unwrap() = Some(Arc::clone(&gate));
    let payment = async {
        check!(pay(server, &token, 100.0).await => 409 "booking-state-conflict");
    };
    let changes = async {
        gate.stopped().await;
        link_differing_dates(&season, booking_of_token(&token).unwrap()).await;
        gate.open();
    };
    tokio::join!(Box::pin(payment), Box::pin(changes));
    assert_eq!(season.states().await, ["BARAA", "RAAAA", "RAAAA"]);

    check!(pay(server, &token, 100.0).await => 200);
    assert_eq!(season.states().await, ["BASAA"; 3]);
}

#[tokio::test]
async fn p11_desk_does_not_finish_a_prepared_payment_whose_dates_differ() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season, &[1]).await;
    let (inventory, lead) = (&server.app.inventory, booking_of_token(&token).unwrap());
    let parts = link_differing_dates(&season, lead).await;

    // A program that does not compare the dates crashes once all have joined its payment.
    let mut shares = Vec::new();
    for id in [lead].into_iter().chain(parts) {
        shares.push(OrderShare::new(id, inventory.order(id).await.unwrap().value.total));
    }
    let begun = inventory.begin_order(lead, &shares, CLUSTER, RequestKey(9)).await.unwrap().value;
    let attempt = begun.as_lead().unwrap().attempt;
    for part in &shares[1..] {
        let join =
            inventory.join_order(part.booking, lead, attempt, part.amount, CLUSTER, RequestKey(10));
        join.await.unwrap();
    }
    inventory.prepare_order(lead, attempt, CLUSTER, RequestKey(11)).await.unwrap();

    http!(server, "organiser" POST "{path}/confirm-direct" with cash(100) => 409 "booking-state-conflict");
    http!(server, "organiser" POST "{path}/confirm-direct" with cash(100) => success);
    assert_eq!(season.states().await, ["BASAA"; 3]);
}

#[tokio::test]
async fn subscriber_takes_no_other_seat_while_the_sale_is_paused() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    let (token, path) = offer_to_ann(&season, &[1, 2]).await;
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"paused": true} => 200);

    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(3)]} => .code == "sale-paused");
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(2)]} => 200);
    http!(server, "organiser" PATCH "{path}/renewal" {"places": [seat(3)]} => 200);
}

#[tokio::test]
async fn subscriber_takes_no_standing_place_while_the_sale_is_paused() {
    let server = &Server::new();
    let venue = http!(server, "organiser" POST "/venues" with api_testing::bodies::venue_with_floor() => 201).id();
    let season = Season::of(server, dates(server, &venue, 2).await, json!({})).await;
    let (token, path) = offer_to_ann(&season, &[2, 3]).await;
    let pit = json!({"section": "Pit"});
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(2), pit]} => 200);
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"paused": true} => 200);

    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [pit, pit]} => 409 "sale-paused");
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [pit]} => 200);
}

#[tokio::test]
async fn change_with_a_repeated_seat_or_too_many_places_is_refused() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season, &[1, 2]).await;

    let mut too_many = vec![seat(1); 101];
    too_many.push(seat(2));
    for places in [vec![seat(1), seat(1)], too_many] {
        http!(server, bearer(token) PATCH "{path}/renewal" {"places": places} => 422 "invalid", .field == "places");
    }
    assert_eq!(season.states().await, ["RRAAA"; 3]);
}

#[tokio::test]
async fn offer_that_repeats_a_seat_holds_all_seats_that_it_names() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let mut seats = vec![1; 101];
    seats.push(2);

    offer_to_ann(&season, &seats).await;
    assert_eq!(season.states().await, ["RRAAA"; 3]);
}

#[tokio::test]
async fn p4_retry_of_a_season_deletion_succeeds() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_ann(&season, &[1]).await;
    let path = format!("/seasons/{}", season.id);

    for _ in 0..2 {
        http!(server, "organiser" DELETE "{path}" key "k1" => 204);
    }
    http!(server, "organiser" DELETE "{path}" key "k2" => 404 "season-not-found");
}

#[tokio::test]
async fn change_that_stopped_after_the_lead_is_finished_by_the_payment() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, _) = offer_to_ann(&season, &[1, 2]).await;
    let stored = api_app::seasons::Season::read(&server.app, &season.id).await.unwrap().value;

    let mut amendment = SeasonAmendment::default();
    (amendment.seen_seats, amendment.seats, amendment.held_seats) = (vec![0, 1], vec![2], vec![2]);
    amendment.prices = stored.shares(stored.next());
    let lead = booking_of_token(&token).unwrap();
    server.app.inventory.amend_season_hold(lead, amendment, CLUSTER, RequestKey(7)).await.unwrap();
    assert_eq!(season.states().await, ["BBRAA", "RRAAA", "RRAAA"]);

    check!(pay(server, &token, 200.0).await => .code == "amount-mismatch");
    check!(pay(server, &token, 100.0).await => 200);
    assert_eq!(season.states().await, ["BBSAA"; 3]);
}

#[tokio::test]
async fn substitute_for_a_blocked_seat_gives_a_normal_season_ticket() {
    for date in [0, 1] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let event = &season.events[date];
        let seats = &server.seats(event).await[..1];
        http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": seats, "reason": "sound desk"} => success);

        let substitutes = json!([{"eventId": event, "seat": seat(1), "substitute": seat(3)}]);
        http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
            {"renewUntil": in_days(server, 10), "subscribers": [subscriber("ann", &[1, 2])], "substitutes": substitutes}
            => .kept == 1);
        let token = renewal_tokens(server, "ann").await.remove(0);
        check!(pay(server, &token, 200.0).await => 200);

        let mut owed = ["SSAAA"; 3];
        owed[date] = "BSSAA";
        assert_eq!(season.states().await, owed);
        http!(server, bearer(token) GET ("/bookings/{}/season", booking_of_token(&token).unwrap()) => .cards len 2);
        http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
            => .subscribers[0].places == json!([seat(1), seat(2)]));
    }
}

#[tokio::test]
async fn staff_read_the_terms_of_a_renewal_and_remove_its_substitute() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (_, path) = offer_to_ann(&season, &[1]).await;
    let substitutes =
        json!([{"eventId": season.events[0], "seat": seat(1), "substitute": seat(3)}]);
    http!(server, "organiser" PATCH "{path}/renewal"
        {"substitutes": substitutes, "prices": {"Balcony": 50, "Floor": 300}} => 200);

    http!(server, "organiser" GET "{path}/renewal" => 200, .places[0].seatNumber == "1",
        .substitutes[0].substitute.seatNumber == "3", .pricesMinor.Balcony == 5_000, .hasOwnPrices == true);

    http!(server, "organiser" PATCH "{path}/renewal" {"substitutes": []} => 200, .totalMinor == 5_000);
    http!(server, "organiser" GET "{path}/renewal" => 200, .substitutes len 0);
}

#[tokio::test]
async fn corrected_prices_reach_open_renewals_but_an_own_price_stays() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (ann, path) = offer_to_ann(&season, &[1]).await;
    season.offer(&json!([subscriber("bo", &[2])])).await;
    let bo = renewal_tokens(server, "bo").await.remove(0);

    http!(server, "organiser" PATCH "{path}/renewal" {"prices": {"Balcony": 50, "Floor": 300}} => .totalMinor == 5_000);
    http!(server, "organiser" PATCH ("/seasons/{}", season.id)
        {"prices": {"Balcony": 80, "Floor": 300}, "repriceRenewals": true} => 200);

    // Unlike the season ticket, a single booking is shown as it is stored.
    http!(server, "organiser" GET ("/bookings/{}", booking_of_token(&bo).unwrap()) => .totalMinor == 2_667);
    check!(pay(server, &ann, 50.0).await => 200);
    check!(pay(server, &bo, 80.0).await => 200);
}

#[tokio::test]
async fn p5_extended_deadlines_hold_on_all_dates_and_the_season_shows_the_latest() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (ann, path) = offer_to_ann(&season, &[1]).await;
    season.offer(&json!([subscriber("bo", &[2])])).await;
    let (later, latest) = (in_days(server, 12), in_days(server, 14));

    http!(server, "organiser" PATCH "{path}/renewal" {"renewUntil": in_days(server, 9)} => 422 "invalid");
    http!(server, "organiser" PATCH "{path}/renewal" {"renewUntil": latest} => .expiresAt == latest);
    http!(server, "organiser" PATCH ("/seasons/{}/renewals", season.id) {"renewUntil": later} => .extended == 2);
    http!(server, "organiser" GET ("/seasons/{}", season.id) => .renewUntil == latest);

    server.cluster.advance(11 * DAY_MS);
    assert_eq!(season.states().await, ["RRAAA"; 3]);
    server.cluster.advance(2 * DAY_MS);
    check!(pay(server, &ann, 100.0).await => 200);
    assert_eq!(season.states().await, ["SAAAA"; 3]);
}

#[tokio::test]
async fn lapsed_and_forgotten_subscribers_get_a_late_offer() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (old, _) = offer_to_ann(&season, &[1]).await;
    server.cluster.advance(10 * DAY_MS + 60_000);

    let (path, until) = (format!("/seasons/{}/renewals", season.id), in_days(server, 2));
    let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);
    http!(server, "organiser" POST path {"renewUntil": until, "subscribers": list, "late": true}
        => .kept == 1, .refused[0].code == "booking-expired");
    for kept in [1, 0] {
        http!(server, "organiser" POST path {"renewUntil": until, "subscribers": list, "late": true, "again": true}
            => .kept == kept, .refused len 0);
    }
    let new = renewal_tokens(server, "ann").await.into_iter().find(|it| *it != old).unwrap();
    check!(pay(server, &new, 100.0).await => 200);
}

#[tokio::test]
async fn second_offer_with_the_stored_reference_is_recognised_by_the_list() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let mut ann = subscriber("ann", &[1]);
    ann["reference"] = json!("c-17");
    let list = json!([ann]);
    check!(season.offer(&list).await => .kept == 1);
    let token = renewal_tokens(server, "ann").await.remove(0);
    let path = format!("/bookings/{}", booking_of_token(&token).unwrap());
    http!(server, bearer(token) DELETE "{path}/season" => 204);

    let declined = http!(server, "organiser" GET "{path}/renewal" => .reference == "c-17");
    let mut again = subscriber("ann", &[1]);
    again["reference"] = json!(declined.text_at("/reference"));
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [again], "again": true} => .kept == 1);

    check!(season.offer(&list).await => .kept == 0, .repeated == 1, .refused len 0);
}

#[tokio::test]
async fn season_is_deleted_with_its_offers_unless_one_is_sold() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    offer_to_ann(&season, &[1]).await;
    http!(server, "organiser" DELETE ("/seasons/{}", season.id) => 204);
    http!(server, "organiser" GET ("/seasons/{}", season.id) => 404 "season-not-found");
    assert_eq!(season.states().await, ["AAAAA"; 3]);

    let sold = Season::open(server).await;
    sold.buy("bob", &[0]).await;
    http!(server, "organiser" DELETE ("/seasons/{}", sold.id) => 409 "booking-state-conflict");
    http!(server, "organiser" GET ("/seasons/{}", sold.id) => .status == "ON_SALE");
}
