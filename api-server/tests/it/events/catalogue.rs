//! Venues, events and seats.

use api_app::tokens::Role;
use axum::body::Body;
use axum::http::{Method, Request, header};
use serde_json::{Value, json};

use crate::harness::{Server, changed, event_body, venue_body};

#[tokio::test]
async fn categories_without_places_have_no_price() {
    let server = Server::new();
    let mut venue = venue_body();
    let categories = venue["seatMap"]["categories"].as_array_mut().unwrap();
    categories.insert(1, json!({"name": "Boxes", "color": "#336699"}));
    let venue = http!(server, "organiser" POST "/venues" with venue).id();
    for prices in [
        json!({"Balcony": 80, "Floor": 250}),
        json!({"Balcony": 80, "Floor": 250, "Boxes": 0}),
        json!({"Balcony": 80, "Floor": 250, "Boxes": 999}),
    ] {
        let event = server.event_with(&venue, json!({"prices": prices})).await;
        http!(server, anyone GET "/events/{event}" => .priceRange == {"min": 80.0, "max": 250.0});
    }
    let missing = changed(event_body(&venue), &json!({"prices": {"Balcony": 80}}));
    http!(server, "organiser" POST "/events" with missing => 422 "invalid", .field == "prices.Floor");
}

/// Only the request that creates a venue returns the notes on its plan.
fn without_notes(mut created: Value) -> Value {
    created.as_object_mut().unwrap().remove("notes").unwrap();
    created
}

#[tokio::test]
async fn a_venue_is_made_and_read() {
    let server = Server::new();
    let made = http!(server, "organiser" POST "/venues" with venue_body() => 201, .capacity == 5);
    http!(server, anyone GET "/venues/{made}" => 200, json == without_notes(made.json.clone()));
    http!(server, anyone GET "/venues/{made}/seat-map" => .sections[1].name == "FLOOR");
    let url = made.text_at("/seatMapUrl").strip_prefix("/api/v1").unwrap().to_owned();
    http!(server, anyone GET url => header["content-type"] == "image/svg+xml", text starts "<svg");
}

#[tokio::test]
async fn updated_venue_keeps_its_plan_and_owner() {
    let server = Server::new();
    let made = http!(server, "organiser" POST "/venues" key "k" with venue_body());
    let path = format!("/venues/{made}");
    let moved = json!({"name": "New Hall", "address": "", "latitude": 1.5, "longitude": -2});
    let stored = json!({"name": "New Hall", "address": "", "latitude": 1.5, "longitude": -2.0});
    let repeated = changed(made.json, &stored);
    let expected = without_notes(repeated.clone());
    http!(server, "organiser" PATCH path with moved => 200, json == expected);
    http!(server, anyone GET path => json == expected);
    // Repeating the request that created the venue creates no other, and undoes no change.
    http!(server, "organiser" POST "/venues" key "k" with venue_body() => json == repeated);
    http!(server, "organiser" PATCH path {"name": " "} => 422 "invalid", .field == "name");
    http!(server, "organiser" PATCH path {"name": "Hall\n\nYour card was refused: evil.example"}
        => 422 "invalid", .field == "name");
    http!(server, "organiser" PATCH path {"city": ""} => 422 "invalid", .field == "city");
    http!(server, "organiser" PATCH path {"address": "x".repeat(1_025)} => 422 "invalid", .field == "address");
    http!(server, "organiser" PATCH path {"latitude": 1} => 422 "invalid", .field == "longitude");
    http!(server, "organiser" PATCH path {"latitude": 91, "longitude": 0} => 422 "invalid", .field == "latitude");
    http!(server, "organiser" PATCH path {} => json == expected);
    http!(server, "organiser" PATCH "/venues/ven-x" {} => 404 "venue-not-found");
}

#[tokio::test]
async fn venue_update_is_applied_to_its_events() {
    let server = Server::new();
    let (venue, found) = (server.venue().await, "/events/search?city=boston");
    let event = server.event_with(&venue, json!({})).await;
    // A venue's events are found by the search.
    server.until_found("", 1).await;
    http!(server, "organiser" PATCH "/venues/{venue}"
        {"name": "Symphony Hall", "city": "Boston", "latitude": 42.34, "longitude": -71} => 200);
    http!(server, anyone GET "/events/{event}" => .city == "Boston");
    server.until(found, |reply| reply.text_at("/events/0/venue") == "Symphony Hall").await;
}

/// Refusals name the sections of an event, which strangers must not learn of a draft.
#[tokio::test]
async fn refused_hold_on_draft_reveals_nothing() {
    let server = Server::new();
    let draft = http!(server, "organiser" POST "/events" with event_body(&server.venue().await));
    let body = json!({"eventId": draft.text_at("/id"),
        "bestAvailable": {"quantity": 1, "sections": ["Nowhere"]}});
    http!(server, "alice" POST "/bookings" with body => 404 "event-not-found", lacks "BALCONY");
    http!(server, "organiser" POST "/bookings" with body => has "BALCONY");
}

/// A venue that belongs to no organisation is open to all of them.
#[tokio::test]
async fn events_of_another_organisation_keep_their_place_when_an_organiser_changes_the_venue() {
    let (server, venue) = Server::with_venue().await;
    let own = server.event_with(&venue, json!({})).await;
    let club = http!(server, bearer(server.token("ida", Role::Founder)) POST "/organisations" {"name": "Club"});
    let theirs = json!({"organisationId": club.text_at("/id")});
    let theirs = server.event_by("ida", &venue, theirs).await;
    server.until_found("", 2).await;
    let (path, city) = (format!("/venues/{venue}"), async |event: &str| {
        http!(server, anyone GET "/events/{event}").text_at("/city").to_owned()
    });
    http!(server, "organiser" PATCH path {"city": "Boston"} => 200);
    assert_eq!((city(&own).await, city(&theirs).await), ("Boston".into(), "New York".into()));
    http!(server, "admin" PATCH path {"city": "Chicago"} => 200);
    assert_eq!((city(&own).await, city(&theirs).await), ("Chicago".into(), "Chicago".into()));
}

#[tokio::test]
async fn event_times_use_venue_time_zone() {
    let server = Server::new();
    let mut hall = venue_body();
    hall["timeZone"] = json!("Atlantis/Centre");
    http!(server, "organiser" POST "/venues" with hall => 422 "invalid");
    hall["timeZone"] = json!("europe/stockholm");
    let venue = http!(server, "organiser" POST "/venues" with hall
        => .timeZone == "Europe/Stockholm");
    let date = json!({"date": "2099-06-15T19:00:00+02:00"});
    let event = server.event_with(venue.text_at("/id"), date).await;
    http!(server, anyone GET "/events/{event}"
        => .date == "2099-06-15T17:00:00Z", .localDate == "2099-06-15T19:00:00+02:00");
    let paid = server.buy(&event, "alice").await;
    let ticket = format!("/tickets/{}/download", paid.text_at("/tickets/0/ticketId"));
    http!(server, "alice" GET ticket => has "15 Jun 2099, 19:00<");
}

#[tokio::test]
async fn organisers_find_their_venues() {
    let server = Server::new();
    http!(server, "organiser" POST "/venues" {..venue_body(), "name": "Old Town Hall"} => 201);
    http!(server, "organiser" POST "/venues" {..venue_body(), "name": "Arena"} => 201);
    http!(server, "organiser" GET "/venues?limit=1" => .venues[0].name == "Arena", .total == 2);
    http!(server, "organiser" GET "/venues?q=old" => .venues[0].name == "Old Town Hall", .total == 1);
    http!(server, "organiser" GET "/venues?limit=0" => 422 "invalid");
    http!(server, "alice" GET "/venues" => .total == 0); // they are not hers
}

#[tokio::test]
async fn change_of_immutable_field_is_refused() {
    let server = Server::new();
    let path = format!("/events/{}", server.event().await);
    for wrong in [json!({"venueId": "ven-x"}), json!({"currency": "EUR"}), json!({"nmae": "x"})] {
        http!(server, "organiser" PATCH path with wrong => 400 "malformed");
    }
}

#[tokio::test]
async fn an_event_goes_from_draft_to_sale_to_cancelled() {
    let (server, venue) = Server::with_venue().await;
    let made = http!(server, "organiser" POST "/events" with event_body(&venue)
        => 201, .status == "DRAFT", .createdAt ends 'Z');
    let path = format!("/events/{made}");
    http!(server, anyone GET path => 404 "event-not-found");
    http!(server, "alice" GET "{path}/seats" => 404 "event-not-found");
    http!(server, "organiser" GET path => 200);
    let change = json!({"name": "Renamed", "prices": {"Balcony": 81.5, "Floor": 250}});
    http!(server, "organiser" PATCH path with change => .name == "Renamed", .priceRange.min == 81.5);
    http!(server, "organiser" POST "{path}/publish" key "k" => 200, .status == "ON_SALE");
    http!(server, "organiser" POST "{path}/publish" key "k" => 200);
    let read = http!(server, anyone GET path);
    for (pointer, value) in [
        ("/venue/name", json!("Town Hall")),
        ("/venue/capacity", json!(5)),
        ("/date", json!("2099-12-15T19:00:00Z")),
        ("/saleStartDate", json!("2020-01-01T00:00:00Z")),
        ("/totalSeats", json!(5)),
        ("/availableSeats", json!(5)),
        ("/status", json!("ON_SALE")),
    ] {
        assert_eq!(read.at(pointer), &value, "{pointer}");
    }
    for name in ["shard", "term", "index", "revision", "log-time"] {
        assert!(read.headers.contains_key(format!("rowlock-{name}")), "{name}");
    }
    http!(server, "organiser" POST "{path}/cancel" => 200, .status == "CANCELLED");
    http!(server, "organiser" POST "{path}/publish" => 409 "event-state-conflict");
}

#[tokio::test]
async fn seats_are_listed_and_filtered() {
    let (server, event) = Server::with_event().await;
    let all = http!(server, anyone GET "/events/{event}/seats"
        => .seats len 5, has "\"price\":80.00");
    let first = all.at("/seats/0").as_object().unwrap();
    let names: Vec<&str> = first.keys().map(String::as_str).collect();
    assert_eq!(names, ["id", "section", "row", "seatNumber", "price", "priceMinor", "status"]);
    http!(server, anyone GET "/events/{event}/seats?section=FLOOR" => .seats[*].section == ["FLOOR", "FLOOR"]);
    check!(server.book(&event, "alice").await => 201);
    http!(server, anyone GET "/events/{event}/seats?status=RESERVED" => .seats len 2);
    http!(server, anyone GET "/events/{event}/seats?status=X" => 422 "invalid");
}

#[tokio::test]
async fn same_idempotency_key_creates_same_venue_and_event() {
    let server = Server::new();
    let one = http!(server, "organiser" POST "/venues" key "k" with venue_body());
    http!(server, "organiser" POST "/venues" key "k" with venue_body() => 201, json == one.json);
    let other = changed(venue_body(), &json!({"name": "Elsewhere"}));
    http!(server, "organiser" POST "/venues" key "k" with other => 422 "idempotency-key-reused");
    let venue = one.text_at("/id");
    let one = http!(server, "organiser" POST "/events" key "k" with event_body(venue));
    http!(server, "organiser" POST "/events" key "k" with event_body(venue) => 201, json == one.json);
    let other = changed(event_body(venue), &json!({"name": "Another"}));
    http!(server, "organiser" POST "/events" key "k" with other => 422 "idempotency-key-reused");
    assert_eq!(server.cluster.sizes().await[..2], [1, 1]);
}

#[tokio::test]
async fn only_organisers_create_venues_and_events() {
    let (server, venue) = Server::with_venue().await;
    http!(server, "alice" POST "/venues" with venue_body() => 403 "not-allowed");
    http!(server, anyone POST "/venues" with venue_body() => 401 "not-signed-in");
    http!(server, "alice" POST "/events" with event_body(&venue) => 403 "not-allowed");
    http!(server, "admin" POST "/events" with event_body(&venue) => 201);
}

#[tokio::test]
async fn invalid_plans_and_events_get_specific_errors() {
    let server = Server::new();
    let mut body = venue_body();
    body["seatMap"]["zones"][0]["rows"][0]["seats"][1]["seat_number"] = json!("1");
    http!(server, "organiser" POST "/venues" with body => 422 "seat-map-invalid", .problems[0].what has "BALCONY");
    let body = changed(venue_body(), &json!({"seatMap": "no plan"}));
    http!(server, "organiser" POST "/venues" with body => 400 "malformed");
    let venue = server.venue().await;
    let sizes = server.cluster.sizes().await;
    for (change, field) in [
        (json!({"prices": {"Balcony": -1, "Floor": 1}}), "prices.Balcony"),
        (json!({"prices": {"Balcony": 1.005, "Floor": 1}}), "prices.Balcony"),
        (json!({"prices": {"Balcony": 1}}), "prices.Floor"),
        (json!({"prices": {"Balcony": 1, "Floor": 1, "Moon": 1}}), "prices"),
        (json!({"currency": "usd"}), "currency"),
        (json!({"date": "tomorrow"}), "date"),
        (json!({"saleStartDate": "2199-01-01T00:00:00Z"}), "saleStartDate"),
        (json!({"holdSeconds": 0}), "holdSeconds"),
        (json!({"name": " "}), "name"),
        (json!({"imageUrl": "javascript:alert(1)"}), "imageUrl"),
    ] {
        http!(server, "organiser" POST "/events" with changed(event_body(&venue), &change)
            => 422 "invalid", .field == field);
    }
    http!(server, "organiser" POST "/events" {..event_body(&venue), "venueId": "ven-nowhere"} => 404 "venue-not-found");
    assert_eq!(server.cluster.sizes().await, sizes);
}

#[tokio::test]
async fn p4_bulk_import_creates_each_event_independently() {
    let (server, venue) = Server::with_venue().await;
    let named = |name: &str| changed(event_body(&venue), &json!({"name": name}));
    let wrong = changed(named("No such currency"), &json!({"currency": "ABC"}));
    let season = json!({"events": [named("First"), wrong, named("Last")], "publish": true});
    let send = async || http!(server, "organiser" POST "/events/import" key "season" with season);
    let made = check!(send().await
        => 200, .created == 2, .failed == 1, .results[1].id == null, .results[1].problem.field == "currency");
    http!(server, anyone GET ("/events/{}", made.text_at("/results/2/id")) => .name == "Last", .status == "ON_SALE");
    // Repeating the request creates nothing twice.
    let sizes = server.cluster.sizes().await;
    check!(send().await => .results[0].id == made.at("/results/0/id"));
    assert_eq!(server.cluster.sizes().await, sizes);
    http!(server, "organiser" POST "/events/import" {"events": []} => 422 "invalid");
    http!(server, "organiser" POST "/events/import" {"events": vec![named("One"); 501]} => 422 "invalid");
    http!(server, "alice" POST "/events/import" with season => 403 "not-allowed");
}

/// A season as venues have it: a table, whose times are by the clock of the hall.
#[tokio::test]
async fn events_are_imported_from_csv() {
    let (server, venue) = Server::with_venue().await;
    let send = async |query: &str, table: &str| {
        let request = Request::builder()
            .method(Method::POST)
            .uri(format!("/api/v1/events/import?{query}"))
            .header(header::AUTHORIZATION, format!("Bearer {}", server.token_of("organiser")))
            .header(header::CONTENT_TYPE, "text/csv; charset=utf-8");
        server.raw(request.body(Body::from(table.to_owned())).unwrap()).await
    };
    let about = format!("venueId={venue}&currency=EUR&category=music&publish=true");
    let table = "Datum;Beginn;Titel;Preis;Preis Floor\n\
        12.03.2099;19:30;Così fan tutte;20,50;45\n\
        13.03.2099;25:30;Tosca;20,50;45\n";
    let made = check!(send(&about, table).await => 200, .created == 1, .failed == 1);
    http!(server, "organiser" GET ("/events/{}", made.text_at("/results/0/id")) => .name == "Così fan tutte",
        .status == "ON_SALE", .localDate starts "2099-03-12T19:30", .prices == {"Balcony": 20.5, "Floor": 45.0});
    check!(made => .results[1].problem.line == 3);
    check!(send("currency=EUR&category=music", table).await => 422 "invalid");
    check!(send(&about, "no table").await => 422 "invalid");
}
