//! Middleware around every route: request ids, a timeout, a limit of concurrent requests, headers, metrics, traces.

use std::any::Any;
use std::time::{Duration, Instant};

use api_base::problem::Problem;
use api_base::{time, trace};
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderName, HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use rowlock_proto::ErrorCode;
use tower_http::cors::{Any as AnyOrigin, CorsLayer};

use crate::app::App;
use crate::http::card_in_text;
use crate::metrics::UNKNOWN;
use crate::traces::Traces;
use crate::visits::Visits;

/// Timeout of a request. It is longer than any route waits for the cluster or a provider, so that the route gives up
/// first and can report what it knows.
const ROUTE_TIME_MAX: Duration = Duration::from_secs(30);
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
const REQUEST_ID_CHARS_MAX: usize = 64;
/// Default content security policy: scripts and pictures come from here only, and pages may style single elements by
/// attribute. A page's own policy replaces it.
pub const CONTENT_SECURITY_POLICY: &str = "default-src 'self'; img-src 'self' https: data:; style-src 'self' \
                      'unsafe-inline'; frame-ancestors 'none'; base-uri 'self'; form-action 'self'";

/// The outermost layer: assigns the request id, sheds load, applies the timeout, sets headers, and records metrics and
/// the log line.
pub async fn outer(State(app): State<App>, request: Request, next: Next) -> Response {
    let started = Instant::now();
    let id = request_id(&request);
    let method = method_label(request.method());
    let route = request
        .extensions()
        .get::<MatchedPath>()
        .map_or_else(|| "unmatched".to_owned(), |path| path.as_str().to_owned());
    let begin = |traces: &Traces| {
        traces.begin(method, &route, request.headers(), id.to_str().unwrap_or(""))
    };
    let trace = app.traces.as_ref().and_then(begin);
    let view = app
        .visits
        .as_ref()
        .filter(|_| method == "GET")
        .and_then(|visits| Some((visits, Visits::page_view(&route, request.uri())?)));
    let answering = trace::within(trace.clone(), next.run(request));
    let permit = app.in_flight.try_acquire().ok().filter(|_| !app.overload.should_shed(&route));
    let mut response = match permit {
        None => Problem::new(ErrorCode::Overloaded, "this server is busy").into_response(),
        Some(_permit) => match tokio::time::timeout(ROUTE_TIME_MAX, answering).await {
            Ok(response) => response,
            Err(_) if method == "GET" || method == "HEAD" => {
                Problem::new(ErrorCode::Unavailable, "the answer took too long").into_response()
            }
            Err(_) => {
                let what = "the request took too long and its outcome is not known; \
                            send it again with the same Idempotency-Key to learn it";
                Problem::new(ErrorCode::UnknownOutcome, what).into_response()
            }
        },
    };
    let took = started.elapsed();
    if let Some(trace) = &trace {
        trace.end(response.status());
    }
    app.metrics.record_request(method, &route, response.status().as_u16(), took);
    if let Some((visits, view)) = view {
        visits.count(view, response.status(), time::now_ms());
    }
    // Never log the actual path or a body, since user input may contain secrets.
    tracing::debug!(
        method,
        route,
        status = response.status().as_u16(),
        took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX),
        id = id.to_str().unwrap_or(""),
        trace = trace.map(|trace| trace.id()),
        "request"
    );
    let headers = response.headers_mut();
    headers.insert(REQUEST_ID, id);
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.insert(header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY"));
    if app.public_url.starts_with("https://") {
        let a_year = HeaderValue::from_static("max-age=31536000");
        headers.insert(header::STRICT_TRANSPORT_SECURITY, a_year);
    }
    // Answers contain tokens, codes of tickets and names of people, so caches may keep only what a route allows.
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers
        .entry(header::CONTENT_SECURITY_POLICY)
        .or_insert_with(|| HeaderValue::from_static(CONTENT_SECURITY_POLICY));
    response
}

/// Returns the method's name, or `UNKNOWN` for a method that no route has. Arbitrary method names would make the
/// cardinality of metric labels unbounded.
const fn method_label(method: &Method) -> &'static str {
    match *method {
        Method::GET => "GET",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::PATCH => "PATCH",
        Method::DELETE => "DELETE",
        Method::HEAD => "HEAD",
        Method::OPTIONS => "OPTIONS",
        _ => UNKNOWN,
    }
}

/// Returns the request id that the caller sent if it is valid, and a random one otherwise. The id is logged and
/// echoed, so it must not contain a card number.
fn request_id(request: &Request) -> HeaderValue {
    let given = request.headers().get(&REQUEST_ID).filter(|value| {
        let bytes = value.as_bytes();
        (1..=REQUEST_ID_CHARS_MAX).contains(&bytes.len())
            && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(byte))
            && !value.to_str().is_ok_and(card_in_text)
    });
    given.cloned().unwrap_or_else(|| {
        let fresh = hex::encode(rand::random::<[u8; 8]>());
        HeaderValue::from_str(&fresh).unwrap_or(HeaderValue::from_static("none"))
    })
}

/// Returns the CORS layer. Any origin may call the API and read our public keys, since the API is called with a token,
/// never with a cookie.
pub fn cors() -> CorsLayer {
    let exposed = [
        "rowlock-shard",
        "rowlock-term",
        "rowlock-index",
        "rowlock-revision",
        "rowlock-log-time",
        "rowlock-age-ms",
        "x-request-id",
        "retry-after",
        "etag",
        "location",
        "content-disposition",
        "ratelimit",
        "ratelimit-policy",
        "rowlock-ignored-fields",
    ];
    CorsLayer::new()
        .allow_origin(AnyOrigin)
        .allow_methods([Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allow_headers([
            header::AUTHORIZATION,
            header::CONTENT_TYPE,
            header::IF_NONE_MATCH,
            HeaderName::from_static("idempotency-key"),
            // Scripts that read an event stream with `fetch` send this header. They can't use `EventSource`, which
            // sends no token.
            HeaderName::from_static("last-event-id"),
            HeaderName::from_static("traceparent"),
            REQUEST_ID,
        ])
        .expose_headers(exposed.map(HeaderName::from_static))
        .max_age(Duration::from_secs(3_600))
}

/// Returns the response to a panic in a route.
pub fn panic_response(panic: Box<dyn Any + Send + 'static>) -> Response {
    let message = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied());
    tracing::error!(panic = message.unwrap_or("no message"), "a route panicked");
    Problem::internal().into_response()
}
