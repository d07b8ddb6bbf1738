//! Changes of an event's seating plan, and how they meet the other operations.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::harness::Server;
use crate::support::ticket_emails::{ANN, Theatre};

/// The usual hall, with this row and this first and last seat on the balcony.
pub(crate) fn plan(row: &str, seats: &str) -> Value {
    let list = format!(
        "section,row,seat,last-seat,category\nBALCONY,{row},{seats},Balcony\nFLOOR,B,1,2,Floor"
    );
    let renames = Vec::from_iter(
        (row != "A").then(|| json!({"old": ["BALCONY", "A"], "new": ["BALCONY", row]})),
    );
    json!({"seatList": list, "renames": renames})
}

async fn change(server: &Server, event: &str, plan: Value) {
    http!(server, "organiser" PUT "/events/{event}/seat-map" with plan => 204);
}

#[tokio::test]
async fn sold_tickets_keep_codes_prices_and_receipts_when_their_row_is_renamed_and_grows() {
    let it = Theatre::new("Hamlet").await;
    let (server, event) = (&it.server, &it.event);
    let (sold, untouched) = (it.buy(&[0, 1]).await, it.buy(&[3]).await);
    let receipts = http!(server, "ann" GET "/bookings/{sold}/receipts" => 200);
    let sales = http!(server, "organiser" GET "/events/{event}/money" => 200);
    http!(server, "organiser" PUT "/events/{event}/seat-map?dryRun=true" with plan("AA", "1,4")
        => 200, .added == 1, .renamed == 3, .conflicts == 0, .standingAfter == 0, .affected[0].effect == "renamed",
           .affected[1].after.row == "AA", .affected[1].bookingId == sold.id());
    http!(server, anyone GET "/events/{event}/seats" => .seats len 5);

    change(server, event, plan("AA", "1,4")).await;
    assert_eq!(server.seats(event).await[..5], it.seats);
    http!(server, "ann" GET "/bookings/{sold}"
        => .seats[0].row == "AA", .totalAmount == sold.at("/totalAmount"), .tickets[0].code == sold.at("/tickets/0/code"));
    http!(server, "ann" GET "/bookings/{sold}/receipts" => json == receipts.at(""));
    http!(server, "organiser" GET "/events/{event}/money" => json == sales.at(""));
    let text = it.email(ANN, "Your seats have new names").await.text("text/plain");
    assert!(text.contains("row AA, seat 2"), "{text}");
    // The added seat comes before this one in its plan, but not in the map.
    http!(server, "organiser" POST "/tickets/redeem" {"code": untouched.at("/tickets/0/code"), "door": "A"} => 200);
}

#[tokio::test]
async fn removal_of_a_sold_seat_is_listed_and_refused_until_it_is_exchanged() {
    let (server, event, seats) = Server::with_seats().await;
    let sold = server.buy(&event, "alice").await;
    http!(server, "organiser" PUT "/events/{event}/seat-map?dryRun=true" with plan("A", "2,3")
        => 200, .removed == 1, .conflicts == 1, .affected[0].seatId == seats[0], .affected[0].effect == "removed");
    http!(server, "organiser" PUT "/events/{event}/seat-map" with plan("A", "2,3") => 409 "seat-taken");
    http!(server, "organiser" POST "/bookings/{sold}/exchange" {"givePlaces": [0], "seatIds": [seats[2]]} => 200);
    change(&server, &event, plan("A", "2,3")).await;
    http!(server, "organiser" GET "/events/{event}/blocked" => .seats[0].removed == true, .seats[0].seatIds == [seats[0]]);
    http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 409 "seat-taken");

    change(&server, &event, plan("A", "1,3")).await;
    http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
}

#[tokio::test]
async fn new_category_is_refused_even_for_a_refunded_seat() {
    let (server, event) = Server::with_event().await;
    let sold = server.buy(&event, "alice").await;
    http!(server, "organiser" POST "/bookings/{sold}/refund" {"places": [0], "reason": "ill"} => 200);
    let list = json!({"seatList": "section,row,seat,last-seat,category\nBALCONY,A,1,1,Floor\nBALCONY,A,2,3,Balcony\nFLOOR,B,1,2,Floor"});
    http!(server, "organiser" PUT "/events/{event}/seat-map?dryRun=true" with list
        => .conflicts == 1, .affected[0].effect == "recategorised");
    http!(server, "organiser" PUT "/events/{event}/seat-map" with list => 409 "prices-in-use");
}

#[tokio::test]
async fn added_seats_are_found_by_the_name_of_their_section_even_with_a_stale_cache() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": seats} => 201);
    let old = server.app.cached_event(event.parse().unwrap()).await.unwrap();
    change(&server, &event, plan("A", "1,5")).await;
    server.app.cached_event(old.id).await.unwrap();
    // A slow read arrives.
    server.app.events.refresh(&old);
    http!(server, "bob" POST "/bookings" {"eventId": event, "bestAvailable": {"quantity": 2, "sections": ["BALCONY"]}}
        => 201, .seats[0].seatNumber == "4", .seats[1].seatNumber == "5");
    http!(server, anyone GET "/events/{event}/seat-map" => .sections[2].name == "BALCONY");
}

#[tokio::test]
async fn waitlist_gets_added_seats_first() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": seats} => 201);
    http!(server, "organiser" PUT "/events/{event}/waitlist" {"open": true, "offerSeconds": 1800} => success);
    http!(server, "bob" POST "/events/{event}/waitlist" {"quantity": 1} => success);
    change(&server, &event, plan("A", "1,4")).await;
    http!(server, anyone GET "/events/{event}/seats" => .seats[5].status == "RESERVED");
}

#[tokio::test]
async fn another_hall_an_outdated_edit_and_a_cancelled_event_are_refused() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}/seat-map");
    http!(server, "organiser" PUT path {} => 422 "invalid", .field == "seatMap");
    http!(server, "organiser" PUT path {"seatList": "section,row,seat,category\nPit,1,1,Floor"} => 422 "seat-map-invalid");
    http!(server, "organiser" PUT path {..plan("A", "1,3"), "renames": [{"old": ["FLOOR"], "new": ["A", "B"]}]}
        => 422 "invalid", .field == "renames[0]");
    let seen = http!(server, anyone GET "/events/{event}/seats");
    change(&server, &event, plan("A", "1,4")).await;
    http!(server, "organiser" PUT path {..plan("A", "1,3"), "basedOn": seen.at("/seatMapHash")} => 409 "seat-map-changed");
    http!(server, "organiser" POST "/events/{event}/cancel" => success);
    http!(server, "organiser" PUT path with plan("A", "1,5") => 409 "event-state-conflict");
    http!(server, "organiser" PUT "{path}?dryRun=true" with plan("A", "1,5") => 409 "event-state-conflict");
}

#[tokio::test]
async fn blocked_seats_reach_another_date_by_label_and_a_new_date_takes_the_plan() {
    let (server, event) = Server::with_event().await;
    let add = async |date: &str| {
        let added = http!(server, "organiser" POST "/events/{event}/dates" {"dates": [date], "publish": true} => success);
        added.text_at("/dates/0/eventId").to_owned()
    };
    let other = add("2099-12-16T19:00:00Z").await;
    server.until(&format!("/events/{event}/dates"), |it| it.texts("/dates/*/id").len() == 2).await;
    change(&server, &event, plan("A", "2,4")).await;
    change(&server, &other, plan("A", "0,4")).await;
    let fourth = &server.seats(&event).await[5];
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [fourth], "reason": "camera"} => 204);
    http!(server, "organiser" POST "/events/{event}/dates/apply" {"parts": ["blocked"]} => success);
    http!(server, anyone GET "/events/{other}/seats?status=BLOCKED" => .seats len 1, .seats[0].seatNumber == "4");
    let third = add("2099-12-17T19:00:00Z").await;
    http!(server, anyone GET "/events/{third}/seats?status=BLOCKED" => .seats len 2, .seats[0].seatNumber == "1");
}

#[tokio::test]
async fn change_that_a_restore_lost_gives_the_same_seats_when_it_is_repeated() {
    let (server, event) = Server::with_event().await;
    let sold = server.buy(&event, "alice").await;
    let restored = Server::over(server.cluster.restored().await, Arc::clone(&server.app.provider));
    for server in [&server, &restored] {
        change(server, &event, plan("AA", "1,4")).await;
    }
    let before = http!(server, anyone GET "/events/{event}/seats");
    http!(restored, anyone GET "/events/{event}/seats" => .seats == before.at("/seats"));
    http!(restored, "alice" GET "/bookings/{sold}" => .seats[0].row == "AA");
}
