//! The changes of purchases that may have been abandoned. The feeds add to it, and `orders::pending_changes` works it off.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_client::purchases;
use rowlock_client::types::{BookingId, Change, ChangeKind, ShardId};
use tokio::time::Instant;

/// Time for which a change is left to the request that began it.
const ABANDONED_AFTER: Duration = Duration::from_secs(15);
/// Each server waits up to this much longer, so that they don't all finish one change, and send its email, at once.
const SPREAD_MS: u64 = 15_000;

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
        if let ChangeKind::IntentAttached { booking, .. } = change.kind
            && change.command == purchases::BEGIN_COMMAND
        {
            self.schedule_check(booking);
        }
    }

    pub(crate) fn schedule_check(&self, root: BookingId) {
        self.lock().roots.insert(root, next_check());
    }

    /// Like `schedule_check`, but keeps a check that is scheduled already.
    pub(crate) fn schedule_first_check(&self, root: BookingId) {
        self.lock().roots.entry(root).or_insert_with(next_check);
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

fn next_check() -> Instant {
    let spread_ms = rand::random_range(0..SPREAD_MS);
    Instant::now() + ABANDONED_AFTER + Duration::from_millis(spread_ms)
}
