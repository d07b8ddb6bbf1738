//! Imports many events at once, such as a season from another system.

use std::collections::BTreeSet;

use api_app::access;
use api_app::app::App;
use api_app::http::body::IMPORT_BYTES_MAX;
use api_app::http::{Caller, IdempotencyKey, Json, read_body, reply};
use api_base::problem::Problem;
use api_base::query::Query;
use axum::extract::{FromRequest as _, Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::events::{NewEvent, create_draft};
use crate::import_csv::{self, Row};

endpoints![import];

const EVENTS_MAX: usize = 500;
/// Maximum events created concurrently.
const CONCURRENT_CREATES_MAX: usize = 8;

#[derive(Deserialize, ToSchema)]
pub(crate) struct EventImport {
    /// The events to create, each in the format of `POST /events`.
    #[schema(min_items = 1, max_items = 500)]
    events: Vec<NewEvent>,
    /// Publish each event after it is created.
    #[serde(default)]
    publish: bool,
}

#[derive(Serialize, ToSchema)]
struct EventImportResult {
    created: usize,
    failed: usize,
    /// One result per event, in the order of the request.
    results: Vec<ImportedEvent>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct ImportedEvent {
    /// Missing if the event was not created.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    /// Why the event was not created or not published, as a problem document.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<Value>,
}

/// Create many events.
///
/// Each event is created or refused independently, and `results` has the outcome of each. Repeating the request with
/// the same Idempotency-Key creates nothing twice. To correct events that failed, send only those, with a new key. 500
/// events can take more than ten seconds.
///
/// Instead of JSON the body can be a table (`text/csv`, in any encoding and with headers in many languages): one line
/// per event, with its name, its date and time in the venue's time zone, and columns named `price` or `price CATEGORY`.
/// Query parameters then supply the values that all events share.
#[utoipa::path(post, path = "/events/import", tag = "events", security(("bearer" = [])),
    request_body(content((EventImport = "application/json"), (String = "text/csv"))),
    params(("Idempotency-Key" = Option<String>, Header, description = "Makes it safe to repeat the request"),
        ("venueId" = Option<String>, Query, description = "With a table: where its events are"),
        ("currency" = Option<String>, Query, description = "With a table: an ISO 4217 code"),
        ("category" = Option<String>, Query, description = "With a table: what its events are, such as concert"),
        ("saleStartDate" = Option<String>, Query, description = "With a table: when the sale opens; now by default"),
        ("organisationId" = Option<String>, Query, description = "With a table: the organisation that its events belong to"),
        ("publish" = Option<bool>, Query, description = "With a table: publish each event after it is created")),
    responses((status = 200, description = "The result of each", body = EventImportResult),
        (status = 403, description = "not-allowed"), (status = 413, description = "too-large"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn import(
    State(app): State<App>,
    caller: Caller,
    key: IdempotencyKey,
    query: Query,
    request: Request,
) -> Result<Response, Problem> {
    let (events, publish, fingerprint) = if import_csv::is_csv(request.headers()) {
        let bytes = read_body(request.into_body(), IMPORT_BYTES_MAX).await?;
        let events = import_csv::parse(&app, &query, &bytes).await?;
        (events, query.flag("publish")?, import_csv::fingerprint(&query, &bytes))
    } else {
        let body = Json::<EventImport, IMPORT_BYTES_MAX>::from_request(request, &app).await?;
        let EventImport { events, publish } = body.value;
        (events.into_iter().map(Ok).collect::<Vec<Row>>(), publish, body.fingerprint)
    };
    if events.is_empty() || events.len() > EVENTS_MAX {
        return Err(Problem::field("events", format!("must be 1 to {EVENTS_MAX}")));
    }
    // Check access to every organisation first, so that one forbidden event stops the whole import.
    let owners: BTreeSet<Option<&str>> =
        events.iter().flatten().map(|new| new.organisation_id.as_deref()).collect();
    for owner in owners {
        access::authorise_owner(&app, &caller, owner).await?;
    }
    let request = key.request(&caller.subject, "POST /events/import");
    app.recent_requests.check(&request, fingerprint)?;
    let work = (0_usize..).zip(events).map(|(number, new)| {
        let request = key.request(&caller.subject, &format!("POST /events/import/{number}"));
        let (app, caller, body) = (&app, &caller, &fingerprint);
        async move {
            let creation = async { create_draft(app, caller, &request, body, new?).await };
            let id = match creation.await {
                Ok(id) => id,
                Err(problem) => {
                    return ImportedEvent { id: None, problem: Some(problem.document()) };
                }
            };
            let problem = if publish {
                let key = rowlock_client::key::request_key();
                let published = app.inventory.publish_event(id, caller.user, key).await;
                published.err().map(|error| Problem::of_event(error, id).document())
            } else {
                None
            };
            ImportedEvent { id: Some(id.to_string()), problem }
        }
    });
    let results: Vec<ImportedEvent> =
        stream::iter(work).buffered(CONCURRENT_CREATES_MAX).collect().await;
    let created = results.iter().filter(|it| it.id.is_some()).count();
    let failed = results.len() - created;
    let view = EventImportResult { created, failed, results };
    Ok(reply::json(StatusCode::OK, &view))
}
