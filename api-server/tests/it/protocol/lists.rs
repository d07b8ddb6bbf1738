//! Following `nextCursor` returns each item of a list once.

use std::collections::BTreeSet;

use rowlock_client::key::request_key;
use rowlock_client::subject;
use rowlock_client::types::OrganisationId;
use serde_json::{Value, json};

use crate::harness::{Reply, Server, cash};
use crate::route_cases::route_cases;
use crate::shop::pages::Browser;
use crate::support::guests::settle;
use crate::world::World;

/// Returns the items in `field` of all pages. `path` must have a query.
async fn all(server: &Server, who: &str, path: &str, field: &str) -> Vec<Value> {
    let pages = server.pages(path, who).await;
    pages.iter().flat_map(|page| page.list(&format!("/{field}")).to_vec()).collect()
}

fn texts<'a>(items: &'a [Value], field: &str) -> Vec<&'a str> {
    items.iter().map(|item| item[field].as_str().unwrap()).collect()
}

#[tokio::test]
async fn every_list_has_the_same_items_in_small_pages_and_refuses_an_unknown_cursor() {
    let world = World::of_organisation().await;
    let server = &world.server;
    server.until_ready().await;

    let mut paged = 0;
    for case in route_cases().iter().filter(|case| case.method == "GET") {
        let parameters = &api_routes::openapi()["paths"][case.path]["get"]["parameters"];
        if !parameters.as_array().into_iter().flatten().any(|it| it["name"] == "cursor") {
            continue;
        }
        // The usual organiser is no member of this world's organisation.
        let who =
            Some(case.audience.sample_caller()).filter(|it| *it != "organiser").unwrap_or("admin");
        let path = case.path_in(&world);
        let path = if path.contains('?') { path } else { format!("{path}?") };

        let whole = server.pages(&path, who).await;
        let small = server.pages(&format!("{path}&limit=1"), who).await;
        paged += usize::from(small.len() > 1);
        for (field, _) in whole[0].json.as_object().unwrap().iter().filter(|it| it.1.is_array()) {
            // These describe the whole list, and so each page may repeat them.
            if small.iter().all(|page| page.json[field] == whole[0].json[field]) {
                continue;
            }
            let count = |pages: &[Reply]| -> usize {
                pages.iter().map(|page| page.json[field].as_array().map_or(0, Vec::len)).sum()
            };
            assert_eq!(count(&small), count(&whole), "{field} of {path}");
        }

        let refused = http!(server, who GET "{path}&cursor=nonsense" => .field == "cursor");
        assert!(refused.status.is_client_error(), "{path}");
    }
    assert!(paged >= 8, "only {paged} lists had a second page");
}

#[tokio::test]
async fn events_and_bookings_continue_from_the_top_level_cursor() {
    let (server, venue) = Server::with_venue().await;
    let mut events = Vec::new();
    for day in 1..=3 {
        let date = json!({"date": format!("2099-12-0{day}T19:00:00Z")});
        events.push(server.event_with(&venue, date).await);
        server.buy(&events[day - 1], "alice").await;
    }
    server.until_found("", 3).await;

    for path in ["/events?limit=2", "/events/search?limit=2"] {
        assert_eq!(texts(&all(&server, "organiser", path, "events").await, "id"), events);
        let first = http!(server, "organiser" GET path => 200);
        check!(first => .pagination.nextCursor == first.text_at("/nextCursor"));
    }
    assert_eq!(all(&server, "alice", "/users/me/bookings?limit=2", "bookings").await.len(), 3);
}

#[tokio::test]
async fn venues_keep_their_position_when_one_that_was_listed_is_renamed() {
    let server = Server::new();
    let mut ids = Vec::new();
    for name in ["Ä & B", "Odeon", "Odeon", "Globe"] {
        ids.push(server.venue_with(json!({"name": name})).await);
    }
    let venues = all(&server, "organiser", "/venues?limit=1", "venues").await;
    assert_eq!(texts(&venues, "name"), ["Globe", "Odeon", "Odeon", "Ä & B"]);

    let first = http!(server, "organiser" GET "/venues?limit=1" => .total == 4);
    let cursor = first.text_at("/nextCursor");
    http!(server, "organiser" PATCH ("/venues/{}", ids[3]) {"name": "Rose"} => 200);
    http!(server, "organiser" GET "/venues?limit=2&cursor={cursor}" => .venues[*].name == ["Odeon", "Odeon"]);
    http!(server, "organiser" GET "/venues?limit=3&page=2" => .venues[*].name == ["Ä & B"], json omits "nextCursor");
    http!(server, "organiser" GET "/venues?page=2&cursor={cursor}" => 422 "invalid", .field == "page");
}

#[tokio::test]
async fn refunds_and_risky_orders_continue_from_cursor_and_from_after() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" PUT "/events/{event}/risk" {"lookFrom": 40} => 200);
    let mut orders = Vec::new();
    for seat in &seats[..3] {
        let held =
            http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seat]} => 201);
        http!(server, "alice" POST "/bookings/{held}/payment"
            {"paymentMethodId": "pm_card_riskLevelElevated", "amount": 80} => 200);
        http!(server, "organiser" POST "/bookings/{held}/refund" {"reason": "ill"} => 200);
        orders.push(held.id());
    }

    for (list, field) in [("refunds", "refunds"), ("risk/orders", "orders")] {
        let path = format!("/events/{event}/{list}?limit=1");
        assert_eq!(texts(&all(&server, "organiser", &path, field).await, "bookingId"), orders);

        let first = http!(server, "organiser" GET path => 200);
        let (next, cursor) = (first.at("/next"), first.text_at("/nextCursor"));
        let second = http!(server, "organiser" GET "{path}&after={next}" => 200);
        assert_eq!(second.text_at(&format!("/{field}/0/bookingId")), orders[1]);
        http!(server, "organiser" GET "{path}&after={next}&cursor={cursor}" => 422 "invalid", .field == "after");
    }
}

#[tokio::test]
async fn seats_are_one_page_by_default_and_continue_although_the_next_one_is_taken() {
    let (server, event, _) = Server::with_floor().await;
    let seats = server.seats(&event).await;
    http!(server, anyone GET "/events/{event}/seats" => .seats len 5, json omits "nextCursor");
    let path = format!("/events/{event}/seats?limit=2");
    assert_eq!(texts(&all(&server, "", &path, "seats").await, "id"), seats);
    assert_eq!(all(&server, "", &path, "areas").await.len(), 1);

    let first = http!(server, anyone GET "{path}&status=AVAILABLE" => .seats[*].id == seats[..2]);
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[2]]} => 201);
    let cursor = first.text_at("/nextCursor");
    http!(server, anyone GET "{path}&status=AVAILABLE&cursor={cursor}" => .seats[*].id == seats[3..]);
}

#[tokio::test]
async fn short_list_skips_nothing_when_items_are_deleted_between_its_pages() {
    let server = Server::new();
    let organisation = http!(server, "organiser" POST "/organisations" {"name": "Odeon"} => 201);
    let path = format!("/organisations/{organisation}/api-keys");
    for name in ["a", "b", "c"] {
        http!(server, "admin" POST path {"name": name, "role": "door", "scopes": ["events:read"]} => 201);
    }
    let ids = http!(server, "admin" GET path => json omits "nextCursor").texts("/apiKeys/*/id");

    let first = http!(server, "admin" GET "{path}?limit=1" => .apiKeys[*].id == ids[..1]);
    let rest = format!("{path}?cursor={}", first.text_at("/nextCursor"));
    http!(server, "admin" DELETE ("{path}/{}", ids[0]) => 204);
    http!(server, "admin" GET rest => .apiKeys[*].id == ids[1..]);

    http!(server, "admin" DELETE ("{path}/{}", ids[1]) => 204);
    http!(server, "admin" GET rest => 422 "invalid", .field == "cursor");
}

#[tokio::test]
async fn shifts_beyond_the_newest_thousand_are_listed_and_exported() {
    const SHIFTS: usize = 1_002;
    let server = Server::new();
    for number in 0..SHIFTS {
        // Several shifts share each millisecond, also the one in which a node's answer ends.
        if number % 7 == 0 {
            server.cluster.advance(1);
        }
        let clerk = subject::user_id(&format!("clerk-{number}"));
        let inventory = &server.app.inventory;
        inventory.open_shift(OrganisationId(0), clerk, "USD", 0, request_key()).await.unwrap();
    }

    let pages = server.pages("/shifts?", "organiser").await;
    let clerks = pages.iter().flat_map(|page| page.texts("/shifts/*/clerk/userId"));
    assert_eq!(BTreeSet::from_iter(clerks).len(), SHIFTS);
    assert_eq!(Vec::from_iter(pages.iter().map(|page| page.list("/shifts").len())), [1_000, 2]);

    let table = http!(server, "organiser" GET "/shifts?format=csv" => 200);
    assert_eq!(table.text.lines().count(), SHIFTS + 1);
}

#[tokio::test]
async fn all_guest_bookings_of_an_address_are_listed_in_the_api_and_the_shop() {
    let server = Server::new();
    let hall = json!({"name": "Odeon", "city": "Lyon", "country": "FR",
        "seatList": "section,row,seat,last-seat,category\nStalls,A,1,51,Stalls"});
    let venue = http!(server, "organiser" POST "/venues" with hall => 201).id();
    let event = server.event_with(&venue, json!({"prices": {"Stalls": 10}})).await;

    let bea = json!({"email": "bea@example.org", "password": "correct horse"});
    let account = http!(server, anyone POST "/auth/register" with bea => 201);
    let secret = crate::accounts::emails::token(&server.until_emails(1).await, "verify-email");
    http!(server, anyone POST "/auth/verify-email" {"token": secret} => 204);

    let mut newest_first = Vec::new();
    for seat in &server.seats(&event).await {
        let held = http!(server, "organiser" POST "/events/{event}/bookings"
            {"seatIds": [seat], "buyer": {"email": "bea@example.org"}} => 201);
        http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(10) => 200);
        server.cluster.advance(1);
        newest_first.insert(0, held.id());
    }
    settle(&server).await;

    let path = "/users/me/guest-bookings";
    let first =
        http!(server, token_in(account) GET path => .bookings[*].bookingId == newest_first[..50]);
    http!(server, token_in(account) GET ("{path}?cursor={}", first.text_at("/nextCursor"))
        => .bookings[*].bookingId == newest_first[50..], json omits "nextCursor");

    let mut browser = Browser::new(&server);
    let form = http!(browser, GET "/sign-in");
    http!(browser, POST "/sign-in" from form with "email=bea%40example.org&password=correct+horse" => 303);
    http!(browser, GET "/bookings?page=2" => has "page=3", text counts {"class=\"my-order\"": 20});
    http!(browser, GET "/bookings?page=3" => text counts {"class=\"my-order\"": 11}, lacks "page=4");
}
