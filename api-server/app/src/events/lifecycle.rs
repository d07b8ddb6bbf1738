//! The lifecycle of an event: publishing, pausing, ending and cancelling its sale, and its times.

use api_base::problem::Problem;
use rowlock_client::Position;
use rowlock_client::life::CANCELLATION_GRACE_MS_MAX;
use rowlock_client::types::{Event, EventId};
use serde::{Deserialize, Deserializer};
use sha2::{Digest as _, Sha256};
use utoipa::ToSchema;

use super::managed::position_of;
use super::sale_end::SetSaleEnd;
use super::season_rules::foresee_sale_end;
use crate::app::Call;
use crate::fields::{REASON_BYTES_MAX, check_text, parse_time, parse_time_or_zero};
use crate::operations::{self, Origin};

pub const GRACE_SECONDS_MAX: u64 = CANCELLATION_GRACE_MS_MAX / 1_000;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SaleEnd {
    /// When the online sale ends. If null, it ends when the event starts. It stays as it is if the request has only
    /// `deskSaleEndDate`.
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<String>)]
    sale_end_date: Option<Option<String>>,
    /// When the desk stops selling. If null, it sells until the event is over: until `endDate`, or else until the end
    /// of its last day or six hours after its start. If left out, it stays as it is.
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<String>)]
    desk_sale_end_date: Option<Option<String>>,
}

/// Tells a field that is null from one that is missing.
fn present<'de, D: Deserializer<'de>>(field: D) -> Result<Option<Option<String>>, D::Error> {
    Option::deserialize(field).map(Some)
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EventTimes {
    /// When doors open, which must be before the event starts. Null if unknown.
    doors_date: Option<String>,
    /// When the event ends. Null if unknown.
    end_date: Option<String>,
}

pub async fn publish(call: &Call, event: EventId) -> Result<Position, Problem> {
    position_of(
        event,
        call.app.inventory.publish_event(event, call.caller.user, call.request.key()).await,
    )
}

pub async fn pause(
    call: &Call,
    event: EventId,
    reason: &str,
    fingerprint: [u8; 32],
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    check_text("reason", reason, REASON_BYTES_MAX)?;
    app.recent_requests.check(request, fingerprint)?;
    position_of(event, app.inventory.pause_sales(event, reason, caller.user, request.key()).await)
}

pub async fn resume(call: &Call, event: EventId) -> Result<Position, Problem> {
    position_of(
        event,
        call.app.inventory.resume_sales(event, call.caller.user, call.request.key()).await,
    )
}

pub async fn end(call: &Call, event: EventId) -> Result<Position, Problem> {
    Box::pin(foresee_sale_end(&call.app, event, 0)).await?;
    position_of(
        event,
        call.app.inventory.end_sales(event, call.caller.user, call.request.key()).await,
    )
}

/// Cancels the event after a grace period of `seconds`, or at once if that is 0.
pub async fn cancel(call: &Call, id: EventId, seconds: u64) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let of_event = request.for_part(id);
    app.recent_requests.check(&of_event, Sha256::digest(seconds.to_be_bytes()).into())?;
    let key = request.key();
    match seconds {
        0 => app.inventory.cancel_event(id, caller.user, key).await?,
        _ => app.inventory.schedule_cancellation(id, seconds * 1_000, caller.user, key).await?,
    };
    Ok(())
}

pub async fn uncancel(call: &Call, event: EventId) -> Result<Position, Problem> {
    position_of(
        event,
        call.app.inventory.revoke_cancellation(event, call.caller.user, call.request.key()).await,
    )
}

pub async fn set_end(call: &Call, event: &Event, new: SaleEnd) -> Result<(), Problem> {
    let app = &call.app;
    let SaleEnd { sale_end_date, desk_sale_end_date } = new;
    let is_desk_only = sale_end_date.is_none() && desk_sale_end_date.is_some();
    let ends_ms = parse_time_or_zero("saleEndDate", sale_end_date.flatten().as_deref())?;
    let desk_ms = desk_sale_end_date.map(|it| parse_time_or_zero("deskSaleEndDate", it.as_deref()));
    let desk_ms = desk_ms.transpose()?;
    if ends_ms != 0 {
        Box::pin(foresee_sale_end(app, event.id, ends_ms)).await?;
    }

    let goal = SetSaleEnd {
        event: event.id.0,
        organisation: event.spec.organisation.map(|id| id.0),
        online_ms: (!is_desk_only).then_some(ends_ms),
        desk_ms,
    };
    operations::perform(app, Origin::of(call), goal).await
}

pub async fn set_times(call: &Call, event: &Event, new: EventTimes) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let EventTimes { doors_date, end_date } = new;
    let doors_ms = doors_date.as_deref().map(|text| parse_time("doorsDate", text)).transpose()?;
    let ends_ms = end_date.as_deref().map(|text| parse_time("endDate", text)).transpose()?;
    let begins_ms = event.spec.date_ms;
    let before_ms = match doors_ms {
        None => 0,
        Some(opens_ms) => positive_duration_ms(opens_ms, begins_ms)
            .ok_or_else(|| Problem::field("doorsDate", "must be before the event's date"))?,
    };
    let lasts_ms = match ends_ms {
        None => 0,
        Some(ends_ms) => positive_duration_ms(begins_ms, ends_ms)
            .ok_or_else(|| Problem::field("endDate", "must be after the event's date"))?,
    };
    let times = (before_ms, lasts_ms);
    let set = request
        .once("times", |key| app.inventory.set_event_times(event.id, times, caller.user, key))
        .await;
    position_of(event.id, set)
}

/// Returns the milliseconds from `earlier` to `later`, if that is positive.
fn positive_duration_ms(earlier: u64, later: u64) -> Option<u64> {
    later.checked_sub(earlier).filter(|&ms| ms != 0)
}
