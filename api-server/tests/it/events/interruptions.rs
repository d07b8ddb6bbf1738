//! Changes of runs and halls whose server dies. Nobody repeats the request.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::operations::{Lease, Runner, draft};
use rowlock_client::plan::change::Renames;
use rowlock_client::plan::csv;
use rowlock_client::types::{Event, EventState, VenueId};
use rowlock_facts::hall_changes::History;
use rowlock_facts::hall_operation::{self, Goal, Reach};
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::crash_points::CrashPoint;
use crate::harness::{Reply, Server, event_body, venue_with_floor};
use crate::mime::Part;
use crate::support::transfers::emails_to;

/// A hall with the rows A and B on its balcony, and a run in it.
struct Hall {
    server: Server,
    id: String,
    dates: Vec<String>,
}

fn seat_list(floor_seats: u32) -> String {
    format!(
        "section,row,seat,last-seat,category\nBALCONY,A,1,2,Balcony\nBALCONY,B,1,2,Balcony\nFLOOR,F,1,{floor_seats},Floor"
    )
}

fn plan(floor_seats: u32) -> Value {
    json!({"seatList": seat_list(floor_seats)})
}

fn days(count: usize) -> Vec<String> {
    (0..count).map(|day| format!("2100-01-{:02}T19:00:00Z", day + 1)).collect()
}

impl Hall {
    async fn with_dates(count: usize) -> Self {
        let server = Server::new();
        let id = http!(server, "organiser" POST "/venues" {"name": "Hall", "city": "Cork", "country": "IE", "seatList": seat_list(2)}
            => 201).id();

        let mut dates = vec![server.event_with(&id, json!({})).await];
        if count > 1 {
            let added = http!(server, "organiser" POST ("/events/{}/dates", dates[0]) {"dates": days(count - 1)} => 200, .failed == 0);
            dates.extend(added.texts("/dates/*/eventId"));
        }
        Self { server, id, dates }
    }

    /// Returns a copy whose server has died after so many commands of a request.
    async fn interrupted(&self, commands: u64, request: impl AsyncFn(&Self)) -> Self {
        let server =
            Server::over(self.server.cluster.copy(), Arc::clone(&self.server.app.provider));
        server.until_found("", u32::try_from(self.dates.len()).unwrap()).await;
        server.skip_feeds().await;

        let copy = Self { server, id: self.id.clone(), dates: self.dates.clone() };
        copy.server.stop_after(commands);
        request(&copy).await;
        copy
    }

    /// Interrupts a request after each of its commands, and requires that `observe` sees one of two values after a recovery.
    async fn assert_whole(
        &self,
        request: impl AsyncFn(&Self),
        observe: impl AsyncFn(&Self) -> Value,
        after: Value,
    ) {
        let before = observe(self).await;
        let mut finished_by_another = 0;
        for commands in 0.. {
            let copy = self.interrupted(commands, &request).await;
            let was_interrupted = copy.server.was_interrupted();
            copy.server.recover().await;

            let seen = observe(&copy).await;
            if !was_interrupted {
                assert_eq!(seen, after);
                break;
            }
            assert!(seen == before || seen == after, "after {commands} commands: {seen}");
            finished_by_another += usize::from(seen == after);
        }
        assert!(finished_by_another > 1);
    }

    /// Returns the copy with the earliest interruption that satisfies `has_reached`.
    async fn interrupted_once(
        &self,
        request: impl AsyncFn(&Self),
        has_reached: impl AsyncFn(&Self) -> bool,
    ) -> Self {
        for commands in 0..200 {
            let copy = self.interrupted(commands, &request).await;
            if has_reached(&copy).await {
                assert!(copy.server.was_interrupted());
                return copy;
            }
        }
        panic!("the request never got there");
    }

    async fn events(&self) -> Vec<Event> {
        let mut events = self.server.cluster.events().await.unwrap();
        events.sort_by_key(|event| event.spec.date_ms);
        events
    }

    async fn prices(&self) -> Vec<u64> {
        self.events().await.iter().map(|event| event.spec.prices[0]).collect()
    }

    async fn blocked_counts(&self) -> Vec<u32> {
        self.events().await.iter().map(|event| event.counts.blocked).collect()
    }

    async fn seats_on_sale(&self) -> Vec<u32> {
        self.events().await.iter().map(|event| event.counts.total - event.counts.blocked).collect()
    }

    async fn capacity(&self) -> u32 {
        self.server.cluster.venue(self.id.parse().unwrap()).await.unwrap().value.venue.capacity
    }

    async fn set_price(&self, server: &Server, date: usize, balcony: u32) {
        http!(server, "organiser" PUT ("/events/{}/prices", self.dates[date]) {"prices": {"Balcony": balcony, "Floor": 250}} => 200);
    }

    async fn apply_price(&self) {
        http!(self.server, "organiser" POST ("/events/{}/dates/apply", self.dates[0])
            {"changes": [{"field": "prices.Balcony", "from": 80}]});
    }

    async fn put_plan(&self, plan: Value) {
        http!(self.server, "organiser" PUT ("/venues/{}/seat-map", self.id) with plan);
    }

    async fn remove_seat(&self) {
        self.put_plan(plan(1)).await;
    }
}

#[tokio::test]
async fn all_dates_are_added_and_published_or_none() {
    let hall = Hall::with_dates(1).await;
    hall.server.set(&hall.dates[0], "limits", json!({"maxPlacesPerOrder": 3})).await;

    let add = async |it: &Hall| {
        http!(it.server, "organiser" POST ("/events/{}/dates", it.dates[0]) {"dates": days(2)});
    };
    let limits_on_sale = async |it: &Hall| {
        let mut limits = Vec::new();
        for event in it.events().await {
            let terms = it.server.cluster.terms_summary(event.id).await.unwrap().value;
            limits.push((event.state == EventState::Published, terms.limits.places_per_order_max));
        }
        json!(limits)
    };
    hall.assert_whole(add, limits_on_sale, json!([[true, 3], [true, 3], [true, 3]])).await;
}

#[tokio::test]
async fn new_price_reaches_all_dates_or_none() {
    let hall = Hall::with_dates(3).await;
    hall.set_price(&hall.server, 0, 90).await;

    let prices = async |it: &Hall| json!(it.prices().await);
    hall.assert_whole(Hall::apply_price, prices, json!([9_000, 9_000, 9_000])).await;
}

#[tokio::test]
async fn price_that_is_edited_during_an_interrupted_change_does_not_divide_the_run() {
    let hall = Hall::with_dates(3).await;
    hall.set_price(&hall.server, 0, 90).await;
    let has_reached_one = async |it: &Hall| it.prices().await[1..].contains(&9_000);
    let hall = hall.interrupted_once(Hall::apply_price, has_reached_one).await;

    hall.set_price(&hall.server.sibling(), 0, 95).await;
    hall.server.recover().await;
    assert_eq!(hall.prices().await, [9_500; 3]);
}

#[tokio::test]
async fn repeat_under_the_same_key_changes_only_the_dates_that_have_failed() {
    let hall = Hall::with_dates(3).await;
    let Hall { server, dates, .. } = &hall;
    let seats = [server.seats(&dates[0]).await, server.seats(&dates[2]).await];
    let hold = http!(server, "alice" POST "/bookings" {"eventId": dates[2], "seatIds": [seats[1][0]]} => 201);
    http!(server, "organiser" POST ("/events/{}/block-seats", dates[0]) {"seatIds": [seats[0][0]], "reason": "camera"} => 204);
    hall.set_price(server, 0, 90).await;

    let (path, body) =
        (format!("/events/{}/dates/apply", dates[0]), json!({"parts": ["prices", "blocked"]}));
    let send = || server.call(Method::POST, &path, "organiser", "k", Some(body.clone()));
    check!(send().await => 200, .dates[*].result == ["APPLIED", "FAILED"]);

    hall.set_price(server, 1, 70).await;
    http!(server, "alice" DELETE "/bookings/{hold}" => success);
    check!(send().await => 200, .failed == 0);
    assert_eq!(hall.prices().await, [9_000, 7_000, 9_000]);
    assert_eq!(hall.blocked_counts().await, [1; 3]);
}

#[tokio::test]
async fn hall_swaps_its_rows_once_and_gets_its_seat_back_on_all_dates_or_on_none() {
    let hall = Hall::with_dates(2).await;
    hall.remove_seat().await;

    let swap = async |it: &Hall| {
        let renames = [("A", "B"), ("B", "A")]
            .map(|(old, new)| json!({"old": ["BALCONY", old], "new": ["BALCONY", new]}));
        it.put_plan(json!({"seatList": seat_list(2), "renames": renames})).await;
    };
    let observe = async |it: &Hall| {
        let mut first_rows = Vec::new();
        for event in it.events().await {
            let map = it.server.cluster.seat_map_of(&event).await.unwrap();
            first_rows.push(map.seats().next().unwrap().2.label.clone());
        }
        json!([first_rows, it.seats_on_sale().await, it.capacity().await])
    };
    hall.assert_whole(swap, observe, json!([["B", "B"], [6, 6], 6])).await;
}

#[tokio::test]
async fn seat_is_removed_from_all_dates_or_stays_on_sale() {
    let hall = Hall::with_dates(2).await;
    let observe = async |it: &Hall| json!([it.seats_on_sale().await, it.capacity().await]);
    hall.assert_whole(Hall::remove_seat, observe, json!([[5, 5], 5])).await;
}

#[tokio::test]
async fn seat_cannot_be_sold_once_another_date_has_lost_it() {
    let hall = Hall::with_dates(2).await;
    let has_changed_first = async |it: &Hall| {
        !it.server.cluster.removed_seats(it.dates[0].parse().unwrap()).await.unwrap().is_empty()
    };
    let hall = hall.interrupted_once(Hall::remove_seat, has_changed_first).await;

    let (other, last) = (hall.server.sibling(), &hall.dates[1]);
    let seats = other.seats(last).await;
    http!(other, "alice" POST "/bookings" {"eventId": last, "seatIds": [seats[5]]} => 409 "seat-taken");

    hall.server.recover().await;
    http!(other, "organiser" GET "/events/{last}/blocked" => .seats len 1, .seats[0].removed == true);
    assert_eq!(hall.capacity().await, 5);
}

#[tokio::test]
async fn sale_before_the_decision_leaves_the_hall_and_all_its_seats_as_they_were() {
    let hall = Hall::with_dates(2).await;
    let has_reserved_first = async |it: &Hall| it.blocked_counts().await == [1, 0];
    let hall = hall.interrupted_once(Hall::remove_seat, has_reserved_first).await;

    let (other, last) = (hall.server.sibling(), &hall.dates[1]);
    let seats = other.seats(last).await;
    http!(other, "alice" POST "/bookings" {"eventId": last, "seatIds": [seats[5]]} => 201);

    hall.server.recover().await;
    assert_eq!((hall.seats_on_sale().await, hall.capacity().await), (vec![6, 6], 6));
}

#[tokio::test]
async fn seat_with_a_new_category_is_on_sale_again_in_its_channel() {
    let hall = Hall::with_dates(1).await;
    let (server, event) = (&hall.server, &hall.dates[0]);
    let seats = server.seats(event).await;
    server.set(event, "channels/Press", json!({})).await;
    http!(server, "organiser" POST "/events/{event}/channels/Press/seats" {"seatIds": [seats[0]]} => 204);
    http!(server, "organiser" POST "/events/{event}/block-seats" {"seatIds": [seats[1]], "reason": "camera"} => 204);
    let terms = http!(server, "organiser" GET "/events/{event}/terms" => 200);

    let list = seat_list(2).replace("A,1,2,Balcony", "A,1,2,Floor");
    http!(server, "organiser" PUT ("/venues/{}/seat-map", hall.id) {"seatList": list} => 200, .remaining == 0);
    http!(server, "organiser" GET "/events/{event}/blocked" => .seats[*].reason == ["camera"]);
    http!(server, "organiser" GET "/events/{event}/terms" => .channels == terms.at("/channels"));
}

#[tokio::test]
async fn date_whose_cancellation_begins_after_the_decision_is_named_and_keeps_its_seats() {
    let hall = Hall::with_dates(2).await;
    let has_changed_first = async |it: &Hall| {
        !it.server.cluster.removed_seats(it.dates[0].parse().unwrap()).await.unwrap().is_empty()
    };
    let hall = hall.interrupted_once(Hall::remove_seat, has_changed_first).await;
    let (other, last) = (hall.server.sibling(), &hall.dates[1]);
    http!(other, "organiser" POST "/events/{last}/cancel" {"graceSeconds": 600} => 200);

    // The same request under another key joins the open change.
    hall.server.stop_after(u64::MAX);
    http!(hall.server, "organiser" PUT ("/venues/{}/seat-map", hall.id) with plan(1)
        => 200, .remaining == 0, .leftOut[*].eventId == [last], .leftOut[0].refusal.code == "cancellation-pending");
    assert_eq!((hall.seats_on_sale().await, hall.capacity().await), (vec![5, 6], 5));
}

#[tokio::test]
async fn date_that_is_cancelled_during_a_change_of_plan_is_named_also_after_its_end() {
    let first = Hall::with_dates(2).await;
    let mut named = 0;
    for commands in 1.. {
        let hall = first.interrupted(commands, Hall::remove_seat).await;
        if hall.capacity().await == 5 {
            break;
        }
        let (other, last) = (hall.server.sibling(), &hall.dates[1]);
        let has_begun = !hall.blocked_counts().await.starts_with(&[0]);
        let has_plan =
            !other.cluster.removed_seats(last.parse().unwrap()).await.unwrap().is_empty();
        if !has_begun || has_plan {
            continue;
        }
        http!(other, "organiser" POST "/events/{last}/cancel" => success);

        // The first request joins the change. The second comes after its end, as from a program that polls.
        hall.server.stop_after(u64::MAX);
        for _ in 0..2 {
            http!(hall.server, "organiser" PUT ("/venues/{}/seat-map", hall.id) with plan(1)
                => 200, .leftOut[*].eventId == [last], .leftOut[0].refusal.code == "event-state-conflict");
        }
        named += 1;
    }
    assert!(named > 2, "the date must be cancelled before and after its change is prepared");
}

#[tokio::test]
async fn date_that_was_left_out_is_named_until_it_has_the_plan() {
    let hall = Hall::with_dates(2).await;
    let has_reserved = async |it: &Hall| it.blocked_counts().await == [1, 1];
    let has_changed_first = async |it: &Hall| {
        let first = it.dates[0].parse().unwrap();
        has_reserved(it).await && !it.server.cluster.removed_seats(first).await.unwrap().is_empty()
    };
    let hall = hall.interrupted_once(Hall::remove_seat, has_changed_first).await;
    let (other, last) = (hall.server.sibling(), &hall.dates[1]);
    http!(other, "organiser" POST "/events/{last}/cancel" {"graceSeconds": 600} => 200);

    // The repeat of the request that has joined the change has no operation of its own.
    hall.server.stop_after(u64::MAX);
    let (server, path) = (&hall.server, format!("/venues/{}/seat-map", hall.id));
    for name in ["joins", "joins", "comes-later"] {
        http!(server, "organiser" PUT "{path}" key name with plan(1) => 200, .leftOut[*].eventId == [last]);
    }

    http!(server, "organiser" POST "/events/{last}/uncancel" => success);
    http!(server, "organiser" PUT "/events/{last}/seat-map" with plan(1) => 204);
    http!(server, "organiser" PUT "{path}" with plan(1) => 200, .remaining == 0, lacks "leftOut");
}

#[tokio::test]
async fn event_and_address_that_come_during_a_change_of_plan_both_keep_the_new_plan() {
    let hall = Hall::with_dates(2).await;
    let grow = async |it: &Hall| it.put_plan(plan(3)).await;
    let has_changed_first = async |it: &Hall| it.seats_on_sale().await == [7, 6];
    let hall = hall.interrupted_once(grow, has_changed_first).await;

    hall.server.stop_after(u64::MAX);
    hall.server.event_with(&hall.id, json!({})).await;
    http!(hall.server, "organiser" PATCH ("/venues/{}", hall.id) {"address": "1 Quay"} => 200, .capacity == 7, .address == "1 Quay");
    assert_eq!(hall.seats_on_sale().await, [7; 3]);
}

#[tokio::test]
async fn api_server_finishes_the_change_of_plan_that_rowctl_has_begun() {
    let hall = Hall::with_dates(2).await;
    let (client, id) = (&hall.server.cluster, hall.id.parse::<VenueId>().unwrap());
    let edited = csv::parse(seat_list(3).as_bytes(), &csv::ColumnMapping::default()).unwrap();
    let map = client.put_seat_map(id.slot(), &edited.encode().unwrap(), CLUSTER).await.unwrap();

    let (entry, events) = (client.venue(id).await.unwrap().value, hall.events().await);
    let goal = Goal::new(
        &entry,
        map,
        Renames::default(),
        &Vec::from_iter(&events),
        Reach::AllOrganisations,
    );
    let stored = serde_json::to_vec(&goal).unwrap();
    let operation = draft((id.slot(), id.0), request_key(), CLUSTER, hall_operation::KIND, stored);
    Lease::begin(client, operation, Runner { holder: 1, now_ms: client.clock_ms() }).await.unwrap();

    hall.server.recover().await;
    assert_eq!((hall.seats_on_sale().await, hall.capacity().await), (vec![7, 7], 7));
}

#[tokio::test]
async fn new_name_of_a_hall_reaches_all_its_dates_or_none() {
    let hall = Hall::with_dates(3).await;
    let rename = async |it: &Hall| {
        http!(it.server, "organiser" PATCH ("/venues/{}", it.id) {"name": "Odeon"});
    };
    let names = async |it: &Hall| {
        json!(Vec::from_iter(it.events().await.into_iter().map(|event| event.spec.venue_name)))
    };
    hall.assert_whole(rename, names, json!(["Odeon", "Odeon", "Odeon"])).await;
}

#[tokio::test]
async fn limits_that_an_ended_sale_refuses_leave_its_rules_for_buyers() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" POST "/events/{event}/end" {} => 200);
    http!(server, "organiser" PUT "/events/{event}/limits" {"maxPlacesPerOrder": 2, "accountsOnly": true} => 409);
    assert!(!server.cluster.buyer_rules(event.parse().unwrap()).await.unwrap().accounts_only);
}

#[tokio::test]
async fn date_that_renames_a_standing_area_remembers_the_labels_that_it_had_from_its_hall() {
    let (server, event, _) = Server::with_floor().await;
    let id = event.parse().unwrap();
    let before = server.cluster.event(id).await.unwrap().value;

    let mut hall = venue_with_floor();
    let old = std::mem::replace(&mut hall["seatMapCompanion"]["areas"][0]["name"], json!("Lawn"));
    http!(server, "organiser" PUT "/events/{event}/seat-map" {"seatMap": hall["seatMap"], "seatMapCompanion": hall["seatMapCompanion"],
        "renames": [{"old": [old], "new": ["Lawn"], "area": true}]} => 204);

    // Next year's list would otherwise apply the same rename of the hall a second time.
    let after = server.cluster.event(id).await.unwrap().value;
    let history = History::read(&server.cluster, after.spec.venue).await.unwrap();
    assert_eq!(
        history.followed_by(&server.cluster, &after).await.unwrap().unwrap().map,
        before.spec.map
    );
}

#[tokio::test]
async fn changes_of_one_event_work_before_finalising_and_those_of_several_wait() {
    let server = Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let venue = server.venue().await;
    let event = server.event_with(&venue, json!({"soldBy": "api"})).await;
    http!(server, "organiser" PATCH "/events/{event}" {"date": days(1)[0], "soldBy": "shop"} => 200);
    http!(server, "organiser" POST "/events/{event}/copy" {"date": days(2)[1]} => 201);
    server.set(&event, "limits", json!({"accountsOnly": true})).await;

    http!(server, "organiser" POST "/events/{event}/dates" {"dates": days(3)} => 409 "upgrade-not-finalized");
    http!(server, "organiser" PATCH "/venues/{venue}" {"name": "Odeon"} => 409 "upgrade-not-finalized");
    assert_eq!(server.cluster.events().await.unwrap().len(), 2);
}

#[tokio::test]
async fn date_that_would_refuse_one_part_of_a_change_takes_none() {
    let hall = Hall::with_dates(2).await;
    let Hall { server, dates, .. } = &hall;
    let (source, date) = (&dates[0], &dates[1]);
    let seats = [server.seats(source).await, server.seats(date).await];
    hall.set_price(server, 0, 90).await;

    // The date has sold the seat that is to be blocked, and has another channel of the same name.
    http!(server, "alice" POST "/bookings" {"eventId": date, "seatIds": [seats[1][0]]} => 201);
    http!(server, "organiser" POST "/events/{source}/block-seats" {"seatIds": [seats[0][0]], "reason": "camera"} => 204);
    server.set(source, "channels/Press", json!({"maxPlaces": 2})).await;
    server.set(date, "channels/Press", json!({"maxPlaces": 3})).await;

    for (part, code) in [("blocked", "seat-taken"), ("channels", "channel-exists")] {
        let revision = hall.events().await[1].revision;
        http!(server, "organiser" POST "/events/{source}/dates/apply" {"parts": ["prices", part]}
            => 200, .dates[*].result == ["FAILED"], .dates[0].problem.code == code);

        // Buyers have not seen the other price even for a moment.
        assert_eq!(hall.events().await[1].revision, revision, "{part}");
        assert_eq!(hall.prices().await, [9_000, 8_000], "{part}");
    }
}

/// Sends a request, and runs `meanwhile` before its command with this number. Returns `None` if it has no such command.
async fn interleave(
    server: &Server,
    command: u32,
    request: impl Future<Output = Reply>,
    meanwhile: impl Future<Output = ()>,
) -> Option<Reply> {
    let gate = CrashPoint::new(command);
    *server.cluster.faults.before_command.lock().unwrap() = Some(Arc::clone(&gate));

    let mut request = Box::pin(request);
    tokio::select! {
        _ = &mut request => return None,
        () = gate.stopped() => {}
    }
    Box::pin(meanwhile).await;
    gate.open();
    Some(request.await)
}

#[tokio::test]
async fn date_that_sells_a_seat_during_its_change_gets_its_price_back() {
    let hall = Hall::with_dates(2).await;
    let (source, date) = (&hall.dates[0], &hall.dates[1]);
    let seats = [hall.server.seats(source).await, hall.server.seats(date).await];
    hall.set_price(&hall.server, 0, 90).await;
    http!(hall.server, "organiser" POST "/events/{source}/block-seats" {"seatIds": [seats[0][0]], "reason": "camera"} => 204);

    for command in 0.. {
        let copy = hall.interrupted(u64::MAX, async |_| {}).await;
        let (server, path) = (&copy.server, format!("/events/{source}/dates/apply"));
        let apply = server.post(&path, "organiser", json!({"parts": ["prices", "blocked"]}));
        let buy = async {
            http!(server, "alice" POST "/bookings" {"eventId": date, "seatIds": [seats[1][0]]});
        };
        let Some(reply) = interleave(server, command, apply, buy).await else { break };

        let whole = if reply.at("/failed") == 0 { (9_000, 1) } else { (8_000, 0) };
        assert_eq!((copy.prices().await[1], copy.blocked_counts().await[1]), whole, "{command}");
    }
}

#[tokio::test]
async fn refused_copy_leaves_no_draft() {
    let hall = Hall::with_dates(1).await;
    let (server, event) = (&hall.server, &hall.dates[0]);
    http!(server, "organiser" POST "/events/{event}/promotions" {"code": "SPRING", "percent": 10} => 201);

    // Only a program can add two codes that differ in case alone.
    let id = event.parse().unwrap();
    let mut twin = server.cluster.terms(id, 0, 0).await.unwrap().value.promotions[0].0.clone();
    twin.code = "spring".to_owned();
    server.cluster.add_promotion(id, twin, CLUSTER, request_key()).await.unwrap();

    http!(server, "organiser" POST "/events/{event}/copy" {"date": days(1)[0]} => 409 "code-exists");
    http!(server, "organiser" POST "/events/{event}/dates" {"dates": days(1)} => 200, .failed == 1);
    assert_eq!(hall.events().await.len(), 1);
}

#[tokio::test]
async fn event_that_is_created_or_copied_while_its_hall_changes_gets_the_new_plan() {
    let hall = Hall::with_dates(1).await;
    let creation = ("/events".to_owned(), event_body(&hall.id));
    let copying = (format!("/events/{}/copy", hall.dates[0]), json!({"date": days(1)[0]}));

    for (path, body) in [creation, copying] {
        for command in 0.. {
            let copy = hall.interrupted(u64::MAX, async |_| {}).await;
            let request = copy.server.post(&path, "organiser", body.clone());
            let change = copy.put_plan(plan(3));
            if interleave(&copy.server, command, request, change).await.is_none() {
                break;
            }

            copy.server.recover().await;
            assert_eq!(copy.seats_on_sale().await, [7, 7], "{path}, before command {command}");
        }
    }
}

#[tokio::test]
async fn event_that_is_created_before_any_command_of_its_halls_change_gets_the_new_plan() {
    let hall = Hall::with_dates(1).await;
    let path = format!("/venues/{}/seat-map", hall.id);

    for command in 0.. {
        let copy = hall.interrupted(u64::MAX, async |_| {}).await;
        let change = copy.server.call(Method::PUT, &path, "organiser", "k", Some(plan(1)));
        let create = async {
            copy.server.event_with(&hall.id, json!({})).await;
        };
        if interleave(&copy.server, command, change, create).await.is_none() {
            break;
        }
        assert_eq!(copy.seats_on_sale().await, [5, 5], "before command {command}");
    }
}

#[tokio::test]
async fn import_that_needs_several_operations_creates_all_events_or_none() {
    const COUNT: usize = 60;
    let hall = Hall::with_dates(1).await;
    let mut event = event_body(&hall.id);
    event["description"] = json!("a".repeat(16_000));
    let body = json!({"events": vec![event; COUNT]});

    let mut whole_without_repeat = 0;
    for commands in 0..6 {
        let import = async |it: &Hall| {
            it.server.post("/events/import", "organiser", body.clone()).await;
        };
        let copy = hall.interrupted(commands, import).await;
        copy.server.until_idle().await;

        // A part that awaits its decision stays open, so this takes one round of another server instead of all.
        let other = copy.server.sibling();
        copy.server.stop_after(u64::MAX);
        copy.server.end_leases().await;
        api_app::operations::round(&other.app, Duration::from_secs(60)).await;

        let created = copy.events().await.len() - 1;
        assert!(created == 0 || created == COUNT, "{created} events after {commands} commands");
        whole_without_repeat += usize::from(created == COUNT);
    }
    assert!(whole_without_repeat > 0);
}

#[tokio::test]
async fn person_with_two_purchases_gets_one_email_about_the_renamed_seats_of_a_hall() {
    let hall = Hall::with_dates(2).await;
    let server = &hall.server;
    for date in &hall.dates {
        let seats = server.seats(date).await;
        let hold =
            http!(server, "alice" POST "/bookings" {"eventId": date, "seatIds": [seats[0]]} => 201);
        http!(server, "alice" PUT "/bookings/{hold}/buyer" {"email": "alice@example.com"} => success);
        http!(server, "alice" POST "/bookings/{hold}/payment" {"paymentMethodId": "pm_card_visa", "amount": 80} => 200);
    }
    server.skip_feeds().await;

    let renames = [json!({"old": ["BALCONY", "A"], "new": ["BALCONY", "AA"]})];
    hall.put_plan(json!({"seatList": seat_list(2).replace(",A,", ",AA,"), "renames": renames}))
        .await;
    server.recover().await;

    let sent = emails_to(server, "alice@example.com");
    assert_eq!(sent.len(), 1);
    assert!(Part::parse(&sent[0]).text("text/plain").matches("row AA").count() >= 2);
}
