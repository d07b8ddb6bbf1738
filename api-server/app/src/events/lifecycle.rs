//! The lifecycle of an event: publishing, pausing, ending and cancelling its sale, and its times.

use api_base::problem::Problem;
use rowlock_client::life::CANCELLATION_GRACE_MS_MAX;
use rowlock_client::types::{Event, EventId};
use rowlock_client::{Answered, Error, Position};
use rowlock_proto::version::ClusterVersion;
use serde::{Deserialize, Deserializer};
use sha2::{Digest as _, Sha256};
use utoipa::ToSchema;

use super::managed::position_of;
use super::season_attributes::require_sale_until_deadline;
use crate::app::{App, Call};
use crate::events::late_sales;
use crate::fields::{REASON_BYTES_MAX, check_text, parse_time, parse_time_or_zero};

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
    /// of its last day or six hours after its start. If left out, it stays as it is, except on a cluster that was
    /// upgraded from a single end of sale: there it follows `saleEndDate` while the two are equal, or if it is null
    /// when the sale is reopened.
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
    Box::pin(require_sale_until_deadline(&call.app, event, 0)).await?;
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

/// Returns the longest grace period that the event's shard accepts.
pub async fn grace_seconds_max(app: &App, event: EventId) -> Result<u64, Problem> {
    let version = app.inventory.cluster_version(app.inventory.shard_of(event.slot())).await?;
    Ok(if version >= ClusterVersion::V2 { GRACE_SECONDS_MAX } else { 0 })
}

pub async fn set_end(call: &Call, event: &Event, new: SaleEnd) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let SaleEnd { sale_end_date, desk_sale_end_date } = new;
    let is_desk_only = sale_end_date.is_none() && desk_sale_end_date.is_some();
    let ends_ms = parse_time_or_zero("saleEndDate", sale_end_date.flatten().as_deref())?;
    let desk_ms = desk_sale_end_date.map(|it| parse_time_or_zero("deskSaleEndDate", it.as_deref()));
    let desk_ms = desk_ms.transpose()?;
    if ends_ms != 0 {
        Box::pin(require_sale_until_deadline(app, event.id, ends_ms)).await?;
    }
    let late_sale = match is_desk_only {
        true => None,
        false => Box::pin(late_sales::prepare_end(call, event, ends_ms)).await?,
    };

    // The desk comes first, so that a cluster of version 1 refuses the request before it changes anything.
    if let Some(desk_ms) = desk_ms
        && desk_ms != app.inventory.event_details(event.id).await?.value.desk_ends_ms
    {
        let key = request.step_key();
        let set = app.inventory.set_desk_sale_end(event.id, desk_ms, caller.user, key).await;
        position_of(event.id, set)?;
    }
    if !is_desk_only {
        let set = set_online_end(call, event, late_sale, ends_ms, desk_ms.is_none()).await;
        position_of(event.id, set)?;
    }
    Ok(())
}

async fn set_online_end(
    call: &Call,
    event: &Event,
    late_sale: Option<late_sales::Names>,
    ends_ms: u64,
    desk_may_follow: bool,
) -> Result<Answered<()>, Error> {
    let Call { app, caller, request } = call;
    let before_ms = event.life.sale_ends_ms;
    let desk_may_follow = desk_may_follow && ends_ms != before_ms;
    let follow = |from_ms| move_linked_desk_end(call, event.id, from_ms, ends_ms);
    let reopens = desk_may_follow && app.inventory.event_details(event.id).await?.value.can_reopen;
    // The desk comes first: the retry of a request that failed halfway finds that the ends differ, and sets the other.
    let has_followed = desk_may_follow && follow(before_ms).await?;
    let set =
        app.inventory.set_sale_end(event.id, ends_ms, caller.user, request.step_key()).await?;
    if desk_may_follow && !has_followed {
        // An upgrade that is being finalised may have copied the old end to the desk meanwhile.
        follow(before_ms).await?;
    }
    if reopens && !has_followed {
        // A sale that ended before the upgrade has no copy of its end, and takes one only now that it is open.
        follow(0).await?;
    }
    late_sales::set_end(call, event, late_sale, ends_ms).await?;
    Ok(set)
}

/// Sets the desk's end if the cluster links the ends, and it is `from_ms`. Returns true if it did.
async fn move_linked_desk_end(
    call: &Call,
    event: EventId,
    from_ms: u64,
    ends_ms: u64,
) -> Result<bool, Error> {
    let Call { app, caller, request } = call;
    let inventory = &app.inventory;
    let is_linked = inventory.event_details(event).await?.value.desk_ends_ms == from_ms
        && inventory.has_linked_sale_ends().await?;
    if is_linked {
        inventory.set_desk_sale_end(event, ends_ms, caller.user, request.step_key()).await?;
    }
    Ok(is_linked)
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
