//! The answer to an import of events.

use std::collections::BTreeMap;

use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::time;
use rowlock_client::types::{EventId, EventSpec};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::job::Job;
use crate::events::batch::{Effect, EventResult};
use crate::events::clashes::{self, Clash, HallTime};
use crate::events::details::named_prices;
use crate::layout::Layout;

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct EventImportResult {
    /// Number of events that were created, or with `dryRun` would be.
    created: usize,
    failed: usize,
    /// One result per event, in the order of the request.
    results: Vec<ImportedEvent>,
    /// True if nothing was changed, because of `dryRun`; otherwise missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    dry_run: Option<bool>,
    /// For a table: number of events that an earlier import has created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) existing: Option<usize>,
    /// For a table: number of lines that name another hall than `hall`. They have no result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) left_out: Option<usize>,
    /// For a table: all its headers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) headers: Option<Vec<String>>,
    /// For a table: the meaning of each column that was used, as `date=Datum`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) columns: Option<Vec<String>>,
    /// For a table: notes on what was not used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) notes: Option<Vec<String>>,
}

impl EventImportResult {
    /// True if an event was not created, or not published.
    pub fn has_problems(&self) -> bool {
        self.results.iter().any(|it| it.problem.is_some())
    }

    pub(super) async fn of(
        mut results: Vec<ImportedEvent>,
        Job { call, is_dry_run }: Job<'_>,
    ) -> Self {
        let events = results
            .iter_mut()
            .map(|it| (it.id.as_ref().and_then(|id| id.parse().ok()), it.planned.take()))
            .collect();
        let found = Box::pin(clashes::of_batch(&call.app, events)).await;
        results.iter_mut().zip(found).for_each(|(result, clashes)| result.clashes = clashes);
        let failed = results.iter().filter(|it| it.id.is_none() && it.problem.is_some()).count();
        let existing = results.iter().filter(|it| it.existing.is_some()).count();
        Self {
            created: results.len() - failed - existing,
            failed,
            results,
            dry_run: is_dry_run.then_some(true),
            existing: (existing > 0).then_some(existing),
            left_out: None,
            headers: None,
            columns: None,
            notes: None,
        }
    }
}

#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ImportedEvent {
    /// Missing if the event was not created.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    /// Why the event was not created or not published, as a problem document.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<Value>,
    /// The event's line in a table, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u64>,
    /// True if an earlier import has created the event, which keeps the prices that it has; otherwise missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    existing: Option<bool>,
    /// With `dryRun`: the event's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// With `dryRun`: when it begins, in the time zone of the venue.
    #[serde(skip_serializing_if = "Option::is_none")]
    local_date: Option<String>,
    /// With `dryRun`: the price of each category.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, f64>>)]
    prices: Option<BTreeMap<String, Amount>>,
    /// Other events in the hall at this time. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    clashes: Vec<Clash>,
    #[serde(skip)]
    planned: Option<HallTime>,
}

impl ImportedEvent {
    pub(super) fn of(EventResult { event_id, effect, problem }: EventResult) -> Self {
        let existing = (effect == Effect::Exists).then_some(true);
        Self { id: event_id, problem, existing, ..Self::default() }
    }

    pub(super) fn refused(problem: &Problem) -> Self {
        Self { problem: Some(problem.document()), ..Self::default() }
    }

    pub(super) fn preview(spec: &EventSpec, layout: &Layout) -> Self {
        Self {
            name: Some(spec.name.clone()),
            local_date: Some(time::local_rfc3339(spec.date_ms, &spec.time_zone)),
            prices: Some(named_prices(spec, layout)),
            planned: Some(HallTime::planned(spec)),
            ..Self::default()
        }
    }

    /// Marks the preview of an event that an earlier import has created.
    pub(super) fn existing_as(self, id: EventId) -> Self {
        Self { id: Some(id.to_string()), existing: Some(true), ..self }
    }

    pub(super) fn set_line(&mut self, line: u64) {
        self.line = Some(line);
        if let (None, Some(Value::Object(problem))) = (&self.id, &mut self.problem) {
            problem.insert("line".to_owned(), line.into());
        }
    }
}
