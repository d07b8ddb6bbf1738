//! Dates of a run keep their own times and settings, and the run has an address.

use std::sync::atomic::Ordering;

use api_base::time;
use rowlock_client::key::request_key;
use rowlock_client::types::{ErrorCode, EventId, EventPatch};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::keys::event::RUN_CLAIMED_TIME;
use rowlock_facts::attributes::{self, Patch};
use serde_json::{Value, json};

use crate::harness::{Reply, Server, changed, event_body, until};
use crate::shop::pages::Browser;

const FIRST: &str = "2099-12-15T19:00:00Z";
const SECOND: &str = "2099-12-16T19:00:00Z";
const THIRD: &str = "2099-12-17T19:00:00Z";
const FREE: &str = "2099-12-20T19:00:00Z";

async fn add_two(server: &Server, first: String) -> [String; 3] {
    let added = http!(server, "organiser" POST "/events/{first}/dates" {"dates": [SECOND, THIRD]} => 200, .failed == 0);
    let [second, third] = added.texts("/dates/*/eventId").try_into().unwrap();
    [first, second, third]
}

pub(crate) async fn run(server: &Server) -> [String; 3] {
    add_two(server, server.event().await).await
}

async fn move_to(server: &Server, event: &str, date: &str) -> Reply {
    http!(server, "organiser" PATCH "/events/{event}" {"date": date})
}

async fn events_at(server: &Server, date: &str) -> usize {
    let all = server.cluster.events().await.unwrap();
    all.iter().filter(|it| Some(it.spec.date_ms) == time::parse(date)).count()
}

#[tokio::test]
async fn date_moved_onto_another_of_its_run_is_refused() {
    let server = Server::new();
    let [first, second, third] = run(&server).await;
    http!(server, "organiser" PATCH "/events/{first}" {"date": "2099-12-16T20:00:00+01:00", "name": "Merged"}
        => 409 "event-state-conflict", .conflictingEventId == second, .field == "date", .detail has "Wednesday, 16 December 2099");
    http!(server, "organiser" GET "/events/{first}" => .date == FIRST, .name != "Merged");
    check!(move_to(&server.sibling(), &third, FIRST).await => 409, .conflictingEventId == first);

    // A cancellation that can be taken back keeps the time.
    http!(server, "organiser" POST "/events/{second}/cancel" {"graceSeconds": 600} => 200);
    check!(move_to(&server, &first, SECOND).await => 409);
    http!(server, "organiser" POST "/events/{second}/cancel" => 200);
    for (event, date) in [(&first, SECOND), (&first, SECOND), (&third, FIRST), (&first, THIRD)] {
        check!(move_to(&server, event, date).await => 200, .date == date);
    }
    // A refused move leaves its time free.
    check!(move_to(&server, &second, FREE).await => 409);
    check!(move_to(&server, &first, FREE).await => 200);
}

async fn move_by_program(server: &Server, event: &str, date: &str) -> Result<(), Error> {
    let patch = EventPatch { date_ms: time::parse(date), ..EventPatch::default() };
    let id = event.parse().unwrap();
    server.cluster.update_event(id, patch, CLUSTER, request_key()).await.map(drop)
}

#[tokio::test]
async fn program_cannot_move_a_date_onto_another_of_its_run() {
    let server = Server::new();
    let [first, second, _] = run(&server).await;

    // The second date takes a time that the first has once claimed.
    for (event, date) in [(&first, FREE), (&first, FIRST), (&second, FREE)] {
        check!(move_to(&server, event, date).await => 200);
    }

    for date in [THIRD, FREE] {
        let refused = move_by_program(&server, &first, date).await.unwrap_err();
        assert_eq!(refused.code(), Some(ErrorCode::EventStateConflict));
        assert_eq!(events_at(&server, date).await, 1);
    }
}

#[tokio::test]
async fn dates_stored_without_claims_keep_their_time_and_can_be_edited() {
    let server = Server::new();
    let [first, second, third] = run(&server).await;
    for event in [&second, &third] {
        // Before cluster version 5, a program needed no claim.
        let id: EventId = event.parse().unwrap();
        let unchecked = Patch::default().set_or_remove(RUN_CLAIMED_TIME, time::parse(FREE));
        attributes::write(&server.cluster, id, unchecked, CLUSTER, request_key()).await.unwrap();

        move_by_program(&server, event, FREE).await.unwrap();
        http!(server, "organiser" PATCH "/events/{event}" {"date": FREE, "name": "Gala"} => 200);
    }
    check!(move_to(&server, &first, FREE).await => 409);
    check!(move_to(&server, &first, SECOND).await => 200);
}

#[tokio::test]
async fn concurrent_requests_for_one_time_give_it_to_one_date() {
    let server = Server::new();
    let other = server.sibling();
    let [first, second, third] = run(&server).await;
    let add = async |event: &str, date: &str| http!(other, "organiser" POST "/events/{event}/dates" {"dates": [date]});
    tokio::join!(move_to(&server, &second, FREE), move_to(&other, &third, FREE), add(&first, FREE));
    assert_eq!(events_at(&server, FREE).await, 1);

    // The event is in no run when its move begins.
    let (single, date) = (server.event().await, "2099-12-21T19:00:00Z");
    tokio::join!(move_to(&server, &single, date), add(&single, date));
    assert_eq!(events_at(&server, date).await, 1);
}

#[tokio::test]
async fn move_that_failed_at_any_step_leaves_its_time_to_one_date() {
    let server = Server::new().without_search();
    let [_, second, third] = run(&server).await;
    for calls in 0..60 {
        let date = format!("2099-12-20T19:{calls:02}:00Z");
        server.cluster.faults.calls_left.store(calls, Ordering::SeqCst);
        let moved = move_to(&server, &second, &date).await;
        server.cluster.faults.calls_left.store(u64::MAX, Ordering::SeqCst);
        server.cluster.advance(180_000);
        http!(server, "organiser" PATCH "/events/{third}" {"name": date} => 200);
        move_to(&server, &third, &date).await;
        server.recover().await;
        assert_eq!(events_at(&server, &date).await, 1, "after {calls} calls");
        if moved.status == 200 {
            return;
        }
    }
    panic!("no move succeeded");
}

#[tokio::test]
async fn changed_field_is_applied_alone_and_overwrites_only_on_request() {
    let server = Server::new();
    let [first, gala, third] = run(&server).await;
    let prices = |balcony: f64, floor: f64| json!({"Balcony": balcony, "Floor": floor});
    let apply = format!("/events/{first}/dates/apply");
    http!(server, "organiser" PATCH "/events/{gala}" {"name": "Gala", "prices": prices(80.0, 400.0)} => 200);
    http!(server, "organiser" PATCH "/events/{first}" {"description": "New", "prices": prices(81.0, 260.0)} => 200);
    let changes = json!([{"field": "prices.Balcony", "from": 80}, {"field": "prices.Floor", "from": 250},
        {"field": "description", "from": "A symphony"}]);
    http!(server, "organiser" POST apply {"changes": changes, "dryRun": true}
        => 200, .dates[*].result == ["DIFFERS", "APPLIED"],
           .dates[0].differences == [{"field": "prices.Floor", "value": 400.0, "newValue": 260.0}]);
    http!(server, "organiser" POST apply {"parts": ["prices"], "dryRun": true} => 200, .dates[1].differences len 2);
    http!(server, "organiser" GET "/events/{third}" => .prices == prices(80.0, 250.0));
    for _ in 0..2 {
        http!(server, "organiser" POST apply {"changes": changes} => 200, .dates[*].result == ["DIFFERS", "APPLIED"]);
    }
    http!(server, "organiser" GET "/events/{gala}" => .prices == prices(81.0, 400.0), .name == "Gala", .description == "New");
    http!(server, "organiser" POST apply {"changes": changes, "overwrite": [gala]} => 200, .dates[0].result == "APPLIED");
    http!(server, "organiser" GET "/events/{gala}" => .prices == prices(81.0, 260.0), .name == "Gala");
    http!(server, "organiser" POST apply {"parts": ["details"]} => 200, .dates[0].result == "APPLIED");
    http!(server, "organiser" GET "/events/{gala}" => .name != "Gala");

    for (body, field) in [
        (json!({"changes": [{"field": "prices.Pit", "from": 1}]}), "changes[0].field"),
        (json!({"changes": [changes[0], changes[0]]}), "changes[1].field"),
        (json!({"changes": changes, "parts": ["fees"]}), "changes"),
        (json!({"changes": changes, "overwrite": ["x"]}), "overwrite[0]"),
        (json!({"parts": ["fees"], "overwrite": [gala]}), "overwrite"),
    ] {
        http!(server, "organiser" POST apply with body => 422 "invalid", .field == field);
    }
}

/// Each case has a part's usual value, a date's own, the change, and what that date must end up with.
#[tokio::test]
async fn change_of_any_part_leaves_the_other_fields_of_a_date() {
    let child = |balcony: u32, floor: u32| json!({"name": "Child", "prices": {"Balcony": balcony, "Floor": floor}});
    let (adult, patron) = (json!({"name": "Adult"}), json!({"name": "Patron", "percent": 90}));
    let fee = |name: &str, sum: u32, waived: bool| json!({"name": name, "perPlace": sum, "waivedIfFree": waived});
    let vat = |balcony: u32, floor: u32| {
        json!({"taxes": [
        {"name": "VAT", "percent": balcony, "included": true, "categories": ["Balcony"]},
        {"name": "VAT", "percent": floor, "included": true, "categories": ["Floor"]}]})
    };
    let day = |places: u32, day: u32| {
        json!({"capacities":
        [{"name": "Day", "places": places, "ticketTypes": ["Adult"], "date": format!("2099-12-{day}")}]})
    };
    let at = |day: u32, hour: u32| format!("2099-12-{day}T{hour}:00:00Z");
    let cases = json!([
        ["ticket-types", {"ticketTypes": [adult, child(10, 20)]}, {"ticketTypes": [adult, child(10, 30), patron]},
            {"ticketTypes": [adult, child(11, 20)]}, {"ticketTypes": [adult, child(11, 30), patron]}],
        ["capacities", day(3, 15), day(2, 16), day(3, 16), day(2, 17)],
        ["fees", {"fees": [fee("A", 1, false), fee("B", 2, true)]}, {"fees": [fee("A", 1, false), fee("B", 5, true)]},
            {"fees": [fee("B", 2, true), fee("C", 3, false)]}, {"fees": [fee("B", 5, true), fee("C", 3, false)]}],
        ["fees", {"fees": [fee("A", 1, true)]}, {"fees": [fee("A", 9, true)]}, {"fees": []}, {"fees": [fee("A", 9, true)]}],
        ["fees", {"fees": [fee("A", 1, true)]}, {"fees": []}, {"fees": [fee("A", 2, true)]}, {"fees": []}],
        ["taxes", vat(7, 19), vat(5, 19), vat(7, 20), vat(5, 20)],
        ["refund-policy", {"hoursBefore": 48}, {"hoursBefore": 72}, {"hoursBefore": 48, "percent": 5}, {"hoursBefore": 72, "percent": 5}],
        ["limits", {}, {"maxPlacesPerOrder": 2}, {"accountsOnly": true}, {"maxPlacesPerOrder": 2, "accountsOnly": true}],
        ["transfers", {"allowed": true}, {"allowed": true}, {"allowed": false}, {"allowed": false}],
        ["times", {}, {"endDate": at(16, 23)}, {"doorsDate": at(15, 18)}, {"doorsDate": at(16, 18), "endDate": at(16, 23)}],
        ["sale-end", {}, {"deskSaleEndDate": at(16, 20)}, {"saleEndDate": at(15, 17)},
            {"saleEndDate": at(16, 17), "deskSaleEndDate": at(16, 20)}],
    ]);
    let server = Server::new();
    let [first, gala, _] = run(&server).await;
    let fields = async || {
        http!(server, "organiser" GET "/events/{first}/dates/fields" => 200).json["fields"].take()
    };
    let read = async |part: &str| http!(server, "organiser" GET "/events/{gala}{part}" => 200).json;
    let settings = async || [read("").await, read("/terms").await, read("/transfers").await];
    let cases: Vec<(String, Value, Value, Value, Value)> = serde_json::from_value(cases).unwrap();
    for (part, usual, own, changed, expected) in cases {
        server.set(&first, &part, usual).await;
        server.set(&gala, &part, own).await;
        let before = fields().await;
        server.set(&first, &part, changed).await;
        let after = fields().await;
        let all = crate::harness::changed(before.clone(), &after);
        let names = all.as_object().unwrap().keys().filter(|it| before[it] != after[it]);
        let changes: Value = names.map(|it| json!({"field": it, "from": before[it]})).collect();
        http!(server, "organiser" POST "/events/{first}/dates/apply" {"changes": changes, "eventIds": [gala]}
            => 200, .failed == 0);
        let applied = settings().await;
        server.set(&gala, &part, expected).await;
        assert_eq!(applied, settings().await, "{changes}");
    }
}

#[tokio::test]
async fn last_day_of_a_code_moves_with_a_warning_or_is_kept() {
    let (server, event) = Server::with_event().await;
    let (last, moved) = ("2099-12-31T23:00:00Z", "2100-01-01T23:00:00Z");
    http!(server, "organiser" POST "/events/{event}/promotions" {"code": "WINTER", "percent": 20, "until": last} => 201);
    server.set(&event, "channels/Friends", json!({"closesAt": last})).await;
    server.set(&event, "channels/House", json!({"closesAt": "2099-12-15T19:30:00Z"})).await;
    let terms = async |id: &str| http!(server, "organiser" GET "/events/{id}/terms");
    let added = http!(server, "organiser" POST "/events/{event}/dates" {"dates": [SECOND]}
        => .dates[0].warnings[*].name == ["WINTER", "Friends"], .dates[0].warnings[0].until == moved);
    check!(terms(added.text_at("/dates/0/eventId")).await => .promotions[0].until == moved);
    let added = http!(server, "organiser" POST "/events/{event}/dates" {"dates": [THIRD], "keepCodeDates": true}
        => 200, .dates[0] omits "warnings");
    let third = added.text_at("/dates/0/eventId");
    check!(terms(third).await => .promotions[0].until == last, .channels[*].closesAt == [last, "2099-12-17T19:30:00Z"]);

    http!(server, "organiser" POST "/events/{event}/promotions" {"code": "XMAS", "percent": 5, "until": last} => 201);
    http!(server, "organiser" POST "/events/{event}/dates/apply"
        {"parts": ["promotions"], "eventIds": [third], "keepCodeDates": true} => 200);
    check!(terms(third).await => .promotions[*].until == [last, last]);
    http!(server, "organiser" POST "/events/{event}/dates/apply" {"parts": ["promotions"]} => .dates[0].warnings len 1);
    http!(server, "organiser" POST "/events/{event}/copy" {"date": FREE} => 201, .warnings len 3);
    let copy = http!(server, "organiser" POST "/events/{event}/copy" {"date": FREE, "keepCodeDates": true} => 201);
    check!(terms(&copy.id()).await => .promotions[0].until == last);
    check!(move_to(&server, &event, FREE).await => 200, .warnings[*].name == ["WINTER", "XMAS", "Friends"]);
}

#[tokio::test]
async fn address_and_embed_of_a_run_open_the_next_date_on_sale() {
    let (server, venue) = Server::with_venue().await;
    let soon = time::rfc3339(server.cluster.clock_ms() + 3_600_000);
    let [first, second, third] =
        add_two(&server, server.event_with(&venue, json!({"date": soon})).await).await;
    let opens = async |date: &str| {
        let path = format!("/events/{date}");
        until(&path, async || {
            http!(Browser::new(&server), GET "/runs/{first}" => 303).header("location") == path
        })
        .await;
        http!(Browser::new(&server), GET "/runs/{third}?code=A" => redirects format!("{path}?code=A"));
        http!(server, anyone GET root "/runs/{first}/embed"
            => redirects format!("{path}/embed"), header["access-control-allow-origin"] == "*");
    };
    opens(&first).await;

    // Only the cluster's clock says that the first date has begun.
    server.cluster.advance(2 * 3_600_000);
    http!(server, "organiser" PATCH "/events/{second}" {"description": "New"} => 200);
    opens(&second).await;
    http!(server, anyone GET "/events/{first}/dates"
        => .nextEventId == second, .runUrl == format!("https://shop.example/runs/{first}"));
    http!(server, anyone GET root "/events/{first}/embed" => has format!("/events/{second}/hold"), lacks "is over");
    http!(Browser::new(&server), GET "/events/{first}" => has "Next date: Wed 16 Dec");
    http!(server, "organiser" POST "/events/{second}/dates" {"dates": [soon]} => 422);
    http!(server, "organiser" POST "/events/{second}/dates/apply" {"parts": ["details"]} => .dates[0].result == "SKIPPED");

    http!(server, "bob" POST "/bookings" {"eventId": second, "seatIds": server.seats(&second).await} => 201);
    opens(&third).await;
    http!(server, "organiser" POST "/events/{third}/cancel" => 200);
    opens(&second).await;
    http!(server, anyone GET root "/events/{third}/embed" => has ["is cancelled", "Join the waitlist"]);
    http!(Browser::new(&server), GET "/runs/nothing" => 404);
}

#[tokio::test]
async fn choice_of_dates_shows_their_own_prices_and_names() {
    let server = Server::new();
    let [first, gala, _] = run(&server).await;
    http!(server, "organiser" PATCH "/events/{gala}"
        {"name": "Dvořák: New World (gala night)", "prices": {"Balcony": 80, "Floor": 400}} => 200);
    server.set(&gala, "fees", json!({"fees": [{"name": "Drink", "perPlace": 5}]})).await;
    http!(Browser::new(&server), GET "/events/{first}" => has [">gala night<", "$85–$405", "$80–$250"]);
    http!(server, anyone GET root "/events/{first}" ["accept-language": "de"] => has "<b>Mi 16. Dez.</b>");
}

#[tokio::test]
async fn events_that_overlap_in_one_hall_name_each_other() {
    let server = Server::new();
    let [first, second, third] = run(&server).await;
    for date in ["2099-12-16T19:00:01Z", "2099-12-16T18:55:00Z"] {
        check!(move_to(&server, &first, date).await => 200, .clashes[*].eventId == [&second], .clashes[0].date == SECOND);
    }
    http!(server, "organiser" GET "/events/{second}" => .clashes[*].eventId == [&first]);
    http!(server, "alice" GET "/events/{second}" => 200, lacks "clashes");
    check!(move_to(&server, &first, "2099-12-16T15:00:00Z").await => 200, lacks "clashes");
    http!(server, "organiser" PUT "/events/{first}/times" {"endDate": SECOND} => 200, lacks "clashes");
    http!(server, "organiser" PUT "/events/{first}/times" {"endDate": "2099-12-16T19:01:00Z"} => .clashes len 1);
    http!(server, "organiser" GET "/events/{second}" => .clashes len 1);

    let copy = http!(server, "organiser" POST "/events/{second}/copy" {"date": THIRD} => 201, .clashes[*].eventId == [&third]);
    http!(server, "organiser" POST "/events/{copy}/publish" => 200, .clashes len 1);
    http!(server, "organiser" POST "/events/{copy}/cancel" => 200, lacks "clashes");
    http!(server, "organiser" GET "/events/{third}" => 200, lacks "clashes");
    http!(server, "organiser" POST "/events/{second}/dates" {"dates": [FREE, "2099-12-20T19:05:00Z"]}
        => .failed == 0, .dates[0].clashes len 1, .dates[1].clashes len 1);
}

#[tokio::test]
async fn imported_events_name_their_clashes_also_in_a_dry_run() {
    let server = Server::new();
    let event = server.event().await;
    let found = http!(server, "organiser" GET "/events/{event}" => 200);
    let venue = found.text_at("/venue/id");
    let table =
        "Date,Time,Name,Price\n2099-12-15,19:10,A,5\n2099-12-18,19:00,B,5\n2099-12-18,19:30,C,5\n";
    for is_dry in [true, false, true] {
        let path =
            format!("/events/import?venueId={venue}&currency=USD&category=play&dryRun={is_dry}");
        http!(server, "organiser" POST path ["content-type": "text/csv"] raw table.as_bytes().to_vec()
            => .results[0].clashes[*].eventId == [&event], .results[1].clashes[*].name == ["C"]);
    }
}

#[tokio::test]
async fn draft_of_another_organisation_is_not_named_as_a_clash() {
    let server = Server::new();
    let event = server.event().await;
    let found = http!(server, "organiser" GET "/events/{event}" => 200);
    server.add_user("organiser").await;
    let other = http!(server, "organiser" POST "/organisations" {"name": "Quay"} => 201);
    let body =
        changed(event_body(found.text_at("/venue/id")), &json!({"organisationId": other.id()}));
    http!(server, "organiser" POST "/events" with body => 201, .clashes[*].eventId == [&event]);
    http!(server, "organiser" GET "/events/{event}" => 200, lacks "clashes");
}

#[tokio::test]
async fn committed_index_finds_the_events_of_a_venue_at_their_current_dates() {
    let server = Server::new().without_search();
    let [first, second, _] = run(&server).await;
    server.event_with(&server.venue().await, json!({"date": SECOND})).await;
    let found = http!(server, "organiser" GET "/events/{first}" => 200);
    let venue = found.text_at("/venue/id").parse().unwrap();

    let indexed_at = |date: &str| {
        // The index also looks into its last batch, which the second commit empties.
        let index = &server.app.index;
        index.commit().unwrap();
        index.commit().unwrap();

        let date_ms = time::parse(date).unwrap();
        let events = index.events_at_venue(venue, date_ms..date_ms + 1).unwrap();
        events.keys().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(indexed_at(SECOND), [second.as_str()]);

    check!(move_to(&server, &second, FREE).await => 200);
    until("the move is indexed", async || indexed_at(FREE) == [second.as_str()]).await;
    assert_eq!(indexed_at(SECOND), Vec::<String>::new());
}
