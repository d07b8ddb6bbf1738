//! The change feed of one group, for one watcher.
//!
//! A feed may run on a client thread, while the Raft thread applies entries. It holds the state's lock only to take
//! references to changes, and encodes them afterwards. Between messages it waits for timers of its own thread, so the
//! Raft thread wakes it at most once for each message, however many entries there are.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use rowlock_raft_store::state_machine::Progress;
use rowlock_raft_store::{feed, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::Group;

/// Maximum number of changes in one message.
pub const CHANGES_PER_BATCH_MAX: usize = feed::SLICE_CHANGES_MAX;
/// A watcher that lags by more changes may have to read from disk.
const IN_MEMORY_CHANGES: u64 = 8192;
/// Minimum interval between messages. During a sale, one message per log entry and watcher would cost the node more
/// than the sale itself.
const PACE: Duration = Duration::from_millis(50);
/// Each message has a high fixed cost, so the interval grows with the number of watchers, unless a message is full.
const PACE_PER_WATCHER: Duration = Duration::from_millis(20);
const PACE_MAX: Duration = Duration::from_millis(200);
/// Minimum interval before a message without changes. Entries that change nothing, as when all holds are refused, only
/// advance the clock.
const EMPTY_PACE: Duration = Duration::from_millis(200);
/// Interval at which a feed on a client thread looks for a change after such entries.
const EMPTY_POLL: Duration = Duration::from_millis(10);
/// Heartbeat interval of an idle feed. Clients abandon a feed after 5 s of silence.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);
/// How long a watcher waits at a stalled replica before its feed ends. A replica is stalled if it has halted, has left
/// its group, or has applied nothing (it is new, or has lost its disk). It sends no heartbeats.
const STALLED_WAIT: Duration = Duration::from_secs(1);
/// A replica that applies entries must show this often that it is up to date, or its feeds end.
const LAG_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Changes that a watcher gets in one message.
#[derive(Debug)]
pub struct Batch {
    /// The encoded field `WatchBatch.changes`, in parts.
    pub changes: Vec<Bytes>,
    pub revision: u64,
    pub log_time_ms: u64,
}

/// The kind of thread that runs a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FeedThread {
    Raft,
    Client,
}

/// Position of one watcher in a group's feed.
#[derive(Debug)]
pub(crate) struct Feed {
    group: Arc<Group>,
    thread: FeedThread,
    /// Everything up to this revision was sent or is in `ready`.
    after: u64,
    /// Changes that were read, and not sent yet.
    ready: VecDeque<feed::Slice>,
    progress: watch::Receiver<Progress>,
    /// When all changes were last read. `None`: the next message may be sent at once.
    caught_up: Option<Instant>,
    /// Time of the last read, with or without changes.
    read_at: Option<Instant>,
    shutdown: CancellationToken,
}

/// Returns true if a watcher that caught up `idle` ago is due for the next message.
pub fn is_due(idle: Duration, watchers: u32, waiting_changes: u64) -> bool {
    let is_full = waiting_changes >= CHANGES_PER_BATCH_MAX as u64;
    let pace = if is_full { PACE } else { (PACE_PER_WATCHER * watchers).clamp(PACE, PACE_MAX) };
    idle >= pace
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.group.watchers.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Feed {
    pub(crate) fn new(group: &Arc<Group>, after: u64, thread: FeedThread) -> Self {
        let shutdown = group.shutdown().clone();
        let mut progress = group.state().watch();
        progress.mark_changed();
        group.watchers.fetch_add(1, Ordering::Relaxed);
        let (group, ready) = (Arc::clone(group), VecDeque::new());
        Self { group, thread, after, ready, progress, caught_up: None, read_at: None, shutdown }
    }

    /// Returns the next changes, or a heartbeat if there are none for a while. `None`: this replica has nothing more
    /// to send, but others may have.
    pub(crate) async fn next(&mut self) -> Result<Option<Batch>, feed::Error> {
        if self.ready.is_empty() {
            self.throttle().await;
            if !self.wait().await {
                return Ok(None);
            }
            self.skip_empty_entries().await;

            // Entries may be applied during the read. A heartbeat must not name their revision or time, or the watcher
            // would take it that they changed nothing.
            let Progress { revision, clock_ms, .. } = *self.progress.borrow_and_update();
            self.read(revision).await?;
            if self.ready.is_empty() {
                return Ok(Some(Batch { changes: Vec::new(), revision, log_time_ms: clock_ms }));
            }
        }
        let progress = *self.progress.borrow();
        let (mut changes, mut room) = (Vec::new(), CHANGES_PER_BATCH_MAX);
        while let Some(slice) = self.ready.pop_front_if(|slice| slice.changes <= room) {
            room -= slice.changes;
            changes.push(slice.bytes);
        }
        Ok(Some(Batch { changes, revision: progress.revision, log_time_ms: progress.clock_ms }))
    }

    /// Returns the shard's revision.
    pub(crate) fn newest(&self) -> u64 {
        self.progress.borrow().revision
    }

    /// Waits until the next message is due.
    async fn throttle(&self) {
        let Some(since) = self.caught_up else { return };
        let mut until = since;
        loop {
            let waiting = self.progress.borrow().revision.saturating_sub(self.after);
            if is_due(since.elapsed(), self.group.watchers.load(Ordering::Relaxed), waiting) {
                return;
            }
            until += PACE;
            tokio::time::sleep_until(until).await;
        }
    }

    /// Waits for changes, or until a heartbeat is due. Returns false if the replica is stalled or cut off from the
    /// majority: the watcher must switch to another, or it would mistake the silence for an idle shard.
    async fn wait(&mut self) -> bool {
        loop {
            let wait = if self.is_stalled() { STALLED_WAIT } else { IDLE_INTERVAL };
            tokio::select! {
                biased;
                changed = self.progress.changed() => if changed.is_err() { return false },
                () = tokio::time::sleep(wait) => {
                    return !self.is_stalled() && self.group.is_current(IDLE_INTERVAL).await;
                }
                () = self.shutdown.cancelled() => return false,
            }
            if self.progress.borrow().applied.is_some() {
                return self.keeps_up().await;
            }
        }
    }

    /// Returns false if the replica lags behind its leader. Such a replica is never idle, so its watchers would
    /// otherwise stay, and get every change late.
    async fn keeps_up(&self) -> bool {
        // The first read and a long backlog need no majority, so that a shard without one can still be read out.
        let unread = self.progress.borrow().revision.saturating_sub(self.after);
        let is_exempt = self.read_at.is_none() || unread > IN_MEMORY_CHANGES;

        is_exempt || self.group.is_current(LAG_CHECK_INTERVAL).await
    }

    /// Waits until there is a change, or until a message without any is due.
    async fn skip_empty_entries(&mut self) {
        let (Some(read_at), after) = (self.read_at, self.after) else { return };
        let due = read_at + EMPTY_PACE;
        let has_change = |progress: &Progress| progress.revision > after;

        match self.thread {
            // A message is due in either case.
            FeedThread::Raft => {
                drop(tokio::time::timeout_at(due, self.progress.wait_for(has_change)).await);
            }
            // Waiting on the channel would make the Raft thread wake every watcher's thread at every entry.
            FeedThread::Client => {
                while !has_change(&self.group.state().progress()) && Instant::now() < due {
                    tokio::time::sleep(EMPTY_POLL).await;
                }
            }
        }
    }

    fn is_stalled(&self) -> bool {
        let Progress { applied, halted, .. } = *self.progress.borrow();
        let serves = self.group.condition().serves_clients();
        halted || applied.is_none() || self.group.has_left() || !serves
    }

    /// Reads the next changes, up to the revision `newest`. The state may have later ones, whose progress is not
    /// published yet. A message with those would name a lower revision than its own changes have.
    async fn read(&mut self, newest: u64) -> Result<(), feed::Error> {
        let (after, state) = (self.after, self.group.state());
        let unread = newest.saturating_sub(after);
        let count = usize::try_from(unread).unwrap_or(usize::MAX).min(feed::READ_CHANGES_MAX);

        let changes = if unread > IN_MEMORY_CHANGES {
            // Reads from disk, so not on the thread that serves requests.
            let state = state.clone();
            let read = move || state.encoded_feed_after(after, count);
            match tokio::task::spawn_blocking(read).await {
                Ok(changes) => changes?,
                // Ends this feed, as a panic of the read below does, so that the watcher asks another node.
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                // The runtime is shutting down, so nobody waits for the result.
                Err(_) => return Ok(()),
            }
        } else {
            state.encoded_feed_after(after, count)?
        };
        self.read_at = Some(Instant::now());
        if !changes.is_empty() {
            self.after += changes.iter().map(|slice| slice.changes as u64).sum::<u64>();
            self.caught_up = self.read_at;
            if self.after < newest {
                // There are more changes already: continue without a pause.
                self.caught_up = None;
                self.progress.mark_changed();
            }
        }
        self.ready = changes.into();
        Ok(())
    }
}
