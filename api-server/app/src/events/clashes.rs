//! Events that overlap in one hall, so that a seat can have two owners.
//!
//! Timed entry does this on purpose, so it is only a warning. It is computed from the events as they are, and therefore
//! also covers those that `rowctl` or a gRPC client has made or moved. It never fails a request: an event that can't be
//! read in time is left out.

use std::time::Duration;

use api_base::time;
use futures_util::future::join_all;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::types::{Event, EventId, EventSpec, EventState, OrganisationId, VenueId};
use rowlock_facts::assumed_length;
use serde::Serialize;
use utoipa::ToSchema;

use crate::app::App;
use crate::app::attributes::OPTIONAL_TIME_MAX;

/// An event that began earlier than this is taken for an exhibition or a festival around the others.
const EARLIER_MS_MAX: u64 = DAY_MS;
/// Limit of the events that are read, and of those that are named. The nearest come first.
const EVENTS_MAX: usize = 8;
const BATCH_TIME_MAX: Duration = Duration::from_secs(5);

/// Another event in the same hall at the same time. An event without an end is taken to last an hour.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Clash {
    /// Missing for another event of a dry run.
    #[serde(skip_serializing_if = "Option::is_none")]
    event_id: Option<String>,
    name: String,
    date: String,
}

/// The period for which an event takes its hall.
#[derive(Debug)]
pub(crate) struct HallTime {
    event: Option<EventId>,
    name: String,
    venue: VenueId,
    organisation: Option<OrganisationId>,
    is_draft: bool,
    begins_ms: u64,
    ends_ms: u64,
}

impl HallTime {
    pub(crate) fn planned(spec: &EventSpec) -> Self {
        Self {
            event: None,
            name: spec.name.clone(),
            venue: spec.venue,
            organisation: spec.organisation,
            is_draft: true,
            begins_ms: spec.date_ms,
            ends_ms: spec.date_ms.saturating_add(assumed_length::SHORTEST_MS),
        }
    }

    /// `None` if the event is cancelled.
    pub(crate) fn of(event: &Event) -> Option<Self> {
        let mut this = Self::planned(&event.spec);
        (this.event, this.is_draft) = (Some(event.id), event.state == EventState::Draft);
        if event.life.lasts_ms > 0 {
            this.ends_ms = this.begins_ms.saturating_add(event.life.lasts_ms);
        }
        (event.state != EventState::Cancelled).then_some(this)
    }

    pub(crate) async fn read(app: &App, id: EventId) -> Option<Self> {
        let found =
            tokio::time::timeout(OPTIONAL_TIME_MAX, Box::pin(app.inventory.event(id))).await;
        Self::of(&found.ok()?.ok()?.value)
    }

    /// Returns the clashes with indexed events, and with the others of a `batch` that the index may lack.
    pub(crate) async fn clashes(&self, app: &App, batch: &[&Self]) -> Vec<Clash> {
        if app.index.now().has_reached(self.ends_ms) {
            return Vec::new();
        }
        let period_ms = self.begins_ms.saturating_sub(EARLIER_MS_MAX)..self.ends_ms;
        let mut near =
            Vec::from_iter(app.index.events_at_venue(self.venue, period_ms).unwrap_or_default());
        near.retain(|&(id, _)| batch.iter().chain([&self]).all(|it| it.event != Some(id)));
        near.sort_by_key(|(_, begins_ms)| begins_ms.abs_diff(self.begins_ms));
        near.truncate(EVENTS_MAX);
        let indexed = join_all(near.into_iter().map(|(id, _)| Self::read(app, id))).await;
        let others = indexed.iter().flatten().chain(batch.iter().copied());
        let mut clashing = Vec::from_iter(others.filter(|it| self.clashes_with(it)));
        clashing.sort_by_key(|it| it.begins_ms.abs_diff(self.begins_ms));
        let view = |it: &Self| Clash {
            event_id: it.event.map(|id| id.to_string()),
            name: it.name.clone(),
            date: time::rfc3339(it.begins_ms),
        };
        clashing.into_iter().take(EVENTS_MAX).map(view).collect()
    }

    fn clashes_with(&self, other: &Self) -> bool {
        // Several organisations can use a hall without an owner, and their drafts are private.
        let is_visible = !other.is_draft || other.organisation == self.organisation;
        let overlaps = other.begins_ms < self.ends_ms && self.begins_ms < other.ends_ms;
        is_visible && overlaps && other.venue == self.venue && !std::ptr::eq(self, other)
    }
}

/// Returns the clashes of each event that one request creates. An event without an id has its planned time.
pub(crate) async fn of_batch(
    app: &App,
    events: Vec<(Option<EventId>, Option<HallTime>)>,
) -> Vec<Vec<Clash>> {
    let read = |(id, planned)| async move {
        match id {
            Some(id) => HallTime::read(app, id).await,
            None => planned,
        }
    };
    let times = join_all(events.into_iter().map(read)).await;
    let batch = Vec::from_iter(times.iter().flatten());
    let mut all = vec![Vec::new(); times.len()];
    let compare = async {
        for (time, clashes) in times.iter().zip(&mut all) {
            if let Some(time) = time {
                *clashes = time.clashes(app, &batch).await;
            }
        }
    };
    // A shard that is down must not delay the answer once for each event.
    tokio::time::timeout(BATCH_TIME_MAX, compare).await.unwrap_or_default();
    all
}
