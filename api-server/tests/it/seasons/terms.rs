//! The season's terms, a single subscriber's, and the changes that must keep the two apart.

use std::collections::HashSet;

use api_app::auth::orders::booking_of_token;
use api_app::orders::personal_data;
use rowlock_client::CLUSTER;
use rowlock_client::types::{EventId, RequestKey};
use serde_json::{Value, json};

use super::concessions::season_with_concession;
use super::renewal_holders::texts_after_upkeep;
use super::renewals::pay;
use crate::harness::{Reply, Server};
use crate::support::seasons::{DAY_MS, Season, body, dates, in_days, renewal_tokens, subscriber};

/// Offers one renewal for ten days, and returns its token and the path of its booking.
async fn offer(season: &Season<'_>, subscriber: Value) -> (String, String) {
    check!(season.offer(&json!([subscriber])).await => .kept == 1);
    let name = subscriber["name"].as_str().unwrap();
    let token = renewal_tokens(season.server, name).await.pop().unwrap();
    let path = format!("/bookings/{}", booking_of_token(&token).unwrap());
    (token, path)
}

fn reduced(name: &str, seat: u32) -> Value {
    let mut reduced = subscriber(name, &[seat]);
    reduced["places"][0]["ticketType"] = json!("Reduced");
    reduced
}

async fn hold_single(season: &Season<'_>, date: usize, seat: usize) -> Reply {
    let (server, event) = (season.server, &season.events[date]);
    let seats = server.seats(event).await;
    http!(server, "cy" POST "/bookings" {"eventId": event, "seatIds": [seats[seat]]})
}

#[tokio::test]
async fn more_time_for_single_subscribers_holds_only_their_seats() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let path = format!("/seasons/{}", season.id);
    offer(&season, subscriber("ann", &[1])).await;
    let deadline = http!(server, "organiser" GET "{path}").text_at("/renewUntil").to_owned();
    let (bo, renewal) = offer(&season, subscriber("bo", &[2])).await;

    http!(server, "organiser" PATCH "{renewal}/renewal" {"renewUntil": in_days(server, 20)} => 200);
    http!(server, "organiser" POST "{path}/renewals"
        {"renewUntil": in_days(server, 25), "subscribers": [subscriber("di", &[3])], "ownDeadline": true} => .kept == 1);
    http!(server, "organiser" GET "{path}" => .keepUntil == deadline);
    let di = renewal_tokens(server, "di").await.remove(0);

    server.cluster.advance(11 * DAY_MS);
    check!(hold_single(&season, 1, 0).await => 201);
    check!(hold_single(&season, 1, 1).await => 409 "seat-taken");
    for token in [bo, di] {
        check!(pay(server, &token, 100.0).await => 200);
    }

    // No renewal is open, so their deadlines forbid nothing.
    http!(server, "organiser" PATCH "{path}" {"prices": {"Balcony": 90, "Floor": 300}} => 200);
    http!(server, "organiser" POST ("/events/{}/end", season.events[2]) => success);
    texts_after_upkeep(&season, "").await;
    server.cluster.advance(60_000);
    http!(server, "organiser" GET "{path}" => .renewUntil == null);
}

#[tokio::test]
async fn mistyped_deadline_is_taken_back_and_the_open_renewal_keeps_its_seat() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let path = format!("/seasons/{}", season.id);
    http!(server, "organiser" POST "{path}/renewals"
        {"renewUntil": in_days(server, 25), "subscribers": [subscriber("ann", &[1])]} => .kept == 1);
    let mistyped = booking_of_token(&renewal_tokens(server, "ann").await[0]).unwrap();
    http!(server, "organiser" DELETE "/bookings/{mistyped}/season" => 204);
    let deadline = in_days(server, 10);
    http!(server, "organiser" POST "{path}/renewals"
        {"renewUntil": deadline, "subscribers": [subscriber("bo", &[2])]} => .kept == 1);
    let bo = renewal_tokens(server, "bo").await.remove(0);

    http!(server, "organiser" PATCH "{path}" {"keepUntil": in_days(server, 0)} => 200, .renewUntil == deadline);
    check!(hold_single(&season, 2, 0).await => 201);
    check!(hold_single(&season, 2, 1).await => 409 "seat-taken");
    check!(pay(server, &bo, 100.0).await => 200);
}

#[tokio::test]
async fn own_seat_with_a_substitute_is_kept_where_it_is_free() {
    let server = &Server::new();
    let season = Season::open(server).await;
    check!(hold_single(&season, 0, 0).await => 201);
    let seat = |number: u32| subscriber("ann", &[number])["places"][0].take();
    let substitutes =
        json!([{"eventId": season.events[0], "seat": seat(1), "substitute": seat(3)}]);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("ann", &[1])], "substitutes": substitutes}
        => .kept == 1);

    let lead = booking_of_token(&renewal_tokens(server, "ann").await[0]).unwrap();
    http!(server, "organiser" DELETE "/bookings/{lead}/season" => 204);
    assert_eq!(season.states().await, ["RAAAA", "BAAAA", "BAAAA"]);
}

#[tokio::test]
async fn date_keeps_the_concessions_of_its_season() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let set = async |names: &[&str]| {
        let types = Vec::from_iter(names.iter().map(|name| json!({"name": name})));
        http!(server, "organiser" PUT ("/events/{}/ticket-types", season.events[1]) {"ticketTypes": types})
    };
    for names in [&["Adult", "Student"][..], &["Reduced", "Adult"], &[]] {
        check!(set(names).await => 409 "season-indivisible");
    }
    check!(set(&["Full", "Child", "Reduced"]).await => 200);

    offer(&season, subscriber("ann", &[1])).await;

    // No open renewal has the concession.
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"concessions": {}} => 200);
    check!(set(&["Adult"]).await => 200);
}

#[tokio::test]
async fn renewal_keeps_its_seats_and_is_paid_after_a_date_goes_to_an_own_shop() {
    for date in [0, 1] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let (token, _) = offer(&season, subscriber("ann", &[1])).await;
        let event = &season.events[date];
        let seats = server.seats(event).await;

        http!(server, "organiser" PATCH "/events/{event}" {"soldBy": "api"} => 200, .soldBy == "api");
        http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": [seats[0]]} => 409 "seat-taken");
        check!(pay(server, &token, 100.0).await => 200);
        assert_eq!(season.states().await, ["SAAAA"; 3]);
    }
}

#[tokio::test]
async fn own_shop_is_copied_to_dates_with_open_renewals() {
    let server = &Server::new();
    let first = dates(server, &server.venue().await, 1).await.remove(0);
    let added = http!(server, "organiser" POST "/events/{first}/dates"
        {"dates": [in_days(server, 37), in_days(server, 44)], "publish": true} => 200);
    let season = Season::of(server, added.texts("/dates/*/eventId"), json!({})).await;
    let (token, _) = offer(&season, subscriber("ann", &[1])).await;

    http!(server, "organiser" PATCH "/events/{first}" {"soldBy": "api"} => 200);
    http!(server, "organiser" POST "/events/{first}/dates/apply" {"parts": ["details"]} => .failed == 0);
    check!(hold_single(&season, 1, 1).await => 403 "not-allowed", .soldBy == "api");
    check!(pay(server, &token, 100.0).await => 200);
}

#[tokio::test]
async fn only_staff_give_a_renewal_other_seats_on_the_date_of_an_own_shop() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, renewal) = offer(&season, subscriber("ann", &[1, 2])).await;
    http!(server, "organiser" PATCH ("/events/{}", season.events[2]) {"soldBy": "api"} => 200);
    let places = |seat: u32| subscriber("ann", &[seat])["places"].take();

    http!(server, bearer(token) PATCH "{renewal}/renewal" {"places": places(3)} => 403 "not-allowed", .soldBy == "api");
    http!(server, bearer(token) PATCH "{renewal}/renewal" {"places": places(1)} => 200);
    http!(server, "organiser" PATCH "{renewal}/renewal" {"places": places(3)} => 200);
    check!(pay(server, &token, 100.0).await => 200);
}

/// Takes "Reduced" off the last date, as a program could before cluster version 5.
async fn remove_reduced(season: &Season<'_>) {
    let client = &season.server.app.inventory;
    let date: EventId = season.events[2].parse().unwrap();
    let (adult, _) = client.terms(date, 0, 0).await.unwrap().value.ticket_types.remove(0);

    let mut record = client.date_seasons(date).await.unwrap().value.remove(0);
    record.concessions.clear();
    let channel = rowlock_client::seasons::SeasonChannel::Unchanged;
    client.put_date_season(date, record, channel, CLUSTER, RequestKey(6)).await.unwrap();
    client.set_ticket_types(date, vec![adult], CLUSTER, RequestKey(7)).await.unwrap();
}

#[tokio::test]
async fn changes_that_a_date_would_refuse_leave_the_renewal_payable() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (token, renewal) = offer(&season, reduced("ann", 1)).await;
    remove_reduced(&season).await;

    let (path, later) = (format!("/seasons/{}", season.id), in_days(server, 12));
    http!(server, "organiser" PATCH "{renewal}/renewal" {"renewUntil": later} => .code == "ticket-type-unknown");
    http!(server, "organiser" PATCH "{path}/renewals" {"renewUntil": later} => .refusedBookingIds len 1);
    http!(server, "organiser" PATCH "{path}" {"prices": {"Balcony": 80, "Floor": 300}, "repriceRenewals": true}
        => .code == "ticket-type-unknown");
    check!(pay(server, &token, 60.0).await => 200);
}

#[tokio::test]
async fn extension_that_a_date_refuses_halfway_leaves_the_renewal_payable() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (token, renewal) = offer(&season, reduced("ann", 1)).await;

    // The second date is extended, and the last is about to be.
    let gate = super::renewal_changes::stop_after(server, 1);
    let extension = async {
        http!(server, "organiser" PATCH "{renewal}/renewal" {"renewUntil": in_days(server, 12)}
            => .code == "ticket-type-unknown");
    };
    let rival = async {
        gate.stopped().await;
        remove_reduced(&season).await;
        gate.open();
    };
    tokio::join!(Box::pin(extension), Box::pin(rival));

    check!(pay(server, &token, 60.0).await => 200);
}

#[tokio::test]
async fn corrected_concession_reaches_its_renewals_and_never_exceeds_the_full_price() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (ann, _) = offer(&season, reduced("ann", 1)).await;
    let (bo, _) = offer(&season, subscriber("bo", &[2])).await;
    let path = format!("/seasons/{}", season.id);
    let cheaper = json!({"Reduced": {"Balcony": 40, "Floor": 150}});

    for change in [
        json!({"concessions": cheaper}),
        json!({"concessions": {}, "repriceRenewals": true}),
        json!({"prices": {"Balcony": 50, "Floor": 300}, "repriceRenewals": true}),
    ] {
        http!(server, "organiser" PATCH "{path}" with change => 422 "invalid", .field == "concessions");
    }
    http!(server, "organiser" PATCH "{path}" {"concessions": cheaper, "repriceRenewals": true} => 200);

    let emails = texts_after_upkeep(&season, "Your renewal has changed").await;
    assert_eq!(emails.len(), 1);
    assert!(emails[0].contains("$40.00"), "{}", emails[0]);
    check!(pay(server, &ann, 40.0).await => 200);
    check!(pay(server, &bo, 100.0).await => 200);
}

#[tokio::test]
async fn deleted_season_is_created_again_and_offers_the_same_list() {
    let server = &Server::new();
    let mut season = Season::kept(server).await;
    let events = season.events.clone();
    let kept = json!({"keepUntil": in_days(server, 20), "keepSections": ["BALCONY"]});

    for dates in [&events[..2], &events[..], &events[1..]] {
        check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
        http!(server, "organiser" DELETE ("/seasons/{}", season.id) => 204);
        season = Season::of(server, dates.to_vec(), kept.clone()).await;
        assert_eq!(season.states().await, vec!["BBBAA"; dates.len()]);
    }
    http!(server, "organiser" POST "/seasons" with body(&events[1..]) => 409 "already-exists");
    http!(server, "organiser" POST "/seasons" with body(&events) => 422 "invalid");
}

#[tokio::test]
async fn name_whose_kept_seats_went_on_sale_is_used_again_without_keeping_any() {
    let server = &Server::new();
    let old = Season::kept(server).await;
    server.cluster.advance(21 * DAY_MS);
    check!(hold_single(&old, 0, 0).await => 201);
    http!(server, "organiser" DELETE ("/seasons/{}", old.id) => 204);

    http!(server, "organiser" POST "/seasons" {..body(&old.events), "keepUntil": in_days(server, 2)}
        => 422 "invalid", .field == "keepUntil");
    let new = Season::of(server, old.events.clone(), json!({})).await;
    new.buy("bob", &[1]).await;
}

#[tokio::test]
async fn reference_is_exported_and_erased_with_the_buyer() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let mut renewals = Vec::new();
    for (name, seat, reference) in [("ann", 1, "customer 17"), ("bo", 2, "customer 18")] {
        let mut listed = subscriber(name, &[seat]);
        listed["reference"] = json!(reference);
        renewals.push(offer(&season, listed).await);
    }
    let [(ann, path), (bo, _)] = &renewals[..] else { panic!("two were offered") };

    http!(server, bearer(ann) GET "/users/me/export" => .bookings[0].subscriberReference == "customer 17");
    http!(server, "organiser" DELETE "{path}/buyer" => success);
    http!(server, "organiser" GET "{path}/renewal" => 200, lacks "customer 17");

    check!(pay(server, bo, 100.0).await => 200);
    let app = &server.app;
    let lead = booking_of_token(bo).unwrap();
    let has_reference = async || {
        let stored = app.inventory.subscription(lead).await.unwrap().value;
        !stored.unwrap().reference.is_empty()
    };
    assert!(has_reference().await);
    personal_data::expire(app, u64::MAX, &mut HashSet::new()).await.unwrap();
    assert!(!has_reference().await);
}

fn place(number: u32, ticket_type: &str) -> Value {
    json!({"section": "BALCONY", "row": "A", "seatNumber": number.to_string(), "ticketType": ticket_type})
}

/// Offers Ann the first seat as "Adult" and the second as "Reduced", for 160.00.
async fn offer_adult_and_reduced(season: &Season<'_>) -> (String, String) {
    let places = [place(1, ""), place(2, "Reduced")];
    offer(season, json!({"name": "ann", "email": "ann@example.org", "places": places})).await
}

#[tokio::test]
async fn first_ticket_type_gives_a_renewal_the_full_price() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let places = [place(1, "Adult"), place(2, "Reduced")];
    let (token, path) =
        offer(&season, json!({"name": "ann", "email": "ann@example.org", "places": places})).await;

    http!(server, "organiser" PATCH "{path}/renewal" {"places": [place(1, ""), place(2, "")]} => 200, .totalMinor == 16_000);
    http!(server, "organiser" PATCH "{path}/renewal" {"places": [place(1, ""), place(2, "Adult")]} => 200, .totalMinor == 20_000);
    check!(pay(server, &token, 200.0).await => 200);
}

#[tokio::test]
async fn new_seat_without_a_type_gets_the_concession_that_staff_give_up() {
    for (kept, new, total) in [
        ("", "", 16_000),
        ("Adult", "", 16_000),
        ("Reduced", "", 16_000),
        ("Adult", "Adult", 20_000),
    ] {
        let server = &Server::new();
        let season = season_with_concession(server).await;
        let (_, path) = offer_adult_and_reduced(&season).await;

        http!(server, "organiser" PATCH "{path}/renewal" {"places": [place(1, kept), place(3, new)]}
            => 200, .totalMinor == total);
    }
}

#[tokio::test]
async fn renewal_with_its_own_price_keeps_its_total_when_the_season_is_repriced() {
    // The second price equals the season's.
    for (own_price, total) in [(80, 140.0), (100, 160.0)] {
        let server = &Server::new();
        let season = season_with_concession(server).await;
        let (token, path) = offer_adult_and_reduced(&season).await;
        http!(server, "organiser" PATCH "{path}/renewal" {"prices": {"Balcony": own_price, "Floor": 300}} => 200);

        http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"prices": {"Balcony": 150, "Floor": 300},
            "concessions": {"Reduced": {"Balcony": 90, "Floor": 150}}, "repriceRenewals": true} => 200);
        http!(server, "organiser" GET "{path}/renewal" => .hasOwnPrices == true);
        check!(pay(server, &token, total).await => 200);
    }
}

#[tokio::test]
async fn empty_prices_return_a_renewal_to_those_of_the_season() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (_, path) = offer_adult_and_reduced(&season).await;

    http!(server, "organiser" PATCH "{path}/renewal" {"prices": {"Balcony": 50, "Floor": 300}} => 200, .totalMinor == 10_000);
    http!(server, "organiser" PATCH "{path}/renewal" {"prices": {}} => 200, .totalMinor == 16_000);
    http!(server, "organiser" GET "{path}/renewal" => .hasOwnPrices == false);
}

#[tokio::test]
async fn second_offer_with_a_removed_concession_is_refused() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (_, path) = offer(&season, reduced("ann", 1)).await;
    http!(server, "organiser" DELETE "{path}/season" => 204);
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"concessions": {}} => 200);

    http!(server, "organiser" GET "{path}/renewal" => .places[0].ticketType == "Reduced");
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [reduced("ann", 1)], "again": true}
        => .kept == 0, .refused[0].code == "ticket-type-unknown");
}

#[tokio::test]
async fn type_of_an_open_renewal_with_the_full_price_cannot_become_a_concession() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (token, _) = offer(&season, subscriber("ann", &[1])).await;
    let types =
        json!({"ticketTypes": [{"name": "Standard"}, {"name": "Adult"}, {"name": "Reduced"}]});
    for event in &season.events {
        server.set(event, "ticket-types", types.clone()).await;
    }

    let concessions =
        json!({"Adult": {"Balcony": 90, "Floor": 200}, "Reduced": {"Balcony": 60, "Floor": 150}});
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"concessions": concessions} => 422 "invalid");
    check!(pay(server, &token, 100.0).await => 200);
}

#[tokio::test]
async fn subscribers_get_their_emails_after_the_next_date_goes_to_an_own_shop() {
    let server = &Server::new();
    let season = Season::open(server).await;
    http!(server, "organiser" PATCH ("/events/{}", season.events[0]) {"soldBy": "api"} => 200);

    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    assert_eq!(renewal_tokens(server, "ann").await.len(), 1);
    http!(server, "organiser" POST ("/seasons/{}/reminders", season.id) with json!({}) => 202);
    assert_eq!(texts_after_upkeep(&season, "Reminder").await.len(), 1);
}
