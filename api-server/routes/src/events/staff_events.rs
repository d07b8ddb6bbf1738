//! Event lists for staff, including drafts and cancelled events.

use api_app::access;
use api_app::app::{App, Call};
use api_app::events::search::run;
use api_base::place_counts::PlaceCounts;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::status::EventStatus;
use api_http::reply;
use api_search::{EventScope, Hit, SearchQuery, StaffSearch};
use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::events::search::{HitExtras, HitSchema, Pagination, with_card};
use crate::schema::values;

endpoints! {
    mine: SignedIn, Scope(EventsRead), NoBody, Safe;
    of_organisation: OrganisationStaff, Scope(EventsRead), NoBody, Safe;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct OwnEventsView {
    #[schema(value_type = Vec<OwnEventView<'_>>)]
    events: Vec<Box<RawValue>>,
    pagination: Pagination,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct OwnEventView<'a> {
    #[serde(flatten)]
    #[schema(value_type = HitSchema)]
    hit: HitExtras,
    #[schema(value_type = values::EventStatus)]
    status: EventStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    organisation_id: Option<&'a str>,
    places: PlacesView,
}

/// Seats, and places in standing areas.
#[derive(Serialize, ToSchema)]
#[schema(as = EventPlaces)]
pub(crate) struct PlacesView {
    total: u32,
    available: u32,
    held: u32,
    sold: u32,
}

impl PlacesView {
    pub(crate) const fn of(places: PlaceCounts, available: u32) -> Self {
        Self { total: places.total, available, held: places.held, sold: places.sold }
    }
}

impl<'a> OwnEventView<'a> {
    fn of(hit: &'a Hit) -> Option<Self> {
        let inside = hit.staff_details.as_ref()?;
        Some(Self {
            hit: HitExtras::of(hit),
            status: inside.status,
            organisation_id: Some(inside.organisation.as_str()).filter(|id| !id.is_empty()),
            places: PlacesView::of(inside.places, inside.available),
        })
    }
}

/// Returns one page of matching events. It comes from the search index, which lags slightly.
async fn list_page(
    app: &App,
    query: &Query,
    scopes: Option<Vec<EventScope>>,
) -> Result<Response, Problem> {
    let status = query.one_of("status", &EventStatus::NAMES, EventStatus::parse)?;
    let staff = StaffSearch { scopes, status, now_ms: time::now_ms() };
    let search_query = SearchQuery::parse(query, 0)?.for_staff(staff);
    let found = run(app, search_query.clone()).await?;
    let view = |hit| Some(with_card(hit, &OwnEventView::of(hit)?));
    let events = found.hits.iter().filter_map(view).collect();
    let pagination = Pagination::of(&found, &search_query);
    let view = OwnEventsView { events, pagination, next_cursor: found.next };
    Ok(reply::json(StatusCode::OK, &view))
}

/// List the events that I work with.
///
/// Lists the events of the caller's organisations, in any state. Callers with the role organiser or door also see
/// events that have no organisation. Drafts are shown only to their managers, and administrators see all events. An
/// event drops out of the lists thirty days after its date.
#[utoipa::path(get, path = "/events", tag = "events",
    params(("status" = Option<values::EventStatus>, Query, description = "Only events in this state"),
        ("q" = Option<String>, Query, max_length = 200, description = "Words to search for. The other filters and sort orders of `GET /events/search` \
            work too"),
        ("date_from" = Option<String>, Query, description = "A day or a time. Past events are included by default"),
        ("date_to" = Option<String>, Query, description = "A day, which is included, or a time"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page. All other parameters must be the same"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 100, description = "How many a page has; 20 by default")),
    responses((status = 200, description = "One page, by date", body = OwnEventsView)))]
pub(crate) async fn mine(
    Call { app, caller, .. }: Call,
    query: Query,
) -> Result<Response, Problem> {
    let scopes = access::event_scopes(&app, &caller).await?;
    list_page(&app, &query, scopes).await
}

/// List the events of an organisation.
///
/// Members see the organisation's events in any state, but only owners and managers see drafts.
#[utoipa::path(get, path = "/organisations/{organisationId}/events", tag = "organisations",
    params(("status" = Option<values::EventStatus>, Query, description = "Only events in this state"),
        ("q" = Option<String>, Query, max_length = 200, description = "Words to search for. The other filters and sort orders of `GET /events/search` \
            work too"),
        ("date_from" = Option<String>, Query, description = "A day or a time. Past events are included by default"),
        ("date_to" = Option<String>, Query, description = "A day, which is included, or a time"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page. All other parameters must be the same"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 100, description = "How many a page has; 20 by default")),
    responses((status = 200, description = "One page, by date", body = OwnEventsView)))]
pub(crate) async fn of_organisation(
    call: Call,
    scope: EventScope,
    query: Query,
) -> Result<Response, Problem> {
    list_page(&call.app, &query, Some(vec![scope])).await
}
