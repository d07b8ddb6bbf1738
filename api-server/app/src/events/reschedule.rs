//! Changes of an event that may move its date.
//!
//! The cluster moves the times that follow a date. It knows no time zones, so the new periods of a festival's days are
//! computed here.

use api_base::problem::Problem;
use api_base::ticket_days::move_days;
use rowlock_client::life::DayMove;
use rowlock_client::terms::Day;
use rowlock_client::types::{Event, EventPatch};

use super::code_dates::{self, MovedEnd};
use super::run_times;
use super::season_attributes::{require_sale_until_deadline, season_sale_end_ms};
use crate::app::{App, Call};

/// Applies the patch to the event, and returns warnings about what has moved with its date.
pub(super) async fn update_event(
    call: &Call,
    event: &Event,
    patch: EventPatch,
) -> Result<Vec<MovedEnd>, Problem> {
    let Some(date_ms) = patch.date_ms.filter(|&ms| ms != event.spec.date_ms) else {
        // Sending the date that was read could undo a concurrent move, without a claim on that time.
        apply(call, event, EventPatch { date_ms: None, ..patch }).await?;
        return Ok(Vec::new());
    };
    // The end of the sale moves with the date.
    let ends_ms = date_ms.saturating_sub(event.spec.date_ms - season_sale_end_ms(event));
    Box::pin(require_sale_until_deadline(&call.app, event.id, ends_ms)).await?;
    let terms = || call.app.inventory.terms_summary(event.id);
    let before = terms().await?.value;
    Box::pin(run_times::move_date(call, event, date_ms, Box::pin(apply(call, event, patch))))
        .await?;
    let after = terms().await?.value;
    Ok(code_dates::warnings(event, &before, |kind, name, _| {
        let (.., (_, ends_ms)) =
            code_dates::periods(&after).find(|it| (it.0, it.1) == (kind, name))?;
        Some(ends_ms)
    }))
}

async fn apply(call: &Call, event: &Event, patch: EventPatch) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let inventory = &app.inventory;
    let Some((to_ms, days)) = day_moves(app, event, &patch).await? else {
        request
            .once("update", |key| inventory.update_event(event.id, patch.clone(), caller.user, key))
            .await?;
        return Ok(());
    };
    // The other fields come first: if they are refused, no buyer has been told of a new date.
    let others = EventPatch { date_ms: None, ..patch };
    request
        .once("update", |key| inventory.update_event(event.id, others.clone(), caller.user, key))
        .await?;
    let dates = (event.spec.date_ms, to_ms);
    request
        .once("reschedule", |key| {
            inventory.reschedule_event(event.id, dates, days.clone(), caller.user, key)
        })
        .await?;
    Ok(())
}

/// Returns the new date and the moves of the event's days. `None` if the date stays, or the event has no days.
async fn day_moves(
    app: &App,
    event: &Event,
    patch: &EventPatch,
) -> Result<Option<(u64, Vec<DayMove>)>, Problem> {
    let (inventory, spec) = (&app.inventory, &event.spec);
    let Some(to_ms) = patch.date_ms.filter(|&ms| ms != spec.date_ms) else { return Ok(None) };
    let capacities = inventory.terms_summary(event.id).await?.value.capacities;
    let days: Vec<Day> = capacities.iter().filter_map(|(it, _)| it.day).collect();
    if days.is_empty() {
        return Ok(None);
    }
    let new_zone = patch.place.as_ref().map_or(&spec.time_zone, |place| &place.time_zone);
    match move_days(days, (spec.date_ms, &spec.time_zone), (to_ms, new_zone)) {
        Some(moves) => Ok(Some((to_ms, moves))),
        None => Err(Problem::field("date", "would move a day of the event out of range")),
    }
}
