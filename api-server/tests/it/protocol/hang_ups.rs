//! A request's effect does not depend on its caller staying.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use futures_util::{FutureExt as _, future, stream};
use serde_json::{Value, json};

use crate::crash_points::CrashPoint;
use crate::harness::{Server, pass};
use crate::shop::pages::Browser;
use crate::support::seasons::{Season, Subscriber};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Makes the server wait before the command with this number.
fn stop_at_command(server: &Server, number: u32) -> Arc<CrashPoint> {
    let gate = CrashPoint::new(number);
    *server.cluster.faults.before_command.lock().unwrap() = Some(Arc::clone(&gate));
    gate
}

/// Drops a request once it waits at `gate`. Returns false if it is answered before that.
async fn hang_up_at<T>(gate: &CrashPoint, request: impl Future<Output = T>) -> bool {
    tokio::select! {
        _ = Box::pin(request) => false,
        () = gate.stopped() => true,
    }
}

/// Changes a season ticket of three dates, and hangs up before each command in turn.
async fn check_all_dates_change(
    route: &str,
    body: fn(&[String]) -> Value,
    states: &str,
    subject: &str,
) {
    let first = Server::new();
    let season = Season::open(&first).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let path = format!("/bookings/{}/{route}", alice.booking(0));
    let body = body(&first.seats(&season.events[0]).await);

    for command in 0..100 {
        let server = &Server::over(first.cluster.copy(), Arc::clone(&first.app.provider));
        let gate = stop_at_command(server, command);
        if !hang_up_at(&gate, server.post(&path, "organiser", body.clone())).await {
            return assert!(command >= 3, "each date takes a command");
        }

        gate.open();
        drop(server.app.finish_requests().await);

        let after = Season { server, id: season.id.clone(), events: season.events.clone() };
        assert_eq!(after.states().await, [states; 3], "command {command}");
        assert_eq!(server.emails().concat().matches(subject).count(), 1, "command {command}");
    }
    panic!("the request never ended");
}

#[tokio::test]
async fn refund_reaches_all_dates_and_the_buyer_after_a_hang_up_at_any_command() {
    let body = |_: &[String]| json!({"dates": "remaining", "reason": "ill"});
    Box::pin(check_all_dates_change("refund", body, "AAAAA", "Subject: Your refund")).await;
}

#[tokio::test]
async fn exchange_reaches_all_dates_and_the_buyer_after_a_hang_up_at_any_command() {
    let body = |seats: &[String]| json!({"dates": "remaining", "seatIds": [seats[1]]});
    let subject = "Subject: Your seats have changed";
    Box::pin(check_all_dates_change("exchange", body, "ASAAA", subject)).await;
}

#[tokio::test]
async fn refund_goes_on_after_its_timeout() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[0]).await;
    let gate = stop_at_command(server, 1);

    let refund = async {
        http!(server, "organiser" POST "/bookings/{ticket}/refund" {"dates": "remaining", "reason": "ill"}
            => 503 "unknown-outcome");
    };
    let wait = async {
        gate.stopped().await;
        pass(REQUEST_TIMEOUT).await;
    };
    tokio::join!(Box::pin(refund), wait);

    gate.open();
    drop(server.app.finish_requests().await);
    assert_eq!(season.states().await, ["AAAAA"; 3]);
}

#[tokio::test]
async fn form_runs_to_its_end_after_a_hang_up() {
    let server = &Server::new();
    let mut browser = Browser::new(server);
    let page = http!(browser, GET "/register" => 200);
    let gate = stop_at_command(server, 1);

    let form = browser.submit(&page, "/register", "email=ann%40example.org&password=correct+horse");
    assert!(hang_up_at(&gate, form).await);

    gate.open();
    drop(server.app.finish_requests().await);
    check!(server.emails().concat() => has "Subject: Confirm your email address");
}

#[tokio::test]
async fn abandoned_request_counts_as_load_and_delays_a_stop_until_it_ends() {
    let (server, event) = Server::with_event().await;
    let permits = server.app.in_flight.available_permits();
    let gate = stop_at_command(&server, 0);

    assert!(hang_up_at(&gate, server.book(&event, "alice")).await);

    assert_eq!(server.app.in_flight.available_permits(), permits - 1);
    assert!(server.app.finish_requests().now_or_never().is_none());

    gate.open();
    drop(server.app.finish_requests().await);
    http!(server, "alice" GET "/users/me/bookings" => .bookings len 1);
}

#[tokio::test]
async fn abandoned_read_ends_at_once() {
    let server = Server::new();
    let organisation = http!(server, "organiser" POST "/organisations" {"name": "Quay"} => 201);
    let permits = server.app.in_flight.available_permits();
    let (_release, late) = tokio::sync::oneshot::channel();
    *server.cluster.faults.late.lock().unwrap() = Some(late);

    let path = format!("/organisations/{organisation}");
    let mut read = Box::pin(server.get(&path, "organiser"));
    assert!((&mut read).now_or_never().is_none());
    assert_eq!(server.app.in_flight.available_permits(), permits - 1);
    drop(read);

    assert_eq!(server.app.in_flight.available_permits(), permits);
}

#[tokio::test]
async fn body_that_never_ends_keeps_no_permit_after_the_timeout() {
    let server = Server::new();
    let body = Body::from_stream(stream::once(future::pending::<std::io::Result<Vec<u8>>>()));
    let request = Request::post("/api/v1/auth/register").header("content-type", "application/json");
    let mut sending = Box::pin(server.raw(request.body(body).unwrap()));
    assert!((&mut sending).now_or_never().is_none());

    pass(REQUEST_TIMEOUT).await;

    check!(sending.await => 503);
    drop(tokio::time::timeout(REQUEST_TIMEOUT, server.app.finish_requests()).await.unwrap());
}
