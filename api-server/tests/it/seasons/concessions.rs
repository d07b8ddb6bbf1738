//! A season's prices for ticket types.

use rowlock_client::CLUSTER;
use rowlock_client::seasons::TypedPrice;
use rowlock_client::types::RequestKey;
use serde_json::json;

use crate::harness::{Reply, Server, cash, visa};
use crate::shop::pages::{Browser, location};
use crate::support::seasons::{Season, body, dates, renewal_tokens};

/// Three dates. A balcony seat costs 100.00, or 60.00 as a concession.
pub(crate) async fn season_with_concession(server: &Server) -> Season<'_> {
    let events = dates(server, &server.venue().await, 3).await;
    let types = json!({"ticketTypes": [{"name": "Adult", "percent": 100},
        {"name": "Reduced", "percent": 50, "condition": "Student card"}]});
    for event in &events {
        server.set(event, "ticket-types", types.clone()).await;
    }
    let prices = json!({"concessions": {"Reduced": {"Balcony": 60, "Floor": 150}}});
    Season::of(server, events, prices).await
}

#[tokio::test]
async fn each_date_has_the_type_and_share_of_each_place() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    check!(season.free().await => .concessions[0].pricesMinor.Balcony == 6_000);

    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[0], seats[1]], "ticketTypes": ["Adult", "Reduced"]}
        => 201, .totalMinor == 16_000, .dates[0].totalMinor == 5_334, .dates[2].totalMinor == 5_333);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(160) => 200);

    http!(server, "organiser" GET ("/bookings/{}", held.text_at("/dates/2/bookingId"))
        => .seats[*].ticketType == ["Adult", "Reduced"]);
    http!(server, "organiser" GET "/bookings/{held}/season" => .cards[1].ticketType == "Reduced");
    http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
        => .subscribers[0].places[1].ticketType == "Reduced");
}

#[tokio::test]
async fn renewal_is_offered_at_the_price_of_its_concession() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let subscriber = |name: &str, seat: &str, ticket_type: &str| {
        json!({"name": name, "email": format!("{name}@example.org"),
            "places": [{"section": "BALCONY", "row": "A", "seatNumber": seat, "ticketType": ticket_type}]})
    };

    let list = json!([subscriber("ann", "1", "Reduced"), subscriber("bo", "2", "Child")]);
    check!(season.offer(&list).await => .kept == 1, .refused[0].code == "ticket-type-unknown");

    assert_eq!(renewal_tokens(server, "ann").await.len(), 1);
    let email = api_testing::mime::Part::parse(&server.emails()[0]);
    assert!(email.text("text/plain").contains("$60.00"));
    assert!(email.text("text/plain").contains(" · Reduced"));
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"concessions": {}} => 422 "invalid");
}

#[tokio::test]
async fn changed_renewal_keeps_the_concession_of_a_kept_place() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let seat = |number: &str, ticket_type: &str| json!({"section": "BALCONY", "row": "A", "seatNumber": number, "ticketType": ticket_type});
    let places = [seat("1", ""), seat("2", "Reduced")];
    let list = json!([{"name": "ann", "email": "ann@example.org", "places": places}]);
    check!(season.offer(&list).await => .kept == 1);

    let token = renewal_tokens(server, "ann").await.remove(0);
    let path = format!("/bookings/{}", api_app::auth::orders::booking_of_token(&token).unwrap());
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat("2", "")]} => 200, .totalMinor == 6_000);
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat("3", "")]} => 200, .totalMinor == 6_000);
    http!(server, "organiser" PATCH "{path}/renewal" {"places": [seat("1", "Adult")]} => 200, .totalMinor == 10_000);
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat("3", "Reduced")]} => 200, .totalMinor == 6_000);

    http!(server, "organiser" PATCH "{path}/renewal" {"prices": {"Balcony": 50, "Floor": 300}} => 200, .totalMinor == 5_000);
}

#[tokio::test]
async fn only_staff_give_a_renewal_types_beyond_their_limits() {
    let server = &Server::new();
    let events = dates(server, &server.venue().await, 3).await;
    let types = json!({"ticketTypes": [{"name": "Adult", "percent": 100},
        {"name": "Child", "percent": 50, "maxPerBooking": 1},
        {"name": "Carer", "percent": 0, "companion": true}]});
    for event in &events {
        server.set(event, "ticket-types", types.clone()).await;
    }
    let prices = json!({"concessions": {"Child": {"Balcony": 50, "Floor": 150}, "Carer": {"Balcony": 0, "Floor": 0}}});
    let season = Season::of(server, events, prices).await;

    let seat = |number: &str, ticket_type: &str| json!({"section": "BALCONY", "row": "A", "seatNumber": number, "ticketType": ticket_type});
    let both = |name: &str| json!({"places": [seat("1", name), seat("2", name)]});
    let places = [seat("1", ""), seat("2", "")];
    let list = json!([{"name": "ann", "email": "ann@example.org", "places": places}]);
    check!(season.offer(&list).await => .kept == 1);
    let token = renewal_tokens(server, "ann").await.remove(0);
    let path = format!("/bookings/{}", api_app::auth::orders::booking_of_token(&token).unwrap());

    for name in ["Child", "Carer"] {
        http!(server, bearer(token) PATCH "{path}/renewal" with both(name) => 409 "ticket-type-limit");
    }
    http!(server, "organiser" PATCH "{path}/renewal" with both("Child") => 200, .totalMinor == 10_000);
    http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat("2", ""), seat("3", "")]}
        => 200, .totalMinor == 10_000);
}

#[tokio::test]
async fn interrupted_change_of_types_is_undone_before_the_payment() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let held = check!(season.hold("alice", &[0]).await => 201);

    let part = held.text_at("/dates/2/bookingId");
    let reduced = vec![TypedPrice::new("Reduced".to_owned(), 2_000)];
    let change =
        server.cluster.set_season_types(part.parse().unwrap(), reduced, CLUSTER, RequestKey(7));
    assert_eq!(change.await.unwrap().value.total, 2_000);

    http!(server, "alice" POST "/bookings/{held}/payment" with visa(100) => 200);
    http!(server, "alice" GET "/bookings/{part}" => .totalMinor == 3_333, .seats[0].ticketType == "Adult");
}

#[tokio::test]
async fn buyer_can_choose_the_full_price_instead_of_a_concession_that_was_removed() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (path, seats) = (format!("/seasons/{}", season.id), server.seats(&season.events[0]).await);

    let mut browser = Browser::new(server);
    let page = http!(browser, GET "{path}");
    let booking =
        location(&http!(browser, POST "{path}/hold" from page with ("seat={}", seats[0])));
    let types = format!("{booking}/ticket-types");
    let checkout = http!(browser, GET booking => has "Pay $100.00");
    http!(browser, POST types from checkout with "type=Reduced" => redirects booking);

    http!(server, "organiser" PATCH "{path}" {"concessions": {}} => 200);
    let checkout = http!(browser, GET booking => has "Pay $60.00");
    http!(browser, POST types from checkout with "type=Adult" => redirects booking);
    http!(browser, GET booking => has "Pay $100.00");
}

#[tokio::test]
async fn concession_must_be_a_further_type_of_every_date() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    for name in ["Adult", "Child"] {
        let concessions = json!({name: {"Balcony": 1, "Floor": 1}});
        http!(server, "organiser" POST "/seasons" {..body(&season.events), "name": "Other", "concessions": concessions}
            => 422 "invalid", .field == "concessions");
    }
}

#[tokio::test]
async fn downloaded_table_reads_back_with_its_concessions() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[0], seats[1]], "ticketTypes": ["Adult", "Reduced"]} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(160) => 200);
    check!(season.offer(&json!([crate::support::seasons::subscriber("unpaid", &[3])])).await => .kept == 1);

    let file =
        http!(server, "organiser" GET ("/seasons/{}/subscriptions?format=csv", season.id) => 200);
    http!(server, "organiser" POST ("/seasons/{}/read-subscribers", season.id) {"table": file.text}
        => .problems len 0, .subscribers len 1, .subscribers[0].places[1].ticketType == "Reduced");
}

#[tokio::test]
async fn next_years_list_keeps_a_concession_that_the_season_has_removed() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let seats = server.seats(&season.events[0]).await;
    let path = format!("/seasons/{}", season.id);
    let held = http!(server, "organiser" POST "{path}/desk-bookings"
        {"seatIds": [seats[0], seats[1]], "ticketTypes": ["Adult", "Reduced"]} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(160) => 200);

    for _ in 0..2 {
        http!(server, "organiser" PATCH "{path}" {"concessions": {}} => 200, .concessions len 0);
        http!(server, "organiser" GET "{path}/subscribers"
            => .subscribers[0].places[1].ticketType == "Reduced", lacks "Adult");
    }
    http!(server, "organiser" POST "{path}/desk-bookings" {"seatIds": [seats[2]], "ticketTypes": ["Reduced"]}
        => 422 "ticket-type-unknown");

    let place =
        json!({"section": "BALCONY", "row": "A", "seatNumber": "3", "ticketType": "Reduced"});
    http!(server, "organiser" PUT "/bookings/{held}/subscription" {"places": [place]} => 200);
    http!(server, "organiser" GET "{path}/subscribers" => .subscribers[0].places[0].ticketType == "Reduced");
}

#[tokio::test]
async fn door_and_report_show_the_concession() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let event = &season.events[1];
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[0]], "ticketTypes": ["Reduced"]} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(60) => 200);

    let ticket = http!(server, "organiser" GET "/bookings/{held}/season" => 200);
    http!(server, "organiser" POST "/tickets/redeem" {"code": ticket.at("/cards/0/code"), "eventId": event, "door": "North"}
        => 200, .ticketType == "Reduced");
    http!(server, "organiser" GET "/reports/sales?events={event}&by=ticket-type" => 200, has "Reduced");
}

#[tokio::test]
async fn subscription_keeps_its_concession_until_staff_change_it() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[0]], "ticketTypes": ["Reduced"]} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(60) => 200);
    let list = format!("/seasons/{}/subscribers", season.id);

    http!(server, "organiser" POST "/bookings/{held}/exchange" {"seatIds": [seats[1]], "dates": "remaining"} => 200);
    http!(server, "organiser" POST ("/bookings/{}/refund", held.text_at("/dates/2/bookingId")) {"reason": "ill"} => 200);
    http!(server, "organiser" GET "{list}" => .subscribers[0].places[0].ticketType == "Reduced");

    let places = |name: &str| json!({"places": [{"section": "BALCONY", "row": "A", "seatNumber": "2", "ticketType": name}]});
    http!(server, "organiser" PUT "/bookings/{held}/subscription" with places("Child") => 422 "ticket-type-unknown");
    http!(server, "organiser" PUT "/bookings/{held}/subscription" with places("") => 200);
    http!(server, "organiser" GET "{list}" => has "Reduced");
    http!(server, "organiser" PUT "/bookings/{held}/subscription"
        {"places": [{"section": "BALCONY", "row": "A", "seatNumber": "3"}]} => 200);
    http!(server, "organiser" GET "{list}" => has "Reduced");
    http!(server, "organiser" PUT "/bookings/{held}/subscription" with places("Adult") => 200);
    http!(server, "organiser" GET "{list}" => lacks "Reduced");
}

#[tokio::test]
async fn refund_of_one_place_on_the_first_date_changes_no_concession() {
    for refunded in 0..2 {
        let server = &Server::new();
        let season = season_with_concession(server).await;
        let seats = server.seats(&season.events[0]).await;
        let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
            {"seatIds": [seats[0], seats[1]], "ticketTypes": ["Adult", "Reduced"]} => 201);
        http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(160) => 200);

        for seat in [refunded, 1 - refunded] {
            http!(server, "organiser" POST "/bookings/{held}/refund" {"seatIds": [seats[seat]], "reason": "ill"} => 200);
            http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
                => .subscribers[0].places[*].seatNumber == ["1", "2"],
                .subscribers[0].places[1].ticketType == "Reduced", text counts {"Reduced": 1});
        }
    }
}

#[tokio::test]
async fn map_of_a_renewal_has_its_concession_and_its_own_prices() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let seat = |number: &str, ticket_type: &str| json!({"section": "BALCONY", "row": "A", "seatNumber": number, "ticketType": ticket_type});
    let places = [seat("1", ""), seat("2", "Reduced")];
    let list = json!([{"name": "ann", "email": "ann@example.org", "places": places}]);
    check!(season.offer(&list).await => .kept == 1);

    let token = renewal_tokens(server, "ann").await.remove(0);
    let booking = api_app::auth::orders::booking_of_token(&token).unwrap();
    let path = format!("/bookings/{booking}/renewal");
    let cookie = format!("__Host-rowlock_order={token}; rowlock_order={token}");
    let prices_of = |page: &str| {
        let listed = page.split_once("data-prices=\"").unwrap().1.split_once('"').unwrap().0;
        let mut prices =
            Vec::from_iter(listed.split('.').map(|price| price.parse::<u64>().unwrap()));
        prices.sort_unstable();
        prices
    };

    let page = http!(server, anyone GET root "{path}" ["cookie": cookie] => 200, has "You keep your concessions");
    assert_eq!(prices_of(&page.text), [10_000, 30_000]);

    http!(server, "organiser" PATCH "{path}" {"places": [seat("2", "")]} => 200);
    let page = http!(server, anyone GET root "{path}" ["cookie": cookie] => 200, lacks "You keep your concessions");
    assert_eq!(prices_of(&page.text), [6_000, 15_000]);

    http!(server, "organiser" PATCH "{path}" {"prices": {"Balcony": 50, "Floor": 300}} => 200);
    let page = http!(server, anyone GET root "{path}" ["cookie": cookie] => 200);
    assert_eq!(prices_of(&page.text), [5_000, 15_000]);
}

/// Sells the first balcony seat at the full price, and the second as a concession.
async fn sell_adult_and_reduced(season: &Season<'_>) -> Reply {
    let server = season.server;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[0], seats[1]], "ticketTypes": ["Adult", "Reduced"]} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(160) => 200);
    held
}

/// Removes the concession from the season, and its ticket type from these dates.
async fn remove_concession(season: &Season<'_>, events: &[String]) {
    let server = season.server;
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"concessions": {}} => 200);
    for event in events {
        let types = json!({"ticketTypes": [{"name": "Adult", "percent": 100}]});
        server.set(event, "ticket-types", types).await;
    }
}

#[tokio::test]
async fn reseated_subscriber_keeps_a_concession_that_dates_have_removed() {
    for first_without in [0, 2] {
        let server = &Server::new();
        let season = season_with_concession(server).await;
        let held = sell_adult_and_reduced(&season).await;
        remove_concession(&season, &season.events[first_without..]).await;

        let seats = server.seats(&season.events[0]).await;
        http!(server, "organiser" POST "/bookings/{held}/exchange"
            {"dates": "remaining", "give": [seats[1]], "seatIds": [seats[2]]} => 200);

        assert_eq!(season.states().await, ["SASAA"; 3]);
        for date in held.texts("/dates/*/bookingId") {
            http!(server, "organiser" GET "/bookings/{date}" => .seats[*].ticketType == ["Adult", "Reduced"]);
        }
        http!(server, "organiser" GET "/bookings/{held}/season" => .totalMinor == 16_000);
        http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
            => .subscribers[0].places[*].seatNumber == ["1", "3"], .subscribers[0].places[1].ticketType == "Reduced");
    }
}

#[tokio::test]
async fn removed_type_is_kept_only_for_a_place_that_was_paid_with_it() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let held = sell_adult_and_reduced(&season).await;
    remove_concession(&season, &season.events).await;

    let seats = server.seats(&season.events[0]).await;
    let exchange = format!("/bookings/{held}/exchange");
    let as_reduced = |old: usize, new: usize| json!({"give": [seats[old]], "seatIds": [seats[new]], "ticketTypes": ["Reduced"]});

    // The first seat was paid in full, and the fourth has another category.
    for (old, new) in [(0, 2), (1, 3)] {
        http!(server, "organiser" POST exchange with as_reduced(old, new) => 422 "ticket-type-unknown", has "choose another type");
    }
    assert_eq!(season.states().await, ["SSAAA"; 3]);

    http!(server, "organiser" POST exchange with as_reduced(1, 2)
        => 200, .totalMinor == 5_334, .seats[*].ticketType == ["Adult", "Reduced"]);
}

#[tokio::test]
async fn refund_of_remaining_dates_leaves_the_other_seat_its_removed_concession() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let held = sell_adult_and_reduced(&season).await;
    remove_concession(&season, &season.events).await;

    let seats = server.seats(&season.events[0]).await;
    http!(server, "organiser" POST "/bookings/{held}/refund" {"dates": "remaining", "seatIds": [seats[0]], "reason": "ill"} => 200);

    http!(server, "organiser" GET "/bookings/{held}/season" => .totalMinor == 6_000);
    http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
        => .subscribers[0].places len 1, .subscribers[0].places[0].ticketType == "Reduced");
}

#[tokio::test]
async fn seat_that_stays_in_a_reseating_keeps_its_concession() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let held = sell_adult_and_reduced(&season).await;

    let seats = server.seats(&season.events[0]).await;
    http!(server, "organiser" POST "/bookings/{held}/exchange" {"dates": "remaining", "seatIds": [seats[1], seats[2]]}
        => 200, .seats[*].seatNumber == ["2", "3"], .seats[*].ticketType == ["Reduced", "Adult"]);

    http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
        => .subscribers[0].places[0].ticketType == "Reduced", text counts {"Reduced": 1});
}

#[tokio::test]
async fn reseating_keeps_the_concessions_that_staff_have_set_for_next_year() {
    for (name, is_reduced) in [("Reduced", true), ("Adult", false)] {
        let server = &Server::new();
        let season = season_with_concession(server).await;
        let held = sell_adult_and_reduced(&season).await;
        let seat = |number: &str| json!({"section": "BALCONY", "row": "A", "seatNumber": number, "ticketType": name});
        http!(server, "organiser" PUT "/bookings/{held}/subscription" {"places": [seat("1"), seat("2")]} => 200);

        // The ticket of this seat has the other type.
        let (seats, old) = (server.seats(&season.events[0]).await, usize::from(!is_reduced));
        http!(server, "organiser" POST "/bookings/{held}/exchange"
            {"dates": "remaining", "give": [seats[old]], "seatIds": [seats[2]]} => 200);

        let list = http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id) => 200);
        assert_eq!(list.text.matches("Reduced").count(), if is_reduced { 2 } else { 0 });
    }
}

#[tokio::test]
async fn full_price_on_the_first_date_leaves_the_concession_on_next_years_list() {
    for new_seat in [1, 2] {
        let server = &Server::new();
        let season = season_with_concession(server).await;
        let held = sell_adult_and_reduced(&season).await;

        let seats = server.seats(&season.events[0]).await;
        let exchange = format!("/bookings/{held}/exchange");
        let adult =
            json!({"give": [seats[1]], "seatIds": [seats[new_seat]], "ticketTypes": ["Adult"]});
        let dearer =
            http!(server, "organiser" POST exchange with adult.clone() => 409 "exchange-dearer");
        http!(server, "organiser" POST exchange {..adult, "paid": cash(dearer.at("/difference"))} => 200);

        http!(server, "organiser" GET ("/seasons/{}/subscribers", season.id)
            => .subscribers[0].places[*].seatNumber == ["1", "2"],
            .subscribers[0].places[1].ticketType == "Reduced", text counts {"Reduced": 1});
    }
}
