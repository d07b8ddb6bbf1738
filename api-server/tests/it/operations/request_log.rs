//! An incident leaves a trace in the log, and does not flood it. Tokio's clock jumps over each delay.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::orders::renewals::upkeep;
use api_app::orders::user_lists;
use api_app::telemetry::request_log::{Head, Record, RequestLog};
use api_base::problem::with_cause;
use axum::body::Body;
use axum::http::{HeaderValue, Method, Request, Response};
use futures_util::StreamExt as _;
use rowlock_client::types::ShardId;
use serde_json::json;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use crate::crash_points::CrashPoint;
use crate::harness::{Server, pass, until};
use crate::operations::logs::Log;
use crate::psp::Fault;
use crate::support::transcript::Call;

const SECOND: Duration = Duration::from_secs(1);
const SLOW: &str = "a request was slow";
const FAILED: &str = "a request failed";

/// Returns the lines with all these parts that the default filter lets through.
fn lines(log: &Log, parts: &[&str]) -> Vec<String> {
    let is_shown = |line: &&str| !line.contains(" DEBUG ") && !line.contains(" TRACE ");
    let has_parts = |line: &&str| parts.iter().all(|part| line.contains(part));
    log.text().lines().filter(is_shown).filter(has_parts).map(str::to_owned).collect()
}

#[track_caller]
fn only_line(log: &Log, parts: &[&str]) -> String {
    let mut found = lines(log, parts);
    assert_eq!(found.len(), 1, "{parts:?} in {:#?}", lines(log, &[]));
    found.remove(0)
}

/// Returns the whole tens of seconds of the cluster, the provider and the rest. A busy machine adds a little to each.
fn tens_of_seconds(line: &str) -> [u64; 3] {
    ["cluster_ms=", "provider_ms=", "rest_ms="].map(|name| milliseconds(line, name) / 10_000)
}

fn milliseconds(line: &str, name: &str) -> u64 {
    line.split(' ').find_map(|field| field.strip_prefix(name)).unwrap().parse().unwrap()
}

/// Returns a server whose next command waits at the gate, and a request for a hold.
async fn stalled_hold() -> (Server, Arc<CrashPoint>, Call) {
    let (server, event, seats) = Server::with_seats().await;
    let gate = CrashPoint::new(0);
    *server.cluster.faults.before_command.lock().unwrap() = Some(Arc::clone(&gate));

    let call = Call::new(Method::POST, "/api/v1", "/bookings", &server.token_of("alice"))
        .header("x-request-id", "hold-1")
        .json(&json!({"eventId": event, "seatIds": [seats[0]]}));
    (server, gate, call)
}

#[tokio::test]
async fn slow_request_is_logged_with_its_id_its_route_and_its_wait_for_the_cluster() {
    let log = Log::default();
    let _kept = log.keep();
    let (server, gate, call) = stalled_hold().await;

    let delay = async {
        gate.stopped().await;
        pass(2 * SECOND).await;
        gate.open();
    };
    let (reply, ()) = tokio::join!(Box::pin(server.send_call(call)), delay);

    check!(reply => 201);
    let line = only_line(&log, &[SLOW, "id=\"hold-1\""]);
    check!(line => has ["WARN", "method=\"POST\"", "route=\"/api/v1/bookings\"", "status=201"], lacks ["caller_left"]);
    assert!(milliseconds(&line, "cluster_ms=") >= 2_000, "{line}");
    assert_eq!(milliseconds(&line, "provider_ms="), 0, "{line}");
    assert!(milliseconds(&line, "rest_ms=") < 2_000, "{line}");
}

#[tokio::test]
async fn slow_payment_is_logged_with_its_wait_for_the_provider() {
    let log = Log::default();
    let _kept = log.keep();
    let (psp, server) = Server::with_stripe(true).await;
    let booking = server.booking().await;
    psp.fail_randomly(0, &[(1_000, Fault::Slow(4 * SECOND))]);

    let delay = async {
        until("the first call", async || psp.calls() >= 1).await;
        psp.fail_randomly(0, &[]);
        pass(4 * SECOND).await;
    };
    let (reply, ()) = tokio::join!(Box::pin(server.pay_with(&booking, "pm_card_visa", "")), delay);

    check!(reply => 200);
    let line = only_line(&log, &[SLOW, "/api/v1/bookings/{bookingId}/payment"]);
    assert!(milliseconds(&line, "provider_ms=") >= 4_000, "{line}");
    assert!(milliseconds(&line, "cluster_ms=") + milliseconds(&line, "rest_ms=") < 4_000, "{line}");
    assert!(!line.contains(&booking), "{line}");
}

#[tokio::test]
async fn change_whose_caller_has_left_is_logged_with_its_outcome_when_it_ends() {
    let log = Log::default();
    let _kept = log.keep();
    let (server, gate, call) = stalled_hold().await;

    tokio::select! {
        _ = Box::pin(server.send_call(call)) => panic!("the hold was answered"),
        () = gate.stopped() => {}
    }
    pass(2 * SECOND).await;
    gate.open();

    until("the line", async || !lines(&log, &["hold-1"]).is_empty()).await;
    let line = only_line(&log, &["hold-1"]);
    check!(line => has [SLOW, "status=201", "caller_left=true"]);
    assert!(milliseconds(&line, "cluster_ms=") >= 2_000, "{line}");
}

#[tokio::test]
async fn change_that_times_out_is_logged_then_and_again_when_it_ends() {
    let log = Log::default();
    let _kept = log.keep();
    let (server, gate, call) = stalled_hold().await;

    let delay = async {
        gate.stopped().await;
        pass(31 * SECOND).await;
    };
    let (reply, ()) = tokio::join!(Box::pin(server.send_call(call)), delay);

    check!(reply => 503);
    let line = only_line(&log, &["hold-1"]);
    check!(line => has [FAILED, "status=503", "code=\"unknown-outcome\""]);
    assert_eq!(tens_of_seconds(&line), [3, 0, 0], "{line}");

    gate.open();
    until("the second line", async || !lines(&log, &["hold-1", "caller_left"]).is_empty()).await;
}

#[tokio::test]
async fn outage_logs_ten_requests_of_a_route_and_counts_the_others() {
    let log = Log::default();
    let _kept = log.keep();
    let (server, booking) = Server::with_booking().await;
    server.cluster.faults.down.store(true, Ordering::SeqCst);

    for _ in 0..25 {
        http!(server, "alice" GET "/bookings/{booking}?email=ann@example.org" => 503);
    }
    http!(server, "alice" DELETE "/bookings/{booking}" => 503);
    let readiness = Request::get("/readyz").body(Body::empty()).unwrap();
    check!(server.raw(readiness).await => 503);

    let failed = lines(&log, &[FAILED]);
    assert_eq!(failed.len(), 11, "{failed:#?}");
    let (first, last) = (failed[0].clone(), failed[10].clone());
    check!(first => has ["route=\"/api/v1/bookings/{bookingId}\"", "code=\"unavailable\"", "cluster_error="]);
    check!(last => has ["method=\"DELETE\""]);
    let all = lines(&log, &[]).join("\n");
    check!(all => lacks [booking.as_str(), "ann@example.org", "the cluster can't answer"]);

    // The count comes although no further request does.
    pass(60 * SECOND).await;
    until("the count", async || !lines(&log, &["left out of the log"]).is_empty()).await;
    only_line(&log, &["left out of the log", "slow=0 failed=15"]);
}

#[tokio::test(start_paused = true)]
async fn all_routes_together_get_100_lines_a_minute() {
    let log = Log::default();
    let _kept = log.keep();
    let requests = RequestLog::default();
    let failure = Response::builder().status(500).body(()).unwrap();
    let fail_on_150_routes = || {
        for number in 0..150 {
            let route = format!("/{number}").leak();
            let head =
                Head { id: HeaderValue::from_static("a"), method: "GET", route, trace: None };
            Record::begin(&requests, head).answered(&failure);
        }
    };

    fail_on_150_routes();
    assert_eq!(lines(&log, &[FAILED]).len(), 100);

    tokio::time::sleep(61 * SECOND).await;
    only_line(&log, &["left out of the log", "slow=0 failed=50"]);
    fail_on_150_routes();
    assert_eq!(lines(&log, &[FAILED]).len(), 200);
}

#[tokio::test]
async fn background_work_keeps_the_reason_why_the_cluster_did_not_answer() {
    let server = Server::new();
    server.cluster.faults.down.store(true, Ordering::SeqCst);

    let cause = with_cause(Box::pin(upkeep::round(&server.app, ShardId(0)))).await.unwrap_err();
    let Err(rowlock_client::Error::Unavailable { reason }) = server.app.inventory.events().await
    else {
        panic!("the cluster is down");
    };
    assert_eq!(cause, format!("unavailable: {reason}"));
}

#[tokio::test]
async fn stream_that_stays_open_is_not_slow() {
    let log = Log::default();
    let _kept = log.keep();
    let (server, event) = Server::with_event().await;

    let request = Request::get(format!("/api/v1/events/{event}/seats/stream")).body(Body::empty());
    let router = rowlock_api_server::router(server.app.clone());
    let response = router.oneshot(request.unwrap()).await.unwrap();
    let mut messages = response.into_body().into_data_stream();
    messages.next().await.unwrap().unwrap();
    pass(20 * SECOND).await;
    messages.next().await.unwrap().unwrap();
    drop(messages);

    assert_eq!(lines(&log, &["seats/stream"]), [""; 0]);
    check!(log.text() => has ["seats/stream"]);
}

#[tokio::test]
async fn consumer_logs_an_outage_once_and_then_its_end() {
    const BEGAN: &str = "updating a consumer's lease failed";
    const ENDED: &str = "updating a consumer's lease works again";
    const SUBJECT: &str = "user-lists in shard 0";

    let log = Log::default();
    let _kept = log.keep();
    let server = Server::new();
    let commands_left = &server.cluster.faults.commands_left;
    commands_left.store(0, Ordering::SeqCst);
    let _loops = user_lists::start(&server.app, &CancellationToken::new());

    let failures =
        || log.text().lines().filter(|it| it.contains(BEGAN) && it.contains(SUBJECT)).count();
    until("ten failures", async || {
        pass(SECOND).await;
        failures() >= 10
    })
    .await;
    let began = lines(&log, &[BEGAN, SUBJECT]);
    let causes = began.iter().map(|line| line.split_once("error=").unwrap().1);
    assert_eq!(std::collections::BTreeSet::from_iter(causes).len(), began.len(), "{began:#?}");
    assert!((1..=2).contains(&began.len()), "{began:#?}");

    commands_left.store(u64::MAX, Ordering::SeqCst);
    until("the end", async || {
        pass(SECOND).await;
        !lines(&log, &[ENDED, SUBJECT]).is_empty()
    })
    .await;
    only_line(&log, &["INFO", ENDED, SUBJECT, "failures=", "lasted_s="]);
}
