//! Events: organisers create and change them, and everybody can see them once published.

use std::collections::BTreeMap;

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::access::sold_by::{self, SoldBy};
use api_app::app::{App, Call, Unchecked};
use api_app::events::clashes::Clash;
use api_app::events::code_dates::MovedEnd;
use api_app::events::details::{self, EventChange, ManagerDetails, NewEvent};
use api_app::events::lifecycle;
use api_app::events::managed::ManagedEvent;
use api_app::identity::caller::Caller;
use api_app::terms::pricing;
use api_app::venues::own_plans::{self, OwnPlan};
use api_base::events::PriceRange;
use api_base::money::{Amount, Decimal};
use api_base::position::with_position;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::{place_counts, time};
use api_domain::status::EventStatus;
use api_http::cache::CachePolicy;
use api_http::{Json, Path, reply};
use api_search::Availability;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::life::PendingCancellation;
use rowlock_client::types::{Event, EventId, EventState};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;
use crate::venues::seat_maps::{event_seat_map_url, seat_map_url};

endpoints! {
    create: NamedOwnerManager, Scope(EventsEdit), KiB(64), Keyed;
    get: Viewer, AnyKey, NoBody, Safe, session: Cached;
    update: EventManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
    publish: EventManager, Scope(EventsEdit), NoBody, KeyedAs("POST /events/publish");
    reprice: TermsManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct EventView {
    id: String,
    name: String,
    description: String,
    category: String,
    venue: EventVenueView,
    city: String,
    country: String,
    date: String,
    /// `date` in the time zone of the venue.
    local_date: String,
    /// The venue's IANA time zone.
    time_zone: String,
    sale_start_date: String,
    /// Seats, and places in standing areas.
    total_seats: u32,
    /// Seats that a change of the plan has removed. They are in the seat map, but not in `totalSeats`. Missing if 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    removed_seats: Option<u32>,
    /// Number of free places. Once the sale has opened, it excludes places reserved for channels. `status` says whether
    /// they can be bought.
    available_seats: u32,
    #[schema(value_type = values::EventStatus)]
    status: EventStatus,
    /// Why the sale is paused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pause_reason: Option<String>,
    /// When the online sale ends. If missing, it ends when the event begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    sale_end_date: Option<String>,
    /// When the desk stops selling. If missing, it sells until the event is over. Only shown to those who can change
    /// the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    desk_sale_end_date: Option<String>,
    /// True if the sale has ended and no new `saleEndDate` can reopen it; otherwise missing. Only shown to those who
    /// can change the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    sale_end_is_final: Option<bool>,
    /// When doors open.
    #[serde(skip_serializing_if = "Option::is_none")]
    doors_date: Option<String>,
    /// When the event ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    end_date: Option<String>,
    #[schema(value_type = values::Availability)]
    availability: &'static str,
    currency: String,
    /// Categories in which every place is blocked or removed are left out.
    price_range: PriceRange,
    image_url: Option<String>,
    hold_seconds: u64,
    max_seats_per_user: Option<u32>,
    sold_by: SoldBy,
    created_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    organisation_id: Option<String>,
    /// The run of dates that the event is in. `GET /events/{eventId}/dates` lists them.
    #[serde(skip_serializing_if = "Option::is_none")]
    run_id: Option<String>,
    /// Price of each category. Only shown to those who can change the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, f64>>)]
    prices: Option<BTreeMap<String, Amount>>,
    /// A cancellation that can still be taken back. Only shown to those who can change the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pending_cancellation: Option<PendingCancellationView>,
    /// Longest grace period of a cancellation. Only shown to those who can change the event, and not with
    /// `maxAge`.
    #[serde(skip_serializing_if = "Option::is_none")]
    max_grace_seconds: Option<u64>,
    /// Only in the answer to a new date or a copy, and only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<MovedEnd>,
    /// Other events in the hall at this time. Missing if there are none. This field and the next two are
    /// only shown to those who can change the event, and not with `maxAge`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    clashes: Vec<Clash>,
    /// Present while emails wait for the organisation's daily budget: the time at which sending resumes.
    #[serde(skip_serializing_if = "Option::is_none")]
    emails_delayed_until: Option<String>,
    /// Present for 30 days after waiting emails were dropped, so that their recipients may have missed a change.
    #[serde(skip_serializing_if = "Option::is_none")]
    emails_dropped_at: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct EventVenueView {
    id: String,
    name: String,
    capacity: u32,
    /// The venue's map, or the event's own if it differs.
    seat_map_url: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PendingCancellationView {
    requested_at: String,
    /// When the event is cancelled, unless the cancellation is taken back before.
    cancels_at: String,
    /// Seconds until `cancelsAt`.
    time_remaining: u64,
}

impl PendingCancellationView {
    pub(crate) fn of(pending: PendingCancellation, now_ms: u64) -> Self {
        Self {
            requested_at: time::rfc3339(pending.requested_ms),
            cancels_at: time::rfc3339(pending.deadline_ms),
            time_remaining: pending.deadline_ms.saturating_sub(now_ms) / 1_000,
        }
    }
}

impl EventView {
    fn of(app: &App, event: &Event, plan: OwnPlan, sold_by: SoldBy, now_ms: u64) -> Self {
        let spec = &event.spec;
        let max = spec.max_seats_per_user;
        let mut places = place_counts::count_places(event);
        places.total = places.total.saturating_sub(plan.removed_seats);
        let left = places.left(spec.sale_start_ms, now_ms);
        Self {
            id: event.id.to_string(),
            name: spec.name.clone(),
            description: spec.description.clone(),
            category: spec.category.clone(),
            venue: EventVenueView {
                id: spec.venue.to_string(),
                name: spec.venue_name.clone(),
                capacity: places.total,
                seat_map_url: if plan.has_own_map {
                    event_seat_map_url(app, event.id)
                } else {
                    seat_map_url(app, spec.venue)
                },
            },
            city: spec.city.clone(),
            country: spec.country.clone(),
            date: time::rfc3339(spec.date_ms),
            local_date: time::local_rfc3339(spec.date_ms, &spec.time_zone),
            time_zone: time::zone_name(&spec.time_zone),
            sale_start_date: time::rfc3339(spec.sale_start_ms),
            total_seats: places.total,
            removed_seats: (plan.removed_seats > 0).then_some(plan.removed_seats),
            available_seats: left,
            status: EventStatus::of(event, left, now_ms),
            pause_reason: Some(event.life.pause_reason.clone()).filter(|it| !it.is_empty()),
            sale_end_date: (event.life.sale_ends_ms != 0)
                .then(|| time::rfc3339(event.life.sale_ends_ms)),
            doors_date: (event.life.doors_before_ms != 0)
                .then(|| time::rfc3339(spec.date_ms.saturating_sub(event.life.doors_before_ms))),
            end_date: (event.life.lasts_ms != 0)
                .then(|| time::rfc3339(spec.date_ms.saturating_add(event.life.lasts_ms))),
            availability: Availability::of(left, places.sellable()).as_str(),
            currency: spec.currency.clone(),
            price_range: PriceRange::between(plan.price_range, &spec.currency),
            image_url: Some(spec.image_url.clone()).filter(|url| !url.is_empty()),
            hold_seconds: spec.hold_ttl_ms / 1_000,
            max_seats_per_user: (max != 0).then_some(max),
            sold_by,
            created_at: time::rfc3339(event.created_ms),
            organisation_id: spec.organisation.map(|id| id.to_string()),
            run_id: app.index.run_of(event.id).map(|run| run.to_string()),
            desk_sale_end_date: None,
            sale_end_is_final: None,
            prices: None,
            pending_cancellation: None,
            max_grace_seconds: None,
            warnings: Vec::new(),
            clashes: Vec::new(),
            emails_delayed_until: None,
            emails_dropped_at: None,
        }
    }

    fn for_manager(app: &App, plan: OwnPlan, found: Answered<ManagerDetails>) -> Self {
        let event @ Event { cancellation, desk_ends_ms, can_reopen, .. } = &found.value.event;
        let now_ms = time::now(found.at).ms();
        Self {
            desk_sale_end_date: (*desk_ends_ms != 0).then(|| time::rfc3339(*desk_ends_ms)),
            sale_end_is_final: (event.state == EventState::Ended && !can_reopen).then_some(true),
            prices: Some(found.value.prices),
            pending_cancellation: cancellation.map(|it| PendingCancellationView::of(it, now_ms)),
            max_grace_seconds: found.value.grace_seconds_max,
            clashes: found.value.clashes,
            emails_delayed_until: found.value.emails.delayed_until_ms.map(time::rfc3339),
            emails_dropped_at: found.value.emails.dropped_ms.map(time::rfc3339),
            ..Self::of(app, event, plan, found.value.sold_by, now_ms)
        }
    }
}

/// Create an event.
///
/// It stays a draft until it is published. Fees, limits, promotions and channels are set with separate requests.
#[utoipa::path(post, path = "/events", tag = "events", request_body = NewEvent,
    responses((status = 201, description = "The event", body = EventView),
        (status = 404, description = "venue-not-found"),
        (status = 409, description = "event-limit-reached"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn create(
    call: Call<Unchecked>,
    body: Json<NewEvent>,
) -> Result<Response, Problem> {
    let id = details::create(&call, &body.fingerprint, body.value).await?;
    event_response(&call.app, id, StatusCode::CREATED).await
}

/// Change an event.
///
/// Fields that are left out stay as they are. A new `date` also moves the doors, the event's end, the ends of its sale
/// and the days of its capacities, and ticket holders get an email. The sale reopens if its end had passed and is now
/// ahead, unless it was ended by hand.
///
/// A time that another date of the run has is refused with `event-state-conflict`; `conflictingEventId` names that date.
/// Any other overlap in the hall is accepted, and listed in `clashes`.
#[utoipa::path(patch, path = "/events/{eventId}", tag = "events", request_body = EventChange,
    responses((status = 200, description = "The event as it is now", body = EventView),
        (status = 409, description = "prices-in-use, event-state-conflict")))]
pub(crate) async fn update(
    call: Call,
    event: Answered<Event>,
    body: Json<EventChange>,
) -> Result<Response, Problem> {
    let warnings = details::update(&call, &event.value, body.value).await?;
    response_with_warnings(&call.app, event.value.id, StatusCode::OK, warnings).await
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewPrices {
    /// A price for each category of the seating plan that has places.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Decimal>,
}

/// Change prices during the sale.
///
/// Places that are held or sold keep their price.
#[utoipa::path(put, path = "/events/{eventId}/prices", tag = "terms", request_body = NewPrices,
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "event-state-conflict")))]
pub(crate) async fn reprice(
    call: Call,
    managed: ManagedEvent,
    body: Json<NewPrices>,
) -> Result<Response, Problem> {
    pricing::set_prices(&call, &managed, &body.value.prices).await?;
    event_response(&call.app, managed.event.id, StatusCode::OK).await
}

/// Publish an event.
///
/// The event appears in searches at once, and goes on sale at `saleStartDate`.
#[utoipa::path(post, path = "/events/{eventId}/publish", tag = "events",
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "event-state-conflict")))]
pub(crate) async fn publish(call: Call, event: Answered<Event>) -> Result<Response, Problem> {
    lifecycle::publish(&call, event.value.id).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}

/// Get an event.
#[utoipa::path(get, path = "/events/{eventId}", tag = "events",
    params(("maxAge" = Option<u32>, Query, maximum = 3600, description = "The answer may be so many seconds old: it then \
            comes also while nothing can be sold. The header `Rowlock-Age-Ms` says how old it is. By default that is a second \
            for callers without a token, and nothing for others"),
        ("If-None-Match" = Option<String>, Header, description = "The ETag of an earlier answer")),
    responses((status = 200, description = "The event. Caches may keep it for some seconds, so `availableSeats` can be a \
            moment old", body = EventView),
        (status = 304, description = "Not modified")))]
pub(crate) async fn get(
    Call { app, caller, .. }: Call<Option<Caller>>,
    Path(id): Path<String>,
    query: Query,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let age = MaxAge::from_query(&query)?.unwrap_or(MaxAge::default_for(caller.is_some()));
    let reads = age.reads(&app, find::event_id(&id)?);
    let found = reads.visible_event(caller.as_ref()).await?;
    let managed = details::read_if_managed(&reads, caller.as_ref(), &found.value).await?;
    let is_manager = managed.is_some();
    let plan = Box::pin(own_plans::of(&app, &found.value)).await;
    let (at, view) = match managed {
        Some(managed) => (managed.at, EventView::for_manager(&app, plan, managed)),
        None => {
            let sold_by = sold_by::shown(&app, found.value.id).await;
            (found.at, EventView::of(&app, &found.value, plan, sold_by, time::now(found.at).ms()))
        }
    };
    let reply = reply::cacheable(&headers, &view, CachePolicy::Seconds.or_private_if(is_manager));
    Ok(with_position(reply, at))
}

/// Builds the response to a request that created or changed the event.
pub(crate) async fn event_response(
    app: &App,
    id: EventId,
    status: StatusCode,
) -> Result<Response, Problem> {
    response_with_warnings(app, id, status, Vec::new()).await
}

pub(crate) async fn response_with_warnings(
    app: &App,
    id: EventId,
    status: StatusCode,
    warnings: Vec<MovedEnd>,
) -> Result<Response, Problem> {
    let found = details::reload(app, id).await.map_err(Problem::after_side_effect)?;
    let plan = Box::pin(own_plans::of(app, &found.value.event)).await;
    Ok(reply::json_at(
        status,
        found.at,
        &EventView { warnings, ..EventView::for_manager(app, plan, found) },
    ))
}
