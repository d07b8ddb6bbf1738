//! Keeps a take-over from sealing a cluster that is being backed up.
//!
//! Invariant: a backup that has begun is never cancelled, so one that hangs fails by its own time limit.

use std::sync::Arc;

use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::Instant;

/// The backups' right to use the cluster.
#[derive(Debug, Default)]
pub struct Turn {
    /// The time for which a take-over is scheduled.
    pub ends_at: Option<Instant>,
    lock: Arc<Mutex<()>>,
    /// Held from the start, so that even the shortest run has one round.
    first: Option<OwnedMutexGuard<()>>,
}

impl Turn {
    /// A take-over must wait for `lock`, and not begin before `ends_at`.
    pub async fn reserve(lock: Arc<Mutex<()>>, ends_at: Option<Instant>) -> Self {
        Self { ends_at, first: Some(Arc::clone(&lock).lock_owned().await), lock }
    }

    /// Delays the take-over until the guard is dropped. Returns `None` if it may have begun.
    pub fn take(&mut self) -> Option<OwnedMutexGuard<()>> {
        self.first.take().or_else(|| {
            let guard = Arc::clone(&self.lock).try_lock_owned().ok()?;
            self.ends_at.is_none_or(|end| Instant::now() < end).then_some(guard)
        })
    }
}
