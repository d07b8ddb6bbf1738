//! Venues and their seating plans.

pub(crate) mod hall_plans;
pub(crate) mod plan_changes;
pub(crate) mod seat_maps;
pub(crate) mod seating_plans;

use api_app::access::find;
use api_app::app::{App, Call};
use api_app::venues::{self, Creation, CreationOptions, NewVenue, VenueChange};
use api_base::position::with_position;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::body::Upload;
use api_http::cache::CachePolicy;
use api_http::{Json, Path, reply};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rowlock_client::Answered;
use rowlock_client::types::{VenueEntry, VenueId};
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::venues::seat_maps::seat_map_url;
use crate::venues::seating_plans::PreviewView;

endpoints! {
    list: SignedIn, Scope(EventsRead), NoBody, Safe;
    create: AnyManager, Scope(EventsEdit), MiB(32), Keyed, cards: Cards::Whole, on_repeat: ByHandler,
        values: ValueLimit::PLAN;
    get: Anyone, AnyKey, NoBody, Safe, session: Cached;
    update: VenueManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

/// Default and largest number of venues on a page.
const LIMIT: usize = 20;
const LIMIT_MAX: usize = 100;
/// Largest page number, far beyond the end of any list.
const PAGE_MAX: usize = 1_000_000;

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VenueView {
    id: String,
    name: String,
    city: String,
    country: String,
    address: String,
    latitude: Option<f64>,
    longitude: Option<f64>,
    time_zone: String,
    capacity: u32,
    seat_map_url: String,
    /// Identifies the seating plan. Send it as `basedOn` when you change the plan.
    seat_map_hash: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    organisation_id: Option<String>,
    /// Only when the venue is created: what was left out of its plan or assumed, such as the order of a row.
    #[serde(skip_serializing_if = "Option::is_none")]
    notes: Option<Vec<String>>,
}

impl VenueView {
    fn of(app: &App, entry: &VenueEntry) -> Self {
        let VenueEntry { id, venue } = entry;
        #[expect(clippy::cast_precision_loss, reason = "degrees have nine digits here")]
        let degrees = |e6: i64| e6 as f64 / 1e6;
        Self {
            id: id.to_string(),
            name: venue.name.clone(),
            city: venue.city.clone(),
            country: venue.country.clone(),
            address: venue.address.clone(),
            latitude: venue.position_e6.map(|(latitude, _)| degrees(latitude)),
            longitude: venue.position_e6.map(|(_, longitude)| degrees(longitude)),
            time_zone: time::zone_name(&venue.time_zone),
            capacity: venue.capacity,
            seat_map_url: seat_map_url(app, *id),
            seat_map_hash: venue.map.to_string(),
            organisation_id: venue.organisation.map(|id| id.to_string()),
            notes: None,
        }
    }
}

/// Create a venue with its seating plan.
///
/// With `dryRun` nothing is created: the answer shows how the seating plan was understood.
#[utoipa::path(post, path = "/venues", tag = "venues", request_body = NewVenue,
    params(("dryRun" = Option<bool>, Query, description = "true: only read the seating plan"),
        ("verbatim" = Option<bool>, Query, description = "true: take the names and labels of `seatList` as they are written, \
            such as 1-2 or 1.0. This is for lists that a program writes")),
    responses((status = 201, description = "The venue", body = VenueView),
        (status = 200, description = "With `dryRun`: the seating plan", body = PreviewView<'_>),
        (status = 422, description = "invalid, seat-map-invalid, idempotency-key-reused")))]
pub(crate) async fn create(call: Call, query: Query, body: Upload) -> Result<Response, Problem> {
    let options =
        CreationOptions { dry_run: query.flag("dryRun")?, is_verbatim: query.flag("verbatim")? };
    let body = body.json::<NewVenue>().await?;
    let permit = call.app.acquire_plan_permit().await?;
    match venues::create(&call, body.value, body.fingerprint, options).await? {
        Creation::Created(created, notes) => {
            let view = VenueView { notes: Some(notes), ..VenueView::of(&call.app, &created.value) };
            Ok(reply::json_at(StatusCode::CREATED, created.at, &view))
        }
        Creation::DryRun(read) => {
            let serialise = move || {
                // The work goes on if the client leaves, so the permit must stay with it.
                let _permit = permit;
                seating_plans::preview(*read)
            };
            let preview = tokio::task::spawn_blocking(serialise).await;
            let preview = preview.map_err(|_| Problem::internal())?.map_err(|error| {
                tracing::error!(%error, "failed to serialise a seating plan's preview");
                Problem::internal()
            })?;
            Ok(([(header::CONTENT_TYPE, "application/json")], preview).into_response())
        }
    }
}

/// Change a venue.
///
/// Also updates the location of those upcoming events at the venue that you manage. The seating plan and the
/// organisation can't change.
#[utoipa::path(patch, path = "/venues/{venueId}", tag = "venues", request_body = VenueChange,
    responses((status = 200, description = "The venue as it is now", body = VenueView),
        (status = 409, description = "upgrade-not-finalized")))]
pub(crate) async fn update(
    call: Call,
    venue: Answered<VenueEntry>,
    body: Json<VenueChange>,
) -> Result<Response, Problem> {
    let changed = venues::update(&call, venue.value, body.value).await?;
    Ok(reply::json_at(StatusCode::OK, changed.at, &VenueView::of(&call.app, &changed.value)))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct VenuesView {
    /// Ordered by name.
    venues: Vec<VenueView>,
    /// Number of matching venues across all pages.
    total: usize,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Returns the cursor that continues after this venue. It has the name, so that it keeps its position if the venue is
/// renamed.
fn format_cursor(entry: &VenueEntry) -> String {
    format!("{}.{}", entry.id, hex::encode(&entry.venue.name))
}

fn parse_cursor(text: &str) -> Result<(String, VenueId), Problem> {
    let read = || {
        let (id, name) = text.split_once('.')?;
        Some((String::from_utf8(hex::decode(name).ok()?).ok()?, id.parse().ok()?))
    };
    read().ok_or_else(Query::unknown_cursor)
}

/// List the venues where I can hold events.
#[utoipa::path(get, path = "/venues", tag = "venues",
    params(("q" = Option<String>, Query, description = "Words, or parts of them, in the name or city"),
        ("page" = Option<usize>, Query, minimum = 1, maximum = 1000000, description = "From 1. Can't be combined with `cursor`"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 100, description = "How many a page has; 20 by default")),
    responses((status = 200, description = "One page", body = VenuesView)))]
pub(crate) async fn list(call: Call, query: Query) -> Result<Response, Problem> {
    let limit = query.limit(LIMIT, LIMIT_MAX)?;
    let after = query.get("cursor").map(parse_cursor).transpose()?;
    let page: Option<usize> = query.number("page")?;
    if after.is_some() && page.is_some() {
        return Err(Problem::field("page", "can't be combined with cursor"));
    }
    let page = page.unwrap_or(1);
    if !(1..=PAGE_MAX).contains(&page) {
        return Err(Problem::field("page", format!("must be 1 to {PAGE_MAX}")));
    }

    let matching = venues::search(&call, query.get("q").unwrap_or("")).await?;
    let skip = match &after {
        Some((name, id)) => matching.partition_point(|it| (&it.venue.name, it.id) <= (name, *id)),
        None => (page - 1).saturating_mul(limit),
    };
    let rest = matching.get(skip..).unwrap_or_default();

    let view = VenuesView {
        venues: rest.iter().take(limit).map(|entry| VenueView::of(&call.app, entry)).collect(),
        total: matching.len(),
        next_cursor: (rest.len() > limit).then(|| format_cursor(&rest[limit - 1])),
    };
    Ok(reply::json(StatusCode::OK, &view))
}

/// Get a venue.
#[utoipa::path(get, path = "/venues/{venueId}", tag = "venues",
    params(("If-None-Match" = Option<String>, Header, description = "The ETag of an earlier answer")),
    responses((status = 200, description = "The venue", body = VenueView),
        (status = 304, description = "Not modified")))]
pub(crate) async fn get(
    Call { app, .. }: Call<()>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let found = find::venue(&app, &id).await?;
    let reply =
        reply::cacheable(&headers, &VenueView::of(&app, &found.value), CachePolicy::Minutes);
    Ok(with_position(reply, found.at))
}
