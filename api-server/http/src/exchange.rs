//! One request and its response, on any route: the request id, a timeout, a limit of concurrent requests, headers,
//! metrics, the trace and the log line.

use std::any::Any;
use std::sync::Arc;

use api_app::app::App;
use api_app::telemetry::metrics::UNKNOWN;
use api_app::telemetry::request_log::{Head, Record};
use api_app::telemetry::traces::Traces;
use api_app::telemetry::visits::{PageView, Visits};
use api_base::problem::Problem;
use api_base::{time, trace};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use rowlock_proto::ErrorCode;
use tokio::time::timeout_at;

use crate::cards::contains_card_number;
use crate::incoming::{Declaration, ROUTE_TIME_MAX};
use crate::run_to_end::RunToEnd;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
const REQUEST_ID_CHARS_MAX: usize = 64;
/// Default content security policy: scripts and pictures come from here only, and pages may style single elements by
/// attribute. A page's own policy replaces it.
pub const CONTENT_SECURITY_POLICY: &str = "default-src 'self'; img-src 'self' https: data:; style-src 'self' \
                      'unsafe-inline'; frame-ancestors 'none'; base-uri 'self'; form-action 'self'";

/// A request that has begun.
#[derive(Debug)]
pub struct Exchange<'a> {
    app: &'a App,
    route: &'static Declaration,
    record: Arc<Record>,
    view: Option<PageView>,
}

impl<'a> Exchange<'a> {
    pub fn begin(app: &'a App, route: &'static Declaration, request: &Request) -> Self {
        let id = request_id(request);
        let method = method_label(request.method());
        let begin = |traces: &Traces| {
            traces.begin(method, &route.path, request.headers(), id.to_str().unwrap_or(""))
        };
        let trace = app.traces.as_ref().and_then(begin);
        let is_counted = app.visits.is_some() && method == "GET";
        let view = is_counted.then(|| Visits::page_view(&route.path, request.uri())).flatten();

        let head = Head { id, method, route: &route.path, trace };
        Self { app, route, record: Arc::new(Record::begin(&app.request_log, head)), view }
    }

    /// Awaits the response within the timeout, unless the server sheds load. Then records it and sets its headers.
    ///
    /// A route that may change something runs to its end, also after the timeout or a hang-up. It keeps its permit until
    /// then, so callers who leave can't exceed the limit of requests, and a stopping server waits for it.
    pub async fn run(self, answering: BoxFuture<'static, Response>) -> Response {
        let permit = Arc::clone(&self.app.in_flight).try_acquire_owned().ok();
        let is_shed = !self.route.rules.is_essential && self.app.overload.should_shed();
        let Some(permit) = permit.filter(|_| !is_shed) else {
            let busy =
                Problem::new(ErrorCode::Overloaded, "this server is busy; try again shortly");
            return self.end(busy.into_response());
        };

        let record = Arc::clone(&self.record);
        let counted = Box::pin(async move {
            let _permit = permit;
            let traced = trace::within(record.head.trace.clone(), answering);
            let response = record.timing.clone().scope(traced).await;
            record.work_ended(&response);
            response
        });
        let work = RunToEnd::when(self.route.may_change(), counted);

        let answered = timeout_at(self.record.started + ROUTE_TIME_MAX, work).await;
        let response =
            answered.unwrap_or_else(|_| timeout_problem(self.record.head.method).into_response());
        self.end(response)
    }

    fn end(self, mut response: Response) -> Response {
        let Self { app, route, record, view } = self;
        let Head { id, method, trace, .. } = &record.head;
        let (took, status) = (record.started.elapsed(), response.status());

        if let Some(trace) = trace {
            trace.end(status);
        }
        if let (Some(visits), Some(view)) = (&app.visits, view) {
            visits.count(view, status, time::now_ms());
        }
        record.answered(&response);
        app.metrics.record_request(method, &route.path, status.as_u16(), took);

        set_headers(app, response.headers_mut(), id.clone());
        response
    }
}

fn timeout_problem(method: &str) -> Problem {
    if method == "GET" || method == "HEAD" {
        return Problem::new(ErrorCode::Unavailable, "the request timed out; try again");
    }
    let what = "the request timed out and its outcome is unknown; send it again with the same Idempotency-Key";
    Problem::new(ErrorCode::UnknownOutcome, what)
}

/// Sets the headers that every response has. The values are constants, or each would be validated for each response.
fn set_headers(app: &App, headers: &mut HeaderMap, id: HeaderValue) {
    headers.insert(REQUEST_ID, id);
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, const { HeaderValue::from_static("nosniff") });
    headers.insert(header::REFERRER_POLICY, const { HeaderValue::from_static("same-origin") });
    headers.insert(header::X_FRAME_OPTIONS, const { HeaderValue::from_static("DENY") });
    if app.public_url.starts_with("https://") {
        let a_year = const { HeaderValue::from_static("max-age=31536000") };
        headers.insert(header::STRICT_TRANSPORT_SECURITY, a_year);
    }
    // Answers contain tokens, codes of tickets and names of people, so caches may keep only what a route allows.
    headers.entry(header::CACHE_CONTROL).or_insert(const { HeaderValue::from_static("no-store") });
    let policy = const { HeaderValue::from_static(CONTENT_SECURITY_POLICY) };
    headers.entry(header::CONTENT_SECURITY_POLICY).or_insert(policy);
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
            && !value.to_str().is_ok_and(contains_card_number)
    });
    given.cloned().unwrap_or_else(|| {
        let fresh =
            rand::random::<[u8; 16]>().map(|bits| b"0123456789abcdef"[usize::from(bits % 16)]);
        HeaderValue::from_bytes(&fresh).expect("hexadecimal digits are a valid header value")
    })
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
