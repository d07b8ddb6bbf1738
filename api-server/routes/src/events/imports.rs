//! Imports many events at once, such as a season from another system.

use api_app::app::Call;
use api_app::events::imports::{self, EventImport, EventImportResult, Job, table};
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::body::Upload;
use api_http::repeats::unfinished_if;
use api_http::reply;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use rowlock_client::plan::text::Encoding;

use crate::endpoint::endpoints;

endpoints! {
    import: AnyManager, Scope(EventsEdit), MiB(4), Keyed, on_repeat: AfterHandler;
}

fn content_type(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let value = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    value.unwrap_or("").split(';').map(str::trim)
}

/// Returns true if the body is CSV.
pub(crate) fn is_csv(headers: &HeaderMap) -> bool {
    content_type(headers).next().is_some_and(|kind| kind.eq_ignore_ascii_case("text/csv"))
}

/// Returns the encoding of a CSV body: the one that the query names, or else its `charset`.
pub(crate) fn encoding_of(query: &Query, headers: &HeaderMap) -> Result<Option<Encoding>, Problem> {
    let Some(name) = query.get("encoding") else { return Ok(charset(headers)) };
    let invalid = |reason: String| Problem::field("encoding", format!("is invalid: {reason}"));
    name.parse::<Encoding>().map(Some).map_err(invalid)
}

/// An unknown name counts as none. The body is then refused unless it is valid UTF-8.
fn charset(headers: &HeaderMap) -> Option<Encoding> {
    let mut parameters = content_type(headers).filter_map(|parameter| parameter.split_once('='));
    let (_, name) = parameters.find(|(key, _)| key.eq_ignore_ascii_case("charset"))?;
    name.trim_matches('"').parse().ok()
}

/// Create many events.
///
/// Each event is created or refused independently, and `results` has the outcome of each. Repeating the request with
/// the same Idempotency-Key creates nothing twice. To correct events that failed, send only those, with a new key. 500
/// events can take more than ten seconds.
///
/// Instead of JSON the body can be a table (`text/csv`, with headers in many languages) of at most 500 lines: one line
/// per event, with its name, its date and time in the venue's time zone, and columns named `price` or `price CATEGORY`.
/// Query parameters then supply the values that all events share. A line with a cell that is not understood completely
/// is refused, and its problem has `line` and `column`. A table can be sent again, with any key or none: an event that
/// was imported with the same name, time, venue and organisation is left as it is, and marked `existing`.
///
/// With `dryRun` nothing is created: the answer has each event's local time and prices.
#[utoipa::path(post, path = "/events/import", tag = "events",
    request_body(content((EventImport = "application/json"), (String = "text/csv"))),
    params(("venueId" = Option<String>, Query, description = "With a table: where its events are"),
        ("currency" = Option<String>, Query, description = "With a table: an ISO 4217 code"),
        ("category" = Option<String>, Query, description = "With a table: what its events are, such as concert"),
        ("saleStartDate" = Option<String>, Query, description = "With a table: when the sale opens; now by default"),
        ("organisationId" = Option<String>, Query, description = "With a table: the organisation that its events belong to"),
        ("columns" = Option<String>, Query, description = "With a table: which column means what, such as `date=Spieltag,time=#3,price Stalls=PK 1`. \
            The meanings are date, time, name, home, away, hall, price, price CATEGORY and ignore. `#3` is the third column, and `-` is none"),
        ("dateOrder" = Option<String>, Query, description = "With a table: `day-first` or `month-first`, for dates such as 03/04/2027"),
        ("hall" = Option<String>, Query, description = "With a table: its name for the venue. Lines that name another hall are left out instead of refused"),
        ("prices" = Option<String>, Query, description = "With a table: prices where it has none, such as `Stalls=45,*=20`"),
        ("encoding" = Option<String>, Query, description = "With a table: its encoding, such as windows-1252. The default is the Content-Type's charset, or else UTF-8. \
            A byte order mark overrides all three"),
        ("dryRun" = Option<bool>, Query, description = "true: only show how the events were understood"),
        ("publish" = Option<bool>, Query, description = "With a table: publish each event after it is created")),
    responses((status = 200, description = "The result of each", body = EventImportResult),
        (status = 409, description = "upgrade-not-finalized"),
        (status = 413, description = "too-large"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn import(
    call: Call,
    query: Query,
    headers: HeaderMap,
    mut body: Upload,
) -> Result<Response, Problem> {
    let job = Job { call: &call, is_dry_run: query.flag("dryRun")? };
    let result = if is_csv(&headers) {
        table::import(job, &query, encoding_of(&query, &headers)?, body.bytes()).await?
    } else {
        let body = body.json::<EventImport>().await?;
        imports::import(job, body.value, body.fingerprint).await?
    };
    Ok(unfinished_if(job.is_dry_run || result.has_problems(), reply::json(StatusCode::OK, &result)))
}
