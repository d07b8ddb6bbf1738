//! The lifecycle of an event: publishing, pausing, ending and cancelling its sale, and its times.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::types::{Event, EventId, EventState};
use rowlock_client::{Answered, Position};
use serde::{Deserialize, Deserializer};
use sha2::{Digest as _, Sha256};
use utoipa::ToSchema;

use super::managed::position_of;
use super::minimum_grace::MinimumGrace;
use super::sale_end::SetSaleEnd;
use super::season_rules::foresee_sale_end;
use crate::app::Call;
use crate::fields::{REASON_BYTES_MAX, check_text, parse_time, parse_time_or_zero};
use crate::operations::{self, Origin};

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

/// Cancels the event after the grace period that was `asked` for, in seconds. Without one, it gets the shortest that its
/// organisation allows. Every cancellation by a user passes here, so the minimum is enforced nowhere else.
pub async fn cancel(
    call: &Call,
    found: &Answered<Event>,
    asked: Option<u64>,
) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let event = &found.value;

    // A cancelled event has nothing left to protect, and the repeat of its request must succeed.
    let minimum = match event.spec.organisation.filter(|_| event.state != EventState::Cancelled) {
        Some(organisation) => MinimumGrace::read(app, organisation, found.at).await?,
        None => MinimumGrace::default(),
    };
    let grace = grace_period(found, asked, minimum)?;

    let fingerprint = Sha256::digest(asked.unwrap_or(0).to_be_bytes()).into();
    app.recent_requests.check(&request.for_part(event.id), fingerprint)?;

    let (id, user, key) = (event.id, caller.user, request.key());
    match grace {
        Grace::Running => return Ok(()),
        Grace::Seconds(0) => app.inventory.cancel_event(id, user, key).await?,
        Grace::Seconds(seconds) => {
            app.inventory.schedule_cancellation(id, seconds * 1_000, user, key).await?
        }
    };
    Ok(())
}

enum Grace {
    /// The grace period to ask the cluster for; 0 cancels at once.
    Seconds(u64),
    /// The period that was asked for began before the minimum was raised. It goes on, but must not begin anew.
    Running,
}

/// Decides the grace period of a cancellation, or refuses one that would be final before the minimum has passed.
fn grace_period(
    found: &Answered<Event>,
    asked: Option<u64>,
    minimum: MinimumGrace,
) -> Result<Grace, Problem> {
    let least = minimum.seconds_in_force();
    let pending = found.value.cancellation;
    let earliest_end_ms = pending.map(|pending| pending.requested_ms + least * 1_000);
    let has_waited = earliest_end_ms.is_some_and(|end_ms| time::now(found.at).has_reached(end_ms));

    let seconds = match asked {
        None | Some(0) if has_waited => return Ok(Grace::Seconds(0)),
        None => return Ok(Grace::Seconds(least)),
        Some(seconds) if seconds >= least => return Ok(Grace::Seconds(seconds)),
        Some(seconds) => seconds,
    };
    if pending.is_some_and(|pending| pending.deadline_ms == pending.requested_ms + seconds * 1_000)
    {
        return Ok(Grace::Running);
    }

    let mut rule = format!("must be at least {least}, the organisation's minimum");
    if let Some(former) = minimum.former {
        let until = time::rfc3339(former.until_ms);
        rule += &format!("; it was lowered to {}, which applies from {until}", minimum.seconds);
    }
    if let Some(end_ms) = earliest_end_ms.filter(|_| seconds == 0) {
        rule += &format!("; the grace period can't end before {}", time::rfc3339(end_ms));
    }
    Err(Problem::field("graceSeconds", rule))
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
