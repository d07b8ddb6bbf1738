//! Loading and eviction of users and the other rows that are read on demand: the disk side of the core's `rows`.
//!
//! ```text
//! a call at the node ──> read its rows on a blocking thread ──> propose or answer
//! committed entries ──> read the rows of all their commands in parallel ──> apply
//! apply: a row is missing all the same ──> read it under the lock
//! each round of the write-behind thread ──> evict until the cache is within its limit
//! ```
//!
//! Rows are read without any lock, so a read waits for no flush, and nothing waits for the read. The state is locked
//! only to find what is missing, and to insert it. In between:
//! - A command loads the same row, and may change it: the row in memory wins.
//! - The changed row is also flushed and evicted: the core refuses what was read before, and it is read again.
//! - That happens again and again: after `ROUNDS_MAX` rounds, eviction pauses until the reader is done.
//! - A flush has captured a row and not yet written it: eviction needs the lock of `DiskState`, and waits. After a
//!   failed flush nothing is evicted.
//! - A snapshot is being installed, so the old rows may be deleted: the reader gets [`Error::Installing`].
//! - A snapshot has been installed: rows of another generation are dropped, and read again.
//! - A read fails: it may have seen a part of a flush, so it is repeated under the lock. Only a failure there is a
//!   fault.
//!
//! A crash loses the cache together with the flushes that were not synced, so eviction needs no sync.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::join_all;
use rowlock_core::State;
use rowlock_core::rows::{Fetched, Missing};
use rowlock_types::Subject;

use crate::engine::failpoint::{self, Point};
use crate::engine::fault::Fault;
use crate::engine::keys::{self, Generation, Meta, Space};
use crate::state::applied::Applied;
use crate::state::group::{Group, Live};
use crate::state::residency::Error;
use crate::state::stored_rows::{self, StoredRows};

/// Rounds of reads that a reader usually needs at most: one row may name another, and one read may be refused.
const ROUNDS_MAX: u32 = 3;
/// Threads that read the rows of committed entries at the same time, and the fewest rows that are worth another one.
const READERS_MAX: usize = 16;
const READER_ROWS_MIN: usize = 4;

/// Size of a group's user cache, and its counters since the start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Usage {
    /// Estimated size of the entries.
    pub bytes: u64,
    pub bytes_max: u64,
    /// Entries in memory. Some only say that there is no such row.
    pub entries: u64,
    /// Users of the shard, in memory or not.
    pub users: u64,
    pub loads: u64,
    /// Loads for which other commands had to wait.
    pub blocking_loads: u64,
    pub evictions: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counters {
    loads: u64,
    blocking_loads: u64,
    evictions: u64,
}

/// Pauses eviction until it is dropped.
struct EvictionPause<'a>(&'a AtomicUsize);

impl<'a> EvictionPause<'a> {
    fn begin(pauses: &'a AtomicUsize) -> Self {
        // The state's lock orders this before the reader's next look at the state.
        pauses.fetch_add(1, Ordering::Relaxed);
        Self(pauses)
    }
}

impl Drop for EvictionPause<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Live {
    /// Reads rows while the state is locked, until `missing` names none.
    #[inline]
    pub(crate) fn load_rows(
        &mut self,
        group: &Group,
        missing: impl Fn(&State) -> Vec<Missing>,
    ) -> Result<(), Fault> {
        loop {
            let rows = missing(&self.state);
            if rows.is_empty() {
                return Ok(());
            }
            self.load_blocking(group, &rows)?;
        }
    }

    #[cold]
    fn load_blocking(&mut self, group: &Group, missing: &[Missing]) -> Result<(), Fault> {
        let fetched = group.read_rows(self.generation, missing);
        self.install(fetched.map_err(|error| error.raise(&group.disk, "load a row from disk"))?);
        self.rows.blocking_loads += missing.len() as u64;
        Ok(())
    }

    fn install(&mut self, fetched: Vec<Fetched>) {
        self.rows.loads += fetched.len() as u64;
        for row in fetched {
            // A row that is refused is still missing in the caller's next round.
            self.state.install(row);
        }
    }
}

impl Group {
    /// Calls `inspect` with a state that has the event of `subject`, and in which `missing` names no row. Blocks if
    /// anything has to be read.
    pub(crate) fn read_with<T>(
        &self,
        subject: Option<Subject>,
        missing: impl Fn(&State) -> Vec<Missing>,
        inspect: impl FnOnce(&State) -> T,
    ) -> Result<T, Error> {
        let mut inspect = Some(inspect);
        let mut found = None;
        self.load_and_inspect(subject, &missing, &mut |state| {
            found = inspect.take().map(|inspect| inspect(state));
        })?;
        Ok(found.expect("a read that succeeds has inspected the state once"))
    }

    /// Does the work of [`Self::read_with`]. It is not generic, because each kind of query would compile it again.
    fn load_and_inspect(
        &self,
        subject: Option<Subject>,
        missing: &dyn Fn(&State) -> Vec<Missing>,
        inspect: &mut dyn FnMut(&State),
    ) -> Result<(), Error> {
        let missing = |state: &State| {
            let mut rows = missing(state);
            rows.extend(subject.and_then(|subject| state.missing_for_subject(subject)));
            rows
        };

        let mut rounds = 0;
        let mut pause = None;
        loop {
            let inspect_if_loaded = |state: &State| {
                // Another reader may just have loaded the number of an archived event.
                let cold_event = subject.and_then(|subject| state.cold_event_for_subject(subject));
                let is_loaded = cold_event.is_none() && missing(state).is_empty();
                if is_loaded {
                    inspect(state);
                }
                is_loaded
            };
            if self.read_of(subject, inspect_if_loaded)? {
                return Ok(());
            }

            rounds += 1;
            if rounds > ROUNDS_MAX {
                pause.get_or_insert_with(|| EvictionPause::begin(&self.eviction_pauses));
            }
            let (generation, rows) = self.find_missing(missing);
            self.fetch(generation, &rows)?;
        }
    }

    /// Loads the rows that `missing` names, without blocking this thread. It may leave some to the caller.
    pub(crate) async fn prefetch(self: &Arc<Self>, missing: impl Fn(&State) -> Vec<Missing>) {
        for _ in 0..ROUNDS_MAX {
            let (generation, rows) = self.find_missing(&missing);
            if rows.is_empty() {
                return;
            }

            let parts = rows.chunks(rows.len().div_ceil(READERS_MAX).max(READER_ROWS_MIN));
            let reads = parts.map(|part| {
                let group = Arc::clone(self);
                let part = part.to_vec();
                // The caller meets the same error when it needs the rows.
                self.run_blocking(move || drop(group.fetch(generation, &part)))
            });
            join_all(reads).await;
        }
    }

    /// Runs `work` on a thread that may block. In manual mode there are no threads.
    pub(crate) async fn run_blocking(&self, work: impl FnOnce() + Send + 'static) {
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) if !self.syncer.is_manual() => drop(runtime.spawn_blocking(work).await),
            Ok(_) | Err(_) => work(),
        }
    }

    fn find_missing(&self, missing: impl Fn(&State) -> Vec<Missing>) -> (Generation, Vec<Missing>) {
        let (generation, mut rows) = {
            let live = self.read();
            (live.generation, if live.halted.is_none() { missing(&live.state) } else { Vec::new() })
        };

        rows.sort_unstable();
        rows.dedup();
        (generation, rows)
    }

    fn read_rows(
        &self,
        generation: Generation,
        missing: &[Missing],
    ) -> Result<Vec<Fetched>, stored_rows::Error> {
        let mut stored = StoredRows::latest(&self.disk, self.id, generation);
        missing.iter().map(|row| row.read(&mut stored)).collect()
    }

    /// Reads rows that were missing in `generation`, and inserts those that are still valid.
    fn fetch(&self, generation: Generation, missing: &[Missing]) -> Result<(), Error> {
        failpoint::pass(Point::RowsMissed);
        let fetched = self.read_rows(generation, missing);
        failpoint::pass(Point::RowsRead);

        let mut live = self.write();
        if let Some(halted) = &live.halted {
            return Err(halted.clone().into());
        }
        if live.installing {
            return Err(Error::Installing);
        }
        // An installation that failed may have deleted the rows.
        self.disk.check()?;

        match fetched {
            // A snapshot was installed meanwhile, so the rows are out of date.
            _ if live.generation != generation => {}
            Ok(fetched) => live.install(fetched),
            Err(_) => {
                // Rows that are in memory by now may be in the middle of a flush.
                let rows = missing.iter().filter_map(|row| live.state.missing(row.wanted()));
                let rows: Vec<Missing> = rows.collect();
                live.load_blocking(self, &rows)?;
            }
        }
        Ok(())
    }

    /// Evicts rows beyond the memory limit, in steps between which commands go on.
    pub(crate) fn evict_rows(&self) -> Result<(), Fault> {
        let bytes = self.read().state.cached_rows().bytes;
        let bytes_max = self.cache_limits.user_bytes_now(bytes);
        if bytes <= bytes_max {
            return Ok(());
        }

        // This lock waits for a running flush, whose rows are no longer dirty but not yet on disk.
        let disk_state = self.disk_state();
        // After a failed flush, rows that are not dirty may be missing on disk.
        self.disk.check()?;

        loop {
            let evicted = {
                let mut live = self.write();
                let is_paused = self.eviction_pauses.load(Ordering::Relaxed) > 0;
                if disk_state.installing || live.halted.is_some() || is_paused {
                    return Ok(());
                }

                let evicted = live.state.evict_rows(bytes_max);
                live.rows.evictions += evicted.entries;
                evicted
            };
            if !evicted.more {
                return Ok(());
            }
        }
    }

    /// Calls `scan` with the rows on disk, as of one moment at which they include everything that is applied now.
    pub(crate) fn scan_rows<T>(
        &self,
        scan: impl FnOnce(&mut StoredRows<'_>) -> Result<T, stored_rows::Error>,
    ) -> Result<T, Error> {
        self.read_of(None, |_| ())?;
        let wanted = self.read().applied;
        self.write_dirty(&mut || ())?;

        let mut view = self.disk.view()?;
        let stored = view.get(Space::Meta, &keys::meta(self.id, Meta::Applied))?;
        let applied = stored.as_deref().map(Applied::decode).transpose()?.unwrap_or_default();
        // Nothing is flushed during an installation.
        if applied.log_id < wanted {
            return Err(Error::Installing);
        }

        Ok(scan(&mut StoredRows::of_view(view, self.id, applied.generation))?)
    }

    pub(crate) fn user_cache(&self) -> Usage {
        let live = self.read();
        let size = live.state.cached_rows();
        let Counters { loads, blocking_loads, evictions } = live.rows;

        Usage {
            bytes: size.bytes,
            bytes_max: self.cache_limits.user_bytes_now(size.bytes),
            entries: size.entries,
            users: live.state.user_count(),
            loads,
            blocking_loads,
            evictions,
        }
    }
}
