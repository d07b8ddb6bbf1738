//! The lifecycle of a sale: pause, resume and end, and the times of the event.

use api_app::app::Call;
use api_app::events::lifecycle::{self, EventTimes, SaleEnd};
use api_base::problem::Problem;
use api_http::Json;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Event;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::events::details::{EventView, event_response};

endpoints! {
    pause: EventManager, Scope(EventsEdit), KiB(64), Keyed, compares_bodies: false;
    resume: EventManager, Scope(EventsEdit), NoBody, Keyed;
    end: EventManager, Scope(EventsEdit), NoBody, Keyed;
    set_end: EventManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
    set_times: EventManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SalePause {
    /// Why the sale is paused. Customers see this text.
    #[schema(min_length = 1, max_length = 255)]
    reason: String,
}

/// Pause the sale.
///
/// Existing holds can still be paid for.
#[utoipa::path(post, path = "/events/{eventId}/pause", tag = "events", request_body = SalePause,
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "event-state-conflict"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn pause(
    call: Call,
    event: Answered<Event>,
    body: Json<SalePause>,
) -> Result<Response, Problem> {
    lifecycle::pause(&call, event.value.id, &body.value.reason, body.fingerprint).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}

/// Resume a paused sale.
///
/// To reopen a sale whose end has passed, set a later end instead.
#[utoipa::path(post, path = "/events/{eventId}/resume", tag = "events",
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "event-state-conflict")))]
pub(crate) async fn resume(call: Call, event: Answered<Event>) -> Result<Response, Problem> {
    lifecycle::resume(&call, event.value.id).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}

/// End the sale permanently.
///
/// The desk stops selling too. Payments in progress can finish, and tickets stay valid.
#[utoipa::path(post, path = "/events/{eventId}/end", tag = "events",
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "event-state-conflict")))]
pub(crate) async fn end(call: Call, event: Answered<Event>) -> Result<Response, Problem> {
    lifecycle::end(&call, event.value.id).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}

/// Set when the sale ends.
///
/// The online sale and the desk's end separately. By default the first ends when the event starts, and the second when
/// it is over. If `saleEndDate` is after the start, places are also sold online during the event. Both times move with
/// the event's date. A later time reopens a sale whose end has passed, unless it was ended by hand.
#[utoipa::path(put, path = "/events/{eventId}/sale-end", tag = "events", request_body = SaleEnd,
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "event-state-conflict, channel-closed, terms-full")))]
pub(crate) async fn set_end(
    call: Call,
    event: Answered<Event>,
    body: Json<SaleEnd>,
) -> Result<Response, Problem> {
    lifecycle::set_end(&call, &event.value, body.value).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}

/// Set when doors open and when the event ends.
///
/// Both times shift when the event's date changes. The calendar entries of tickets show the end time.
#[utoipa::path(put, path = "/events/{eventId}/times", tag = "events", request_body = EventTimes,
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "event-state-conflict")))]
pub(crate) async fn set_times(
    call: Call,
    event: Answered<Event>,
    body: Json<EventTimes>,
) -> Result<Response, Problem> {
    lifecycle::set_times(&call, &event.value, body.value).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}
