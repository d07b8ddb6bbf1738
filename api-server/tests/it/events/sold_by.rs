//! Events that only an organiser's own shop sells.

use serde_json::json;

use crate::harness::{Server, cash};
use crate::shop::pages::Browser;

async fn sold_by_api() -> (Server, String) {
    let (server, venue) = Server::with_venue().await;
    let event = server.event_with(&venue, json!({"soldBy": "api"})).await;
    (server, event)
}

#[tokio::test]
async fn api_event_takes_no_public_hold_on_any_server() {
    let (first, event) = sold_by_api().await;
    let seats = first.seats(&event).await;
    http!(first, "organiser" POST "/events/{event}/queue" {} => 201);
    for server in [&first.sibling(), &first] {
        check!(server.book(&event, "alice").await => 403 "not-allowed", .soldBy == "api");
        http!(server, anyone POST "/bookings"
            {"eventId": event, "seatIds": [seats[0]], "buyer": {"email": "a@example.org"}} => 403, .soldBy == "api");
        http!(server, "alice" POST "/events/{event}/queue/place" => 403, .soldBy == "api");
        http!(server, "alice" POST "/events/{event}/waitlist" {"quantity": 1} => 403, .soldBy == "api");
        http!(server, anyone GET "/events/{event}" => 200, .soldBy == "api");
    }
    http!(first, "organiser" DELETE "/events/{event}/queue" => 204);
    http!(first, "organiser" PATCH "/events/{event}" {"soldBy": "shop"} => 200, .soldBy == "shop");
    let held = check!(first.book(&event, "alice").await => 201);
    http!(first, "organiser" PATCH "/events/{event}" {"soldBy": "api"} => 200, .soldBy == "api");
    http!(first, "alice" POST "/bookings/{held}/exchange" {"seatIds": [seats[3], seats[4]]} => 403, .soldBy == "api");
    http!(first, "organiser" PATCH "/events/{event}" {"soldBy": "nobody"} => .detail has "soldBy");
}

#[tokio::test]
async fn api_event_has_no_page_embed_or_search_hit_and_its_copy_neither() {
    let (server, event) = sold_by_api().await;
    let mut browser = Browser::new(&server);
    for page in ["", "/embed", "/queue", "/waitlist"] {
        http!(browser, GET "/events/{event}{page}" => 404);
    }
    http!(server, "organiser" POST "/events/{event}/copy" {"date": "2099-12-20T20:00:00Z"} => 201, .soldBy == "api");
    let added =
        http!(server, "organiser" POST "/events/{event}/dates" {"dates": ["2099-12-21T20:00:00Z"]});
    let copy = added.text_at("/dates/0/eventId");
    http!(browser, GET "/events/{copy}" => 404);
    http!(server, "organiser" PATCH "/events/{copy}" {"soldBy": "shop"} => 200);
    server.until_found("", 1).await;
    http!(server, anyone GET "/events/search" => 200, .events[*].id == [copy]);
    http!(browser, GET "/events/{copy}" => 200, lacks format!("/events/{event}"));
    http!(browser, GET "/runs/{event}" => redirects format!("/events/{copy}"));
}

#[tokio::test]
async fn api_event_sells_at_the_desk_and_emails_only_earlier_online_buyers() {
    let (server, event) = Server::with_event().await;
    server.add_user("alice").await;
    server.buy(&event, "alice").await;
    http!(server, "organiser" PATCH "/events/{event}" {"soldBy": "api"} => 200);
    let held = http!(server, "organiser" POST "/events/{event}/bookings"
        {"seatIds": [server.seats(&event).await[2]], "buyer": {"email": "desk@example.org"}} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(held.at("/totalAmount")) => 200);
    http!(server, "organiser" PATCH "/events/{event}" {"date": "2099-12-16T20:00:00Z"} => 200);
    server.send_emails().await;
    check!(server.emails().concat() => has "alice@", lacks "desk@example.org");
}
