//! The order of the steps around every route, the headers that they set, and the cost of a hold.

use std::sync::atomic::Ordering;

use api_app::identity::caller::Caller;
use api_app::request::Request as Identity;
use axum::http::Method;
use futures_util::future::join_all;
use rowlock_client::types::{Cart, EventId, UserId};
use serde_json::json;

use crate::harness::{Reply, Server};

const BOOKINGS: &str = "/api/v1/bookings";
/// Headers by which the steps show that a request has reached them, from the outermost to the innermost.
const CORS: &str = "access-control-allow-origin";
const EXCHANGE: &str = "x-request-id";
const LIMITS: &str = "ratelimit";
const FIELDS: &str = "rowlock-ignored-fields";

/// Sends a request as a browser does, with a body whose only field is unknown.
async fn ask(server: &Server, method: Method, path: &str, token: &str) -> Reply {
    http!(server, bearer(token) (method) root path peer "192.0.2.1:4711" ["accept": "text/html"] {"colour": "red"})
}

#[track_caller]
fn check(reply: &Reply, status: u16, steps: &[&str]) {
    let all = [CORS, EXCHANGE, LIMITS, FIELDS].into_iter();
    let reached: Vec<_> = all.filter(|name| reply.headers.contains_key(*name)).collect();
    assert_eq!((reply.status.as_u16(), &reached[..]), (status, steps), "{}", reply.text);
}

/// Returns all headers as sorted lines, without the values of those in `varying`.
fn header_lines(reply: &Reply, varying: &[&str]) -> Vec<String> {
    let lines = reply.headers.iter().map(|(name, value)| match varying.contains(&name.as_str()) {
        true => name.to_string(),
        false => format!("{name}: {}", value.to_str().unwrap()),
    });
    let mut lines: Vec<_> = lines.collect();
    lines.sort();
    lines
}

#[tokio::test]
async fn each_kind_of_route_passes_its_own_steps() {
    let server = Server::rate_limited();
    let token = server.token_of("ann");
    for (method, path, status, steps) in [
        (Method::POST, BOOKINGS, 400, &[CORS, EXCHANGE, LIMITS, FIELDS][..]),
        (Method::PUT, BOOKINGS, 405, &[CORS, EXCHANGE, LIMITS]),
        (Method::GET, "/api/v1/nothing", 404, &[CORS, EXCHANGE, LIMITS]),
        (Method::GET, "/api/v1", 404, &[CORS, EXCHANGE, LIMITS]),
        (Method::OPTIONS, BOOKINGS, 200, &[CORS]),
        (Method::OPTIONS, "/api/v1/nothing", 200, &[CORS]),
        (Method::GET, "/.well-known/jwks.json", 200, &[CORS, EXCHANGE]),
        (Method::PUT, "/.well-known/jwks.json", 405, &[CORS, EXCHANGE]),
        (Method::GET, "/sign-in", 200, &[EXCHANGE, LIMITS]),
        (Method::OPTIONS, "/sign-in", 405, &[EXCHANGE]),
        (Method::GET, "/healthz", 200, &[EXCHANGE]),
        (Method::GET, "/nothing", 404, &[EXCHANGE]),
    ] {
        check(&ask(&server, method, path, &token).await, status, steps);
    }
    check!(server.metrics().await
        => has "http_requests_total{method=\"POST\",route=\"/api/v1/bookings\",status=\"400\"} 1\n",
           has "http_requests_total{method=\"GET\",route=\"unmatched\",status=\"404\"} 3\n",
           lacks r#"method="OPTIONS",route="/api"#);
}

#[tokio::test]
async fn step_that_refuses_skips_all_later_steps() {
    let server = Server::rate_limited();
    let made = http!(server, anyone POST "/auth/register"
        {"email": "ann@example.org", "password": "correct horse", "firstName": "Ann", "lastName": "Doe"} => 201);
    let token = made.text_at("/accessToken");
    let key = http!(server, bearer(token) POST "/users/me/api-keys" {"name": "k", "scopes": ["events:read"]} => 201);
    server.cluster.faults.down.store(true, Ordering::SeqCst);

    // The key can't be looked up, and the token is checked before the rate limits.
    let reply = ask(&server, Method::POST, BOOKINGS, key.text_at("/key")).await;
    check(&reply, 503, &[CORS, EXCHANGE]);
    // The session can't be looked up. It is checked after the rate limits, and before the body.
    let mut reply = ask(&server, Method::POST, "/api/v1/events", token).await;
    for _ in 0..10_000 {
        if reply.status == 429 {
            break;
        }
        check(&reply, 503, &[CORS, EXCHANGE, LIMITS]);
        reply = ask(&server, Method::POST, "/api/v1/events", token).await;
    }
    check(&reply, 429, &[CORS, EXCHANGE, LIMITS]);

    server.app.in_flight.forget_permits(usize::MAX);
    check(&ask(&server, Method::POST, BOOKINGS, token).await, 503, &[CORS, EXCHANGE]);
    check(&ask(&server, Method::OPTIONS, BOOKINGS, token).await, 200, &[CORS]);
    // A busy server renders no error page.
    check!(ask(&server, Method::GET, "/sign-in", "").await => 503 "overloaded");
}

#[tokio::test]
async fn preflight_and_hold_have_exactly_these_headers() {
    let server = Server::rate_limited();
    let preflight = ask(&server, Method::OPTIONS, BOOKINGS, "").await;
    assert_eq!(
        header_lines(&preflight, &[]),
        [
            "access-control-allow-headers: authorization,content-type,if-none-match,idempotency-key,\
             last-event-id,traceparent,x-request-id",
            "access-control-allow-methods: GET,POST,PUT,PATCH,DELETE",
            "access-control-allow-origin: *",
            "access-control-max-age: 3600",
            "allow: POST",
            "content-length: 0",
        ]
    );
    let held = server.book(&server.event().await, "ann").await;
    let varying = [
        "content-length",
        "ratelimit",
        "rowlock-index",
        "rowlock-log-time",
        "rowlock-revision",
        "rowlock-term",
        "x-request-id",
    ];
    assert_eq!(
        header_lines(&held, &varying),
        [
            "access-control-allow-origin: *",
            "access-control-expose-headers: rowlock-shard,rowlock-term,rowlock-index,rowlock-revision,\
             rowlock-log-time,rowlock-age-ms,x-request-id,retry-after,etag,location,content-disposition,\
             ratelimit,ratelimit-policy,rowlock-ignored-fields",
            "cache-control: no-store",
            "content-length",
            &format!("content-security-policy: {}", api_http::exchange::CONTENT_SECURITY_POLICY),
            "content-type: application/json",
            &format!("location: {BOOKINGS}/{}", held.text_at("/bookingId")),
            "ratelimit",
            r#"ratelimit-policy: "user";q=100;w=60, "address";q=1000;w=60"#,
            "referrer-policy: same-origin",
            "rowlock-index",
            "rowlock-log-time",
            "rowlock-revision",
            "rowlock-shard: 0",
            "rowlock-term",
            "strict-transport-security: max-age=31536000",
            "x-content-type-options: nosniff",
            "x-frame-options: DENY",
            "x-request-id",
        ]
    );
}

#[tokio::test]
async fn crowd_at_a_new_event_reads_its_rules_once() {
    let (server, event, seats) = Server::with_seats().await;
    // The feed's report of the publication would evict the rules.
    server.until("/events/search", |found| found.text.contains(&event)).await;
    server.stop_indexer();
    let reads = || server.cluster.faults.rules_read.load(Ordering::SeqCst);
    server.app.buyer_rules.invalidate(event.parse().unwrap());
    let before = reads();
    let hold = |seat| server.post("/bookings", "ann", json!({"eventId": event, "seatIds": [seat]}));
    for held in join_all(seats[..4].iter().map(hold)).await {
        check!(held => 201);
    }
    assert_eq!(reads() - before, 1);
}

/// Each request allocates and copies this future, so a rare step must not be awaited in place.
#[tokio::test]
async fn future_of_a_hold_is_little_larger_than_its_call() {
    let server = Server::new();
    let (app, event, user) = (&server.app, EventId(1), UserId(1));
    let (caller, request) = (Caller::guest(user), Identity::from_number(1));
    let hold = api_app::orders::holds::hold(app, &caller, event, Cart::default(), None, &request);
    let call = app.inventory.hold_cart(event, Cart::default(), user, request.key());
    let (hold, call) = (size_of_val(&hold), size_of_val(&call));
    assert!(hold <= call + 3_072, "{hold} and {call} bytes");
}
