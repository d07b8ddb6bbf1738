//! The handle through which a node reads and maintains a group's state.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rowlock_core::State;
use rowlock_core::payments::shares::Shares;
use rowlock_core::rows::{Missing, Wanted};
use rowlock_proto::ids::{EventId, UserId};
use rowlock_proto::version::ClusterVersion;
use rowlock_types::{Change, Subject};

use crate::engine::Pace;
use crate::engine::doubt::Doubt;
use crate::engine::fault::Fault;
use crate::feed::{self, audit};
use crate::log::history::Committed;
use crate::raft::types::{Entry, LogId};
use crate::raft::watch;
use crate::state::collection::AccountPage;
use crate::state::deferral::Unacknowledged;
use crate::state::group::{Group, Halted, Progress};
use crate::state::residency::{self, Residency, StateDigest};
use crate::state::stored_rows::{self, StoredRows};
use crate::state::{repair, row_cache};

/// Handle to a group's state for everything but openraft. Clones are cheap.
#[derive(Clone, Debug)]
pub struct StateHandle {
    pub(crate) group: Arc<Group>,
}

impl StateHandle {
    pub(crate) const fn new(group: Arc<Group>) -> Self {
        Self { group }
    }

    /// Calls `inspect` with the state, between two entries. Keep it short: apply waits meanwhile.
    pub fn read<T>(&self, inspect: impl FnOnce(&State) -> T) -> Result<T, Halted> {
        let live = self.group.read();
        match &live.halted {
            Some(halted) => Err(halted.clone()),
            None => Ok(inspect(&live.state)),
        }
    }

    /// Calls `inspect` with the state, after loading the event of `subject` from disk if necessary. Use this to read an
    /// event's seats or bookings.
    pub fn read_of<T>(
        &self,
        subject: Option<Subject>,
        inspect: impl FnOnce(&State) -> T,
    ) -> Result<T, residency::Error> {
        self.group.read_with(subject, |_| Vec::new(), inspect)
    }

    /// Like [`Self::read_of`], and also loads the rows that `missing` names. Use this to read users. Blocks if anything
    /// has to be read from disk.
    pub fn read_with<T>(
        &self,
        subject: Option<Subject>,
        missing: impl Fn(&State) -> Vec<Missing>,
        inspect: impl FnOnce(&State) -> T,
    ) -> Result<T, residency::Error> {
        self.group.read_with(subject, missing, inspect)
    }

    /// Calls `scan` with a consistent view of the rows on disk, which leaves the cache alone. Flushes, and blocks.
    pub fn scan_rows<T>(
        &self,
        scan: impl FnOnce(&mut StoredRows<'_>) -> Result<T, stored_rows::Error>,
    ) -> Result<T, residency::Error> {
        self.group.scan_rows(scan)
    }

    /// Runs `work` on a thread that may block. A store in manual mode has no threads, and runs it at once.
    pub async fn run_blocking(&self, work: impl FnOnce() + Send + 'static) {
        self.group.run_blocking(work).await;
    }

    /// Checks every invariant in full, and returns the violations. Flushes.
    pub fn audit(&self) -> Result<Vec<String>, residency::Error> {
        self.group.audit()
    }

    /// Returns the money that bookings gave to other bookings, or got from them. Reads all cold events from disk.
    pub fn shares(&self) -> Result<Shares, residency::Error> {
        self.group.shares()
    }

    /// Returns the digest by which replicas are compared. Flushes, and reads the whole state from disk.
    pub fn digest(&self) -> Result<StateDigest, residency::Error> {
        self.group.digest()
    }

    /// Returns the digest after the first entry that brings the clock to `clock_ms`. If there is none within `wait`,
    /// returns the current one. Blocks.
    pub fn digest_at(
        &self,
        clock_ms: u64,
        wait: Duration,
        pace: &mut Pace<'_>,
    ) -> Result<StateDigest, residency::Error> {
        self.read(|_| ())?;
        self.group.digest_of(self.group.view_at(clock_ms, wait)?, pace)
    }

    /// Marks the state as differing from that of a majority: it is then neither saved nor sent as a snapshot.
    pub fn set_diverged(&self, diverged: bool) {
        self.group.diverged.store(diverged, Ordering::Relaxed);
    }

    /// Returns the last entry that this replica knows to be committed. After a crash that is more than it has applied.
    pub fn last_committed(&self) -> Option<LogId> {
        self.group.log.last_committed()
    }

    /// Takes over the committed entries that the sender of a snapshot remembers. Call this once it is installed.
    pub fn inherit_history(&self, of_sender: &[Committed]) {
        self.group.log.inherit_history(of_sender);
    }

    /// Stops the whole store: every later write fails.
    pub fn put_in_doubt(&self, doubt: Doubt) {
        self.group.disk.put_in_doubt(doubt);
    }

    /// Returns entries that later leaders have replaced, from this index on and up to a limit in bytes.
    pub fn truncated_entries(&self, from: u64) -> Result<Vec<Entry>, Fault> {
        self.group.log.truncated(from)
    }

    /// Deletes such entries a week after the first call that finds them.
    pub fn expire_truncated(&self, now_ms: u64) -> Result<(), Fault> {
        self.group.log.expire_truncated(now_ms)
    }

    /// Loads the events whose sale begins soon.
    pub fn read_ahead(&self) -> Result<(), Fault> {
        self.group.read_ahead()
    }

    pub fn residency(&self) -> Residency {
        self.group.residency()
    }

    /// Evicts rows beyond the memory limit, without a flush. A store in manual mode has no thread that does so.
    pub fn evict_rows(&self) -> Result<(), Fault> {
        self.group.evict_rows()
    }

    pub fn user_cache(&self) -> row_cache::Usage {
        self.group.user_cache()
    }

    /// Returns the progress after the last applied entries; the state that [`Self::read`] shows may already be later.
    pub fn progress(&self) -> Progress {
        *self.group.progress.borrow()
    }

    /// Returns a receiver that changes whenever entries were applied.
    pub fn watch(&self) -> watch::Receiver<Progress> {
        self.group.progress.subscribe()
    }

    /// Waits until the entry at `index` is applied. Entries up to it are no longer deferred.
    pub async fn await_applied(&self, index: u64) {
        self.group.deferral.want(index);
        let is_applied = |progress: &Progress| progress.applied.is_some_and(|it| it.index >= index);
        // This handle keeps the sender alive, so the wait can't fail.
        self.watch().wait_for(is_applied).await.unwrap_or_default();
    }

    /// Defers the apply of the entry before `index`, while a follower appends up to `index`.
    pub fn defer_apply(&self, index: u64) -> Unacknowledged {
        self.group.deferral.begin(index)
    }

    /// Returns the number of applies that were deferred since the store was opened.
    pub fn deferred_applies(&self) -> u64 {
        self.group.deferral.waits.load(Ordering::Relaxed)
    }

    /// Returns the cluster version in force, even if the group is halted.
    pub fn version(&self) -> ClusterVersion {
        let live = self.group.read();
        live.freed.unwrap_or_else(|| live.state.version())
    }

    pub fn applied_index(&self) -> Option<u64> {
        self.progress().applied.map(|applied| applied.index)
    }

    /// Returns the first index that this replica is sure never to have applied, even before a crash.
    pub fn unapplied_from(&self) -> u64 {
        self.group.unapplied_from()
    }

    /// Returns the id of the last entry in the log, applied or not.
    pub fn last_log_id(&self) -> Option<LogId> {
        self.group.log.last()
    }

    /// Returns the last log index that the state on disk includes.
    pub fn persisted_index(&self) -> Option<u64> {
        self.group.persisted()
    }

    /// Returns the log entries from `from` up to, not including, `to`, as far as they exist, up to a limit in bytes.
    pub fn log_entries(&self, from: u64, to: u64) -> Result<Vec<Entry>, Fault> {
        self.group.log.entries(from, to)
    }

    /// Returns the indexes of the entries that the log has.
    pub fn log_indexes(&self) -> std::ops::Range<u64> {
        self.group.log.indexes()
    }

    /// Promises durably never to apply the commands of an entry. Every replica must do so before any empties it.
    pub fn prepare_skip(&self, index: u64, accept_loss: bool) -> Result<(), repair::Error> {
        repair::prepare(&self.group, index, accept_loss)
    }

    /// Empties an entry that can't be applied. This must be done on every replica, and each must be restarted
    /// afterwards.
    pub fn empty_entry(&self, index: u64) -> Result<(), repair::Error> {
        repair::empty(&self.group, index)
    }

    /// Returns the reason why the group is halted, if it is.
    pub fn halted(&self) -> Option<Halted> {
        self.group.read().lasting_halt()
    }

    /// Returns up to `max` changes after `revision`, oldest first. Only an empty result means that there are no more,
    /// not a short one. A revision that does not exist yet has nothing after it.
    pub fn feed_after(&self, revision: u64, max: usize) -> Result<Vec<Change>, feed::Error> {
        self.group.feed_after(revision, max)
    }

    /// Returns the same changes, as `ChangeBytes` encodes them. New ones are encoded only once for all readers.
    pub fn encoded_feed_after(
        &self,
        revision: u64,
        max: usize,
    ) -> Result<Vec<feed::Slice>, feed::Error> {
        self.group.encoded_after(revision, max)
    }

    /// Returns the current head of an event's audit chain; `None`: there is no such event. Flushes.
    pub fn audit_head(&self, event: EventId) -> Result<Option<audit::Head>, residency::Error> {
        self.event_number(event)?.map(|no| self.group.audit_head(no)).transpose()
    }

    /// Returns the number of an event, even if it is archived; `None`: there is no such event. May block.
    pub fn event_number(&self, event: EventId) -> Result<Option<(u16, u32)>, residency::Error> {
        let missing = |state: &State| Vec::from_iter(state.missing(Wanted::EventNumber(event)));
        self.read_with(None, missing, |state| state.event_number(event))
    }

    /// Returns a page of event IDs in order, archived events included, and whether there are more. Blocks.
    pub fn event_ids_after(
        &self,
        after: Option<EventId>,
        limit: usize,
    ) -> Result<(Vec<EventId>, bool), residency::Error> {
        self.group.event_ids_after(after, limit)
    }

    /// Returns the shard's restores, with the audit chain that an event had at the last one.
    pub fn restores(&self, event: (u16, u32)) -> Result<audit::Restores, residency::Error> {
        self.group.restores(event)
    }

    /// Reads a page of accounts from disk, beginning at `from`, and finds those that have garbage at `now_ms`. Blocks.
    pub fn account_page(&self, from: UserId, now_ms: u64) -> Result<AccountPage, residency::Error> {
        self.group.account_page(from, now_ms)
    }

    /// Returns the feed's disk usage as of the last flush.
    pub fn feed_usage(&self) -> feed::Usage {
        self.group.read().feed
    }

    /// Writes what changed since the last flush. Durable with the next sync.
    pub fn flush(&self) -> Result<(), Fault> {
        self.group.flush()
    }
}
