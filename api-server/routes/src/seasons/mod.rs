//! Seasons: their dates, prices and free places.

pub(crate) mod renewals;
pub(crate) mod subscriptions;
pub(crate) mod tickets;

use std::collections::BTreeMap;

use api_app::app::{App, Call};
use api_app::identity::caller::Caller;
use api_app::layout::Layout;
use api_app::orders::renewals::season_changes;
use api_app::seasons::creation::{self, NewSeason};
use api_app::seasons::setup::SeasonChange;
use api_app::seasons::{self, Season, SeasonStatus, removal, stock};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::{Json, Path, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::{EventState, SeatState, Seats};
use rowlock_proto::SeatId;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::places::areas::{self, AreaView};

endpoints! {
    create: AnyManager, Scope(EventsEdit), KiB(64), Keyed, on_repeat: ByHandler;
    list: Viewer, AnyKey, NoBody, Safe;
    get: Viewer, AnyKey, NoBody, Safe;
    update: SeasonManager, Scope(EventsEdit), KiB(64), Keyed;
    delete: SeasonManager, Scope(EventsEdit), NoBody, Keyed;
    seats: Viewer, AnyKey, NoBody, Safe;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Season)]
struct SeasonView {
    id: String,
    name: String,
    status: SeasonStatus,
    paused: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    organisation_id: Option<String>,
    venue_name: String,
    /// The hall's time zone, or empty.
    time_zone: String,
    currency: String,
    /// The price of all dates, by category.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Amount>,
    prices_minor: BTreeMap<String, u64>,
    concessions: Vec<ConcessionView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sale_start_date: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    keep_until: Option<String>,
    /// The deadline of the renewals, until it has passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    renew_until: Option<String>,
    dates: Vec<DateView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SeasonEvent)]
struct DateView {
    event_id: String,
    name: String,
    date: String,
    cancelled: bool,
    /// False once it has begun, is cancelled or its online sale has ended: a new season ticket leaves it out, and costs its share less.
    included: bool,
}

/// The prices of a ticket type, by category.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SeasonConcession)]
struct ConcessionView {
    name: String,
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Amount>,
    prices_minor: BTreeMap<String, u64>,
}

impl ConcessionView {
    fn of(name: &str, prices: &[u64], layout: &Layout, currency: &str) -> Self {
        Self {
            name: name.to_owned(),
            prices: by_category(layout, prices, |it| Amount::new(it, currency)),
            prices_minor: by_category(layout, prices, |it| it),
        }
    }
}

fn by_category<T>(
    layout: &Layout,
    prices: &[u64],
    value: impl Fn(u64) -> T,
) -> BTreeMap<String, T> {
    let entry = |it: u8| {
        Some((layout.category_name(it.into()).to_owned(), value(*prices.get(usize::from(it))?)))
    };
    layout.categories_with_places().into_iter().filter_map(entry).collect()
}

impl SeasonView {
    async fn of(app: &App, season: &Season) -> Result<Self, Problem> {
        let (spec, layout) = (&season.next().spec, app.layout_of(season.next()).await?);
        let if_set = |ms: u64| (ms != 0).then(|| time::rfc3339(ms));
        let dates = season.dates.iter().map(|it| DateView {
            event_id: it.id.to_string(),
            name: it.spec.name.clone(),
            date: time::rfc3339(it.spec.date_ms),
            cancelled: it.state == EventState::Cancelled,
            included: season.includes(it),
        });
        Ok(Self {
            id: season.id.clone(),
            name: season.name.clone(),
            status: season.status(),
            paused: season.is_paused,
            organisation_id: spec.organisation.map(|it| it.to_string()),
            venue_name: spec.venue_name.clone(),
            time_zone: spec.time_zone.clone(),
            currency: spec.currency.clone(),
            prices: by_category(&layout, &season.prices, |it| Amount::new(it, &spec.currency)),
            prices_minor: by_category(&layout, &season.prices, |it| it),
            concessions: season
                .concessions
                .iter()
                .map(|it| ConcessionView::of(&it.name, &it.prices, &layout, &spec.currency))
                .collect(),
            sale_start_date: if_set(season.opens_ms),
            keep_until: if_set(season.kept_until_ms),
            renew_until: season.renewal_deadline_ms().map(time::rfc3339),
            dates: dates.collect(),
        })
    }
}

/// Create a season.
///
/// A season sells the same places on all its dates for one price, which is divided evenly among them. The caller must
/// manage every date.
#[utoipa::path(post, path = "/seasons", tag = "events", request_body = NewSeason,
    responses((status = 201, description = "The season", body = SeasonView),
        (status = 404, description = "event-not-found"),
        (status = 409, description = "already-exists, channel-closed, seat-taken, terms-full"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn create(call: Call, body: Json<NewSeason>) -> Result<Response, Problem> {
    let Answered { value: season, at } = Box::pin(creation::create(&call, body.value)).await?;
    let view = SeasonView::of(&call.app, &season).await.map_err(Problem::after_side_effect)?;
    Ok(reply::created(at, &view, &format!("/seasons/{}", season.id)))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SeasonList {
    seasons: Vec<SeasonView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List an organiser's seasons.
///
/// Lists the latest 64, as they were a few seconds ago.
#[utoipa::path(get, path = "/seasons", tag = "events",
    params(("organisationId" = Option<String>, Query, description = "If omitted, the seasons of no organisation"), Paging),
    responses((status = 200, description = "The seasons, the latest first", body = SeasonList),
        (status = 422, description = "invalid")))]
pub(crate) async fn list(
    call: Call<Option<Caller>>,
    query: Query,
    paging: Paging,
) -> Result<Response, Problem> {
    let organisation = query.get("organisationId").map(str::parse).transpose();
    let organisation = organisation
        .map_err(|_| Problem::field("organisationId", "is not the id of an organisation"))?;
    let all = seasons::list(&call.app, organisation, call.caller.as_ref()).await?;
    let (page, next_cursor) = paging.page(all, |season| season.id.clone())?;

    let mut seasons = Vec::new();
    for season in page {
        seasons.push(SeasonView::of(&call.app, &season).await?);
    }
    Ok(reply::json(StatusCode::OK, &SeasonList { seasons, next_cursor }))
}

/// Get a season.
///
/// Only managers see it while one of its dates is a draft.
#[utoipa::path(get, path = "/seasons/{seasonId}", tag = "events",
    responses((status = 200, description = "The season", body = SeasonView)))]
pub(crate) async fn get(
    call: Call<Option<Caller>>,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let found = Season::visible(&call.app, &id, call.caller.as_ref()).await?;
    Ok(reply::json_at(StatusCode::OK, found.at, &SeasonView::of(&call.app, &found.value).await?))
}

/// Change the sale of a season.
///
/// Its name and dates stay. Fields that are omitted keep their values.
#[utoipa::path(patch, path = "/seasons/{seasonId}", tag = "events", request_body = SeasonChange,
    responses((status = 200, description = "The season", body = SeasonView),
        (status = 409, description = "channel-closed, event-state-conflict"),
        (status = 422, description = "invalid, idempotency-key-reused, ticket-type-unknown")))]
pub(crate) async fn update(
    call: Call,
    season: Answered<Season>,
    body: Json<SeasonChange>,
) -> Result<Response, Problem> {
    let changed = Box::pin(season_changes::change(&call, &season.value, body.value)).await?;
    let view = SeasonView::of(&call.app, &changed.value).await?;
    Ok(reply::json_at(StatusCode::OK, changed.at, &view))
}

/// Delete a season.
///
/// Works only while no season ticket is sold. Its renewals and other holds end, and its kept seats go on sale. Subscribers
/// with an open renewal are emailed. The dates stay, and can have a new season of the same name.
#[utoipa::path(delete, path = "/seasons/{seasonId}", tag = "events",
    responses((status = 204, description = "The season is deleted"),
        (status = 409, description = "booking-state-conflict")))]
pub(crate) async fn delete(call: Call, season: Answered<Season>) -> Result<Response, Problem> {
    Box::pin(removal::delete(&call, &season.value)).await?;
    Ok(reply::no_content(season.at))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SeasonSeats<'a> {
    /// The next date. The ids are those of its seats and areas, and its seat map has their labels.
    event_id: String,
    available_seat_ids: Vec<String>,
    /// The number of seats whose labels differ between the dates. Missing if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    renamed_seat_count: Option<usize>,
    /// Empty on pages after the first.
    areas: Vec<AreaView<'a>>,
    currency: &'a str,
    /// The price of the remaining dates by category, with all taxes.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Amount>,
    prices_minor: BTreeMap<String, u64>,
    /// The same prices for each concession.
    concessions: Vec<ConcessionView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List the places of a season that are free.
///
/// A place counts if it is free on all remaining dates.
#[utoipa::path(get, path = "/seasons/{seasonId}/seats", tag = "events",
    params(("atDesk" = Option<bool>, Query, description = "If true, dates remain while the desk still sells them"), Paging),
    responses((status = 200, description = "The places and their prices", body = SeasonSeats<'_>),
        (status = 409, description = "sale-closed")))]
pub(crate) async fn seats(
    call: Call<Option<Caller>>,
    Path(id): Path<String>,
    query: Query,
    paging: Paging,
) -> Result<Response, Problem> {
    let mut season = Season::visible(&call.app, &id, call.caller.as_ref()).await?.value;
    if query.flag("atDesk")? {
        season = season.at_desk(&call.app).await?;
    }
    let found = Box::pin(stock::seats(&call.app, &season)).await?;
    let Answered { value: Seats { states, event }, at } = found.seats;
    let (layout, spec) = (call.app.layout_of(&event).await?, &event.spec);
    let mut concessions = Vec::new();
    for concession in &season.concessions {
        let prices = stock::prices(&call.app, &season, &concession.name).await?;
        concessions.push(ConcessionView::of(&concession.name, &prices, &layout, &spec.currency));
    }
    let renamed = stock::renamed_seat_count(&call.app, &season).await?;
    let free = (0..).zip(states).filter(|it| it.1 == SeatState::Available);
    let free = free.map(|(index, _)| (index, SeatId::new(event.id, index).to_string()));
    let (available_seat_ids, next_cursor) = paging.page_of_seats(free)?;
    let view = SeasonSeats {
        event_id: event.id.to_string(),
        available_seat_ids,
        renamed_seat_count: (renamed > 0).then_some(renamed),
        areas: if paging.is_first() { areas::of_event(&event, &layout) } else { Vec::new() },
        currency: &spec.currency,
        prices: by_category(&layout, &spec.prices, |it| Amount::new(it, &spec.currency)),
        prices_minor: by_category(&layout, &spec.prices, |it| it),
        concessions,
        next_cursor,
    };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}
