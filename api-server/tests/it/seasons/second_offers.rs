//! A list that names somebody who already has another renewal or season ticket.

use api_app::auth::orders::booking_of_token;
use serde_json::{Value, json};

use crate::harness::{Server, cash};
use crate::support::seasons::{DAY_MS, Season, in_days, renewal_tokens, subscriber};

/// Returns the path of the renewal.
async fn offer_first_seat(season: &Season<'_>, name: &str) -> String {
    check!(season.offer(&json!([subscriber(name, &[1])])).await => .kept == 1);
    let token = renewal_tokens(season.server, name).await.remove(0);
    format!("/bookings/{}", booking_of_token(&token).unwrap())
}

#[tokio::test]
async fn later_offer_keeps_the_seats_of_the_season_until_its_deadline() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    let path = format!("/seasons/{}", season.id);
    offer_first_seat(&season, "ann").await;

    let deadline = in_days(server, 25);
    http!(server, "organiser" POST "{path}/renewals"
        {"renewUntil": deadline, "subscribers": [subscriber("bo", &[2])]} => .kept == 1);
    http!(server, "organiser" GET "{path}" => .keepUntil == deadline);

    // The first `keepUntil` has passed, and the third seat is still there for a subscriber.
    server.cluster.advance(21 * DAY_MS);
    http!(server, "organiser" POST "{path}/renewals"
        {"renewUntil": in_days(server, 2), "subscribers": [subscriber("cy", &[3])]} => 200, .kept == 1);
    http!(server, "organiser" GET "{path}" => .keepUntil == deadline);
}

#[tokio::test]
async fn own_deadline_sets_keep_until_only_if_the_season_has_none() {
    let server = &Server::new();
    let path = format!("/seasons/{}", Season::open(server).await.id);
    let first = in_days(server, 10);

    for (name, seat, deadline) in [("ann", 1, first.clone()), ("bo", 2, in_days(server, 25))] {
        http!(server, "organiser" POST "{path}/renewals"
            {"renewUntil": deadline, "subscribers": [subscriber(name, &[seat])], "ownDeadline": true} => .kept == 1);
        http!(server, "organiser" GET "{path}" => .keepUntil == first, .renewUntil == deadline);
    }
}

#[tokio::test]
async fn subscriber_who_declined_and_then_bought_gets_no_second_offer() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let renewal = offer_first_seat(&season, "ann").await;
    http!(server, "organiser" DELETE "{renewal}/season" => 204);

    let seats = server.seats(&season.events[0]).await;
    let ticket = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
        {"seatIds": [seats[1]], "buyer": {"email": "ann@example.org"}} => 201);
    server.pay_as(&ticket, ticket.token()).await;

    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("ann", &[1])], "again": true}
        => .kept == 0, .repeated == 1);
    assert_eq!(season.states().await, ["BSAAA"; 3]);
}

#[tokio::test]
async fn list_recognises_an_offer_that_was_made_again_with_changed_seats() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let renewal = offer_first_seat(&season, "ann").await;
    let changed = subscriber("ann", &[2]);
    http!(server, "organiser" PATCH "{renewal}/renewal" {"places": changed["places"]} => 200);
    http!(server, "organiser" DELETE "{renewal}/season" => 204);

    for (entry, kept) in [(changed, 1), (subscriber("ann", &[1]), 0)] {
        http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
            {"renewUntil": in_days(server, 10), "subscribers": [entry], "again": true}
            => .kept == kept, .refused len 0);
    }
}

#[tokio::test]
async fn check_names_a_subscriber_who_has_paid_under_a_corrected_address() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let renewal = offer_first_seat(&season, "typo").await;
    let places = subscriber("ann", &[2])["places"].take();
    http!(server, "organiser" PUT "{renewal}/buyer" {"email": "ann@example.org"} => success);
    http!(server, "organiser" PATCH "{renewal}/renewal" {"places": places} => 200);
    http!(server, "organiser" POST "{renewal}/confirm-direct" with cash(100) => 200);

    http!(server, "organiser" POST ("/seasons/{}/renewals?dryRun=true", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("bo", &[3]), subscriber("ann", &[1])]}
        => .kept == 2, .duplicates len 1, .duplicates[0].index == 1);
}

#[tokio::test]
async fn list_that_gives_one_person_several_renewals_has_no_duplicates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_first_seat(&season, "office").await;

    let list = json!([subscriber("office", &[1]), subscriber("office", &[2])]);
    check!(season.offer(&list).await => .kept == 1, .repeated == 1, lacks "duplicates");
}

#[tokio::test]
async fn extra_seat_does_not_replace_a_lapsed_renewal() {
    // The seat is bought while the offer is open, by a relative, or in place of two.
    for (offered, name, is_early) in
        [(&[1][..], "ann", true), (&[1][..], "Ann Junior", false), (&[1, 2][..], "ann", false)]
    {
        let server = &Server::new();
        let season = Season::open(server).await;
        let list = json!([subscriber("ann", offered)]);
        check!(season.offer(&list).await => .kept == 1);

        server.cluster.advance(if is_early { DAY_MS } else { 11 * DAY_MS });
        let seats = server.seats(&season.events[0]).await;
        let ticket = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
            {"seatIds": [seats[2]], "buyer": {"name": name, "email": "ann@example.org"}} => 201);
        server.pay_as(&ticket, ticket.token()).await;
        server.cluster.advance(10 * DAY_MS);

        http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id)
            => .subscriptions len 2, .subscriptions[0].status == "LAPSED");
        http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
            {"renewUntil": in_days(server, 2), "subscribers": list, "again": true, "late": true}
            => .kept == 1, .duplicates len 1);
    }
}

/// Offers one renewal, also after an earlier one has ended, and returns its path.
async fn offer_again(season: &Season<'_>, entry: &Value) -> String {
    let (server, path) = (season.server, format!("/seasons/{}", season.id));
    http!(server, "organiser" POST "{path}/renewals"
        {"renewUntil": in_days(server, 10), "subscribers": [entry], "again": true} => .kept == 1);
    let open =
        http!(server, "organiser" GET "{path}/subscriptions?status=OPEN" => .subscriptions len 1);
    format!("/bookings/{}", open.text_at("/subscriptions/0/bookingId"))
}

async fn offer_and_withdraw(season: &Season<'_>, entry: &Value) -> String {
    let renewal = offer_again(season, entry).await;
    http!(season.server, "organiser" DELETE "{renewal}/season" => 204);
    renewal
}

#[tokio::test]
async fn erasure_reaches_the_offers_that_a_season_ticket_has_replaced() {
    for email in ["annika@example.org", ""] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let mut entry = subscriber("annika", &[1]);
        (entry["email"], entry["reference"]) = (json!(email), json!("customer 17"));

        let first = offer_and_withdraw(&season, &entry).await;
        let second = offer_and_withdraw(&season, &entry).await;
        let paid = offer_again(&season, &entry).await;
        http!(server, "organiser" POST "{paid}/confirm-direct" with cash(100) => 200);
        http!(server, "organiser" DELETE "{paid}/buyer" => success);

        for ended in [first, second] {
            http!(server, "organiser" GET "{ended}" => 200, lacks "annika");
            http!(server, "organiser" GET "{ended}/renewal" => 200, lacks "customer 17");
        }
        http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id)
            => .subscriptions len 1, .subscriptions[0].status == "PAID", lacks "annika");
    }
}

#[tokio::test]
async fn corrected_subscriber_is_listed_once_and_the_link_of_the_replaced_offer_ends() {
    let server = &Server::new();
    let (season, entry) = (Season::open(server).await, subscriber("typo", &[1]));
    let ended = offer_first_seat(&season, "typo").await;
    let token = renewal_tokens(server, "typo").await.remove(0);
    http!(server, "organiser" DELETE "{ended}/season" => 204);
    let renewal = offer_again(&season, &entry).await;

    http!(server, "organiser" PUT "{renewal}/buyer" {"email": "ann@example.org"} => success);
    http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id)
        => .subscriptions len 1, lacks "typo@");
    http!(server, bearer(token) GET "{ended}" => 401);
}

#[tokio::test]
async fn erasure_reaches_the_offer_in_whose_place_a_season_ticket_was_bought() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let ended = offer_and_withdraw(&season, &subscriber("ann", &[1])).await;
    let seats = server.seats(&season.events[0]).await;

    // Anybody can enter her address for a hold, so only a paid ticket replaces her offer.
    let unpaid = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
        {"seatIds": [seats[2]], "buyer": {"email": "ann@example.org"}} => 201);
    http!(server, "organiser" DELETE "/bookings/{unpaid}/buyer" => success);
    http!(server, "organiser" GET "{ended}" => .buyer.email == "ann@example.org");

    let ticket = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
        {"seatIds": [seats[1]], "buyer": {"email": "ann@example.org"}} => 201);
    server.pay_as(&ticket, ticket.token()).await;
    http!(server, "organiser" DELETE "/bookings/{ticket}/buyer" => success);
    http!(server, "organiser" GET "{ended}" => 200, lacks "ann@example.org");
}

#[tokio::test]
async fn erasure_reaches_the_offer_of_a_deleted_season() {
    let server = &Server::new();
    let (deleted, entry) = (Season::open(server).await, subscriber("ann", &[1]));
    let ended = offer_again(&deleted, &entry).await;
    http!(server, "organiser" DELETE ("/seasons/{}", deleted.id) => 204);

    let season = Season::of(server, deleted.events.clone(), json!({"name": "Mondays"})).await;
    let renewal = offer_again(&season, &entry).await;
    http!(server, "organiser" DELETE "{renewal}/buyer" => success);
    http!(server, "organiser" GET "{ended}" => 200, lacks "ann@example.org");
}

#[tokio::test]
async fn erasure_leaves_an_ended_offer_of_other_seats_under_the_same_address() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let ended = offer_and_withdraw(&season, &subscriber("office", &[1, 2])).await;
    let renewal = offer_again(&season, &subscriber("office", &[3])).await;

    http!(server, "organiser" DELETE "{renewal}/buyer" => success);
    http!(server, "organiser" GET "{ended}" => .buyer.email == "office@example.org");
}
