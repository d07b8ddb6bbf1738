//! Search: every filter, order and page; and that it follows the feed, from nothing or from a disk.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use rowlock_client::load_test;
use rowlock_core::ARCHIVE_AFTER_MS;
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::{Reply, Server, TIMEOUT, changed, event_body, venue_body};
use crate::support::waiting::at;

/// Names of the events that `query` finds, in order.
pub(crate) async fn names(server: &Server, query: &str) -> Vec<String> {
    http!(server, anyone GET "/events/search?{query}" => 200).texts("/events/*/name")
}

/// A venue in a city, somewhere.
pub(crate) async fn venue_in(server: &Server, city: &str, place: Option<(f64, f64)>) -> String {
    let (latitude, longitude) = place.unzip();
    let place = json!({"city": city, "latitude": latitude, "longitude": longitude});
    http!(server, "organiser" POST "/venues" with changed(venue_body(), &place) => 201).id()
}

/// Three events in three cities, a day apart; the last is nowhere on the map.
pub(crate) async fn three(server: &Server) -> [String; 3] {
    let places = [
        ("New York", "Beethoven evening", "2099-03-01", 50, "music", Some((40.75, -73.99))),
        ("Boston", "Evening of the Whales", "2099-03-02", 20, "nature", Some((42.36, -71.06))),
        ("Nowhere", "Beethoven's whales", "2099-03-03", 80, "music", None),
    ];
    let mut ids = Vec::new();
    for (city, name, day, price, category, place) in places {
        let venue = venue_in(server, city, place).await;
        let change = json!({"name": name, "date": format!("{day}T19:00:00Z"), "category": category,
            "description": "", "prices": {"Balcony": price, "Floor": price + 5}});
        ids.push(server.event_with(&venue, change).await);
    }
    server.until_found("", 3).await;
    ids.try_into().unwrap()
}

pub(crate) const BEETHOVEN: &str = "Beethoven evening";
pub(crate) const WHALES: &str = "Evening of the Whales";
pub(crate) const BOTH: &str = "Beethoven's whales";

#[tokio::test]
async fn load_test_events_are_not_found() {
    let server = Server::new();
    let hall = server.venue_with(json!({"country": load_test::COUNTRY})).await;
    let loaded = json!({"name": "Load", "category": load_test::CATEGORY});
    let loaded = server.event_with(&hall, loaded).await;
    // The index reads the feeds in order, so it has seen both events once it finds the second.
    server.event_with(&hall, json!({"name": "Concert"})).await;
    server.until_found("q=Concert", 1).await;
    assert_eq!(names(&server, "").await, ["Concert"]);
    check!(server.book(&loaded, "alice").await => 201);
}

#[tokio::test]
async fn date_filter_uses_venue_time_zone() {
    let server = Server::new();
    let hall = server.venue_with(json!({"timeZone": "America/New_York"})).await;
    // Half past seven in the evening.
    let late = json!({"name": "Late", "date": "2099-01-08T00:30:00Z"});
    server.event_with(&hall, late).await;
    let plain = json!({"name": "Plain", "date": "2099-01-08T00:30:00Z"});
    server.event_with(&server.venue().await, plain).await;
    server.until_found("", 2).await;
    let on = |day: &str| format!("date_from={day}&date_to={day}");
    assert_eq!(names(&server, &on("2099-01-07")).await, ["Late"]);
    assert_eq!(names(&server, &on("2099-01-08")).await, ["Plain"]);
    assert_eq!(names(&server, &format!("q=late&{}", on("2099-01-07"))).await, ["Late"]);
    assert_eq!(names(&server, "date_from=2099-01-08T00:00:00Z").await.len(), 2);
}

#[tokio::test]
async fn price_filter_needs_one_seat_within_range() {
    let server = Server::new();
    let change = json!({"name": "Fair", "prices": {"Balcony": 20.5, "Floor": 50}});
    server.event_with(&server.venue().await, change).await;
    server.until_found("", 1).await;
    http!(server, anyone GET "/events/search?price_min=25&price_max=40" => 200, .events len 0);
    http!(server, anyone GET "/events/search?price_min=25&price_max=50" => 200, .events len 1);
    http!(server, anyone GET "/events/search?price_min=20&price_max=40" => 200, .events len 1);
    http!(server, anyone GET "/events/search?q=fair&price_min=25&price_max=40" => 200, .events len 0);
}

#[tokio::test]
async fn facets_count_results_by_city_and_category() {
    let server = Server::new();
    three(&server).await;
    http!(server, anyone GET "/events/search?facets=true&limit=1"
        => .facets.categories == [{"name": "music", "count": 2}, {"name": "nature", "count": 1}], .facets.cities len 3);
    http!(server, anyone GET "/events/search?facets=true&q=beethoven&price_max=60"
        => .facets == {"cities": [{"name": "New York", "count": 1}], "categories": [{"name": "music", "count": 1}]});
    http!(server, anyone GET "/events/search" => .facets == null);
}

#[tokio::test]
async fn nearby_events_are_found_with_distance() {
    let server = Server::new();
    three(&server).await;
    // From Philadelphia: New York is 130 km away, Boston 435.
    let near = "near=39.95,-75.17";
    let found = http!(server, anyone GET "/events/search?{near}&sort=distance"
        => .events[*].name == [BEETHOVEN, WHALES]);
    let km = found.at("/events/0/distanceKm").as_f64().unwrap();
    assert!((125.0..140.0).contains(&km), "{km}");
    assert_eq!(names(&server, &format!("{near}&radius_km=200")).await, [BEETHOVEN]);
    http!(server, anyone GET "/events/search?{near}"
        => .events[*].name == [BEETHOVEN, WHALES, BOTH], .events[2].distanceKm == null);
    for bad in [
        "near=1",
        "near=a,b",
        "near=91,0",
        "near=0,181",
        "near=0,NaN",
        "radius_km=5",
        "near=0,0&radius_km=0",
        "near=0,0&radius_km=30000",
        "near=0,0&radius_km=x",
        "sort=distance",
        "sort=best",
        "facets=maybe",
        "cursor=x",
        "page=10001&limit=1",
        "page=2&cursor=x",
    ] {
        let reply = http!(server, anyone GET "/events/search?{bad}" => 422 "invalid");
        assert!(bad.contains(reply.text_at("/field")), "{bad}: {}", reply.text);
    }
}

#[tokio::test]
async fn results_follow_requested_sort_order() {
    let server = Server::new();
    let [_, whales, both] = three(&server).await;
    assert_eq!(names(&server, "sort=date").await, [BEETHOVEN, WHALES, BOTH]);
    assert_eq!(names(&server, "sort=price").await, [WHALES, BEETHOVEN, BOTH]);
    // Four of five seats of one, two of another.
    let seats = server.seats(&both).await;
    http!(server, "alice" POST "/bookings" {"eventId": both, "seatIds": seats[..4]} => 201);
    check!(server.book(&whales, "bob").await => 201);
    let sorted = |reply: &Reply| reply.texts("/events/*/name") == [BOTH, WHALES, BEETHOVEN];
    server.until("/events/search?sort=popularity", sorted).await;
}

#[tokio::test]
async fn cursors_stay_valid_while_events_are_added() {
    let (server, venue) = Server::with_venue().await;
    let add = async |day: u32| {
        let date = format!("2099-05-{day:02}T19:00:00Z");
        let name = format!("Night {day}");
        server.event_with(&venue, json!({"name": name, "date": date})).await
    };
    for day in [10, 12, 14, 16, 18] {
        add(day).await;
    }
    server.until_found("", 5).await;
    for sort in ["date", "relevance&q=night", "price", "popularity"] {
        let pages = server.pages(&format!("/events/search?sort={sort}&limit=2"), "").await;
        let seen: Vec<_> = pages.iter().flat_map(|page| page.texts("/events/*/name")).collect();
        assert_eq!(seen, ["Night 10", "Night 12", "Night 14", "Night 16", "Night 18"], "{sort}");
    }
    let first = http!(server, anyone GET "/events/search?sort=date&limit=2");
    let cursor = first.text_at("/pagination/nextCursor").to_owned();
    // One before the page that was seen, one behind it.
    add(11).await;
    add(13).await;
    server.until_found("", 7).await;
    let rest = names(&server, &format!("sort=date&cursor={cursor}")).await;
    assert_eq!(rest, ["Night 13", "Night 14", "Night 16", "Night 18"]);
    http!(server, anyone GET "/events/search?sort=price&cursor={cursor}" => 422 "invalid");
}

#[tokio::test]
async fn search_has_every_filter() {
    let (server, venue) = Server::with_venue().await;
    let elsewhere = server.venue_with(json!({"city": "São Paulo"})).await;
    let change = json!({"name": "Alpha night", "date": "2099-12-10T19:00:00Z"});
    let one = server.event_with(&venue, change).await;
    let change = json!({"name": "Beta night", "date": "2099-12-20T23:30:00Z", "category": "sports",
        "prices": {"Balcony": 20, "Floor": 30}});
    let two = server.event_with(&elsewhere, change).await;
    http!(server, "organiser" POST "/events" with event_body(&venue) => 201);
    server.until_found("", 2).await;
    for (query, expected) in [
        ("", vec![&one, &two]),
        ("q=night", vec![&one, &two]),
        ("q=NIG+alp", vec![&one]),
        ("q=symphony+gamma", vec![]),
        ("q=town", vec![&one, &two]),
        ("city=new-york", vec![&one]),
        ("city=NEW%20YORK", vec![&one]),
        ("city=sao-paulo", vec![&two]),
        ("q=paulo", vec![&two]),
        ("category=Sports", vec![&two]),
        ("date_from=2099-12-11", vec![&two]),
        ("date_to=2099-12-10", vec![&one]),
        ("date_from=2099-12-20&date_to=2099-12-20", vec![&two]),
        ("price_max=79.99", vec![&two]),
        ("price_max=80", vec![&one, &two]),
        ("price_min=31", vec![&one]),
        ("price_min=30&price_max=30", vec![&two]),
        ("limit=1&page=2", vec![&two]),
        ("page=9", vec![]),
    ] {
        http!(server, anyone GET "/events/search?{query}" => 200, .events[*].id == expected);
    }
    let page = http!(server, anyone GET "/events/search?limit=1");
    check!(page.at("/pagination") => .total == 2, .page == 1, .pages == 2, .nextCursor is "string");
    check!(page.at("/events/0") => .priceRange == {"min": 80.0, "max": 250.0}, .availability == "HIGH",
        .venue == "Town Hall", .city == "New York");
    for bad in ["limit=101", "limit=0", "page=0", "date_from=x", "price_max=x", "price_max=-1"] {
        http!(server, anyone GET "/events/search?{bad}" => 422 "invalid");
    }
    http!(server, anyone GET "/events/search?page=x" => 400 "malformed");
}

#[tokio::test]
async fn past_events_are_found_only_with_date_filter() {
    let (server, venue) = Server::with_venue().await;
    for (name, date) in [("Over", "2021-05-01T19:00:00Z"), ("To come", "2099-05-01T19:00:00Z")] {
        server.event_with(&venue, json!({"name": name, "date": date})).await;
    }
    server.until_found("date_from=2021-01-01", 2).await;
    assert_eq!(names(&server, "date_from=2021-01-01&sort=date").await, ["Over", "To come"]);
    assert_eq!(names(&server, "").await, ["To come"]);
    assert_eq!(names(&server, "date_to=2021-12-31").await, [""; 0]);
    assert_eq!(names(&server, "date_from=2021-05-01&date_to=2021-05-01").await, ["Over"]);
}

#[tokio::test]
async fn an_event_that_has_begun_is_found_until_it_is_over() {
    let (server, venue) = Server::with_venue().await;
    let day = 24 * 60;
    let (began, ends) = (at(-10 * day), at(20 * day));
    for (name, date) in [
        ("Over", "2021-05-01T19:00:00Z"),
        ("Exhibition", "2021-06-01T09:00:00Z"),
        ("Closed exhibition", "2021-07-01T09:00:00Z"),
        ("Festival", began.as_str()),
        ("To come", "2099-05-01T19:00:00Z"),
    ] {
        let event = server.event_with(&venue, json!({"name": name, "date": date})).await;
        // The festival is found until it is over, though nothing is sold any more.
        if name == "Festival" {
            http!(server, "organiser" PUT "/events/{event}/times" {"endDate": ends} => 200);
        }
        if name.ends_with("xhibition") {
            http!(server, "organiser" PUT "/events/{event}/sale-end" {"saleEndDate": "2098-01-01T00:00:00Z"} => 200);
        }
        if name.starts_with("Closed") {
            http!(server, "organiser" POST "/events/{event}/end" {} => 200);
        }
    }
    server.until_found("", 3).await;
    assert_eq!(names(&server, "sort=date").await, ["Exhibition", "Festival", "To come"]);
    assert_eq!(names(&server, "q=exhibition").await, ["Exhibition"]);
    assert_eq!(names(&server, "date_to=2097-12-31&sort=date").await, ["Exhibition", "Festival"]);
    assert_eq!(names(&server, "date_from=2097-12-31").await, ["To come"]);
}

#[tokio::test]
async fn staff_find_a_festival_once_on_each_of_its_days() {
    let (server, _) = Server::with_venue().await;
    let venue = server.venue_with(json!({"timeZone": "Europe/Berlin"})).await;
    let festival = json!({"name": "Festival", "date": "2099-05-01T12:00:00Z"});
    let event = server.event_with(&venue, festival).await;
    http!(server, "organiser" PUT "/events/{event}/times" {"endDate": "2099-05-05T20:00:00Z"} => 200);
    server.until_found("date_from=2099-05-05&running=true", 1).await;

    for (query, count) in [
        ("date_from=2099-05-01&running=true", 1),
        ("date_from=2099-05-02&running=true", 1),
        ("date_from=2099-05-04T10:00:00Z&running=true", 1),
        ("date_from=2099-05-06&running=true", 0),
        ("date_from=2099-05-02", 0),
    ] {
        http!(server, "organiser" GET "/events?{query}" => .pagination.total == count);
    }
}

#[tokio::test]
async fn search_availability_follows_sales() {
    let (server, event, seats) = Server::with_seats().await;
    until_availability(&server, "HIGH").await;
    let body = |seats: &[String]| json!({"eventId": event, "seatIds": seats});
    http!(server, "alice" POST "/bookings" with body(&seats[..3]) => 201);
    until_availability(&server, "MEDIUM").await;
    http!(server, "alice" POST "/bookings" with body(&seats[3..]) => 201);
    until_availability(&server, "SOLD_OUT").await;
    http!(server, anyone GET "/events/{event}" => .status == "SOLD_OUT");
}

#[tokio::test]
async fn cancelled_event_and_old_name_are_no_longer_found() {
    let server = Server::new();
    let [one, two, _] = three(&server).await;
    http!(server, "organiser" PATCH "/events/{one}" {"name": "Mozart"} => 200);
    server.until_found("q=mozart", 1).await;
    assert_eq!(names(&server, "q=beethoven").await, [BOTH]);
    http!(server, "organiser" POST "/events/{two}/cancel" => 200);
    server.until_found("", 2).await;
    assert_eq!(names(&server, "city=boston").await, [""; 0]);
    // An event that is long over is in no list, but can still be opened by its id.
    let soon = jiff::Timestamp::now() + Duration::from_secs(3_600);
    http!(server, "organiser" PATCH "/events/{one}" {"date": soon.to_string()} => 200);
    server.cluster.advance(ARCHIVE_AFTER_MS + 2 * 3_600_000);
    server.until_found("", 1).await;
    http!(server, anyone GET "/events/{one}" => 200, .status == "ENDED");
}

/// Waits until the search shows this availability for the earliest event.
pub(crate) async fn until_availability(server: &Server, word: &str) {
    server.until("/events/search?sort=date", |it| it.at("/events/0/availability") == word).await;
}

fn listed(cluster: &Cluster) -> u64 {
    cluster.faults.listed.load(Ordering::SeqCst)
}

/// Runs a server until its index on disk has three events, one of them with seats on hold, and ends it.
async fn ended(cluster: &Cluster, dir: &Path) -> [String; 3] {
    let server = Server::on_disk(cluster, dir);
    let ids = three(&server).await;
    let seats = server.seats(&ids[0]).await;
    http!(server, "alice" POST "/bookings" {"eventId": ids[0], "seatIds": seats[..3]} => 201);
    until_availability(&server, "MEDIUM").await;
    server.end().await;
    ids
}

#[tokio::test]
async fn index_resumes_from_its_revision_after_restart() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let [one, two, _] = ended(&cluster, dir.path()).await;
    // Meanwhile another server lists the events, sells and renames.
    let elsewhere = tempfile::tempdir().unwrap();
    let other = Server::on_disk(&cluster, elsewhere.path());
    let seats = other.seats(&one).await;
    http!(other, "bob" POST "/bookings" {"eventId": one, "seatIds": seats[3..]} => 201);
    http!(other, "organiser" PATCH "/events/{two}" {"name": "Dolphins"} => 200);
    other.until_found("q=dolphins", 1).await;
    other.end().await;

    let before = listed(&cluster);
    let server = Server::on_disk(&cluster, dir.path());
    // Events on disk are there at once, and missed changes come by the feed.
    assert_eq!(names(&server, "sort=date").await.len(), 3);
    server.until_found("q=dolphins", 1).await;
    until_availability(&server, "SOLD_OUT").await;
    server.until_ready().await;
    assert_eq!(listed(&cluster), before, "nothing was read anew");
    server.end().await;
    // Another restart, with nothing new: nothing is counted twice.
    let server = Server::on_disk(&cluster, dir.path());
    server.until_ready().await;
    assert_eq!(names(&server, "q=dolphins").await, ["Dolphins"]);
    until_availability(&server, "SOLD_OUT").await;
    assert_eq!(listed(&cluster), before);
}

#[tokio::test]
async fn damaged_index_is_rebuilt() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    ended(&cluster, dir.path()).await;
    let files = |ending: &str| -> Vec<PathBuf> {
        let all = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path());
        all.filter(|path| path.to_string_lossy().ends_with(ending)).collect()
    };
    let flip = |path: &Path| {
        let mut bytes = std::fs::read(path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 0xff;
        std::fs::write(path, bytes).unwrap();
    };
    let damages: [&dyn Fn(); 4] = [
        &|| files(".fast").iter().for_each(|path| flip(path)),
        &|| files(".idx").iter().for_each(|path| std::fs::remove_file(path).unwrap()),
        &|| files("meta.json").iter().for_each(|path| std::fs::write(path, "{").unwrap()),
        &|| files(".store").iter().for_each(|path| std::fs::write(path, "").unwrap()),
    ];
    for damage in damages {
        damage();
        let before = listed(&cluster);
        let server = Server::on_disk(&cluster, dir.path());
        server.until_ready().await;
        assert!(listed(&cluster) > before, "the events were read anew");
        assert_eq!(names(&server, "q=beethoven").await, [BEETHOVEN, BOTH]);
        server.end().await;
    }
}

#[tokio::test]
async fn index_lag_is_measured() {
    let server = Server::new();
    three(&server).await;
    let text = check!(server.metrics().await
        => has ["rowlock_search_documents 3", "rowlock_search_lag_seconds ", "rowlock_search_silence_seconds "],
           has "rowlock_search_visible_seconds_count ");
    // In seconds; nothing that was made in this test takes so long to be shown.
    let lag = text.lines().find_map(|line| line.strip_prefix("rowlock_search_lag_seconds "));
    assert!(lag.unwrap().parse::<f64>().unwrap() < TIMEOUT.as_secs_f64());
}

#[tokio::test]
async fn lists_details_and_maps_are_cacheable_but_seats_are_not() {
    let server = Server::new();
    let [event, ..] = three(&server).await;
    let details = http!(server, anyone GET "/events/{event}");
    let venue = details.text_at("/venue/id").to_owned();
    for path in [
        "/events/search?q=beethoven".to_owned(),
        format!("/events/{event}"),
        format!("/venues/{venue}"),
        format!("/venues/{venue}/seat-map"),
        format!("/venues/{venue}/seat-map?format=svg"),
    ] {
        let first = http!(server, anyone GET path => 200, header["cache-control"] starts "public, max-age=",
            header["cache-control"] has "stale-while-revalidate=");
        let tag = first.header("etag");
        http!(server, anyone GET path ["if-none-match": tag] => 304, text == "", header["etag"] == tag);
        http!(server, anyone GET path ["if-none-match": "\"other\""] => 200);
    }
    // A changed event has another ETag.
    let tag = details.header("etag");
    check!(server.book(&event, "alice").await => 201);
    http!(server, anyone GET "/events/{event}" ["if-none-match": tag] => 200);
    // Organisers see more, and their response is nobody else's.
    http!(server, "organiser" GET "/events/{event}"
        => header["cache-control"] == "private, no-cache", header["vary"] has "authorization");
    http!(server, anyone GET "/events/{event}/seats" => header["cache-control"] == "no-store", header["etag"] == null);
    http!(server, anyone GET "/events/{event}/seats" ["if-none-match": "*"] => 200);
}
