//! The events of each organisation, archived ones included, and the hours in which their money moved.
//!
//! Reports fill it, and the feed removes what has changed. It has about 150 bytes for each event of the cluster once a
//! report was requested, and a bounded number of summaries. A report must miss no money, so the code handles these
//! failures:
//! - The feed lags behind a sale: a report first waits for the shard's current revision.
//! - The feed has a gap, or does not catch up: the summaries are dropped, and the shard's events are listed again.
//! - An event changes while it is read: the summary is not stored, since it is older than the change.
//! - A restore loses an event, and gives its number to another: a summary is used only for its own id.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_client::types::{Change, ChangeKind, Event, EventId, OrganisationId, ShardId};
use tokio::sync::watch;

/// Limit of summaries of one shard.
const SUMMARIES_MAX: usize = 10_000;
const FEED_WAIT_MAX: Duration = Duration::from_secs(1);

/// The part of an event that a report needs.
#[derive(Clone, Debug)]
pub struct EventSummary {
    pub id: EventId,
    pub name: String,
    pub date_ms: u64,
    pub time_zone: String,
    pub currency: String,
    pub created_ms: u64,
    pub run: Option<String>,
    /// The start of each hour in which money or tickets moved, in order; `None` until a report has read the bookings.
    pub active_hours_ms: Option<Arc<[u64]>>,
    /// The shard's revision before any of this was read.
    pub revision: u64,
}

/// The slot of an event and its number there, which the ids of its bookings contain.
type EventNo = (u16, u32);

#[derive(Debug, Default)]
pub struct ShardIndex {
    /// The revision up to which the feed was seen.
    followed: watch::Sender<u64>,
    /// Changes up to this revision may have been missed.
    gap_end: u64,
    /// True once a report has asked for this shard's events.
    is_used: bool,
    /// The revision from which on all events are in `numbers` or `unread`, unless a gap ends later.
    listed: Option<u64>,
    pub numbers: BTreeMap<EventId, EventNo>,
    unread: BTreeSet<EventId>,
    by_owner: BTreeMap<Option<OrganisationId>, BTreeSet<EventId>>,
    /// Each has the revision of its last change.
    summaries: BTreeMap<EventNo, (u64, Option<EventSummary>)>,
}

impl ShardIndex {
    /// Notes that the feed starts, or starts again, after `revision`.
    pub fn follow_from(&mut self, revision: u64) {
        self.note_gap(revision);
        self.followed.send_replace(revision);
    }

    fn note_gap(&mut self, end: u64) {
        self.gap_end = self.gap_end.max(end);
        self.summaries.clear();
    }

    pub(crate) fn observe(&mut self, changes: &[Change]) {
        for change in if self.is_used { changes } else { &[] } {
            let number = match change.kind {
                ChangeKind::EventChanged { event, .. } => {
                    self.add_id(event);
                    self.numbers.get(&event).copied()
                }
                ChangeKind::SeatsSold { booking, .. }
                | ChangeKind::PlacesChanged { booking, .. }
                | ChangeKind::PlacesRefunded { booking, .. }
                | ChangeKind::RefundOwed { booking, .. }
                | ChangeKind::Money { booking, .. } => {
                    Some((booking.slot().number(), booking.locator().event_no()))
                }
                _ => None,
            };
            if let Some(entry) = number.and_then(|it| self.summaries.get_mut(&it)) {
                *entry = (entry.0.max(change.revision), None);
            }
        }
        if let Some(last) = changes.last() {
            self.followed.send_replace(last.revision);
        }
    }

    pub fn is_listed(&self) -> bool {
        self.listed.is_some_and(|revision| revision >= self.gap_end)
    }

    pub fn mark_listed(&mut self, revision: u64) {
        self.listed = self.listed.max(Some(revision));
    }

    pub(crate) fn add_id(&mut self, id: EventId) {
        if !self.numbers.contains_key(&id) {
            self.unread.insert(id);
        }
    }

    /// An event never changes its owner.
    pub(crate) fn add(&mut self, event: &Event) {
        self.unread.remove(&event.id);
        self.numbers.insert(event.id, (event.id.slot().number(), event.event_no));
        self.by_owner.entry(event.spec.organisation).or_default().insert(event.id);
    }

    /// Returns the events whose owners are not known yet.
    pub(crate) fn unread(&self) -> BTreeSet<EventId> {
        self.unread.clone()
    }

    pub(crate) fn events_of(&self, owner: Option<OrganisationId>) -> BTreeSet<EventId> {
        self.by_owner.get(&owner).cloned().unwrap_or_default()
    }

    /// Returns an event's summary. If there is none, it watches the event from now on, so that one can be stored.
    pub fn summary(&mut self, id: EventId) -> Option<EventSummary> {
        if self.summaries.len() > SUMMARIES_MAX {
            self.summaries.pop_last();
        }
        let since = self.gap_end.max(*self.followed.borrow());
        let entry = self.summaries.entry(*self.numbers.get(&id)?).or_insert((since, None));
        entry.1.clone().filter(|it| it.id == id)
    }

    pub fn store(&mut self, summary: EventSummary) {
        let entry = self.numbers.get(&summary.id).and_then(|it| self.summaries.get_mut(it));
        if let Some(entry) = entry.filter(|it| it.0 <= summary.revision) {
            entry.1 = Some(summary);
        }
    }
}

#[derive(Debug, Default)]
pub struct ReportIndex(Mutex<BTreeMap<u32, ShardIndex>>);

impl ReportIndex {
    pub fn with<T>(&self, shard: ShardId, work: impl FnOnce(&mut ShardIndex) -> T) -> T {
        work(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(shard.0).or_default())
    }

    /// Afterwards, the index has nothing that is out of date at `revision`.
    pub async fn catch_up(&self, shard: ShardId, revision: u64) {
        let mut followed = self.with(shard, |it| {
            it.is_used = true;
            it.followed.subscribe()
        });
        let is_late = tokio::time::timeout(FEED_WAIT_MAX, followed.wait_for(|&it| it >= revision))
            .await
            .is_err();
        if is_late {
            self.with(shard, |it| it.note_gap(revision));
        }
    }
}
