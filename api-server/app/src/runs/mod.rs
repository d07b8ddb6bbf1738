//! Runs of dates: an event is copied to other dates with all its settings, and later changes are applied to them.
//!
//! Each date is an event of its own, in a shard of its own. So a change of several is an operation, which has a result
//! for every date. The operations of one run take turns.

mod additions;
mod change;
mod fields;
mod original;
pub mod public;
mod settings;
mod shift;

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_base::time;
use api_domain::now::Now;
use api_domain::status::EventStatus;
use api_search::{Availability, RunDate};
use rowlock_client::types::{Event, EventId, EventState};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

pub(crate) use self::additions::{AddDates, CopyEvent};
pub(crate) use self::change::ApplyToDates;
pub use self::change::{RunChange, apply, fields_of};
use self::original::Original;
use crate::access::max_age::MaxAge;
use crate::access::{self, Permission};
use crate::app::{App, Call};
use crate::events::batch::{self, Effect, EventResult};
use crate::events::clashes::{self, Clash};
use crate::events::code_dates::MovedEnd;
use crate::fields::{check_name, parse_list};
use crate::identity::caller::Caller;
use crate::operations::{self, Origin, Subject};

const DATES_PER_REQUEST_MAX: usize = 100;
/// Limit of the dates of a run that are not archived.
const DATES_PER_RUN_MAX: usize = 500;

/// A run has the id of its first date. Its subject has another, so that edits of that date need not wait for the run.
fn subject_of_run(run: EventId) -> Subject {
    Subject::new(run.slot(), !run.0)
}

/// Returns the dates of an event's run, or only its own.
fn dates_of(app: &App, event: &Event, now: Now) -> Vec<RunDate> {
    let mut dates = app.index.dates_of_run(event.id);
    // The event was just read, and the index may be behind.
    dates.retain(|it| it.id != event.id);
    let (places, now_ms) = (app.index.places_of(event), now.ms());
    let available = places.left(event.spec.sale_start_ms, now_ms);
    dates.push(RunDate {
        id: event.id,
        date_ms: event.spec.date_ms,
        state: event.state,
        status: EventStatus::of(event, available, now_ms),
        availability: Availability::of(available, places.sellable()),
        places,
        available,
    });
    dates.sort_unstable_by_key(|it| (it.date_ms, it.id));
    dates
}

/// The dates of a run that a caller can see.
#[derive(Debug)]
pub struct VisibleDates {
    pub dates: Vec<RunDate>,
    pub time_zone: String,
    /// The run's address in the shop.
    pub url: String,
    /// True if the caller may see how many places are held and sold.
    pub sees_places: bool,
}

pub async fn list(call: &Call<Option<Caller>>, id: EventId) -> Result<VisibleDates, Problem> {
    let Call { app, caller, .. } = call;
    let reads = MaxAge::default_for(caller.is_some()).reads(app, id);
    let found = reads.visible_event(caller.as_ref()).await?;
    let event = found.value;
    let mut dates = dates_of(app, &event, time::now(found.at));
    // All dates have the same organisation, so whoever may see one draft may see all.
    let mut draft = event;
    draft.state = EventState::Draft;
    let sees_drafts = access::require_visible(app, caller.as_ref(), &draft).await.is_ok();
    let sees_places = match caller {
        Some(caller) if !sees_drafts && caller.scopes.is_none() => {
            access::is_allowed_best_effort(app, caller, Permission::Sell, draft.id).await
        }
        _ => sees_drafts,
    };
    dates.retain(|it| sees_drafts || it.state != EventState::Draft);
    let shop = app.brand(draft.spec.organisation).await.base_url;
    let url = format!("{shop}/runs/{}", app.index.run_of(id).unwrap_or(id));
    Ok(VisibleDates { dates, url, time_zone: draft.spec.time_zone, sees_places })
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct DateResults {
    #[serde(skip_serializing_if = "Option::is_none")]
    run_id: Option<String>,
    /// Number of dates with the result FAILED. Repeat the request to try them again.
    pub failed: usize,
    dates: Vec<DateResult>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct DateResult {
    date: String,
    /// `date` in the time zone of the venue.
    local_date: String,
    /// Missing if the date could not be added.
    #[serde(skip_serializing_if = "Option::is_none")]
    event_id: Option<String>,
    result: DateOutcome,
    /// Why it failed, as a problem document.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<Value>,
    /// Only with the result DIFFERS.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    differences: Vec<Difference>,
    /// Missing if there are none. `keepCodeDates` prevents them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<MovedEnd>,
    /// For a new date: other events in the hall at this time. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    clashes: Vec<Clash>,
}

/// A field in which a date has a value of its own.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = DateDifference)]
struct Difference {
    field: String,
    value: Value,
    /// The value of the event that was changed.
    new_value: Value,
}

/// A new date is CREATED, or EXISTS already. A change is APPLIED, or SKIPPED because the date is cancelled or has begun.
/// Only with `changes` or `dryRun`, a date DIFFERS: it keeps its own values, and takes the rest of the change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum DateOutcome {
    Created,
    Exists,
    Applied,
    Skipped,
    Failed,
    Differs,
}

impl DateResult {
    fn of(
        date_ms: u64,
        zone: &str,
        EventResult { event_id, effect, problem }: EventResult,
    ) -> Self {
        let result = match effect {
            _ if problem.is_some() => DateOutcome::Failed,
            Effect::Created => DateOutcome::Created,
            Effect::Exists => DateOutcome::Exists,
            Effect::Applied => DateOutcome::Applied,
            Effect::Differs => DateOutcome::Differs,
            Effect::Skipped => DateOutcome::Skipped,
            Effect::Failed => DateOutcome::Failed,
        };

        Self {
            date: time::rfc3339(date_ms),
            local_date: time::local_rfc3339(date_ms, zone),
            event_id,
            result,
            problem,
            differences: Vec::new(),
            warnings: Vec::new(),
            clashes: Vec::new(),
        }
    }
}

impl DateResults {
    fn of(run: Option<EventId>, dates: Vec<DateResult>) -> Self {
        let failed = dates.iter().filter(|it| it.result == DateOutcome::Failed).count();
        Self { run_id: run.map(|run| run.to_string()), failed, dates }
    }
}

/// Shows a changed event in this server's lists at once. If that fails, the feed does it.
async fn reindex(app: &App, id: EventId) {
    if let Ok(found) = app.inventory.event(id).await {
        app.events.refresh(&found.value);
        drop(app.put_into_index(found.value, found.at.revision).await);
    }
}

/// Parses a time that is to come, with an offset or by the clocks of the venue.
fn parse_date(field: &str, text: &str, original: &Original) -> Result<u64, Problem> {
    let zone = &original.spec().time_zone;
    let Some(date_ms) = time::parse(text).or_else(|| time::parse_local(text, zone)) else {
        let detail = "must be a valid local time at the venue, such as 2026-12-31T19:30";
        return Err(Problem::field(field, detail));
    };
    if original.settings.now.has_reached(date_ms) {
        return Err(Problem::field(field, "must be in the future"));
    }
    Ok(date_ms)
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewDates {
    /// When each date begins: by the clocks of the venue, such as `2027-03-27T19:30`, or with an offset.
    #[schema(min_items = 1, max_items = 100)]
    dates: Vec<String>,
    /// Publishes the dates, also those that exist as drafts. By default they are published unless the event is a draft.
    publish: Option<bool>,
    /// If true, each date's sale and presales open as long before it as the event's do. By default, they open at the
    /// same time as the event's.
    #[serde(default)]
    move_sale_start: bool,
    /// If true, promotions and channels that outlast the event keep their dates, such as the end of a month. By default
    /// they move with the date, and the answer has `warnings`.
    #[serde(default)]
    keep_code_dates: bool,
}

/// Copies the event to each of the dates, which form a run with it.
pub async fn add(call: &Call, event: &Event, new: NewDates) -> Result<DateResults, Problem> {
    let app = &call.app;
    let input = operations::fingerprint(&new);
    let NewDates { dates, publish, move_sale_start, keep_code_dates } = new;
    let original = &Box::pin(Original::read(app, event.id, keep_code_dates)).await?;
    let zone = original.spec().time_zone.as_str();
    let parse = |field: &str, text: &String| parse_date(field, text, original);
    let dates = BTreeSet::from_iter(parse_list("dates", &dates, DATES_PER_REQUEST_MAX, parse)?);
    if dates.is_empty() {
        return Err(Problem::field("dates", "must have at least one date"));
    }
    let known = dates_of(app, event, original.settings.now).into_iter().map(|it| it.date_ms);
    if dates.union(&known.collect()).count() > DATES_PER_RUN_MAX {
        let detail = format!("would give the run more than {DATES_PER_RUN_MAX} dates");
        return Err(Problem::field("dates", detail));
    }

    let run = original.run()?;
    let goal = AddDates {
        event: event.id.0,
        run: run.0,
        organisation: event.spec.organisation.map(|id| id.0),
        dates_ms: dates.iter().copied().collect(),
        publishes: publish.unwrap_or(event.state != EventState::Draft),
        moves_sale: move_sale_start,
        keeps_code_dates: keep_code_dates,
    };
    let mut added = Box::pin(batch::perform(call, input, goal)).await?;

    let mut results = Vec::new();
    for date_ms in dates {
        let result = added.take(&time::rfc3339(date_ms))?;
        let warnings = original.settings.warnings(date_ms, |_, _| result.effect == Effect::Created);
        results.push(DateResult { warnings, ..DateResult::of(date_ms, zone, result) });
    }

    let ids = results
        .iter()
        .map(|it| (it.event_id.as_ref().and_then(|id| id.parse().ok()), None))
        .collect();
    let found = Box::pin(clashes::of_batch(app, ids)).await;
    results.iter_mut().zip(found).for_each(|(result, clashes)| result.clashes = clashes);
    Ok(DateResults::of(Some(run), results))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EventCopy {
    /// When the copy begins.
    date: String,
    /// By default, the name of the event.
    #[schema(min_length = 1, max_length = 255)]
    name: Option<String>,
    /// If true, the sale and presales open as long before the copy as the event's do.
    #[serde(default)]
    move_sale_start: bool,
    /// If true, promotions and channels that outlast the event keep their dates, such as the end of a month. By default
    /// they move with the date, and the answer has `warnings`.
    #[serde(default)]
    keep_code_dates: bool,
}

/// Copies the event to a draft outside its run. `fingerprint` is that of the request's body.
pub async fn copy(
    call: &Call,
    event: EventId,
    new: EventCopy,
    fingerprint: &[u8; 32],
) -> Result<(EventId, Vec<MovedEnd>), Problem> {
    let Call { app, caller, request } = call;
    let original = Box::pin(Original::read(app, event, new.keep_code_dates)).await?;
    let date_ms = parse_date("date", &new.date, &original)?;
    if let Some(name) = &new.name {
        check_name("name", name)?;
    }
    let spec = original.spec_on(date_ms, new.move_sale_start)?;

    let (id, key) = (EventId(request.id()), request.with_body(fingerprint).key());
    let state = match app.inventory.event(id).await {
        Ok(found) => {
            let first = app.inventory.request_key_of(id.slot(), id.0).await?;
            if first.is_some_and(|first| first != key) {
                return Err(Problem::key_reused());
            }
            found.value.state
        }
        Err(rowlock_client::Error::Refused(_)) => EventState::Draft,
        Err(error) => return Err(error.into()),
    };

    // A repeat leaves an event that was published since. A cancelled one may be what a refused copy has left.
    if matches!(state, EventState::Draft | EventState::Cancelled) {
        let goal = CopyEvent {
            event: event.0,
            copy: id.0,
            organisation: spec.organisation.map(|id| id.0),
            date_ms,
            name: new.name,
            moves_sale: new.move_sale_start,
            keeps_code_dates: new.keep_code_dates,
        };
        operations::perform(app, Origin { key, by: caller.user }, goal).await?;
    }
    Ok((id, original.settings.warnings(date_ms, |_, _| true)))
}
