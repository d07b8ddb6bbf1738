//! Subscribers keep their chairs when plans change, whatever the labels say.

use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use serde_json::{Value, json};

use super::renewals::pay;
use crate::harness::{Reply, Server, venue_body, wait_for};
use crate::support::seasons::{Season, Subscriber, dates, in_days, renewal_tokens, subscriber};

/// Returns a plan with two seats in each of these rows of the balcony, and two on the floor.
fn seat_list(rows: &[&str]) -> String {
    let rows = Vec::from_iter(
        (0..).zip(rows).map(|(at, row)| format!("BALCONY,{row},1,2,Balcony,{at}\n")),
    );
    format!("section,row,seat,last-seat,category,grid-row\n{}FLOOR,F,1,2,Floor,0", rows.concat())
}

fn plan(rows: &[&str], renames: &[(&str, &str)]) -> Value {
    let renames =
        renames.iter().map(|(old, new)| json!({"old": ["BALCONY", old], "new": ["BALCONY", new]}));
    json!({"seatList": seat_list(rows), "renames": Vec::from_iter(renames)})
}

fn new_front_row() -> Value {
    plan(&["A", "B", "C"], &[("A", "B"), ("B", "C")])
}

fn place(row: &str, number: u32) -> Value {
    json!({"section": "BALCONY", "row": row, "seatNumber": number.to_string()})
}

/// Returns a hall with the rows A and B, and a season of three dates in it.
async fn hall_with_season(server: &Server) -> (String, Season<'_>) {
    let body = json!({"name": "Hall", "city": "Cork", "country": "IE", "seatList": seat_list(&["A", "B"])});
    let hall = http!(server, "organiser" POST "/venues" with body => 201).id();
    let season = season_in(server, &hall).await;
    (hall, season)
}

async fn season_in<'a>(server: &'a Server, hall: &str) -> Season<'a> {
    let season = Season::of(server, dates(server, hall, 3).await, json!({})).await;

    // A hall's change finds its dates in the search index.
    http!(server, anyone GET "/events/search" => 200);
    wait_for("the dates in the index", async || {
        let found = server.app.index.events_at_venue(hall.parse().unwrap(), 0..u64::MAX).unwrap();
        season.events.iter().all(|id| found.keys().any(|it| it.to_string() == *id)).then_some(())
    })
    .await;
    season
}

/// Ends the first dates for good, so that a change of the hall leaves them out.
async fn end_dates(season: &Season<'_>, count: usize) {
    for event in &season.events[..count] {
        http!(season.server, "organiser" POST "/events/{event}/end" {} => 200);
    }
}

async fn change_hall(server: &Server, hall: &str, plan: Value) {
    http!(server, "organiser" PUT "/venues/{hall}/seat-map" with plan => 200, .remaining == 0);
}

async fn change_date(season: &Season<'_>, date: usize, plan: Value) {
    http!(season.server, "organiser" PUT ("/events/{}/seat-map", season.events[date]) with plan => 204);
}

async fn next_year(season: &Season<'_>) -> Reply {
    http!(season.server, "organiser" GET ("/seasons/{}/subscribers", season.id) => 200)
}

async fn check_list(season: &Season<'_>, subscribers: &Value) -> Reply {
    http!(season.server, "organiser" POST ("/seasons/{}/renewals?dryRun=true", season.id)
        {"renewUntil": in_days(season.server, 10), "subscribers": subscribers} => 200)
}

#[tokio::test]
async fn list_follows_two_renames_of_the_hall_that_reached_one_date_or_none() {
    for ended in [2, 3] {
        let server = &Server::new();
        let (hall, season) = hall_with_season(server).await;
        let alice = Subscriber::new(&season, &[0, 2]).await;
        end_dates(&season, ended).await;

        change_hall(server, &hall, new_front_row()).await;
        check!(next_year(&season).await => .subscribers[0].places[*].row == ["B", "C"], lacks "doubts");
        change_hall(server, &hall, plan(&["A", "B", "C", "D"], &[("B", "C"), ("C", "D")])).await;
        check!(next_year(&season).await => .subscribers[0].places[*].row == ["C", "D"], lacks "doubts");

        // The first change has added this row, so the ended dates lack it.
        http!(server, "organiser" PUT ("/bookings/{}/subscription", alice.booking(0)) {"places": [place("A", 2)]} => 200);
        check!(next_year(&season).await => .subscribers[0].places == json!([place("A", 2)]));
    }
}

async fn change_dates(season: &Season<'_>, plan: &Value) {
    for date in 0..season.events.len() {
        change_date(season, date, plan.clone()).await;
    }
}

/// Asserts the rows of the first subscriber's seats, and that no row is doubtful.
async fn assert_rows(season: &Season<'_>, rows: [&str; 2]) {
    check!(next_year(season).await => .subscribers[0].places[*].row == rows, lacks "doubts");
}

#[tokio::test]
async fn list_keeps_a_missed_rename_when_the_dates_change_again_or_repeat_it() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0, 2]).await;
    change_dates(&season, &plan(&["A", "B", "X"], &[])).await;
    change_hall(server, &hall, new_front_row()).await;
    assert_rows(&season, ["B", "C"]).await;

    change_dates(&season, &plan(&["A", "B", "X", "Y"], &[])).await;
    assert_rows(&season, ["B", "C"]).await;

    change_dates(&season, &plan(&["A", "B", "C", "X", "Y"], &[("A", "B"), ("B", "C")])).await;
    assert_rows(&season, ["B", "C"]).await;
}

#[tokio::test]
async fn rename_counts_once_if_the_dates_had_it_first_or_change_after_it() {
    for is_hall_first in [true, false] {
        let server = &Server::new();
        let (hall, season) = hall_with_season(server).await;
        Subscriber::new(&season, &[0, 2]).await;

        if is_hall_first {
            change_hall(server, &hall, new_front_row()).await;
            change_dates(&season, &plan(&["A", "B", "C", "X"], &[])).await;
        } else {
            change_dates(&season, &plan(&["A", "B", "C", "X"], &[("A", "B"), ("B", "C")])).await;
            change_hall(server, &hall, new_front_row()).await;
        }
        assert_rows(&season, ["B", "C"]).await;
    }
}

#[tokio::test]
async fn rows_are_doubtful_if_the_dates_and_the_hall_have_different_renames() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0]).await;
    change_dates(&season, &plan(&["B", "A", "X"], &[("A", "B"), ("B", "A")])).await;
    change_hall(server, &hall, new_front_row()).await;

    check!(next_year(&season).await => .doubts len 1, .doubts[0].reasons == ["HALL_CHANGED"]);
}

#[tokio::test]
async fn hall_that_returns_to_its_old_labels_tells_old_dates_from_new_ones() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0, 1]).await;
    end_dates(&season, 3).await;
    change_hall(server, &hall, new_front_row()).await;
    change_hall(server, &hall, plan(&["A", "B"], &[])).await;
    assert_rows(&season, ["B", "B"]).await;

    let next = season_in(server, &hall).await;
    server.add_user("bob").await;
    next.buy("bob", &[0, 1]).await;
    change_dates(&next, &plan(&["A", "B", "X"], &[])).await;
    assert_rows(&next, ["A", "A"]).await;
}

/// Asserts that the change and its dry run are refused because of their renames.
async fn assert_renames_refused(server: &Server, hall: &str, plan: Value) {
    for query in ["?dryRun=true", ""] {
        http!(server, "organiser" PUT "/venues/{hall}/seat-map{query}" with plan
            => 422 "invalid", .field == "renames", has "temporary label");
    }
}

#[tokio::test]
async fn swap_that_leaves_the_plan_as_it_is_is_refused_and_succeeds_in_two_changes() {
    for ended in [0, 3] {
        let server = &Server::new();
        let (hall, season) = hall_with_season(server).await;
        Subscriber::new(&season, &[0, 2]).await;
        end_dates(&season, ended).await;

        assert_renames_refused(server, &hall, plan(&["A", "B"], &[("A", "B"), ("B", "A")])).await;
        assert_rows(&season, ["A", "B"]).await;

        change_hall(server, &hall, plan(&["A", "T"], &[("A", "T"), ("B", "A")])).await;
        change_hall(server, &hall, plan(&["A", "B"], &[("T", "B")])).await;
        assert_rows(&season, ["B", "A"]).await;
    }
}

#[tokio::test]
async fn swap_is_refused_if_the_plan_differs_only_in_a_colour() {
    let server = &Server::new();
    let hall = http!(server, "organiser" POST "/venues" with venue_body() => 201).id();

    let mut map = venue_body()["seatMap"].take();
    map["categories"][0]["color"] = json!("#123456");
    let renames = [("1", "2"), ("2", "1")]
        .map(|(old, new)| json!({"old": ["BALCONY", "A", old], "new": ["BALCONY", "A", new]}));
    assert_renames_refused(server, &hall, json!({"seatMap": map, "renames": renames})).await;
}

#[tokio::test]
async fn renames_that_come_after_their_plan_are_refused_until_the_hall_has_its_previous_plan() {
    for ended in [0, 3] {
        let server = &Server::new();
        let (hall, season) = hall_with_season(server).await;
        Subscriber::new(&season, &[0, 2]).await;
        end_dates(&season, ended).await;

        change_hall(server, &hall, plan(&["A", "B", "C"], &[])).await;
        assert_renames_refused(server, &hall, new_front_row()).await;

        change_hall(server, &hall, plan(&["A", "B"], &[])).await;
        change_hall(server, &hall, new_front_row()).await;
        assert_rows(&season, ["B", "C"]).await;
    }
}

#[tokio::test]
async fn plan_that_the_hall_has_is_accepted_only_with_the_renames_that_led_to_it() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0, 2]).await;

    // The plan lacks the new label.
    assert_renames_refused(server, &hall, plan(&["A", "B"], &[("A", "AA")])).await;

    for _ in 0..2 {
        change_hall(server, &hall, new_front_row()).await;
        assert_rows(&season, ["B", "C"]).await;
    }
    assert_renames_refused(server, &hall, plan(&["A", "B", "C"], &[("B", "C"), ("C", "B")])).await;
}

#[tokio::test]
async fn list_keeps_a_missed_rename_when_the_dates_follow_a_later_change_of_the_hall() {
    for renames_by_hand in [vec![], vec![("A", "B"), ("B", "C")]] {
        let server = &Server::new();
        let (hall, season) = hall_with_season(server).await;
        Subscriber::new(&season, &[0, 2]).await;
        change_dates(&season, &plan(&["A", "B", "X"], &[])).await;
        change_hall(server, &hall, new_front_row()).await;
        change_dates(&season, &plan(&["A", "B", "C"], &renames_by_hand)).await;
        assert_rows(&season, ["B", "C"]).await;

        change_hall(server, &hall, plan(&["A", "B", "C", "D"], &[])).await;
        http!(server, "organiser" GET ("/events/{}", season.events[2]) => .totalSeats == 10);
        assert_rows(&season, ["B", "C"]).await;
    }
}

#[tokio::test]
async fn postponed_or_copied_date_has_still_missed_the_rename() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0, 2]).await;
    change_dates(&season, &plan(&["A", "B", "X"], &[])).await;
    change_hall(server, &hall, new_front_row()).await;

    let last = &season.events[2];
    http!(server, "organiser" PATCH "/events/{last}" {"date": in_days(server, 80)} => 200);
    assert_rows(&season, ["B", "C"]).await;

    let mut copies = Vec::new();
    for day in [90, 91] {
        let added = http!(server, "organiser" POST "/events/{last}/dates" {"dates": [in_days(server, day)], "publish": true} => success);
        copies.push(added.text_at("/dates/0/eventId").to_owned());
    }
    let next = Season::of(server, copies, json!({})).await;
    server.add_user("bob").await;
    next.buy("bob", &[0, 2]).await;
    assert_rows(&next, ["B", "C"]).await;
}

#[tokio::test]
async fn list_follows_any_number_of_changes_that_its_dates_have_missed() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0, 2]).await;
    end_dates(&season, 3).await;

    // The hall's own record has 24 changes, and a page of earlier ones 64.
    let mut name = "A".to_owned();
    for number in 1..=90 {
        let new = format!("R{number}");
        change_hall(server, &hall, plan(&[&new, "B"], &[(&name, &new)])).await;
        name = new;
    }
    assert_rows(&season, ["R90", "B"]).await;
}

#[tokio::test]
async fn list_follows_a_rename_although_the_dates_had_the_new_plan_without_it() {
    for renames_by_hand in [vec![], vec![("A", "B"), ("B", "C")]] {
        let server = &Server::new();
        let (hall, season) = hall_with_season(server).await;
        Subscriber::new(&season, &[0, 2]).await;
        change_dates(&season, &plan(&["A", "B", "C"], &renames_by_hand)).await;

        change_hall(server, &hall, new_front_row()).await;
        assert_rows(&season, ["B", "C"]).await;
    }
}

#[tokio::test]
async fn plan_that_a_program_gives_the_hall_renames_nothing_and_later_renames_count() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0, 2]).await;
    end_dates(&season, 3).await;
    change_hall(server, &hall, new_front_row()).await;

    let body = json!({"name": "Other", "city": "Cork", "country": "IE", "seatList": seat_list(&["B", "C", "X"])});
    let other = http!(server, "organiser" POST "/venues" with body => 201).id();
    let mut venue = server.cluster.venue(hall.parse().unwrap()).await.unwrap().value.venue;
    venue.map = server.cluster.venue(other.parse().unwrap()).await.unwrap().value.venue.map;
    server.cluster.put_venue(hall.parse().unwrap(), venue, CLUSTER, request_key()).await.unwrap();
    assert_rows(&season, ["B", "C"]).await;

    change_hall(server, &hall, plan(&["B", "D", "X"], &[("C", "D")])).await;
    assert_rows(&season, ["B", "D"]).await;
}

#[tokio::test]
async fn check_warns_of_labels_that_the_original_of_a_date_has_renamed() {
    let server = &Server::new();
    let (_, season) = hall_with_season(server).await;
    change_date(&season, 2, new_front_row()).await;

    let mut copies = Vec::new();
    for day in [90, 91] {
        let added = http!(server, "organiser" POST ("/events/{}/dates", season.events[2])
            {"dates": [in_days(server, day)], "publish": true} => success);
        copies.push(added.text_at("/dates/0/eventId").to_owned());
    }
    let next = Season::of(server, copies, json!({})).await;
    check!(check_list(&next, &json!([subscriber("ann", &[1])])).await
        => .warnings len 1, has "BALCONY A 1 was another seat before");
}

#[tokio::test]
async fn check_warns_of_an_old_list_but_not_of_a_fresh_one() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0]).await;
    let old = json!(next_year(&season).await.at("/subscribers"));
    change_hall(server, &hall, new_front_row()).await;
    let fresh = json!(next_year(&season).await.at("/subscribers"));

    let next = season_in(server, &hall).await;
    check!(check_list(&next, &fresh).await => lacks "warnings");
    check!(check_list(&next, &old).await => .warnings len 1, has "their subscription has BALCONY B 1");
}

#[tokio::test]
async fn subscriber_of_a_removed_row_is_flagged_and_not_offered_the_row_that_has_its_name() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    Subscriber::new(&season, &[0]).await;
    server.add_user("bob").await;
    season.buy("bob", &[2]).await;
    end_dates(&season, 3).await;
    change_hall(server, &hall, plan(&["A"], &[("B", "A")])).await;

    let list = check!(next_year(&season).await
        => .doubts len 1, .doubts[0].reasons == ["HALL_CHANGED"], .subscribers[1].places == json!([place("A", 1)]));
    assert_eq!(list.text_at("/subscribers/0/places/0/seatNumber"), "1 (removed)");
    let next = season_in(server, &hall).await;
    check!(check_list(&next, &json!([list.at("/subscribers/0")])).await => .kept == 0, .refused[0].code == "seat-unknown");
}

#[tokio::test]
async fn check_warns_of_labels_that_a_rename_has_given_to_other_seats() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    let list = json!([subscriber("ann", &[1])]);
    check!(check_list(&season, &list).await => lacks "warnings");
    change_hall(server, &hall, new_front_row()).await;
    check!(check_list(&season, &list).await => .warnings len 1, has "BALCONY A 1");

    let (_, season) = hall_with_season(server).await;
    change_date(&season, 0, new_front_row()).await;
    check!(check_list(&season, &list).await => .warnings len 1);
}

#[tokio::test]
async fn seat_that_is_given_up_by_its_old_label_is_refunded_under_its_new_one() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    let alice = Subscriber::new(&season, &[0, 2]).await;
    let seats = server.seats(&season.events[0]).await;
    end_dates(&season, 1).await;
    change_hall(server, &hall, new_front_row()).await;

    http!(server, "organiser" POST ("/bookings/{}/refund", alice.booking(0))
        {"dates": "remaining", "seatIds": [seats[2]], "reason": "alone"} => 200);
    http!(server, "alice" GET ("/bookings/{}", alice.booking(2)) => .seats[*].row == ["B"]);
    check!(next_year(&season).await => .subscribers[0].places == json!([place("B", 1)]));
}

#[tokio::test]
async fn row_that_the_hall_gained_is_renewed_although_one_date_has_a_further_row() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    change_hall(server, &hall, plan(&["A", "B", "C"], &[])).await;
    let mut ann = subscriber("ann", &[]);
    ann["places"] = json!([place("C", 1), place("C", 2)]);
    let offered = json!([ann]);
    check!(season.offer(&offered).await => .kept == 1);
    change_date(&season, 2, plan(&["A", "B", "C", "D"], &[])).await;

    let token = renewal_tokens(server, "ann").await.remove(0);
    let booking = api_app::auth::orders::booking_of_token(&token).unwrap();
    http!(server, bearer(token) PATCH "/bookings/{booking}/renewal" {"places": [place("C", 1)]} => 200);
    check!(pay(server, &token, 100.0).await => 200);
    check!(season.hold("bob", &[7]).await => 201);
}

#[tokio::test]
async fn seat_with_another_category_on_one_date_needs_a_substitute_and_keeps_its_price() {
    for date in [0, 2] {
        let server = &Server::new();
        let (_, season) = hall_with_season(server).await;
        let list = seat_list(&["A", "B"]).replace("A,1,2,Balcony", "A,1,2,Floor");
        change_date(&season, date, json!({"seatList": list})).await;

        let (event, subscribers) = (&season.events[date], json!([subscriber("ann", &[1])]));
        check!(season.offer(&subscribers).await
            => .refused[0].eventId == event, .refused[0].seat == place("A", 1), has "row A, seat 1 has another category");

        let substitutes =
            json!([{"eventId": event, "seat": place("A", 1), "substitute": place("B", 1)}]);
        http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
            {"renewUntil": in_days(server, 10), "subscribers": subscribers, "substitutes": substitutes} => .kept == 1);
        let token = renewal_tokens(server, "ann").await.remove(0);
        check!(pay(server, &token, 100.0).await => 200);
    }
}

#[tokio::test]
async fn substitute_is_named_as_its_own_date_names_it() {
    let server = &Server::new();
    let (_, season) = hall_with_season(server).await;
    change_date(&season, 2, new_front_row()).await;

    let substitutes =
        json!([{"eventId": season.events[2], "seat": place("A", 1), "substitute": place("A", 2)}]);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("ann", &[1])], "substitutes": substitutes} => .kept == 1);
    let token = renewal_tokens(server, "ann").await.remove(0);
    let booking = api_app::auth::orders::booking_of_token(&token).unwrap();
    http!(server, "organiser" GET "/bookings/{booking}/renewal" => .substitutes[0].substitute == place("A", 2));

    check!(pay(server, &token, 100.0).await => 200);
    assert_eq!(season.states().await[2].find('S'), Some(7));
}

#[tokio::test]
async fn downloaded_name_that_begins_like_a_formula_is_read_as_it_was() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let table = "name,email,section,row,seat\n'-Ó Néill,o@example.org,BALCONY,A,1\n't Hart,t@example.org,BALCONY,A,2";
    http!(server, "organiser" POST ("/seasons/{}/read-subscribers", season.id) {"table": table}
        => .subscribers[*].name == ["-Ó Néill", "'t Hart"]);
}

async fn keep_until(season: &Season<'_>, days: u64) {
    http!(season.server, "organiser" PATCH ("/seasons/{}", season.id) {"keepUntil": in_days(season.server, days)} => 200);
}

async fn preview_date(season: &Season<'_>, plan: Value) -> Reply {
    http!(season.server, "organiser" PUT ("/events/{}/seat-map?dryRun=true", season.events[0]) with plan => 200)
}

#[tokio::test]
async fn preview_warns_of_added_seats_only_while_a_season_keeps_seats() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    let larger = || plan(&["A", "B", "C"], &[]);
    check!(preview_date(&season, larger()).await => .notKept len 0);

    keep_until(&season, 20).await;
    let warning = json!([{"seasonId": season.id, "name": "Sundays", "count": 2}]);
    check!(preview_date(&season, larger()).await => .notKept == warning);
    http!(server, "organiser" PUT "/venues/{hall}/seat-map?dryRun=true" with larger() => 200,
        .preview.dates[2].change.notKept == warning);
    check!(preview_date(&season, plan(&["A"], &[])).await => .notKept len 0);

    keep_until(&season, 0).await;
    check!(preview_date(&season, larger()).await => .notKept len 0);
}

#[tokio::test]
async fn added_seats_are_kept_once_they_are_in_the_channel_of_the_season() {
    let server = &Server::new();
    let (hall, season) = hall_with_season(server).await;
    keep_until(&season, 20).await;
    change_hall(server, &hall, plan(&["A", "B", "C"], &[])).await;
    assert_eq!(season.states().await, ["AAAAAAAA"; 3]);

    for event in &season.events {
        let seats = server.seats(event).await;
        http!(server, "organiser" POST "/events/{event}/channels/Sundays/seats" {"seatIds": seats[6..]} => success);
    }
    assert_eq!(season.states().await, ["AAAAAABB"; 3]);
    Subscriber::new(&season, &[6, 7]).await;
}

#[tokio::test]
async fn postponed_date_keeps_its_seats_until_the_time_that_is_sent_again() {
    let server = &Server::new();
    let (_, season) = hall_with_season(server).await;
    let (first, until) = (&season.events[0], in_days(server, 33));
    let path = format!("/seasons/{}", season.id);
    http!(server, "organiser" PATCH "{path}" {"keepUntil": until} => 200);
    http!(server, "organiser" PATCH "/events/{first}" {"date": in_days(server, 80)} => success);

    http!(server, "organiser" PATCH "{path}" {"keepUntil": until} => 200);
    http!(server, "organiser" GET "/events/{first}/terms" => 200, .channels[0].closesAt == until);
}
