//! Runs of dates: an event is copied to other dates with all its settings, and later changes are applied to them.

use std::collections::BTreeMap;

use api_app::access::find;
use api_app::app::Call;
use api_app::identity::caller::Caller;
use api_app::runs::{self, DateResults, EventCopy, NewDates, RunChange, VisibleDates};
use api_base::position::with_age;
use api_base::problem::Problem;
use api_base::time;
use api_domain::status::EventStatus;
use api_http::repeats::unfinished_if;
use api_http::{Json, Path, reply};
use api_search::RunDate;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Event;
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::events::details::{EventView, response_with_warnings};
use crate::events::staff_events::PlacesView;
use crate::paging::Paging;
use crate::schema::values;

endpoints! {
    list: Viewer, AnyKey, NoBody, Safe;
    fields: EventManager, Scope(EventsRead), NoBody, Safe;
    add: EventManager, Scope(EventsEdit), KiB(64), Keyed;
    apply: EventManager, Scope(EventsEdit), KiB(64), Keyed, on_repeat: FirstResponse;
    copy: EventManager, Scope(EventsEdit), KiB(64), Keyed;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventDates)]
struct DatesView {
    /// Missing if the event is in no run.
    #[serde(skip_serializing_if = "Option::is_none")]
    run_id: Option<String>,
    /// The run's address in the shop. It opens the next date on sale, also of dates that are added later.
    run_url: String,
    /// The first date that is on sale, or else will be, or else is sold out. Missing if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_event_id: Option<String>,
    dates: Vec<DateView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventDate)]
struct DateView {
    /// The id of the date's event.
    id: String,
    date: String,
    /// `date` in the time zone of the venue.
    local_date: String,
    #[schema(value_type = values::EventStatus)]
    status: EventStatus,
    #[schema(value_type = values::Availability)]
    availability: &'static str,
    /// Only shown to those who can sell for the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    places: Option<PlacesView>,
}

/// List the dates of an event's run.
///
/// An event that is in no run lists itself. Drafts are shown only to their managers. A date drops out thirty days after
/// it took place. The list comes from the search index, which lags slightly.
#[utoipa::path(get, path = "/events/{eventId}/dates", tag = "events",
    params(Paging),
    responses((status = 200, description = "The dates, in order", body = DatesView)))]
pub(crate) async fn list(
    call: Call<Option<Caller>>,
    Path(id): Path<String>,
    paging: Paging,
) -> Result<Response, Problem> {
    let id = find::event_id(&id)?;
    let VisibleDates { dates, time_zone, url, sees_places } = runs::list(&call, id).await?;
    let view = |it: RunDate| DateView {
        id: it.id.to_string(),
        date: time::rfc3339(it.date_ms),
        local_date: time::local_rfc3339(it.date_ms, &time_zone),
        status: it.status,
        availability: it.availability.as_str(),
        places: sees_places.then(|| PlacesView::of(it.places, it.available)),
    };
    let run_id = call.app.index.run_of(id).map(|run| run.to_string());
    let next_event_id = runs::public::next_date(&dates).map(|it| it.id.to_string());
    // A date that is moved has another position, so its time is part of its key.
    let (dates, next_cursor) = paging.page(dates, |it| format!("{} {}", it.id, it.date_ms))?;
    let view = DatesView {
        run_id,
        run_url: url,
        next_event_id,
        dates: dates.into_iter().map(view).collect(),
        next_cursor,
    };
    Ok(with_age(reply::json(StatusCode::OK, &view), call.app.index.age()))
}

/// Add dates to an event.
///
/// Copies the event to each date, with its prices, ticket types, capacities, fees, taxes, refund policy, limits, open
/// promotions, channels and access codes, blocked places, waitlist, waiting room and fraud limits. Doors, ends and other
/// times near the start move with it, by the clocks of the venue. The event and its copies form a run.
///
/// Once the request has begun, all dates are added even if it gets no answer.
///
/// A run never gets two dates at the same time. So the request can be repeated, also without a key: it completes the
/// dates that failed, and leaves the others as they are.
#[utoipa::path(post, path = "/events/{eventId}/dates", tag = "events", request_body = NewDates,
    responses((status = 200, description = "A result for each date, in order of time", body = DateResults),
        (status = 409, description = "upgrade-not-finalized"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn add(
    call: Call,
    event: Answered<Event>,
    body: Json<NewDates>,
) -> Result<Response, Problem> {
    let results = runs::add(&call, &event.value, body.value).await?;
    Ok(unfinished_if(results.failed > 0, reply::json(StatusCode::OK, &results)))
}

#[derive(Serialize, ToSchema)]
#[schema(as = EventFields)]
struct FieldsView {
    /// The value of each field by its name, such as `prices.Stalls` or `fees.Service.amount`. Times are distances from
    /// the event's start.
    fields: BTreeMap<String, Value>,
}

/// List the fields that can be applied to other dates.
///
/// Read them before and after a change. Those that differ, are new or are gone are the `changes` of
/// `POST /events/{eventId}/dates/apply`.
#[utoipa::path(get, path = "/events/{eventId}/dates/fields", tag = "events",
    responses((status = 200, description = "The fields", body = FieldsView)))]
pub(crate) async fn fields(call: Call, event: Answered<Event>) -> Result<Response, Problem> {
    let fields = runs::fields_of(&call.app, &event.value).await?;
    Ok(reply::json(StatusCode::OK, &FieldsView { fields }))
}

/// Apply an event's settings to the other dates of its run.
///
/// Change one date with the usual requests, then send `changes`: each changed field with its earlier value. A date with
/// another value keeps it, and has the result DIFFERS, unless it is in `overwrite`. In contrast, `parts` replaces whole
/// parts, such as all prices.
///
/// Times move with each date. Dates that are cancelled or have begun are skipped. Existing orders keep their terms.
///
/// Once it has begun, the change reaches all dates by itself. A date that refuses one of the parts has the result FAILED,
/// and keeps the parts before it. The request can be repeated.
#[utoipa::path(post, path = "/events/{eventId}/dates/apply", tag = "events", request_body = RunChange,
    responses((status = 200, description = "A result for each other date, in order of time", body = DateResults),
        (status = 409, description = "upgrade-not-finalized"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn apply(
    call: Call,
    event: Answered<Event>,
    body: Json<RunChange>,
) -> Result<Response, Problem> {
    let results = runs::apply(&call, &event.value, body.value).await?;
    Ok(unfinished_if(results.failed > 0, reply::json(StatusCode::OK, &results)))
}

/// Copy an event.
///
/// Makes a draft with the same settings that a new date would have, but outside the event's run: for the next
/// production in the same venue.
#[utoipa::path(post, path = "/events/{eventId}/copy", tag = "events", request_body = EventCopy,
    responses((status = 201, description = "The copy", body = EventView),
        (status = 409, description = "event-limit-reached"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn copy(
    call: Call,
    event: Answered<Event>,
    body: Json<EventCopy>,
) -> Result<Response, Problem> {
    let (id, warnings) = runs::copy(&call, event.value.id, body.value, &body.fingerprint).await?;
    response_with_warnings(&call.app, id, StatusCode::CREATED, warnings).await
}
