//! Sends the notifications of one class in the order of the feed, and reads ahead while other lanes work.

use std::time::Duration;

use api_base::fault_log::Fault;
use futures_util::FutureExt as _;
use rowlock_client::types::{Change, ShardId};
use rowlock_client::{Error, Watch};
use rowlock_facts::attributes::names::Notified;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::backup::restores;

use super::STEP_MAX;
use super::class::Class;
use super::round::Round;
use crate::notify::bookmarks::Bookmarks;
use crate::notify::trigger::Batch;
use crate::notify::{Notifier, stopping, unavailable};

const READING: Fault =
    Fault::warning("reading ahead in the feed failed", "reading ahead in the feed works again");
const SENDING: Fault =
    Fault::warning("sending notifications failed", "sending notifications works again");

/// The pause after a failure doubles, within these limits.
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
pub(super) struct Lane {
    class: Class,
    shard: ShardId,
    notifier: Notifier,
    bookmarks: Bookmarks,
    /// All notifications of this class up to this revision are sent or queued.
    position: u64,
    /// The end of the longest batch that was begun. Some notifications between `position` and here may have been sent.
    attempted: u64,
    /// True if a batch was sent since the bookmark was written.
    is_bookmark_stale: bool,
}

impl Lane {
    pub(super) fn new(
        class: Class,
        shard: ShardId,
        notifier: &Notifier,
        bookmarks: &Bookmarks,
    ) -> Self {
        Self {
            class,
            shard,
            notifier: notifier.for_lane(class.priority(), bookmarks.clone()),
            bookmarks: bookmarks.clone(),
            position: 0,
            attempted: 0,
            is_bookmark_stale: false,
        }
    }

    /// Continues where the last holder of the lease stopped, in a shard whose revision is `newest`.
    pub(super) fn resume(&mut self, stored: &AttributesOf<Notified>, newest: u64) {
        // A bookmark from before a restore may count emails as queued that the queue's shard has lost.
        let bookmark = stored.get_or_log(self.class.bookmark());
        self.position = bookmark.filter(|&it| restores(it) == restores(newest)).unwrap_or(0);
        self.attempted = self.position;
    }

    /// Returns the last revision whose notifications this lane may have sent.
    pub(super) const fn furthest_revision(&self) -> u64 {
        self.attempted
    }

    fn batch_of(&self, changes: &[Change]) -> Batch {
        let is_due =
            |change: &&Change| change.revision > self.position && Class::of(change) == self.class;
        Batch::of(changes.iter().filter(is_due))
    }

    pub(super) fn has_work(&self, changes: &[Change]) -> bool {
        !self.batch_of(changes).is_empty()
    }

    /// Makes one attempt at this lane's part of `changes`. Its part of all earlier changes must be done.
    pub(super) async fn send(&mut self, changes: &[Change]) -> Result<(), Error> {
        let (Some(first), Some(last)) = (changes.first(), changes.last()) else { return Ok(()) };
        self.position = self.position.max(first.revision.saturating_sub(1));

        let batch = self.batch_of(changes);
        if !batch.is_empty() {
            self.attempted = self.attempted.max(last.revision);
            Box::pin(self.notifier.send(batch)).await?;
            self.is_bookmark_stale = true;
            self.notifier.app.faults.succeeded(SENDING, self.name());

            // A failed batch can come again in several shorter ones, which all need its keys.
            if last.revision == self.attempted {
                self.notifier.lock_sent_keys().start_next_batch();
            }
        }

        self.position = self.position.max(last.revision);
        Ok(())
    }

    /// Sends this lane's part of `changes`, however many attempts that takes. If a failure went to the consumer, its pause
    /// would stop the other lanes too. Fails only if the feed can't be read, or the server stops. The caller must keep
    /// `round` going.
    pub(super) async fn finish(&mut self, changes: &[Change], round: &Round) -> Result<(), Error> {
        if self.send(changes).await.is_ok() {
            return Ok(());
        }

        // The retries take in later changes too, whose emails show whether the mail server works.
        let last_revision = changes.last().map_or(0, |change| change.revision);
        Box::pin(self.follow(Some(last_revision), round)).await?;
        if self.position < last_revision { Err(stopping()) } else { Ok(()) }
    }

    /// Follows the feed until the round is over.
    pub(super) async fn read_ahead(&mut self, round: &Round) {
        if round.is_over() {
            return;
        }

        self.write_bookmark().await;
        let followed = Box::pin(self.follow(None, round)).await;
        self.notifier.app.faults.record(READING, self.name(), &followed);
    }

    /// Names the lane in the log.
    fn name(&self) -> String {
        format!(
            "{} ({:?}) in shard {}",
            self.notifier.transport.consumer(),
            self.class,
            self.shard.0
        )
    }

    /// Reads the feed after this lane's position, and sends its part of it, up to the revision `end` or until the round
    /// is over.
    async fn follow(&mut self, end: Option<u64>, round: &Round) -> Result<(), Error> {
        let mut feed = self.watch();
        let mut pause = Duration::ZERO;

        while end.is_none_or(|end| self.position < end) {
            let next = round.unless_over(Box::pin(next_batch(&mut feed))).await;
            let Some(changes) = next.transpose()? else { break };

            // Two busy lanes could keep a round going for ever. Offers give way, so that no ticket waits for them.
            if end.is_none() && self.class == Class::Automatic && round.is_overdue() {
                break;
            }

            let work = round.begin_work();
            let sent = self.send(&changes).await;
            drop(work);

            if let Err(error) = sent {
                if self.notifier.stop.is_cancelled() {
                    break;
                }
                self.notifier.app.faults.failed(SENDING, self.name(), error);
                pause = (pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
                round.unless_over(tokio::time::sleep(pause)).await;
                feed = self.watch();
            } else {
                pause = Duration::ZERO;
                self.write_bookmark().await;
            }
        }
        Ok(())
    }

    /// Tells the next holder of the lease how far this lane has got, even within a batch.
    pub(super) async fn record_progress(&mut self) {
        let first_unfinished = self.notifier.lock_sent_keys().unfinished.iter().copied().min();
        let done = first_unfinished.map_or(0, |revision| revision.saturating_sub(1));
        if done > self.position {
            self.position = done;
            self.is_bookmark_stale = true;
        }
        self.write_bookmark().await;
    }

    fn watch(&self) -> Watch {
        self.notifier.app.inventory.watch(self.shard, self.position).across_restores()
    }

    async fn write_bookmark(&mut self) {
        if self.is_bookmark_stale {
            let patch = Patch::default().set(self.class.bookmark(), self.position);
            self.is_bookmark_stale = !self.bookmarks.write(patch).await;
        }
    }
}

/// Waits for changes, and adds those that have arrived already. Safe to cancel.
async fn next_batch(feed: &mut Watch) -> Result<Vec<Change>, Error> {
    let mut changes = feed.next().await.map_err(unavailable)?.changes;

    // An error is met again at the next call.
    while changes.len() < STEP_MAX
        && let Some(Ok(more)) = feed.next().now_or_never()
    {
        changes.extend(more.changes);
    }
    Ok(changes)
}
