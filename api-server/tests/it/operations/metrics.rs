//! Metrics, and the server that counts them.

use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::Request;
use rowlock_client::types::{BookingId, BookingState};
use serde_json::json;
use tower::ServiceExt as _;

use crate::cluster::{Cluster, PANIC};
use crate::harness::{Server, visa};
use crate::operations::logs::Log;

/// All servers read the same feeds, but only one of them counts.
#[tokio::test]
async fn expired_hold_is_counted_once_by_server_that_created_it() {
    let first = Server::new();
    let second = first.sibling();
    // `available_seats` has only events whose changes a server heard in the feed, not those that it read later.
    second.until_ready().await;
    let event = first.event().await;
    let seats = first.seats(&event).await;
    let wish = |seat: usize| json!({"eventId": event, "seatIds": [seats[seat]]});
    let lapses = http!(first, "alice" POST "/bookings" with wish(0));
    let paid = http!(first, "alice" POST "/bookings" with wish(1));
    let released = http!(second, "alice" POST "/bookings" with wish(2));
    first.pay(&paid, "alice").await;
    check!(first.metrics().await => has "payment_duration_seconds_count 1");
    http!(second, "alice" DELETE "/bookings/{released}" => 204);
    first.cluster.advance(3_600_000);
    // A payment that comes too late does not count the expired booking again.
    let id: BookingId = lapses.id().parse().unwrap();
    http!(first, "alice" POST "/bookings/{id}/payment" with visa(80.0) => 409 "booking-expired");
    assert_eq!(first.cluster.booking_now(id).await.state, BookingState::Expired);
    let counted = first.until_metrics(r#"bookings_total{status="expired"} 1"#).await;
    assert!(counted.contains(r#"payments_total{outcome="too_late"} 1"#), "{counted}");
    // The second server has read as far once it shows the event without the expired hold.
    let shown = second.until_metrics(&format!(r#"available_seats{{event_id="{event}"}} 4"#)).await;
    assert!(shown.contains(r#"bookings_total{status="expired"} 0"#), "{shown}");
}

#[tokio::test]
async fn counters_of_failures_start_at_zero() {
    let server = Server::new();
    let metrics = server.metrics().await;

    for series in [
        r#"bookings_total{status="failed"} 0"#,
        r#"payments_total{outcome="charged_back"} 0"#,
        r#"rowlock_emails_total{outcome="failed"} 0"#,
        r#"webhook_deliveries_total{outcome="unanswered"} 0"#,
    ] {
        assert!(metrics.lines().any(|line| line == series), "{series} is missing: {metrics}");
    }
    check!(Server::new().metrics().await => has "payments_total{outcome=\"refund_failed\"} 0");
}

#[tokio::test]
async fn readiness_is_exported_as_a_metric() {
    let server = Server::new();
    server.until_ready().await;
    check!(server.metrics().await => has "\nrowlock_api_ready 1\n");

    server.app.stop();
    check!(server.metrics().await => has "\nrowlock_api_ready 0\n");
}

#[tokio::test]
async fn metrics_are_served_only_on_dedicated_address_if_set() {
    let server = Server::with(|it| it.has_metrics_listener = true);
    let here: SocketAddr = "127.0.0.1:9".parse().unwrap();
    let scrape =
        || Request::get("/metrics").extension(ConnectInfo(here)).body(Body::empty()).unwrap();
    check!(server.raw(scrape()).await => 404 "not-found");
    let machines = rowlock_api_server::monitoring_router(server.app.clone());
    assert_eq!(machines.oneshot(scrape()).await.unwrap().status(), 200);
}

#[tokio::test]
async fn panicking_task_is_restarted_and_counted_without_logging_its_message() {
    let log = Log::default();
    let _kept = log.keep();
    let cluster = Cluster::new();
    cluster.faults.panics.store(2, Ordering::SeqCst);
    let server = Server::resumed(cluster, "");
    server.until_metrics(r#"rowlock_task_panics_total{task="search"} 2"#).await;
    server.until_ready().await;
    check!(log.text() => has "a background task panicked", lacks PANIC);
}

#[tokio::test]
async fn bookings_with_owed_refunds_are_counted_until_refunded() {
    let (psp, server) = Server::with_stripe(false).await;
    let event = server.event().await;
    let seats = server.seats(&event).await;
    let mut paid = Vec::new();
    for (who, seat) in ["alice", "bob", "carol"].into_iter().zip(seats) {
        let booked = http!(server, who POST "/bookings" {"eventId": event, "seatIds": [seat]});
        paid.push(server.pay(&booked, who).await.id());
    }
    psp.set_down(true);
    for id in &paid[..2] {
        http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => .refunds[0].status == "OWED");
    }
    let until_owed = async |bookings: u32| {
        let line = format!("refunds_owed {bookings}");
        let is_counted = async || server.metrics().await.lines().any(|it| it == line);
        server.reconcile_until(Duration::from_secs(3_600), is_counted).await;
    };
    until_owed(2).await;
    psp.set_down(false);
    until_owed(0).await;
    assert_eq!(paid.iter().map(|id| psp.account(id).refunded).sum::<u64>(), 16_000);
}
