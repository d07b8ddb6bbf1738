//! Applies a change of one date to the other dates of its run: single fields, or whole parts.
//!
//! A date takes a field only if it has the value that the changed date had before. So it keeps a value of its own, even
//! one that it got after a dry run, and a repeat finds nothing left to do.
//!
//! The code handles these failures:
//! - A date can't be read: the request finds that before it begins the operation, and changes nothing.
//! - A date refuses the change: it stays as it was, and its result names the problem.
//! - A restore loses the operation: each date that it has come to names the next, so `rowctl verify` finds the gap.
//! - The changed date is edited while the operation is open: the goal has no values, since codes must not be stored in
//!   it. So the operation begins again at the first date, and all dates end with the same values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::problem::Problem;
use api_base::time;
use api_search::RunDate;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::types::{Event, EventId, EventState, OrganisationId};
use rowlock_facts::attributes::keys::event::{LAST_RUN_CHANGE, RUN};
use rowlock_facts::attributes::{Patch, values};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::fields::{self, Choice, Fields, is_same};
use super::settings::{Part, Settings};
use super::{
    DATES_PER_RUN_MAX, DateOutcome, DateResult, DateResults, Difference, dates_of, reindex,
    subject_of_run,
};
use crate::access::find;
use crate::app::{App, Call};
use crate::events::batch::{self, Batch, EVENTS_PER_STEP, Effect, EventResult, Results};
use crate::events::code_dates::CodeKind;
use crate::fields::{check_unique, parse_list};
use crate::layout::Layout;
use crate::operations::{Goal, Next, Run, Subject, fingerprint};

/// Limit of the passes over the dates, so that a date that changes all the time can't keep the operation open.
const PASSES_MAX: u32 = 4;
const CHANGES_MAX: usize = 1_000;

/// Exactly one of `changes` and `parts` is required.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RunChange {
    /// The fields that were changed on this event. The other dates take over their new values, and nothing else.
    #[schema(min_items = 1, max_items = 1000)]
    changes: Option<Vec<ChangedField>>,
    /// The ids of dates that take over `changes` even where they have values of their own.
    #[serde(default)]
    #[schema(max_items = 500)]
    overwrite: Vec<String>,
    /// The parts of this event's settings that the other dates take over whole.
    #[serde(default)]
    #[schema(min_items = 1, max_items = 17)]
    parts: Vec<Part>,
    /// Only these dates of the run. By default, all.
    #[schema(min_items = 1, max_items = 500)]
    event_ids: Option<Vec<String>>,
    /// Changes nothing, and only finds the dates that differ. With `parts`, it lists each field that would be replaced.
    /// It does not check whether a date accepts the change, so the real request can still fail for a date.
    #[serde(default)]
    dry_run: bool,
    /// If true, promotions and channels that outlast the event keep their dates.
    #[serde(default)]
    keep_code_dates: bool,
}

#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct ChangedField {
    /// A name from `GET /events/{eventId}/dates/fields`, such as `prices.Stalls`.
    field: String,
    /// The value before the change; null if there was none.
    #[serde(default)]
    from: Value,
}

/// Returns the value of each field that can be applied to other dates.
pub async fn fields_of(app: &App, event: &Event) -> Result<BTreeMap<String, Value>, Problem> {
    let settings = Box::pin(Settings::read(app, event.id)).await?;
    let Fields(fields) = Fields::of(&settings, &*app.layout_of(event).await?);
    Ok(fields.into_iter().map(|(name, (_, value))| (name, value)).collect())
}

impl RunChange {
    fn check(&self, fields: &Fields) -> Result<(), Problem> {
        let (field, detail) = match &self.changes {
            _ if self.event_ids.as_ref().is_some_and(Vec::is_empty) => {
                ("eventIds", "must not be empty; omit it to change all dates")
            }
            None if self.parts.is_empty() => {
                ("parts", "must name at least one part; or send changes instead")
            }
            None if !self.overwrite.is_empty() => {
                ("overwrite", "requires changes; parts always overwrite")
            }
            None => return Ok(()),
            Some(_) if !self.parts.is_empty() => {
                ("changes", "can't be combined with parts; send two requests")
            }
            Some(changes) if changes.is_empty() => ("changes", "must name at least one field"),
            Some(changes) => {
                parse_list("changes", changes, CHANGES_MAX, |at, it| {
                    let detail = "is not a field of this event; GET /events/{eventId}/dates/fields lists them";
                    let is_known = fields.may_have_had(&it.field);
                    is_known
                        .then_some(())
                        .ok_or_else(|| Problem::field(&format!("{at}.field"), detail))
                })?;
                return check_unique(changes.iter().map(|it| &it.field), |at| {
                    format!("changes[{at}].field")
                });
            }
        };
        Err(Problem::field(field, detail))
    }
}

/// Copies fields or parts of the event's settings to other dates of its run.
pub async fn apply(call: &Call, event: &Event, change: RunChange) -> Result<DateResults, Problem> {
    let app = &call.app;
    let source = Box::pin(Source::read(app, event.id, &change)).await?;
    change.check(&source.fields)?;

    let mut dates = dates_of(app, event, source.settings.now);
    let parse = |field: &str, id: &String| {
        let id = id.parse::<EventId>().ok().filter(|&id| dates.iter().any(|it| it.id == id));
        id.ok_or_else(|| Problem::field(field, "is not the id of a date in this run"))
    };
    let overwritten = parse_list("overwrite", &change.overwrite, DATES_PER_RUN_MAX, parse)?;
    if let Some(named) = &change.event_ids {
        let named = parse_list("eventIds", named, DATES_PER_RUN_MAX, parse)?;
        dates.retain(|it| named.contains(&it.id));
    }
    dates.retain(|it| it.id != event.id);

    let mut goal = ApplyToDates {
        event: event.id.0,
        run: source.settings.attributes.get(RUN)?.unwrap_or(event.id).0,
        organisation: event.spec.organisation.map(|id| id.0),
        change,
        overwritten: overwritten.iter().map(|id| id.0).collect(),
        dates: Vec::new(),
    };
    let mut results = Box::pin(compare_all(app, &goal, &source, &dates)).await?;

    if !goal.change.dry_run {
        let reached =
            dates.iter().zip(&results).filter(|(_, it)| it.result != DateOutcome::Skipped);
        goal.dates = reached.map(|(date, _)| date.id.0).collect();
        let mut applied = Box::pin(batch::perform(call, fingerprint(&goal.change), goal)).await?;

        // The outcome is too small for differences and warnings, so those come from the comparison.
        let reached =
            dates.iter().zip(&mut results).filter(|(_, it)| it.result != DateOutcome::Skipped);
        for (date, compared) in reached {
            let mut result = source.result(*date, applied.take(&date.id.to_string())?);
            if matches!(result.result, DateOutcome::Applied | DateOutcome::Differs) {
                result.warnings = std::mem::take(&mut compared.warnings);
            }
            if result.result == DateOutcome::Differs {
                result.differences = std::mem::take(&mut compared.differences);
            }
            *compared = result;
        }
    }
    Ok(DateResults::of(app.index.run_of(event.id), results))
}

/// Returns the result that each date would have if it accepted the change.
async fn compare_all(
    app: &App,
    goal: &ApplyToDates,
    source: &Source,
    dates: &[RunDate],
) -> Result<Vec<DateResult>, Problem> {
    let applying = &Applying { goal, source, written: &BTreeSet::new() };
    let compare =
        |date: RunDate| async move { (date, Box::pin(applying.compare(app, date)).await) };
    let compared: Vec<_> =
        stream::iter(dates.to_vec()).map(compare).buffered(EVENTS_PER_STEP).collect().await;

    let mut results = Vec::new();
    for (date, result) in compared {
        results.push(match result {
            Ok(result) => result,
            Err(problem) if !goal.change.dry_run && problem.status().is_server_error() => {
                return Err(problem);
            }
            Err(problem) => {
                let problem = Some(problem.document());
                source.result(
                    date,
                    EventResult { problem, ..EventResult::of(date.id, Effect::Failed) },
                )
            }
        });
    }
    Ok(results)
}

/// The date whose settings the others take.
struct Source {
    settings: Box<Settings>,
    fields: Fields,
    layout: Arc<Layout>,
}

impl Source {
    async fn read(app: &App, id: EventId, change: &RunChange) -> Result<Self, Problem> {
        let mut settings = Box::pin(Settings::read(app, id)).await?;
        settings.keeps_code_dates = change.keep_code_dates;

        let layout = app.layout_of(&settings.event).await?;
        Ok(Self { fields: Fields::of(&settings, &layout), settings, layout })
    }

    fn result(&self, date: RunDate, result: EventResult) -> DateResult {
        DateResult::of(date.date_ms, &self.settings.spec().time_zone, result)
    }

    fn is_skipped(&self, state: EventState, date_ms: u64) -> bool {
        state == EventState::Cancelled || self.settings.now.has_reached(date_ms)
    }

    /// Returns a hash of each value that `changes` names.
    fn changed_values(&self, change: &RunChange) -> Vec<u64> {
        let changes = change.changes.iter().flatten();
        changes.map(|it| fingerprint(&(&it.field, self.fields.get(&it.field)))).collect()
    }

    /// Returns a hash of all that the other dates take.
    fn fingerprint(&self, change: &RunChange) -> u64 {
        let copied = self.fields.0.iter().filter(|(_, (part, _))| change.parts.contains(part));
        let others = change.parts.iter().filter_map(|&part| self.settings.fingerprint_of(part));
        fingerprint(&(self.changed_values(change), Vec::from_iter(copied), Vec::from_iter(others)))
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct ApplyToDates {
    event: u128,
    run: u128,
    organisation: Option<u128>,
    change: RunChange,
    overwritten: Vec<u128>,
    dates: Vec<u128>,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Progress {
    passes: u32,
    /// The time at which the first pass began.
    begun_ms: u64,
    /// The fingerprint of the source in this pass.
    source: Option<u64>,
    /// Hashes of the values that a pass may have written. A date that has one of them has no value of its own.
    written: BTreeSet<u64>,
    results: Results,
}

impl ApplyToDates {
    async fn take_step(
        &self,
        progress: &mut Progress,
        run: &Run,
    ) -> Result<Next<Results>, Problem> {
        // If the source is gone, each remaining date fails with that problem.
        let source = Box::pin(Source::read(&run.app, EventId(self.event), &self.change)).await;
        let source = source.as_ref();

        if let Ok(source) = source {
            let current = Some(source.fingerprint(&self.change));
            if progress.source != current && progress.passes < PASSES_MAX {
                if progress.passes == 0 {
                    progress.begun_ms = time::now_ms();
                }
                progress.passes += 1;
                progress.written.extend(source.changed_values(&self.change));
                (progress.source, progress.results) = (current, Results::default());
                return Ok(progress.results.progress(self.dates.len()));
            }
        }

        let Progress { written, results, begun_ms, .. } = progress;
        let (written, begun_ms) = (&*written, *begun_ms);
        let change = move |next: usize| {
            let changing = async move {
                let result = self.change_date(source, written, next, run).await?;
                self.mark_date(next, begun_ms, run).await?;
                Ok::<_, Problem>(result)
            };
            changing.boxed()
        };
        let names = Vec::from_iter(self.dates.iter().map(|&id| EventId(id).to_string()));
        results.advance(&names, change).await
    }

    /// Records that the change has come to a date. A single date can't be divided from others.
    async fn mark_date(&self, position: usize, begun_ms: u64, run: &Run) -> Result<(), Problem> {
        if self.dates.len() < 2 {
            return Ok(());
        }

        let next = EventId(self.dates[(position + 1) % self.dates.len()]);
        let mark = values::RunChange { begun_ms, source: EventId(self.event), next };
        let (id, patch) =
            (EventId(self.dates[position]), Patch::default().set(LAST_RUN_CHANGE, mark));
        find::optional(run.app.set_attributes(id, patch, run.by, run.request.step_key()).await)?;
        Ok(())
    }

    async fn change_date(
        &self,
        source: Result<&Source, &Problem>,
        written: &BTreeSet<u64>,
        position: usize,
        run: &Run,
    ) -> Result<EventResult, Problem> {
        let id = EventId(self.dates[position]);
        let changing = async {
            let applying =
                Applying { goal: self, source: source.map_err(Problem::clone)?, written };

            // A date's settings are read, merged and written back.
            let change = Box::pin(applying.change(run, id));
            run.app.with_edit_lock(&id.to_string(), &run.request, change).await?
        };

        match changing.await {
            Ok(effect) => Ok(EventResult::of(id, effect)),
            Err(problem) => EventResult::refused(Some(id), problem),
        }
    }
}

impl Goal for ApplyToDates {
    const KIND: &'static str = "apply-to-dates";
    type State = Progress;
    type Outcome = Results;

    fn skipped(results: &Results) -> Option<String> {
        results.first_reason()
    }

    fn subject(&self) -> Subject {
        subject_of_run(EventId(self.run))
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn advance<'a>(
        &'a self,
        progress: &'a mut Progress,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Results>, Problem>> {
        self.take_step(progress, run).boxed()
    }
}

impl Batch for ApplyToDates {
    fn drop_succeeded(&mut self, results: &Results) -> bool {
        self.dates.retain(|&id| !results.has_succeeded(&EventId(id).to_string()));
        !self.dates.is_empty()
    }
}

struct Applying<'a> {
    goal: &'a ApplyToDates,
    source: &'a Source,
    written: &'a BTreeSet<u64>,
}

impl Applying<'_> {
    /// Decides on each field in which a date differs from the changed one.
    fn choose<'a>(&'a self, id: EventId, own: &'a Fields) -> Choice<'a> {
        let (change, fields) = (&self.goal.change, &self.source.fields);
        let mut choice: Choice<'_> = match &change.changes {
            Some(changes) => {
                let takes = |it: &ChangedField| {
                    let value = own.get(&it.field);
                    is_same(value, &it.from)
                        || self.goal.overwritten.contains(&id.0)
                        || self.written.contains(&fingerprint(&(&it.field, value)))
                };
                changes.iter().map(|it| (it.field.as_str(), takes(it))).collect()
            }
            None => {
                let all = own.0.iter().chain(&fields.0);
                let copied = all.filter(|(_, (part, _))| change.parts.contains(part));
                copied.map(|(name, _)| (name.as_str(), !change.dry_run)).collect()
            }
        };
        choice.retain(|name, _| !is_same(own.get(name), fields.get(name)));
        choice
    }

    async fn compare(&self, app: &App, date: RunDate) -> Result<DateResult, Problem> {
        let (change, source) = (&self.goal.change, self.source);
        if source.is_skipped(date.state, date.date_ms) {
            return Ok(source.result(date, EventResult::of(date.id, Effect::Skipped)));
        }

        let to = Box::pin(Settings::read(app, date.id)).await?;
        let warnings = source.settings.warnings(to.spec().date_ms, |kind, name| match kind {
            CodeKind::Promotion => {
                change.parts.contains(&Part::Promotions)
                    && to.terms.promotions.iter().all(|(it, _)| it.code != name)
            }
            CodeKind::Channel => change.parts.contains(&Part::Channels),
        });

        let own = Fields::of(&to, &source.layout);
        let kept = self.choose(date.id, &own).into_iter().filter(|(_, takes)| !takes);
        let differences: Vec<Difference> = kept
            .map(|(name, _)| Difference {
                field: name.to_owned(),
                value: own.get(name).clone(),
                new_value: source.fields.get(name).clone(),
            })
            .collect();

        let effect = if differences.is_empty() { Effect::Applied } else { Effect::Differs };
        Ok(DateResult {
            differences,
            warnings,
            ..source.result(date, EventResult::of(date.id, effect))
        })
    }

    async fn change(&self, run: &Run, id: EventId) -> Result<Effect, Problem> {
        let (change, Source { settings: from, layout, .. }) = (&self.goal.change, self.source);
        let to = Box::pin(Settings::read(&run.app, id)).await?;
        if self.source.is_skipped(to.event.state, to.spec().date_ms) {
            return Ok(Effect::Skipped);
        }

        let own = Fields::of(&to, layout);
        let choice = self.choose(id, &own);
        let copied = if change.changes.is_some() {
            let (merged, parts) = fields::merge(from, &to, layout, &choice)?;
            Box::pin(merged.copy_to(run, to, &parts)).await
        } else {
            Box::pin(from.copy_to(run, to, &BTreeSet::from_iter(change.parts.clone()))).await
        };
        reindex(&run.app, id).await;
        copied?;

        Ok(if choice.values().all(|takes| *takes) { Effect::Applied } else { Effect::Differs })
    }
}
