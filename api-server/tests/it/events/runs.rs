//! Runs of dates: adding dates, applying changes to them, finding them, and moving orders between them.

use std::sync::atomic::Ordering;

use api_base::time;
use axum::http::Method;
use rowlock_client::organisations::MemberRole;
use rowlock_client::subject;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Reply, Server, venue_with_floor};
use crate::mime::Part;
use crate::shop::pages;
use crate::support::guests;
use crate::support::transfers::{ANN, BEN, Order, emails_to};

/// A Friday. The clocks in Vienna go forward on the Sunday after it.
const FIRST: &str = "2099-03-27T19:30:00+01:00";

struct Theatre {
    server: Server,
    event: String,
}

impl Theatre {
    async fn new() -> Self {
        Self::on(Server::new()).await
    }

    /// The organisation has the owner "olga" and the seller "sam".
    async fn on(server: Server) -> Self {
        let members = [("olga", MemberRole::Owner), ("sam", MemberRole::Seller)];
        let members = members.map(|(name, role)| (subject::user_id(name), role));
        let organisation = server.cluster.add_organisation(70, &members).await.to_string();
        let venue = http!(server, "olga" POST "/venues"
            {..venue_with_floor(), "timeZone": "Europe/Vienna", "organisationId": organisation} => success);
        let changes = json!({"date": FIRST, "organisationId": organisation, "holdSeconds": 300,
            "maxSeatsPerUser": 6, "imageUrl": "https://example.org/poster.jpg"});
        let event = server.event_by("olga", venue.text_at("/id"), changes).await;
        Self { server, event }
    }

    async fn call(&self, method: Method, event: &str, part: &str, body: Value) -> Reply {
        http!(self.server, "olga" (method) "/events/{event}{part}" with body)
    }

    async fn put(&self, part: &str, body: Value) {
        check!(self.call(Method::PUT, &self.event, part, body).await => success);
    }

    async fn post(&self, part: &str, body: Value) -> Reply {
        self.call(Method::POST, &self.event, part, body).await
    }

    async fn get(&self, event: &str, part: &str) -> Value {
        http!(self.server, "olga" GET "/events/{event}{part}" => success).json
    }

    async fn add(&self, date: &str) -> String {
        let added = check!(self.post("/dates", json!({"dates": [date]})).await
            => success, .failed == 0);
        added.text_at("/dates/0/eventId").to_owned()
    }

    /// Sets everything that an event can have, except for times.
    async fn set_terms(&self) {
        let seats = self.server.seats(&self.event).await;
        let area = self.get(&self.event, "/seats").await["areas"][0]["id"].take();
        let types = json!([{"name": "Adult", "percent": 100},
            {"name": "Child", "condition": "Under 12", "prices": {"Balcony": 16, "Floor": 40}}]);
        let taxes = json!([{"name": "VAT", "percent": 10, "included": true},
            {"name": "Levy", "percent": 1, "included": true, "additional": true}]);
        for (part, body) in [
            ("/ticket-types", json!({"ticketTypes": types})),
            ("/fees", json!({"fees": [{"name": "Fee", "perPlace": 1.5, "waivedIfFree": true}]})),
            ("/taxes", json!({"taxes": taxes})),
            ("/limits", json!({"maxPlacesPerOrder": 4, "accountsOnly": true})),
            ("/refund-policy", json!({"hoursBefore": 48, "percent": 10})),
            ("/transfers", json!({"allowed": false})),
            ("/risk", json!({"lookFrom": 40, "refuseFrom": 90})),
            ("/waitlist", json!({"open": false, "offerSeconds": 600})),
            ("/channels/Friends", json!({"maxPlaces": 3, "quotas": {"Floor": 1}})),
            ("/blocked-places", json!({"areaId": area, "quantity": 1, "reason": "Desk"})),
        ] {
            self.put(part, body).await;
        }
        check!(self.post("/promotions", json!({"code": "HALF", "percent": 50, "maxUses": 9})).await => success);
        check!(self.post("/channels/Friends/seats", json!({"seatIds": [seats[1]]})).await => success);
        check!(self.post("/channels/Friends/codes", json!({"codes": ["FRIEND"], "maxUses": 2})).await => success);
        check!(self.post("/block-seats", json!({"seatIds": [seats[0]], "reason": "Camera"})).await => success);
        check!(self.post("/queue", json!({"admission": {"ratePerMinute": 77}})).await => success);
    }

    /// Returns the settings of a date, without its ids.
    async fn settings(&self, event: &str) -> Value {
        fn without_ids(value: &mut Value) {
            match value {
                Value::String(text) if text.starts_with("seat-") => {
                    *text = text[text.len() - 4..].to_owned();
                }
                Value::Array(items) => items.iter_mut().for_each(without_ids),
                Value::Object(fields) => {
                    let own = [
                        "id",
                        "eventId",
                        "areaId",
                        "runId",
                        "date",
                        "localDate",
                        "createdAt",
                        "clashes",
                    ];
                    fields.retain(|name, _| !own.contains(&name.as_str()));
                    fields.values_mut().for_each(without_ids);
                }
                _ => {}
            }
        }
        let mut all = Vec::new();
        for part in ["", "/terms", "/blocked", "/risk", "/transfers", "/queue", "/waitlist/entries"]
        {
            all.push(self.get(event, part).await);
        }
        let waitlist = self.server.cluster.waitlist(event.parse().unwrap()).await.unwrap();
        all.push(json!(waitlist.value.rules.offer_ms));
        let mut all = json!(all);
        without_ids(&mut all);
        all
    }

    async fn hold(&self, event: &str, seats: &[usize]) -> String {
        let all = self.server.seats(event).await;
        let seats: Vec<&String> = seats.iter().map(|&at| &all[at]).collect();
        http!(self.server, "olga" POST "/events/{event}/bookings" {"seatIds": seats} => success)
            .id()
    }

    /// Returns an order of two seats for 160.00 that Alice has paid online.
    async fn order(&self) -> String {
        self.server.buy(&self.event, "alice").await.id()
    }

    async fn move_as(&self, who: &str, order: &str, body: Value) -> Reply {
        http!(self.server, who POST "/bookings/{order}/move" with body)
    }

    async fn booking(&self, id: &str) -> Reply {
        http!(self.server, "olga" GET "/bookings/{id}" => success)
    }

    async fn use_first_ticket(&self, order: &str) {
        let order = http!(self.server, "alice" GET "/bookings/{order}");
        http!(self.server, "olga" POST "/tickets/redeem" {"code": order.at("/tickets/0/code"), "door": "North"}
            => success);
    }

    fn fail_after(&self, calls: u64) {
        self.server.cluster.faults.calls_left.store(calls, Ordering::SeqCst);
    }
}

#[tokio::test]
async fn new_date_and_copy_have_every_setting_of_the_event() {
    let theatre = Theatre::new().await;
    theatre.set_terms().await;
    let date = theatre.add("2099-04-03T19:30").await;
    let expected = theatre.settings(&theatre.event).await;
    assert_eq!(theatre.settings(&date).await, expected);
    assert_eq!(theatre.get(&date, "").await["runId"], theatre.event);

    let copy = check!(theatre.post("/copy", json!({"date": "2099-10-02T19:30"})).await
        => success, .status == "DRAFT", .runId == null);
    check!(theatre.call(Method::POST, copy.text_at("/id"), "/publish", Value::Null).await => success);
    assert_eq!(theatre.settings(copy.text_at("/id")).await, expected);
}

#[tokio::test]
async fn times_keep_their_local_hours_across_daylight_saving() {
    let theatre = Theatre::new().await;
    let (presale, opens) = ("2099-01-01T09:00:00Z", "2099-02-01T09:00:00Z");
    check!(theatre.call(Method::PATCH, &theatre.event, "", json!({"saleStartDate": opens})).await => success);
    let Theatre { server, event } = &theatre;
    http!(server, "olga" PUT "/events/{event}/times"
        {"doorsDate": "2099-03-27T18:00:00Z", "endDate": "2099-03-27T21:00:00Z"} => success);
    http!(server, "olga" PUT "/events/{event}/sale-end"
        {"saleEndDate": "2099-03-20T17:00:00Z", "deskSaleEndDate": "2099-03-27T19:00:00Z"} => success);
    theatre.put("/ticket-types", json!({"ticketTypes": [{"name": "Day", "percent": 100}]})).await;
    http!(server, "olga" PUT "/events/{event}/capacities"
        {"capacities": [{"name": "Friday", "places": 3, "ticketTypes": ["Day"], "date": "2099-03-27"}]} => success);
    http!(server, "olga" PUT "/events/{event}/channels/House" {"opensAt": presale, "closesAt": "2099-03-27T16:00:00Z"}
        => success);
    http!(server, "olga" POST "/events/{event}/promotions"
        {"code": "EARLY", "percent": 10, "until": "2099-02-15T11:00:00Z"} => success);

    let date = theatre.add("2099-04-03T19:30").await;
    // The sale ends at 18:00 a week before, which is still winter time.
    http!(server, "olga" GET "/events/{date}" => success, .date == "2099-04-03T17:30:00Z",
        .doorsDate == "2099-04-03T17:00:00Z", .endDate == "2099-04-03T20:00:00Z",
        .deskSaleEndDate == "2099-04-03T18:00:00Z", .saleEndDate == "2099-03-27T17:00:00Z", .saleStartDate == opens);
    http!(server, "olga" GET "/events/{date}/terms"
        => success, .capacities[0].date == "2099-04-03", .channels[0].opensAt == presale,
           .channels[0].closesAt == "2099-04-03T15:00:00Z", .promotions[0].until == "2099-02-15T11:00:00Z");

    let later = json!({"dates": ["2099-06-05T19:30"], "moveSaleStart": true});
    let added = check!(theatre.post("/dates", later).await => success);
    let date = added.text_at("/dates/0/eventId");
    assert_eq!(theatre.get(date, "").await["saleStartDate"], "2099-04-12T08:00:00Z");
    assert_eq!(theatre.get(date, "/terms").await["channels"][0]["opensAt"], "2099-03-12T09:00:00Z");
}

#[tokio::test]
async fn bad_dates_are_refused_before_any_is_added() {
    let theatre = Theatre::new().await;
    // The clocks skip the second of these.
    for bad in ["2020-01-01T19:30", "2099-03-29T02:30", "2099-04-03", "soon"] {
        check!(theatre.post("/dates", json!({"dates": ["2099-04-01T19:30", bad]})).await
            => 422 "invalid", .field == "dates[1]");
    }
    check!(theatre.post("/dates", json!({"dates": []})).await => 422 "invalid");
    check!(theatre.get(&theatre.event, "/dates").await => .dates len 1, .runId == null);
}

#[tokio::test]
async fn p4_adding_a_date_after_a_failure_at_any_step_completes_it_once() {
    let theatre = Theatre::on(Server::new().without_search()).await;
    theatre.set_terms().await;
    let expected = theatre.settings(&theatre.event).await;
    let mut added = 1;
    for calls in 0..200 {
        let at = time::rfc3339(time::parse(FIRST).unwrap() + (calls + 1) * 60_000);
        theatre.fail_after(calls);
        let first = theatre.post("/dates", json!({"dates": [at]})).await;
        theatre.fail_after(u64::MAX);
        let date = theatre.add(&at).await;
        assert_eq!(theatre.settings(&date).await, expected, "after {calls} calls");
        added += 1;
        if first.at("/failed") == 0 {
            break;
        }
    }
    assert!((30..200).contains(&added), "{added}");
    assert_eq!(theatre.server.cluster.events().await.unwrap().len(), added);
}

#[tokio::test]
async fn run_never_gets_two_dates_at_the_same_time() {
    let theatre = Theatre::new().await;
    let dates = json!({"dates": ["2099-04-03T19:30", "2099-04-03T17:30:00Z", FIRST]});
    let (one, other) =
        tokio::join!(theatre.post("/dates", dates.clone()), theatre.post("/dates", dates.clone()));
    check!(one => .dates len 2, .dates[*].eventId == other.texts("/dates/*/eventId"));
    let date = one.text_at("/dates/1/eventId");

    // A repeat leaves edits alone, also if another date of the run is asked.
    check!(theatre.call(Method::PATCH, date, "", json!({"name": "Gala"})).await => success);
    check!(theatre.call(Method::POST, date, "/dates", dates).await
        => success, .dates[*].result == ["EXISTS", "EXISTS"]);
    assert_eq!(theatre.get(date, "").await["name"], "Gala");

    check!(theatre.call(Method::PATCH, date, "", json!({"date": "2099-04-04T17:30:00Z"})).await => success);
    assert_eq!(theatre.add("2099-04-04T19:30").await, date);
    let second = theatre.add("2099-04-03T19:30").await;
    check!(theatre.call(Method::POST, &second, "/cancel", json!({})).await => success);
    let third = theatre.add("2099-04-03T19:30").await;
    assert!(second != date && third != date && third != second);

    let path = format!("/events/{}/dates", theatre.event);
    let body = json!({"dates": ["2099-05-01T19:30"]});
    let send = || theatre.server.call(Method::POST, &path, "olga", "k", Some(body.clone()));
    check!(send().await => json == send().await.json); // a key gives the same answer
}

#[tokio::test]
async fn change_applies_to_each_date_with_a_result_of_its_own() {
    let theatre = Theatre::new().await;
    let mut dates = Vec::new();
    for day in ["01", "02", "03"] {
        dates.push(theatre.add(&format!("2099-04-{day}T19:30")).await);
    }
    let taken = theatre.hold(&dates[1], &[0]).await;
    check!(theatre.call(Method::POST, &dates[2], "/cancel", json!({})).await => success);
    theatre.set_terms().await;
    theatre.put("/prices", json!({"prices": {"Balcony": 90, "Floor": 200}})).await;
    check!(theatre.call(Method::PATCH, &theatre.event, "", json!({"name": "Gala"})).await => success);

    check!(theatre.post("/dates/apply", json!({"parts": ["prices"]})).await
        => success, .dates[*].result == ["APPLIED", "APPLIED", "SKIPPED"]);
    check!(theatre.get(&dates[0], "").await => .prices.Balcony == 90.0, .name != "Gala");

    let all = json!({"parts": ["details", "ticketTypes", "fees", "taxes", "refundPolicy", "transfers", "limits",
        "risk", "waitlist", "promotions", "channels", "blocked", "waitingRoom"]});
    check!(theatre.post("/dates/apply", all.clone()).await
        => success, .dates[*].result == ["APPLIED", "FAILED", "SKIPPED"], .dates[1].problem.code == "seat-taken");
    http!(theatre.server, "olga" DELETE "/bookings/{taken}" => success);
    check!(theatre.post("/dates/apply", all).await => success, .failed == 0);
    for date in &dates[..2] {
        assert_eq!(theatre.settings(date).await, theatre.settings(&theatre.event).await);
    }

    let stranger = json!({"parts": ["prices"], "eventIds": [theatre.server.event().await]});
    check!(theatre.post("/dates/apply", stranger).await => 422 "invalid");
}

#[tokio::test]
async fn search_counts_a_run_once_and_hides_its_drafts_also_after_a_restart() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let theatre = Theatre::on(Server::on_disk(&cluster, dir.path())).await;
    let second = theatre.add("2099-04-03T19:30").await;
    check!(theatre.post("/dates", json!({"dates": ["2099-04-04T19:30"], "publish": false})).await => success);
    let lone = theatre.server.event().await;
    let Theatre { server, event } = theatre;
    server.until_found("", 3).await;
    server.end().await;

    let server = Server::on_disk(&cluster, dir.path());
    let dates = format!("/events/{second}/dates");
    http!(server, anyone GET dates => .dates[*].id == [event, second]);
    http!(server, "olga" GET dates => .dates[*].status == ["ON_SALE", "ON_SALE", "DRAFT"]);
    http!(server, "alice" GET dates => .dates[0].places == null);
    http!(server, "sam" GET dates => .dates[1].places.available == 9);
    for query in ["", "&q=dvorak", "&q=new+world&sort=price"] {
        let first = http!(server, anyone GET "/events/search?group=run&limit=1{query}"
            => .pagination.total == 2, .events[0].id == event, .events[0].run.dates == 2);
        let cursor = first.text_at("/pagination/nextCursor");
        http!(server, anyone GET "/events/search?group=run&limit=1{query}&cursor={cursor}"
            => .events[0].id == lone, .pagination.nextCursor == null);
    }
    let own = http!(server, anyone GET "/events/{event}");
    let owner = own.text_at("/organisationId");
    http!(server, anyone GET "/events/search?organisationId={owner}&date_from=2099-04-01" => .events[*].id == [second]);
}

#[tokio::test]
async fn home_page_finds_the_dates_of_a_period() {
    const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
    let theatre = Theatre::new().await;
    let dates: Vec<String> =
        (1..=8).map(|days| time::rfc3339(time::now_ms() + days * DAY_MS)).collect();
    check!(theatre.post("/dates", json!({"dates": dates})).await => success);
    theatre.server.until_found("", 9).await;
    let mut shop = pages::Browser::new(&theatre.server);
    http!(shop, GET "/" => has "9 dates");
    http!(shop, GET "/?when=today" => has "No upcoming events", lacks "9 dates");
    http!(shop, GET "/?when=week" => has " dates · ", lacks "9 dates");
    http!(shop, GET "/?when=never" => 422);
}

#[tokio::test]
async fn message_reaches_the_buyers_of_all_dates_once() {
    let theatre = Theatre::new().await;
    let dates = [
        theatre.event.clone(),
        theatre.add("2099-04-01T19:30").await,
        theatre.add("2099-04-02T19:30").await,
    ];
    theatre.server.add_user("alice").await;
    for date in &dates {
        theatre.server.buy(date, "alice").await;
    }
    // The second email is about the two dates that the first did not name.
    for (all_dates, expected) in [(false, 1), (true, 1), (true, 0)] {
        let mut body = json!({"subject": "Cast", "text": "A change.", "allDates": all_dates});
        let mut sent = 0;
        for _ in &dates {
            let page = check!(theatre.post("/messages", body.clone()).await => success);
            sent += page.at("/sent").as_u64().unwrap();
            body["cursor"] = page.at("/nextCursor").clone();
            if body["cursor"].is_null() {
                break;
            }
        }
        assert_eq!((sent, &body["cursor"]), (expected, &Value::Null));
    }
    let cursor = format!("{}.0", theatre.server.event().await);
    let foreign =
        json!({"subject": "Cast", "text": "A change.", "allDates": true, "cursor": cursor});
    check!(theatre.post("/messages", foreign).await => 422 "invalid");
}

#[tokio::test]
async fn message_to_all_dates_is_one_email_for_each_person_with_all_their_dates() {
    let theatre = Theatre::new().await;
    let server = &theatre.server;
    let dates = [
        theatre.event.clone(),
        theatre.add("2099-04-01T19:30").await,
        theatre.add("2099-04-02T19:30").await,
    ];
    // Ann has two orders for the first date. Ben buys for that date, and is sent tickets for the others.
    let seats = server.seats(&dates[0]).await;
    for (seat, address) in [(3, ANN), (4, BEN)] {
        let held = guests::holds(server, &dates[0], &[&seats[seat]], address, "").await;
        check!(guests::pays(server, &held).await => 200);
    }
    for date in &dates {
        let order = Order::of(server, date.clone()).await;
        if *date != dates[0] {
            check!(order.send(0, BEN).await => success);
            check!(order.send(1, BEN).await => success);
        }
    }
    guests::settle(server).await;

    for (is_dry_run, expected) in [(true, 2), (false, 2), (false, 0), (true, 0)] {
        let mut body =
            json!({"subject": "Cast", "text": "A change.", "allDates": true, "dryRun": is_dry_run});
        let mut sent = 0;
        for _ in &dates {
            let page = check!(theatre.post("/messages", body.clone()).await => success);
            sent += page.at("/sent").as_u64().unwrap();
            body["cursor"] = page.at("/nextCursor").clone();
        }
        assert_eq!((sent, &body["cursor"]), (expected, &Value::Null));
    }

    for (address, links) in [(ANN, [4, 0]), (BEN, [1, 2])] {
        let all = emails_to(server, address).into_iter().map(|email| Part::parse(&email));
        let messages = Vec::from_iter(all.filter(|email| email.header("Subject") == "Cast"));
        assert_eq!(messages.len(), 1, "{address}");

        let text = messages[0].text("text/plain");
        assert_eq!(["/orders/", "/t/"].map(|path| text.matches(path).count()), links, "{text}");
        check!(text => has ["27. März 2099", "1. Apr. 2099", "2. Apr. 2099"]);
    }
}

#[tokio::test]
async fn move_sets_the_refund_against_the_new_order_and_takes_the_difference() {
    let theatre = Theatre::new().await;
    theatre.server.add_user("alice").await;
    let (date, order) = (theatre.add("2099-04-03T19:30").await, theatre.order().await);
    let new = theatre.hold(&date, &[3]).await;
    http!(theatre.server, "sam" POST "/shifts"
        {"currency": "USD", "cashFloat": 0, "organisationId": theatre.get(&date, "").await["organisationId"]}
        => success);
    let mut body = json!({"toBookingId": new, "places": [1], "dryRun": true});
    check!(theatre.move_as("sam", &order, body.clone()).await => success, .returnedAmount == 80.0, .toPay == 170.0);
    body["dryRun"] = json!(false);
    check!(theatre.move_as("sam", &order, body.clone()).await => 422 "invalid");
    check!(theatre.booking(&new).await => .status == "PENDING");

    body["tender"] = json!("cash");
    let moved = check!(theatre.move_as("sam", &order, body.clone()).await => success);
    check!(theatre.move_as("sam", &order, body).await => json == moved.json);
    let (old, new) = (theatre.booking(&order).await, theatre.booking(&new).await);
    check!(old => .refunds[*].status == ["PAID"], .refunds[0].reason starts "Moved to Fri 3 Apr 2099, 19:30, BKG-");
    check!(new => .status == "CONFIRMED", .buyer.email == "alice@example.com");
    assert_eq!(theatre.server.ledger_lines("refund"), 0);
    let organisation = theatre.get(&date, "").await["organisationId"].take();
    let shifts = format!("/shifts?organisationId={}", organisation.as_str().unwrap());
    http!(theatre.server, "sam" GET shifts => .shifts[0].expected == 170.0);
}

#[tokio::test]
async fn only_managers_move_an_order_so_that_money_goes_back() {
    let theatre = Theatre::new().await;
    let (date, order) = (theatre.add("2099-04-03T19:30").await, theatre.order().await);
    let (fewer, same) = (theatre.hold(&date, &[3]).await, theatre.hold(&date, &[0, 1]).await);
    let separately = json!({"toBookingId": same, "tender": "card", "refundSeparately": true});
    check!(theatre.move_as("sam", &order, json!({"toBookingId": fewer, "tender": "cash"})).await => 403 "not-allowed");
    check!(theatre.move_as("sam", &order, separately.clone()).await => 403 "not-allowed");
    let moved = check!(theatre.move_as("olga", &order, separately).await => success);
    assert_eq!((moved.at("/toPay"), theatre.server.ledger_lines("refund")), (&json!(160.0), 1));
}

#[tokio::test]
async fn move_changes_nothing_if_a_ticket_was_used_or_the_hold_has_expired() {
    let theatre = Theatre::new().await;
    let (date, order) = (theatre.add("2099-04-03T19:30").await, theatre.order().await);
    theatre.use_first_ticket(&order).await;
    let new = theatre.hold(&date, &[0]).await;
    let to = |places: Value| json!({"toBookingId": new, "places": places});
    check!(theatre.move_as("olga", &order, to(json!([0]))).await => 409 "ticket-redeemed");
    check!(theatre.move_as("olga", &order, to(json!([7]))).await => 422 "place-unknown");
    theatre.server.cluster.advance(3_600_000);
    check!(theatre.move_as("olga", &order, to(json!([1]))).await => 409 "booking-expired");
    check!(theatre.booking(&order).await => .refunds == null);

    // A sale that somebody else has made is not taken for the move's own.
    let sold = theatre.hold(&date, &[1]).await;
    let sale = json!({"tender": "cash", "amount": 80, "reference": "till"});
    http!(theatre.server, "olga" POST "/bookings/{sold}/confirm-direct" with sale => success);
    let body = json!({"toBookingId": sold, "places": [1]});
    check!(theatre.move_as("olga", &order, body).await => 409 "booking-state-conflict");
}

#[tokio::test]
async fn order_paid_in_test_mode_is_not_moved_to_real_tickets() {
    let theatre = Theatre::new().await;
    let (date, order) = (theatre.add("2099-04-03T19:30").await, theatre.order().await);
    let body = json!({"toBookingId": theatre.hold(&date, &[0, 1]).await});
    let provider = std::sync::Arc::new(crate::support::live_provider::Live);
    let live =
        Theatre { server: Server::over(theatre.server.cluster.clone(), provider), ..theatre };
    check!(live.move_as("sam", &order, body).await => 409 "ticket-void");
}
