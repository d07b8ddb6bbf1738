//! Cancelling an event, at once or with a grace period in which the cancellation can be taken back.

use api_app::app::Call;
use api_app::events::lifecycle;
use api_app::events::minimum_grace::GRACE_SECONDS_MAX;
use api_base::problem::Problem;
use api_http::Json;
use api_http::incoming::Incoming;
use api_http::input::Input;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Event;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::events::details::{EventView, event_response};

endpoints! {
    cancel: EventManager, Scope(EventsEdit), KiB(64), KeyedAs("POST /events/cancel"), compares_bodies: false;
    uncancel: EventManager, Scope(EventsEdit), NoBody, KeyedAs("POST /events/uncancel");
}

// An ignored field could be a misspelt grace period, and the event would be cancelled for good.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewCancellation {
    /// Seconds in which the cancellation can be taken back. With 0, the event is cancelled at once. It can't be
    /// less than the organisation's `minGraceSeconds`, which is also the default.
    #[schema(maximum = 86400)]
    grace_seconds: Option<u64>,
}

/// The grace period that a request asks for, if any.
///
/// A cancellation without one may be final, so a request is refused unless all of it is understood.
pub(crate) struct GraceSeconds(Option<u64>);

impl Input for GraceSeconds {
    async fn read(incoming: &mut Incoming) -> Result<Self, Problem> {
        if incoming.parts.uri.query().is_some_and(|query| !query.is_empty()) {
            return Err(Problem::malformed(
                "this request takes no query parameters; send graceSeconds in the JSON body",
            ));
        }

        // The OpenAPI document allows `null` as well as no body, and generated clients send either.
        let body = Option::<Json<Option<NewCancellation>>>::read(incoming).await?;
        let cancellation = body.and_then(|body| body.value);

        match cancellation.and_then(|it| it.grace_seconds) {
            seconds @ (None | Some(0..=GRACE_SECONDS_MAX)) => Ok(Self(seconds)),
            _ => Err(Problem::field("graceSeconds", format!("must be 0 to {GRACE_SECONDS_MAX}"))),
        }
    }
}

/// Cancel an event.
///
/// Holds are released, and everybody who paid gets a refund. With `graceSeconds`, only the sale
/// stops at once: the event is `PAUSED`, and the rest waits, so that the cancellation can be taken
/// back. A request without it cancels for good, also during a grace period, unless the
/// organisation has a `minGraceSeconds`: no cancellation is final before that has passed. A request with
/// any other field, with a query, or with a body that is not JSON is refused, and cancels nothing.
#[utoipa::path(post, path = "/events/{eventId}/cancel", tag = "events", request_body = Option<NewCancellation>,
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "cancellation-pending: a grace period of another length is running, until \
            `cancelsAt`"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn cancel(
    call: Call,
    event: Answered<Event>,
    GraceSeconds(seconds): GraceSeconds,
) -> Result<Response, Problem> {
    lifecycle::cancel(&call, &event, seconds).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}

/// Take a cancellation back.
///
/// This works during its grace period. The event goes on as if it had not been cancelled. If no
/// cancellation is pending, nothing changes.
#[utoipa::path(post, path = "/events/{eventId}/uncancel", tag = "events",
    responses((status = 200, description = "The event", body = EventView),
        (status = 409, description = "cancellation-final: the grace period is over, or there was none")))]
pub(crate) async fn uncancel(call: Call, event: Answered<Event>) -> Result<Response, Problem> {
    lifecycle::uncancel(&call, event.value.id).await?;
    event_response(&call.app, event.value.id, StatusCode::OK).await
}
