//! Changes of an event's seating plan, and how they meet the other operations.

use std::sync::Arc;

use api_app::app::PLAN_REQUESTS_MAX;
use serde_json::{Value, json};

use crate::harness::{Server, venue_with_floor};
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

/// Checks that the dry run and the change name the same refusal, and that the plan stays.
async fn refused(server: &Server, event: &str, plan: Value, code: &str) {
    let path = format!("/events/{event}/seat-map");
    let before = http!(server, anyone GET path => 200);
    http!(server, "organiser" PUT "{path}?dryRun=true" with plan => 200, .conflicts == 1, .refusals[0].code == code);
    http!(server, "organiser" PUT path with plan => 409, .code == code);
    http!(server, anyone GET path => json == before.at(""));
}

fn plan_with_pit(capacity: u32) -> Value {
    let mut hall = venue_with_floor();
    hall["seatMapCompanion"]["areas"][0]["capacity"] = json!(capacity);
    json!({"seatMap": hall["seatMap"], "seatMapCompanion": hall["seatMapCompanion"]})
}

#[tokio::test]
async fn preview_lists_a_sold_wheelchair_space_that_loses_its_mark() {
    let (server, event, _) = Server::with_floor().await;
    server.buy(&event, "alice").await;
    http!(server, "organiser" PUT "/events/{event}/seat-map?dryRun=true" {"seatMap": venue_with_floor()["seatMap"]}
        => 200, .remarked == 1, .conflicts == 0, .affected[0].effect == "remarked",
           .affected[0].before.wheelchair == true, .affected[0].after.wheelchair == null);
}

#[tokio::test]
async fn standing_area_shrinks_to_its_sold_places_and_no_further() {
    let (server, event, pit) = Server::with_floor().await;
    http!(server, "alice" POST "/bookings" {"eventId": event, "areas": [{"areaId": pit, "quantity": 3}]} => 201);
    refused(&server, &event, plan_with_pit(2), "capacity-in-use").await;
    change(&server, &event, plan_with_pit(3)).await;
}

#[tokio::test]
async fn seats_are_removed_until_a_quota_needs_the_rest() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/channels/Friends" {"quotas": {"Balcony": 2}} => 200);
    refused(&server, &event, plan("A", "1,1"), "quota-kept").await;
    change(&server, &event, plan("A", "1,2")).await;
}

#[tokio::test]
async fn blocked_seat_stays_blocked_when_its_section_is_retyped_in_another_case() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[2]], "reason": "camera"} => 204);
    let list = "section,row,seat,last-seat,category\nBalcony,A,1,3,Balcony\nFLOOR,B,1,2,Floor";
    http!(server, "organiser" PUT "/events/{event}/seat-map?dryRun=true" {"seatList": list}
        => .renamed == 3, .added == 0, .removed == 0);
    change(&server, &event, json!({"seatList": list})).await;
    http!(server, anyone GET "/events/{event}" => .totalSeats == 5, .availableSeats == 4);
}

#[tokio::test]
async fn preview_names_the_blocked_and_allocated_seats_that_are_removed() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[2]], "reason": "camera"} => 204);
    http!(server, "organiser" PUT "/events/{event}/channels/Press" {} => 200);
    http!(server, "organiser" POST "/events/{event}/channels/Press/seats" {"seatIds": [seats[1]]} => 204);
    http!(server, "organiser" PUT "/events/{event}/seat-map?dryRun=true" with plan("A", "1,1")
        => .conflicts == 0, .withheld[*].name == ["camera", "Press"], .withheld[*].kind == ["blocked", "channel"],
           .withheld[0].seats[0].seatNumber == "3");
}

#[tokio::test]
async fn removed_seat_is_not_counted_and_is_unblocked_only_on_request() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, anyone GET "/events/{event}" => .venue.seatMapUrl has "/venues/");
    change(&server, &event, plan("AA", "2,3")).await;
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[1]], "reason": "camera"} => 204);
    http!(server, "organiser" POST "/events/{event}/unblock-seats" {"seatIds": [seats[0], seats[1]]} => 204);
    http!(server, "organiser" GET "/events/{event}"
        => .totalSeats == 4, .availableSeats == 4, .removedSeats == 1, .venue.capacity == 4, .venue.seatMapUrl has "/events/");

    http!(server, "organiser" POST "/events/{event}/unblock-seats?includeRemoved=true" {"seatIds": [seats[0]]} => 204);
    http!(server, "organiser" GET "/events/{event}" => .totalSeats == 5, .availableSeats == 5);
}

#[tokio::test]
async fn search_counts_no_removed_seat_of_an_event_or_of_its_new_date() {
    let (server, event) = Server::with_event().await;
    let list = "section,row,seat,last-seat,category\nFLOOR,B,1,2,Floor";
    change(&server, &event, json!({"seatList": list})).await;
    http!(server, "organiser" POST "/events/{event}/dates" {"dates": ["2099-12-16T19:00:00Z"], "publish": true} => success);

    // Two free seats out of five would be MEDIUM.
    let dates = || server.app.index.dates_of_run(event.parse().unwrap());
    server
        .until(&format!("/events/{event}/dates"), |_| {
            dates().iter().map(|it| it.places.total).eq([2, 2])
        })
        .await;
    server.until("/events/search", |it| it.texts("/events/*/availability") == ["HIGH"; 2]).await;
}

/// Returns a server, the id of a hall, and three dates in it.
async fn hall_with_dates() -> (Server, String, Vec<String>) {
    let (server, event) = Server::with_event().await;
    let dates = ["2099-12-16T19:00:00Z", "2099-12-17T19:00:00Z"];
    let added = http!(server, "organiser" POST "/events/{event}/dates" {"dates": dates, "publish": true} => success);
    server.until(&format!("/events/{event}/dates"), |it| it.texts("/dates/*/id").len() == 3).await;

    let hall = http!(server, anyone GET "/events/{event}").text_at("/venue/id").to_owned();
    let [second, third] =
        ["/dates/0/eventId", "/dates/1/eventId"].map(|it| added.text_at(it).to_owned());
    (server, hall, vec![event, second, third])
}

#[tokio::test]
async fn hall_changes_with_its_dates_and_no_row_is_renamed_twice() {
    let (server, hall, dates) = hall_with_dates().await;
    let shifted = json!({
        "seatList": "section,row,seat,last-seat,category\nBALCONY,A,1,3,Balcony\nBALCONY,B,1,3,Balcony\nFLOOR,B,1,2,Floor",
        "renames": [{"old": ["BALCONY", "A"], "new": ["BALCONY", "B"]}],
    });
    let sold = [server.buy(&dates[0], "alice").await, server.buy(&dates[1], "alice").await];
    // An interrupted change has reached the first date, and the last has a plan of its own.
    change(&server, &dates[0], shifted.clone()).await;
    change(&server, &dates[2], plan("A", "1,4")).await;

    http!(server, "organiser" PUT "/venues/{hall}/seat-map?dryRun=true" with shifted
        => 200, .remaining == 1, .preview.added == 3, .preview.dates[*].outcome == ["done", "pending", "own-plan"],
           .preview.dates[1].change.affected[0].after.row == "B");
    for _ in 0..2 {
        http!(server, "organiser" PUT "/venues/{hall}/seat-map" with shifted => 200, .remaining == 0);
        for booking in &sold {
            http!(server, "alice" GET "/bookings/{booking}" => .seats[0].row == "B");
        }
    }

    let later = server.event_with(&hall, json!({})).await;
    for (event, seats) in [(&dates[1], 8), (&dates[2], 6), (&later, 8)] {
        http!(server, "organiser" GET "/events/{event}" => .totalSeats == seats);
    }
}

#[tokio::test]
async fn one_sold_seat_keeps_the_hall_and_all_its_dates_as_they_are() {
    let (server, hall, dates) = hall_with_dates().await;
    server.buy(&dates[2], "alice").await;
    http!(server, "organiser" PUT "/venues/{hall}/seat-map?dryRun=true" with plan("A", "2,3")
        => .preview.conflicts == 1, .preview.dates[2].refusal.code == "seat-taken");
    http!(server, "organiser" PUT "/venues/{hall}/seat-map" with plan("A", "2,3")
        => 409 "seat-taken", .conflictingEventId == dates[2]);
    http!(server, "organiser" GET ("/events/{}", dates[0]) => .totalSeats == 5);
    http!(server, anyone GET "/venues/{hall}" => .capacity == 5);
}

#[tokio::test]
async fn dates_follow_a_second_change_of_their_hall_that_brings_a_seat_back() {
    let (server, hall, dates) = hall_with_dates().await;
    for (numbers, seats) in [("2,3", 4), ("1,4", 6)] {
        http!(server, "organiser" PUT "/venues/{hall}/seat-map" with plan("A", numbers) => 200, .remaining == 0);
        http!(server, anyone GET "/venues/{hall}" => .capacity == seats);
        http!(server, "organiser" GET ("/events/{}", dates[1]) => .totalSeats == seats, .availableSeats == seats);
    }
}

#[tokio::test]
async fn uploaded_plan_waits_while_the_server_works_on_too_many_others() {
    let (server, event) = Server::with_event().await;
    let hall = http!(server, anyone GET "/events/{event}").text_at("/venue/id").to_owned();
    let mut permits = Vec::new();
    for _ in 0..PLAN_REQUESTS_MAX {
        permits.push(server.app.acquire_plan_permit().await.unwrap());
    }

    let mut of_hall = Box::pin(async {
        http!(server, "organiser" PUT "/venues/{hall}/seat-map?dryRun=true" with plan("AA", "1,4") => 200);
    });
    let mut of_event = Box::pin(async {
        http!(server, "organiser" PUT "/events/{event}/seat-map?dryRun=true" with plan("AA", "1,4") => 200);
    });
    let mut of_new_hall = Box::pin(async {
        http!(server, "organiser" POST "/venues?dryRun=true" with venue_with_floor() => 200);
    });
    let other_requests = Box::pin(async {
        for _ in 0..100 {
            http!(server, "organiser" GET "/events/{event}/bookings" => 200);
            tokio::task::yield_now().await;
        }
    });
    tokio::select! {
        () = &mut of_hall => panic!("the hall's preview took no permit"),
        () = &mut of_event => panic!("the event's preview took no permit"),
        () = &mut of_new_hall => panic!("the new hall's preview took no permit"),
        () = other_requests => {}
    }

    drop(permits);
    tokio::join!(of_hall, of_event, of_new_hall);
}

#[tokio::test]
async fn hall_with_many_dates_changes_in_one_request() {
    let (server, event) = Server::with_event().await;
    let dates = Vec::from_iter((10..30).map(|day| format!("2100-01-{day}T19:00:00Z")));
    http!(server, "organiser" POST "/events/{event}/dates" {"dates": dates, "publish": true} => success);
    server.until(&format!("/events/{event}/dates"), |it| it.texts("/dates/*/id").len() == 21).await;

    let hall = http!(server, anyone GET "/events/{event}").text_at("/venue/id").to_owned();
    http!(server, "organiser" PUT "/venues/{hall}/seat-map" with plan("AA", "1,4") => 200, .remaining == 0);
    http!(server, anyone GET "/venues/{hall}" => .capacity == 6);
    assert!(server.cluster.events().await.unwrap().iter().all(|date| date.counts.total == 6));
}
