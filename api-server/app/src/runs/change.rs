//! Applies a change of one date to the other dates of its run: single fields, or whole parts.
//!
//! A date takes a field only if it has the value that the changed date had before. So it keeps a value of its own, even
//! one that it got after a dry run, and a repeat finds nothing left to do.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_search::RunDate;
use futures_util::{StreamExt as _, stream};
use rowlock_client::types::{Event, EventId, EventState};
use serde::Deserialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::fields::{self, Choice, Fields, is_same};
use super::settings::{Part, Settings};
use super::{
    CONCURRENT_DATES_MAX, DATES_PER_RUN_MAX, DateOutcome, DateResult, DateResults, Difference,
    dates_of, reindex,
};
use crate::app::{App, Call};
use crate::events::code_dates::CodeKind;
use crate::fields::{check_unique, parse_list};
use crate::layout::Layout;

const CHANGES_MAX: usize = 1_000;

/// Exactly one of `changes` and `parts` is required.
#[derive(Debug, Deserialize, ToSchema)]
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

#[derive(Debug, Deserialize, ToSchema)]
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
    let mut from = Box::pin(Settings::read(app, event.id)).await?;
    from.keeps_code_dates = change.keep_code_dates;
    let layout = &*app.layout_of(event).await?;
    let fields = Fields::of(&from, layout);
    change.check(&fields)?;
    let mut dates = dates_of(app, event, from.now);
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
    let applying = &Applying { call, change, from, fields, layout, overwritten };
    let apply_one = |date: RunDate| async move {
        let changing = Box::pin(applying.date(date));
        let changed = if applying.change.dry_run {
            changing.await
        } else {
            // A date's settings are read, merged and written back.
            app.with_edit_lock(&date.id.to_string(), &call.request, changing).await.flatten()
        };
        changed.unwrap_or_else(|problem| applying.result(date, Err(problem)))
    };
    let results = stream::iter(dates).map(apply_one).buffered(CONCURRENT_DATES_MAX).collect().await;
    Ok(DateResults::of(app.index.run_of(event.id), results))
}

struct Applying<'a> {
    call: &'a Call,
    change: RunChange,
    from: Box<Settings>,
    fields: Fields,
    layout: &'a Layout,
    overwritten: Vec<EventId>,
}

impl Applying<'_> {
    fn result(&self, date: RunDate, outcome: Result<DateOutcome, Problem>) -> DateResult {
        DateResult::of(date.date_ms, &self.from.spec().time_zone, Some(date.id), outcome)
    }

    /// Decides on each field in which a date differs from the changed one.
    fn choose<'a>(&'a self, id: EventId, own: &'a Fields) -> Choice<'a> {
        let mut choice: Choice<'_> = match &self.change.changes {
            Some(changes) => {
                let takes = |it: &ChangedField| {
                    is_same(own.get(&it.field), &it.from) || self.overwritten.contains(&id)
                };
                changes.iter().map(|it| (it.field.as_str(), takes(it))).collect()
            }
            None => {
                let all = own.0.iter().chain(&self.fields.0);
                let copied = all.filter(|(_, (part, _))| self.change.parts.contains(part));
                copied.map(|(name, _)| (name.as_str(), !self.change.dry_run)).collect()
            }
        };
        choice.retain(|name, _| !is_same(own.get(name), self.fields.get(name)));
        choice
    }

    async fn date(&self, date: RunDate) -> Result<DateResult, Problem> {
        let Self { call, change, from, fields, layout, .. } = self;
        if date.state == EventState::Cancelled || from.now.has_reached(date.date_ms) {
            return Ok(self.result(date, Ok(DateOutcome::Skipped)));
        }
        let to = Box::pin(Settings::read(&call.app, date.id)).await?;
        let own = Fields::of(&to, layout);
        let choice = self.choose(date.id, &own);
        let warnings = from.warnings(to.spec().date_ms, |kind, name| match kind {
            CodeKind::Promotion => {
                change.parts.contains(&Part::Promotions)
                    && to.terms.promotions.iter().all(|(it, _)| it.code != name)
            }
            CodeKind::Channel => change.parts.contains(&Part::Channels),
        });
        if !change.dry_run {
            let copied = if change.changes.is_some() {
                let (merged, parts) = fields::merge(from, &to, layout, &choice)?;
                Box::pin(merged.copy_to(call, to, &parts)).await
            } else {
                Box::pin(from.copy_to(call, to, &BTreeSet::from_iter(change.parts.clone()))).await
            };
            reindex(&call.app, date.id).await;
            copied?;
        }
        let kept = choice.into_iter().filter(|(_, takes)| !takes);
        let differences: Vec<Difference> = kept
            .map(|(name, _)| Difference {
                field: name.to_owned(),
                value: own.get(name).clone(),
                new_value: fields.get(name).clone(),
            })
            .collect();
        let outcome =
            if differences.is_empty() { DateOutcome::Applied } else { DateOutcome::Differs };
        Ok(DateResult { differences, warnings, ..self.result(date, Ok(outcome)) })
    }
}
