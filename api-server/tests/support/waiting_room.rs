//! Requests to a waiting room.

use axum::http::Method;
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use crate::harness::{Reply, Server};

pub(crate) const MINUTE_MS: u64 = 60_000;

/// Returns the time in so many minutes.
pub(crate) fn at(minutes: i64) -> String {
    (Timestamp::now() + SignedDuration::from_mins(minutes)).to_string()
}

pub(crate) async fn send(
    server: &Server,
    method: Method,
    path: &str,
    who: &str,
    body: Value,
) -> Reply {
    server.call(method, path, who, "", Some(body)).await
}

pub(crate) async fn enter(server: &Server, event: &str, who: &str) -> Reply {
    server.call(Method::POST, &format!("/events/{event}/queue/place"), who, "", None).await
}

pub(crate) async fn place(server: &Server, event: &str, who: &str) -> Reply {
    server.get(&format!("/events/{event}/queue/place"), who).await
}

/// Creates an event whose waiting room has these rules.
pub(crate) async fn guarded(server: &Server, rules: Value) -> String {
    let event = server.event().await;
    let opened = server.post(&format!("/events/{event}/queue"), "organiser", rules).await;
    assert_eq!(opened.status, 201, "{}", opened.text);
    event
}
