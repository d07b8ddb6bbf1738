//! Event search.

use api_app::app::Call;
use api_app::events::search::run;
use api_base::events::PriceRange;
use api_base::position::with_age;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::cache::CachePolicy;
use api_http::reply;
use api_search::{Facets, Found, Hit, Index, SearchQuery};
use axum::http::HeaderMap;
use axum::response::Response;
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;

endpoints! {
    search: Anyone, AnyKey, NoBody, Safe, session: Cached;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SearchResult)]
struct SearchView {
    #[schema(value_type = Vec<HitSchema>)]
    events: Vec<Box<RawValue>>,
    pagination: Pagination,
    #[serde(skip_serializing_if = "Option::is_none")]
    facets: Option<FacetsView>,
    /// True if no event matched the words exactly, so that the results are for similar words.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    typos_allowed: bool,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Fields of a search result that are not in the event's pre-rendered card.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HitExtras {
    id: String,
    availability: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    distance_km: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    run: Option<RunHitView>,
}

/// The dates of a run that match the search.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = RunHit)]
struct RunHitView {
    /// Number of dates.
    dates: usize,
    first_date: String,
    last_date: String,
}

#[derive(ToSchema)]
#[expect(dead_code, reason = "describes what `with_card` writes")]
#[schema(as = EventHit, rename_all = "camelCase")]
pub(crate) struct HitSchema {
    id: String,
    name: String,
    venue: String,
    city: String,
    category: String,
    date: String,
    /// `date` in the time zone of the venue.
    local_date: String,
    time_zone: String,
    price_range: PriceRange,
    currency: String,
    #[schema(value_type = values::Availability)]
    availability: String,
    image_url: Option<String>,
    /// Distance from `near`.
    distance_km: Option<f64>,
    /// The run of dates that the event is in.
    run_id: Option<String>,
    /// Only with `group=run`.
    run: Option<RunHitView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Pagination {
    total: usize,
    /// Missing if `cursor` was given.
    #[serde(skip_serializing_if = "Option::is_none")]
    page: Option<usize>,
    pages: usize,
    /// The same as the answer's `nextCursor`.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Number of events by city and by category, the most frequent first.
#[derive(Serialize, ToSchema)]
struct FacetsView {
    cities: Vec<FacetView>,
    categories: Vec<FacetView>,
}

#[derive(Serialize, ToSchema)]
struct FacetView {
    name: String,
    count: usize,
}

impl SearchView {
    fn of(found: &Found, search_query: &SearchQuery) -> Self {
        Self {
            events: found.hits.iter().map(|hit| with_card(hit, &HitExtras::of(hit))).collect(),
            pagination: Pagination::of(found, search_query),
            facets: found.facets.as_ref().map(FacetsView::of),
            typos_allowed: found.typos,
            next_cursor: found.next.clone(),
        }
    }
}

impl Pagination {
    pub(crate) fn of(found: &Found, search_query: &SearchQuery) -> Self {
        Self {
            total: found.total,
            page: (!search_query.is_by_cursor()).then_some(search_query.page),
            pages: found.total.div_ceil(search_query.limit),
            next_cursor: found.next.clone(),
        }
    }
}

impl HitExtras {
    pub(crate) fn of(hit: &Hit) -> Self {
        #[expect(clippy::cast_precision_loss, reason = "at most 20 million metres")]
        let distance_km = hit.metres.map(|metres| (metres as f64 / 100.0).round() / 10.0);
        let run = hit.run.map(|run| RunHitView {
            dates: run.dates,
            first_date: time::rfc3339(run.first_ms),
            last_date: time::rfc3339(run.last_ms),
        });
        Self { id: hit.id.to_string(), availability: hit.availability.as_str(), distance_km, run }
    }
}

/// Merges `extra` and the event's card into one JSON object. The card is copied from the index as
/// text, because parsing and serialising it took longer than the search.
pub(crate) fn with_card(hit: &Hit, extra: &impl Serialize) -> Box<RawValue> {
    let extra = serde_json::to_string(extra).expect("texts and numbers are JSON");
    let parts = extra.strip_suffix('}').zip(hit.card.0.strip_prefix('{'));
    let (extra, card) = parts.expect("both are objects");
    RawValue::from_string([extra, ",", card].concat())
        .expect("two objects that have members are one")
}

impl FacetsView {
    fn of(facets: &Facets) -> Self {
        let view =
            |(name, count): &(String, usize)| FacetView { name: name.clone(), count: *count };
        let views = |facet: &[(String, usize)]| facet.iter().map(view).collect();
        Self { cities: views(&facets.cities), categories: views(&facets.categories) }
    }
}

/// Search for events.
///
/// Searches all published events. No token is required.
#[utoipa::path(get, path = "/events/search", tag = "events",
    params(
        ("q" = Option<String>, Query, max_length = 200, description = "Words to search for. Each must be the beginning of a word of the event, but for small \
            words such as `the` and `tickets`. If no event has them all, typos are tolerated"),
        ("city" = Option<String>, Query, description = "Upper case, accents and hyphens make no difference"),
        ("date_from" = Option<String>, Query, description = "A day, in the time zone of each venue, or a time. Without it only events \
            are found that are to come, or have begun and are not over"),
        ("running" = Option<bool>, Query, description = "Also find events that began before `date_from`, and were not over by then"),
        ("date_to" = Option<String>, Query, description = "A day, which is included, or a time"),
        ("category" = Option<String>, Query, description = "Upper case, accents and hyphens make no difference"),
        ("organisationId" = Option<String>, Query, description = "Only the events of this organisation"),
        ("group" = Option<String>, Query, pattern = "^run$", description = "`run`: the dates of a run count as one result, which is the \
            best of them in the sort order"),
        ("price_min" = Option<f64>, Query, minimum = 0, description = "Only events with a seat that costs at least this"),
        ("price_max" = Option<f64>, Query, minimum = 0, description = "Only events with a seat that costs at most this, and at least `price_min` if given"),
        ("near" = Option<String>, Query, description = "A point as latitude,longitude in degrees. Events then have `distanceKm`"),
        ("radius_km" = Option<f64>, Query, exclusive_minimum = 0, maximum = 20000, description = "The greatest distance from `near`, in kilometres"),
        ("sort" = Option<values::EventSort>, Query, description = "relevance by default. distance requires `near`, and leaves out events without \
            coordinates"),
        ("facets" = Option<bool>, Query, description = "Also count the events by city and category"),
        ("page" = Option<usize>, Query, minimum = 1, maximum = 10000, description = "From 1. Events after the 10,000th are only reached with `cursor`"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page. All other parameters must be the same"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 100, description = "How many a page has; 20 by default"),
        ("If-None-Match" = Option<String>, Header, description = "The ETag of an earlier answer")),
    responses((status = 200, description = "One page. What changed within the last `Rowlock-Age-Ms` milliseconds may be \
            missing", body = SearchView),
        (status = 304, description = "Not modified")))]
pub(crate) async fn search(
    Call { app, .. }: Call<()>,
    headers: HeaderMap,
    query: Query,
) -> Result<Response, Problem> {
    let search_query = SearchQuery::parse(&query, time::now_ms())?;
    let found = run(&app, search_query.clone()).await?;
    let reply =
        reply::cacheable(&headers, &SearchView::of(&found, &search_query), CachePolicy::Seconds);
    Ok(with_age(reply, app.index.age()))
}

/// Returns the JSON body of a search at `now_ms`, without HTTP. Used by benchmarks.
pub fn response_body(index: &Index, query: &str, now_ms: u64) -> Result<Vec<u8>, Problem> {
    let search_query = SearchQuery::parse(&Query::parse(query)?, now_ms)?;
    let found = index.search(&search_query).map_err(|error| Problem::invalid(error.to_string()))?;
    serde_json::to_vec(&SearchView::of(&found, &search_query)).map_err(|_| Problem::internal())
}
