//! A list that names somebody who already has another renewal or season ticket.

use api_app::auth::orders::booking_of_token;
use serde_json::{Value, json};

use crate::harness::{Server, cash};
use crate::support::seasons::{DAY_MS, Season, dates, in_days, renewal_tokens, subscriber};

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
async fn check_refuses_a_subscriber_who_has_paid_under_a_corrected_address() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let renewal = offer_first_seat(&season, "typo").await;
    let places = subscriber("ann", &[2])["places"].take();
    http!(server, "organiser" PUT "{renewal}/buyer" {"email": "ann@example.org"} => success);
    http!(server, "organiser" PATCH "{renewal}/renewal" {"places": places} => 200);
    http!(server, "organiser" POST "{renewal}/confirm-direct" with cash(100) => 200);

    http!(server, "organiser" POST ("/seasons/{}/renewals?dryRun=true", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("bo", &[3]), subscriber("ann", &[1])]}
        => .kept == 1, .refused len 1, .refused[0].index == 1, .refused[0].code == "already-exists");
}

fn numbered(reference: &str, name: &str, seats: &[u32]) -> Value {
    let mut entry = subscriber(name, seats);
    entry["reference"] = json!(reference);
    entry
}

#[tokio::test]
async fn corrected_row_gets_no_second_offer_and_names_the_first() {
    let corrections = [
        (numbered("K7", "typo", &[1]), numbered("K7", "ann", &[2])),
        (numbered("K7", "typo", &[1]), numbered("K7", "ann", &[1])),
        (numbered("K7", "ann", &[1]), numbered("K8", "ann", &[1])),
        (numbered("K7", "ann", &[1]), subscriber("ann", &[2])),
        (subscriber("ann", &[1]), subscriber("ann", &[2])),
    ];
    for (offered, corrected) in corrections {
        let server = &Server::new();
        let season = Season::open(server).await;
        let renewal = offer_again(&season, &offered).await;

        for (is_paid, states) in [(false, "RAAAA"), (true, "SAAAA")] {
            if is_paid {
                http!(server, "organiser" POST "{renewal}/confirm-direct" with cash(100) => 200);
            }
            let answer = check!(season.offer(&json!([corrected])).await
                => .kept == 0, .refused[0].code == "already-exists", has "change the seats or the buyer");
            assert_eq!(format!("/bookings/{}", answer.text_at("/refused/0/bookingId")), renewal);
            assert_eq!(season.states().await, [states; 3]);
        }
    }
}

#[tokio::test]
async fn reference_is_recognised_after_the_first_date_was_cancelled() {
    for is_paid in [false, true] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let renewal = offer_again(&season, &numbered("K7", "typo", &[1])).await;
        if is_paid {
            http!(server, "organiser" POST "{renewal}/confirm-direct" with cash(100) => 200);
        }
        season.cancel(0).await;

        // The open renewal waits for its move at first, and has moved at the second offer.
        for _ in 0..2 {
            check!(season.offer(&json!([numbered("K7", "ann", &[2])])).await
                => .kept == 0, .refused[0].code == "already-exists");
            Box::pin(server.recover()).await;
        }
    }
}

#[tokio::test]
async fn corrected_row_is_offered_once_its_renewal_is_withdrawn() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_and_withdraw(&season, &numbered("K7", "typo", &[1])).await;

    check!(season.offer(&json!([numbered("K7", "ann", &[2])])).await => .kept == 1);
}

#[tokio::test]
async fn corrected_lists_that_arrive_together_cause_one_offer() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let lists = [json!([numbered("K7", "typo", &[1])]), json!([numbered("K7", "ann", &[2])])];

    let (one, other) = tokio::join!(season.offer(&lists[0]), season.offer(&lists[1]));
    assert_eq!(one.list("/refused").len() + other.list("/refused").len(), 1);
    assert_eq!(season.states().await[0].matches('R').count(), 1);
}

#[tokio::test]
async fn standing_place_is_not_offered_again_under_another_reference() {
    let server = &Server::new();
    let venue = http!(server, "organiser" POST "/venues" with api_testing::bodies::venue_with_floor() => 201).id();
    let season = Season::of(server, dates(server, &venue, 2).await, json!({})).await;
    let row = |reference: &str| json!({"reference": reference, "email": "ann@example.org", "places": [{"section": "Pit"}]});

    check!(season.offer(&json!([row("K7")])).await => .kept == 1);
    check!(season.offer(&json!([row("K8")])).await => .kept == 0, .refused[0].code == "already-exists");
    check!(season.offer(&json!([row("K8"), row("K7")])).await => .kept == 1, .repeated == 1);
}

#[tokio::test]
async fn table_that_was_offered_without_its_customer_numbers_counts_as_offered() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_and_withdraw(&season, &subscriber("bo", &[2])).await;
    let renewal = offer_again(&season, &subscriber("ann", &[1])).await;
    http!(server, "organiser" DELETE "{renewal}/buyer" => success);

    check!(season.offer(&json!([numbered("K7", "ann", &[1]), numbered("K8", "bo", &[2])])).await
        => .kept == 0, .repeated == 1, .refused[0].code == "booking-expired");
}

#[tokio::test]
async fn another_reference_or_name_is_another_subscription() {
    let mut relative = subscriber("ann", &[2]);
    relative["name"] = json!("Ann Junior");

    for further in [numbered("K8", "ann", &[2]), relative] {
        let server = &Server::new();
        let season = Season::open(server).await;
        offer_again(&season, &numbered("K7", "ann", &[1])).await;
        check!(season.offer(&json!([further])).await => .kept == 1, .duplicates len 1);
    }
}

#[tokio::test]
async fn one_of_several_subscriptions_can_be_offered_again_alone() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("office", &[1]), subscriber("office", &[2])]);
    let first = offer_again(&season, &list[0]).await;
    check!(season.offer(&list).await => .kept == 1);
    http!(server, "organiser" DELETE "{first}/season" => 204);

    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [list[0]], "again": true} => .kept == 1);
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
