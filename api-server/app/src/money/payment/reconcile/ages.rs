//! Reads from the feed when the attempts began that a scan has found.
//!
//! A booking does not store that time. Without it, each new holder of a lease would wait for [`STALE_AFTER`] again, and
//! no abandoned payment would end while servers keep restarting.
//!
//! The feed is read backwards, in growing parts, until it has shown all the attempts, or reaches back far enough. An
//! attempt that it has not shown is at least as old as the oldest change that was read. The code handles these cases:
//! - The shard is very busy, the feed is compacted, or a read fails: the attempts count as younger than they are.
//! - The cluster's clock has jumped ahead: an attempt may be ended while its server works on it, which the fence makes safe.

use std::collections::BTreeMap;
use std::time::Duration;

use rowlock_client::types::{BookingId, ChangeKind, ShardId};

use super::STALE_AFTER;
use crate::app::App;

/// Numbers of changes that are read, one part after the other.
const PARTS: [u64; 4] = [256, 1_024, 4_096, 16_384];
const READ_TIME_MAX: Duration = Duration::from_secs(2);

/// A booking, and the number of one of its payment attempts.
pub(super) type Attempt = (BookingId, u32);

/// The end of a shard's feed. Times are those of the cluster's clock.
#[derive(Debug, Default)]
pub(super) struct RecentStarts {
    now_ms: u64,
    /// Time of the oldest change that was read.
    since_ms: u64,
    starts_ms: BTreeMap<Attempt, u64>,
}

impl RecentStarts {
    /// Reads as much of the feed as is needed for `attempts`, which must have begun before this call.
    pub(super) async fn read(app: &App, shard: ShardId, attempts: &[Attempt]) -> Self {
        let mut recent = Self::default();
        let reading = tokio::time::timeout(READ_TIME_MAX, recent.read_parts(app, shard, attempts));
        if !matches!(reading.await, Ok(Some(()))) {
            tracing::debug!(shard = shard.0, "reading the ages of open payments failed");
        }
        recent
    }

    /// Returns the age that the attempt has at least.
    pub(super) fn age_of(&self, attempt: Attempt) -> Duration {
        self.time_since(self.starts_ms.get(&attempt).copied().unwrap_or(self.since_ms))
    }

    fn time_since(&self, time_ms: u64) -> Duration {
        Duration::from_millis(self.now_ms.saturating_sub(time_ms))
    }

    async fn read_parts(&mut self, app: &App, shard: ShardId, attempts: &[Attempt]) -> Option<()> {
        let newest = app.inventory.consumers(shard).await.ok()?.at;
        (self.now_ms, self.since_ms) = (newest.log_time_ms, newest.log_time_ms);

        let mut last = newest.revision;
        for size in PARTS {
            let has_all = attempts.iter().all(|attempt| self.starts_ms.contains_key(attempt));
            if has_all || last == 0 || self.time_since(self.since_ms) >= STALE_AFTER {
                break;
            }

            let after = last.saturating_sub(size);
            self.since_ms = self.read_part(app, shard, after, last).await?;
            last = after;
        }
        Some(())
    }

    /// Notes the attempts that began with the revisions above `after`, up to `last`. Returns the time of the first change.
    async fn read_part(&mut self, app: &App, shard: ShardId, after: u64, last: u64) -> Option<u64> {
        let mut feed = app.inventory.watch(shard, after);
        let mut first_ms = None;

        while feed.after() < last {
            for change in feed.next_shared().await.ok()?.changes() {
                first_ms.get_or_insert(change.time_ms);
                if let ChangeKind::PaymentStarted { booking, attempt, .. } = change.kind {
                    self.starts_ms.insert((booking, attempt), change.time_ms);
                }
            }
        }
        first_ms
    }
}
