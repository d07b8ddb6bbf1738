//! Finds in the feed when unfinished work on a booking began, such as a payment or a change of its buyer.
//!
//! A background job leaves such work to its request for a while, but a booking does not store the time of the beginning.
//! If each new holder of the job's lease started that wait again, nothing would be finished while servers keep restarting.
//!
//! The feed is read backwards, in growing parts, until it has shown all the bookings, or reaches back far enough. Work
//! that it has not shown is at least as old as the oldest change that was read. The code handles these cases:
//! - The shard is very busy, the feed is compacted or restored, or a read fails: work counts as younger than it is.
//! - The cluster's clock has jumped ahead: the job may race the request, which must be safe in any case.

use std::collections::BTreeMap;
use std::time::Duration;

use rowlock_client::WatchError;
use rowlock_client::types::{BookingId, Change, ShardId};

use crate::app::App;

/// Numbers of changes that are read, one part after the other.
const PARTS: [u64; 4] = [256, 1_024, 4_096, 16_384];
const READ_TIME_MAX: Duration = Duration::from_secs(2);

/// A kind of work that a job finishes if its request does not.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WorkKind {
    /// Returns the booking on which a change begins such work.
    pub(crate) begun_by: fn(&Change) -> Option<BookingId>,
    /// The job treats all work of at least this age alike.
    pub(crate) wait_max: Duration,
}

/// The beginnings at the end of a shard's feed. Times are those of the cluster's clock.
#[derive(Debug)]
pub(crate) struct FeedAges {
    kind: WorkKind,
    now_ms: u64,
    /// Time of the oldest change that was read.
    since_ms: u64,
    latest_beginnings_ms: BTreeMap<BookingId, u64>,
}

impl FeedAges {
    /// Reads as much of the feed as is needed for `bookings`, whose work must have begun before this call.
    pub(crate) async fn read(
        app: &App,
        shard: ShardId,
        kind: WorkKind,
        bookings: &[BookingId],
    ) -> Self {
        let mut ages = Self { kind, now_ms: 0, since_ms: 0, latest_beginnings_ms: BTreeMap::new() };
        if bookings.is_empty() {
            return ages;
        }

        let reading = Box::pin(ages.read_parts(app, shard, bookings));
        if !matches!(tokio::time::timeout(READ_TIME_MAX, reading).await, Ok(Some(()))) {
            tracing::debug!(shard = shard.0, "reading the ages of unfinished work ended early");
        }
        ages
    }

    /// Returns a lower bound of the age of the booking's work.
    pub(crate) fn of(&self, booking: BookingId) -> Duration {
        self.time_since(self.latest_beginnings_ms.get(&booking).copied().unwrap_or(self.since_ms))
    }

    fn time_since(&self, time_ms: u64) -> Duration {
        Duration::from_millis(self.now_ms.saturating_sub(time_ms))
    }

    async fn read_parts(&mut self, app: &App, shard: ShardId, wanted: &[BookingId]) -> Option<()> {
        let newest = app.inventory.consumers(shard).await.ok()?.at;
        (self.now_ms, self.since_ms) = (newest.log_time_ms, newest.log_time_ms);

        let mut last = newest.revision;
        for size in PARTS {
            let has_all = wanted.iter().all(|it| self.latest_beginnings_ms.contains_key(it));
            if has_all || last == 0 || self.time_since(self.since_ms) >= self.kind.wait_max {
                break;
            }

            let after = last.saturating_sub(size);
            let part = read_part(app, shard, self.kind, after, last).await?;
            self.since_ms = part.first_ms?;
            for (booking, time_ms) in part.latest_beginnings_ms {
                self.latest_beginnings_ms.entry(booking).or_insert(time_ms);
            }
            last = after;
        }
        Some(())
    }
}

/// A part counts only if it was read whole, since its end may have a later beginning for the same booking.
#[derive(Debug, Default)]
struct Part {
    first_ms: Option<u64>,
    latest_beginnings_ms: BTreeMap<BookingId, u64>,
}

/// Reads the changes above the revision `after` that the feed still has, at least up to `last`.
async fn read_part(
    app: &App,
    shard: ShardId,
    kind: WorkKind,
    after: u64,
    last: u64,
) -> Option<Part> {
    let mut feed = app.inventory.watch(shard, after);
    let mut part = Part::default();

    while feed.after() < last {
        let batch = match feed.next_shared().await {
            Ok(batch) => batch,
            Err(WatchError::Compacted { oldest: Some(oldest) }) if oldest > feed.after() => {
                (feed, part) = (app.inventory.watch(shard, oldest), Part::default());
                continue;
            }
            Err(_) => return None,
        };

        for change in batch.changes() {
            part.first_ms.get_or_insert(change.time_ms);
            if let Some(booking) = (kind.begun_by)(change) {
                part.latest_beginnings_ms.insert(booking, change.time_ms);
            }
        }
    }
    Some(part)
}
