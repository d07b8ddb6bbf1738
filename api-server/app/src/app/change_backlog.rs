//! The changes of purchases that may have been abandoned. The feeds add to it, and `orders::pending_changes` works it off.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_client::purchases;
use rowlock_client::types::{BookingId, Change, ChangeKind, ShardId};
use tokio::time::Instant;

use crate::app::App;
use crate::app::feed_ages::{FeedAges, WorkKind};

/// Time for which a change is left to the request that began it.
const ABANDONED_AFTER: Duration = Duration::from_secs(15);
/// Each server waits up to this much longer, so that they don't all finish one change, and send its email, at once.
const SPREAD_MS: u64 = 15_000;

const CHANGES: WorkKind = WorkKind {
    begun_by: root_of_beginning,
    wait_max: ABANDONED_AFTER.saturating_add(Duration::from_millis(SPREAD_MS)),
};

#[derive(Debug, Default)]
pub(crate) struct ChangeBacklog(Mutex<Backlog>);

#[derive(Debug, Default)]
struct Backlog {
    /// Roots of purchases, each with the time of its next check.
    roots: BTreeMap<BookingId, Instant>,
    /// Shards whose changes this server may have missed.
    shards: BTreeSet<ShardId>,
}

impl ChangeBacklog {
    fn lock(&self) -> MutexGuard<'_, Backlog> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn observe(&self, change: &Change) {
        if let Some(root) = root_of_beginning(change) {
            self.schedule_check(root);
        }
    }

    pub(crate) fn schedule_check(&self, root: BookingId) {
        self.lock().roots.insert(root, next_check(Duration::ZERO));
    }

    /// Schedules the roots that a scan has found by the age of their changes. Keeps checks that are scheduled already.
    pub(crate) async fn schedule_found(
        &self,
        app: &App,
        shard: ShardId,
        mut roots: Vec<BookingId>,
    ) {
        roots.retain(|root| !self.lock().roots.contains_key(root));

        let ages = FeedAges::read(app, shard, CHANGES, &roots).await;
        for root in roots {
            self.lock().roots.entry(root).or_insert_with(|| next_check(ages.of(root)));
        }
    }

    pub(crate) fn schedule_scan(&self, shard: ShardId) {
        self.lock().shards.insert(shard);
    }

    pub(crate) fn take_shards(&self) -> BTreeSet<ShardId> {
        std::mem::take(&mut self.lock().shards)
    }

    /// Removes and returns the roots whose check is due.
    pub(crate) fn take_due(&self, now: Instant) -> Vec<BookingId> {
        let mut backlog = self.lock();
        backlog.roots.extract_if(.., |_, due| *due <= now).map(|(root, _)| root).collect()
    }
}

fn root_of_beginning(change: &Change) -> Option<BookingId> {
    let ChangeKind::IntentAttached { booking, .. } = change.kind else { return None };
    (change.command == purchases::BEGIN_COMMAND).then_some(booking)
}

fn next_check(age: Duration) -> Instant {
    let wait = ABANDONED_AFTER + Duration::from_millis(rand::random_range(0..SPREAD_MS));
    Instant::now() + wait.saturating_sub(age)
}
