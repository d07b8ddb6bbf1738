//! Tests of `src/telemetry/visits.rs`.

use std::fs;

use http::StatusCode;
use rowlock_api_server_app::telemetry::visits::{HOUR_MS, Visits};
use rowlock_client::types::EventId;

#[test]
fn visits_are_added_up_by_hour_and_campaign() {
    let dir = tempfile::tempdir().unwrap();
    let visits = Visits::open(dir.path().to_owned()).unwrap();
    let event = EventId(7);
    let record = |route: &str, uri: String, status, hour: u64| {
        let view = Visits::page_view(route, &uri.parse().unwrap()).unwrap();
        visits.count(view, status, hour * HOUR_MS + 5);
    };
    let page = format!("/events/{event}?utm_campaign=spring%20sale");
    record("/events/{eventId}", page.clone(), StatusCode::OK, 1);
    record("/events/{eventId}", page.clone(), StatusCode::NOT_MODIFIED, 1);
    record("/events/{eventId}", page.clone(), StatusCode::NOT_FOUND, 1);
    record("/events/{eventId}", page, StatusCode::OK, 25);
    record("/api/v1/events/search", "/api/v1/events/search?q=x".to_owned(), StatusCode::OK, 1);
    assert_eq!(Visits::page_view("/events/{eventId}", &"/events/nothing".parse().unwrap()), None);
    visits.write().unwrap();
    visits.write().unwrap();
    let read = |day| fs::read_to_string(dir.path().join(day).join(&visits.name)).unwrap();
    let expected = format!(
        "{{\"hour_ms\":3600000,\"what\":\"looked at\",\"event\":\"{event}\",\"campaign\":\"spring sale\",\
             \"count\":2}}\n{{\"hour_ms\":3600000,\"what\":\"searched\",\"count\":1}}\n"
    );
    assert_eq!(read("1970-01-01"), expected);
    assert!(read("1970-01-02").ends_with("\"count\":1}\n"));
}
