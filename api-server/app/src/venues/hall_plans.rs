//! Changes the seating plan of a hall together with its coming dates (decision 0095).
//!
//! No progress is stored: each request compares every date with the edited plan.
//! - One date would be refused: all are checked first, and none changes.
//! - A request is interrupted, or a sale comes between: the hall changes last, so a repeat still recognises the dates that
//!   have its old plan.
//! - A date has the edited plan already: it is compared without the renames, so no row is renamed twice.
//! - The hall has the labels of the edited plan already: renames are refused, unless they repeat its latest change.
//! - A date has a plan of its own: it stays as it is, since the hall's plan would undo that date's changes.

use std::sync::Arc;

use api_base::problem::{Problem, is_outage};
use api_base::time;
use rowlock_client::Answered;
use rowlock_client::plan::change::{DateComparison, PlanChange};
use rowlock_client::plan_changes::PlanPreview;
use rowlock_client::types::{Event, EventId, EventState, Venue, VenueEntry};
use rowlock_facts::attributes::values::HallChange;
use rowlock_facts::hall_changes::{self, History};
use rowlock_proto::{ErrorCode, SeatMapHash};
use serde_json::json;

use super::plan_changes::{Edit, EditedPlan, Preview, seats_not_kept};
use crate::access::{self, Permission};
use crate::app::Call;
use crate::caches::idempotency::venue_edit_key;
use crate::layout::{Layout, encode_map};

/// Dates that one request changes, so that it ends in time and callers can show progress.
const DATES_PER_REQUEST_MAX: usize = 20;
/// Seats in the plans of those dates, all of which are in memory until they are sent.
const SEATS_PER_REQUEST_MAX: usize = 500_000;

#[derive(Debug)]
pub enum DateOutcome<T> {
    /// The date is going to change, as this preview says.
    Pending(T),
    /// The date has the edited plan.
    Done,
    OwnPlan,
    /// The date's sale has ended for good.
    Closed,
    /// The date prevents the change. Some refusals come without a preview.
    Refused(Problem, Option<T>),
}

#[derive(Debug)]
pub struct HallPreview<T> {
    pub based_on: SeatMapHash,
    pub current: Arc<Layout>,
    /// The difference between the hall's plan and the edited one.
    pub change: PlanChange,
    pub notes: Vec<String>,
    /// In order of time.
    pub dates: Vec<(Event, DateOutcome<T>)>,
    /// The changes of the first pending dates. A preview has none.
    next: Vec<PlanPreview>,
}

impl<T> HallPreview<T> {
    /// Counts the dates that have yet to change.
    pub fn count_remaining(&self) -> usize {
        let outcomes = self.dates.iter().map(|(_, outcome)| outcome);
        outcomes
            .filter(|it| matches!(it, DateOutcome::Pending(_) | DateOutcome::Refused(..)))
            .count()
    }
}

/// The map of a date, compared with the hall's plan and the edited one.
struct Comparison {
    map: SeatMapHash,
    current: Arc<Layout>,
    changes: DateComparison,
}

/// Returns the hall's coming events that the caller manages. Any organisation can use a hall that has no owner.
async fn coming_dates(call: &Call, hall: &VenueEntry) -> Result<Vec<Event>, Problem> {
    let Call { app, caller, .. } = call;
    let found = app.index.events_at_venue(hall.id, time::now_ms()..u64::MAX).map_err(|error| {
        tracing::error!(%error, "failed to search for a venue's events");
        Problem::internal()
    })?;

    let mut dates = Vec::new();
    for id in found.into_keys() {
        match access::is_allowed_for_event(app, caller, Permission::Manage, id).await {
            Ok(true) => dates.push(app.inventory.event(id).await?.value),
            Ok(false) => {}
            Err(problem) if problem.code() == ErrorCode::EventNotFound => {}
            Err(problem) => return Err(problem),
        }
    }
    dates.retain(|it| it.state != EventState::Cancelled);
    dates.sort_by_key(|it| (it.spec.date_ms, it.id));
    Ok(dates)
}

/// Checks all coming dates, and keeps the changes of at most `next_max`.
async fn survey<T: Send>(
    call: &Call,
    hall: &VenueEntry,
    edit: &Arc<Edit>,
    next_max: usize,
    describe: fn(Preview) -> T,
) -> Result<HallPreview<T>, Problem> {
    let app = &call.app;
    let layout = app.layout(hall.id.slot(), hall.venue.map).await?;
    let is_changed = layout.map == edit.plan.map;
    if !is_changed && edit.based_on.as_ref().is_some_and(|it| *it != hall.venue.map.to_string()) {
        let detail = "the hall's plan has changed since basedOn; read it, and edit it again";
        return Err(Problem::new(ErrorCode::SeatMapChanged, detail));
    }

    let latest_plans = if is_changed {
        Box::pin(hall_changes::latest_plans(&app.inventory, hall.id)).await?
    } else {
        None
    };
    let (old, new) = (Arc::clone(&layout), Arc::clone(edit));
    let compare = move || new.compare_hall(&old.map, latest_plans.as_ref());
    let change = app.parse_import(compare).await?;

    let (mut dates, mut next) = (Vec::new(), Vec::new());
    // Most dates have the map of the date before.
    let mut latest: Option<Comparison> = None;
    for event in coming_dates(call, hall).await? {
        let map = event.spec.map;
        let comparison = if let Some(known) = latest.take().filter(|it| it.map == map) {
            known
        } else {
            let current = app.layout_of(&event).await?;
            let (old, new) = (Arc::clone(&layout), Arc::clone(edit));
            let compare = move || {
                let changes = new.compare_date(&current.map, &old.map);
                Ok(Comparison { map, current, changes })
            };
            app.parse_import(compare).await?
        };

        let removed = app.inventory.removed_seats(event.id).await?;
        let checked = match comparison.changes.choose(&removed) {
            Some(Ok(change)) => Some(Box::pin(edit.check(app, &event, change)).await),
            Some(Err(errors)) => Some(Err(edit.refusal(&errors))),
            None => None,
        };
        let outcome = match checked {
            None => DateOutcome::OwnPlan,
            Some(Err(problem)) if is_outage(problem.code()) => return Err(problem),
            Some(Err(problem)) => DateOutcome::Refused(problem, None),
            Some(Ok(plan)) => {
                let not_kept = Box::pin(seats_not_kept(app, &plan)).await?;
                let current = Arc::clone(&comparison.current);
                let preview = Preview { current, plan, notes: Vec::new(), not_kept };
                outcome_of(preview, &mut next, next_max, describe)
            }
        };
        dates.push((event, outcome));
        latest = Some(comparison);
    }

    let (based_on, notes) = (hall.venue.map, edit.plan.notes.clone());
    Ok(HallPreview { based_on, current: layout, change, notes, dates, next })
}

/// Classifies a checked change, and adds it to `next` if this request is to make it.
fn outcome_of<T>(
    preview: Preview,
    next: &mut Vec<PlanPreview>,
    next_max: usize,
    describe: fn(Preview) -> T,
) -> DateOutcome<T> {
    let Preview { current, plan, .. } = &preview;
    if plan.change.map == current.map && plan.change.removed.is_empty() && plan.restored.is_empty()
    {
        return DateOutcome::Done;
    }

    let checked = plan.check().map_err(|error| Problem::of_event(error, plan.event));
    match checked {
        Err(problem) if problem.code() == ErrorCode::EventStateConflict => DateOutcome::Closed,
        Err(problem) => DateOutcome::Refused(problem, Some(describe(preview))),
        Ok(()) => {
            if next.len() < next_max {
                next.push(plan.clone());
            }
            DateOutcome::Pending(describe(preview))
        }
    }
}

/// Previews the change for all dates. `describe` reduces the preview of one date, which has a whole map.
pub async fn preview<T: Send>(
    call: &Call,
    hall: &VenueEntry,
    edited: EditedPlan,
    describe: fn(Preview) -> T,
) -> Result<HallPreview<T>, Problem> {
    let edit = Arc::new(edited.parse(&call.app).await?);
    Box::pin(survey(call, hall, &edit, 0, describe)).await
}

/// A change of the hall that is under way.
struct NextChange {
    history: History,
    /// The new plan, in which each place keeps its index.
    after: SeatMapHash,
}

impl NextChange {
    async fn begin(call: &Call, hall: &VenueEntry, change: &PlanChange) -> Result<Self, Problem> {
        let Call { app, caller, .. } = call;
        let bytes = encode_map(&change.map)?;
        let after = app.inventory.put_seat_map(hall.id.slot(), &bytes, caller.user).await?;
        Ok(Self { history: History::read(&app.inventory, hall.id).await?, after })
    }

    /// Returns true if a date is to get its record once it has the edited plan.
    async fn prepare_date(&self, call: &Call, date: EventId) -> Result<bool, Problem> {
        let Call { app, caller, request } = call;
        let date = app.inventory.event(date).await?.value;
        let (principal, key) = (caller.user.into(), request.step_key());
        Ok(self.history.prepare_date(&app.inventory, &date, principal, key).await?)
    }

    /// Records on a date that it has the edited plan.
    async fn record_date(&self, call: &Call, date: EventId) -> Result<(), Problem> {
        let Call { app, caller, request } = call;
        let map = app.inventory.event(date).await?.value.spec.map;
        let followed = self.history.with_next(map, self.after);

        // The date's plan changes once for all repeats of a request, so its record must too.
        let key = request.for_part(format!("hall changes of {date}")).key();
        match hall_changes::record_followed(&app.inventory, date, followed, caller.user.into(), key)
            .await
        {
            Err(error) if error.code() == Some(ErrorCode::IdempotencyKeyReused) => Ok(()),
            recorded => Ok(recorded?),
        }
    }

    /// Records the change, so that the lists of subscribers follow it also for the dates that it has left out.
    async fn record(&self, call: &Call, hall: &VenueEntry) -> Result<(), Problem> {
        let Call { app, caller, request } = call;
        let change = HallChange {
            at_ms: time::now_ms(),
            request: request.key(),
            before: hall.venue.map,
            after: self.after,
        };
        let (principal, key) = (caller.user.into(), request.step_key());
        Ok(hall_changes::record(&app.inventory, hall.id, change, principal, key).await?)
    }
}

/// Returns the number of dates that one request gives a plan with this many seats.
pub fn dates_per_request(seat_count: usize) -> usize {
    (SEATS_PER_REQUEST_MAX / seat_count.max(1)).clamp(1, DATES_PER_REQUEST_MAX)
}

/// Changes the next dates, and after the last one the hall. Returns the number of dates that remain.
pub async fn change(
    call: &Call,
    hall: Answered<VenueEntry>,
    edited: EditedPlan,
) -> Result<Answered<usize>, Problem> {
    let Call { app, caller, request } = call;
    let Answered { value: hall, at } = hall;
    let edit = Arc::new(edited.parse(app).await?);
    let next_max = dates_per_request(edit.plan.map.seat_count());
    let found = Box::pin(survey(call, &hall, &edit, next_max, drop)).await;
    if app.is_replay() {
        return match found {
            Ok(found) => Ok(Answered { value: found.count_remaining(), at }),
            Err(problem) if is_outage(problem.code()) => Err(problem),
            // A later change has replaced this one.
            Err(_) => Ok(Answered { value: 0, at }),
        };
    }

    let found = found?;
    let remaining = found.count_remaining() - found.next.len();
    let mut done = Vec::new();
    for (event, outcome) in found.dates {
        match outcome {
            DateOutcome::Refused(problem, _) => {
                return Err(problem.with("conflictingEventId", json!(event.id.to_string())));
            }
            DateOutcome::Done => done.push(event),
            DateOutcome::Pending(()) | DateOutcome::OwnPlan | DateOutcome::Closed => {}
        }
    }

    let next_change = if found.current.map == edit.plan.map {
        None
    } else {
        Some(Box::pin(NextChange::begin(call, &hall, &found.change)).await?)
    };

    // An earlier attempt has finished without storing its answer, and a later change has replaced it.
    let mut recorded = next_change.iter().flat_map(|it| &it.history.changes);
    if recorded.any(|change| change.request == request.key()) {
        return Ok(Answered { value: 0, at });
    }

    for plan in &found.next {
        let needs_record = match &next_change {
            Some(next_change) => Box::pin(next_change.prepare_date(call, plan.event)).await?,
            None => false,
        };

        let send = |key| Box::pin(app.inventory.change_plan(plan, caller.user, key));
        let changed = request.once(&format!("plan of {}", plan.event), send).await;
        app.events.evict(plan.event);
        changed.map_err(|error| {
            let mut problem = Problem::of_event(error, plan.event);
            problem
                .detail
                .push_str("; earlier dates may have changed, and a repeat finishes the rest");
            problem.with("conflictingEventId", json!(plan.event.to_string()))
        })?;

        if needs_record && let Some(next_change) = &next_change {
            let recorded = Box::pin(next_change.record_date(call, plan.event)).await;
            recorded.map_err(Problem::after_side_effect)?;
        }
    }
    let Some(next_change) = next_change.filter(|_| remaining == 0) else {
        return Ok(Answered { value: remaining, at });
    };

    // An interrupted request may have left some of these without their record.
    for date in done {
        if Box::pin(next_change.history.is_followed_by(&app.inventory, &date)).await? {
            Box::pin(next_change.record_date(call, date.id)).await?;
        }
    }
    Box::pin(next_change.record(call, &hall)).await?;

    // The hall gets the plan as it was edited, without the removed seats that the maps of its dates keep.
    let map = app.inventory.put_seat_map(hall.id.slot(), &edit.plan.bytes, caller.user).await?;
    let capacity = super::capacity_of(&edit.plan.map);
    let storing = Box::pin(async {
        // Its name or address may have changed meanwhile.
        let venue = Venue { map, capacity, ..app.inventory.venue(hall.id).await?.value.venue };
        app.inventory.put_venue(hall.id, venue, caller.user, venue_edit_key(request.key())).await
    });
    let put = app.with_edit_lock(&hall.id.to_string(), request, storing).await??;
    app.venue_maps.invalidate(hall.id);
    Ok(put.map(|()| 0))
}
