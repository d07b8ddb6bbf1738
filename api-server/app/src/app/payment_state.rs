//! This server's in-memory payment state: the payments that it is running, and the progress after a restore.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use rowlock_client::types::{BookingId, ChangeKind, ShardId};
use rowlock_proto::backup::RESTORE_CONSUMER;
use tokio::sync::Notify;

/// The bookings whose payment this server is working on, each with its number of running tasks.
#[derive(Clone, Debug, Default)]
pub struct RunningPayments(Arc<Mutex<BTreeMap<BookingId, u32>>>);

impl RunningPayments {
    pub fn enter(&self, booking: BookingId) -> RunningGuard {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(booking).or_default() += 1;
        RunningGuard { running: self.clone(), booking }
    }
    pub fn contains(&self, booking: BookingId) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains_key(&booking)
    }
}

#[derive(Debug)]
pub struct RunningGuard {
    running: RunningPayments,
    booking: BookingId,
}

impl Drop for RunningGuard {
    fn drop(&mut self) {
        let mut running = self.running.0.lock().unwrap_or_else(PoisonError::into_inner);
        match running.get_mut(&self.booking) {
            Some(count) if *count > 1 => *count -= 1,
            Some(_) | None => {
                running.remove(&self.booking);
            }
        }
    }
}

/// Start of the period whose payments are not reconciled yet after a restore, as this server last read it.
#[derive(Debug, Default)]
pub(crate) struct PendingRestore {
    is_known: AtomicBool,
    /// Set once the moves of all shards are checked.
    pub(crate) are_moves_checked: AtomicBool,
    since_ms: Mutex<Option<u64>>,
    /// Notified when a restore's or a search's marker is registered or removed.
    pub(crate) markers_changed: Notify,
}

impl PendingRestore {
    /// Every search begins in the first shard, and every comparison ends there.
    pub(crate) fn observe(&self, shard: ShardId, change: &ChangeKind) {
        if let ChangeKind::Consumer { name, .. } = change
            && shard == ShardId(0)
            && name.starts_with(RESTORE_CONSUMER)
        {
            self.markers_changed.notify_one();
        }
    }

    pub(crate) fn set(&self, since_ms: Option<u64>) {
        *self.since_ms.lock().unwrap_or_else(PoisonError::into_inner) = since_ms;
        self.is_known.store(true, Ordering::Release);
    }

    pub(crate) fn is_known(&self) -> bool {
        self.is_known.load(Ordering::Acquire)
    }

    pub(crate) fn since_ms(&self) -> Option<u64> {
        *self.since_ms.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
