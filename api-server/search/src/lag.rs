//! Measures how far search results lag behind the shards.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::time;

#[derive(Debug, Default)]
struct Inner {
    /// Time of the oldest change that searches don't show yet.
    oldest_ms: Option<u64>,
    /// Time of the oldest change that is being committed.
    committing_ms: Option<u64>,
    /// Time of each shard's last heartbeat, by this machine's clock.
    heartbeat_ms: Vec<u64>,
    /// Delays of the changes that became visible since the last scrape.
    delays: Vec<Duration>,
}

/// Largest number of delay samples that are kept between two metrics scrapes.
const SAMPLES_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct Lag(Mutex<Inner>);

/// Current lag of searches.
#[derive(Debug, Default)]
pub struct LagSnapshot {
    /// Age of the oldest change that searches don't show yet; zero if they show all.
    pub behind: Duration,
    /// Time since the last heartbeat of the shard that has been quiet longest.
    pub since_heartbeat: Duration,
    /// Delays from changes until searches showed them.
    pub delays: Vec<Duration>,
    pub documents: u64,
}

impl Lag {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn record_heartbeat(&self, shard: u32) {
        let Ok(shard) = usize::try_from(shard) else { return };
        let mut inner = self.inner();
        if inner.heartbeat_ms.len() <= shard {
            inner.heartbeat_ms.resize(shard + 1, time::now_ms());
        }
        if let Some(heard) = inner.heartbeat_ms.get_mut(shard) {
            *heard = time::now_ms();
        }
    }

    /// Records that a change made at `ms` is not visible to searches yet.
    pub(crate) fn record_pending(&self, ms: u64) {
        let mut inner = self.inner();
        inner.oldest_ms = Some(inner.oldest_ms.map_or(ms, |oldest| oldest.min(ms)));
    }

    /// Records that the pending changes are being committed.
    pub(crate) fn begin_commit(&self) {
        let mut inner = self.inner();
        inner.committing_ms = inner.oldest_ms.take();
    }

    /// Records that a commit is visible to searches. `changed_ms` has the times at which its changes were made.
    pub(crate) fn end_commit(&self, changed_ms: &[u64]) {
        let now_ms = time::now_ms();
        let mut inner = self.inner();
        inner.committing_ms = None;
        let room = SAMPLES_MAX.saturating_sub(inner.delays.len());
        let delays =
            changed_ms.iter().map(|made| Duration::from_millis(now_ms.saturating_sub(*made)));
        inner.delays.extend(delays.take(room));
    }

    /// Returns the staleness of searches: the age of the oldest change that they don't show, or that an unresponsive
    /// shard may not have reported.
    pub(crate) fn age(&self) -> Duration {
        let inner = self.inner();
        let since = inner.oldest_ms.into_iter().chain(inner.committing_ms);
        let since = since.chain(inner.heartbeat_ms.iter().copied()).min();
        Duration::from_millis(since.map_or(0, |ms| time::now_ms().saturating_sub(ms)))
    }

    pub(crate) fn snapshot(&self, documents: u64) -> LagSnapshot {
        let now_ms = time::now_ms();
        let mut inner = self.inner();
        let oldest = inner.oldest_ms.into_iter().chain(inner.committing_ms).min();
        let heartbeat = inner.heartbeat_ms.iter().min().copied();
        let age =
            |ms: Option<u64>| Duration::from_millis(ms.map_or(0, |ms| now_ms.saturating_sub(ms)));
        LagSnapshot {
            behind: age(oldest),
            since_heartbeat: age(heartbeat),
            delays: std::mem::take(&mut inner.delays),
            documents,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_counts_as_lag_until_its_commit_ends() {
        let lag = Lag::default();
        let changed_ms = time::now_ms() - 5_000;
        lag.record_pending(changed_ms + 1_000);
        lag.record_pending(changed_ms);
        assert!(lag.snapshot(0).behind.as_millis() >= 5_000);
        assert!(lag.age().as_millis() >= 5_000);
        lag.begin_commit();
        assert!(lag.snapshot(0).behind.as_millis() >= 5_000);
        lag.end_commit(&[changed_ms]);
        let now = lag.snapshot(7);
        assert_eq!((now.behind, now.documents), (Duration::ZERO, 7));
        assert!(matches!(now.delays[..], [delay] if delay.as_millis() >= 5_000));
        assert!(lag.snapshot(0).delays.is_empty());
    }
}
