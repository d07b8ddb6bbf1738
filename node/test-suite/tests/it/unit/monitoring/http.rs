//! Tests of `src/monitoring/http.rs`.

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use rowlock_node::monitoring::http::{
    BEAT_INTERVAL, Loaded, SILENCE_MAX, Watchdog, healthy, metrics, ready,
};

#[tokio::test]
async fn loading_node_is_alive_but_not_ready() {
    assert_eq!(healthy(State(Loaded::default())).await.0, StatusCode::OK);
    let not_yet = StatusCode::SERVICE_UNAVAILABLE;
    assert_eq!(ready(State(Loaded::default()), RawQuery(None)).await.status(), not_yet);
    assert_eq!(metrics(State(Loaded::default())).await.status(), not_yet);
}

#[test]
fn watchdog_detects_a_stalled_thread() {
    let watchdog = Watchdog::start();
    let later = watchdog.began + SILENCE_MAX;
    assert!(watchdog.is_alive(later));
    assert!(!watchdog.is_alive(later + BEAT_INTERVAL));
    watchdog.beat(later);
    assert!(watchdog.is_alive(later + BEAT_INTERVAL));
}
