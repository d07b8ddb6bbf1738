//! Rows that stay on disk until a command or a query needs them, behind a cache of bounded size.
//!
//! ```text
//!   State::missing, missing_for --Missing--> read --Fetched--> State::install --> apply, or the query
//!            ^                             (no lock)                 |
//!            '-------------------- until nothing is missing ---------'
//! ```
//!
//! Owns: which rows are missing, their decoding, their eviction, and the node's index. `cached.rs` has the map.
//! Must not: change an answer, a change or a record. Replicas have different rows in memory.
//!
//! A state from [`State::new`] is complete until it evicts: nothing is missing, and it needs no index.
//!
//! The code handles these failures:
//! - While rows are read, a command loads and changes them: `install` keeps what is in memory.
//! - They are also flushed and evicted before the read ends: `install` refuses every read during which a changed entry
//!   was evicted.
//! - Rows are evicted between `install` and their use: the host asks what is missing under the lock under which it
//!   applies or queries.
//! - Unwritten rows alone exceed the limit, and other rows keep arriving: eviction gives up after a few passes, since
//!   the host can't flush while it evicts.
//! - The node crashes: records and index are of the same flush, and the log has the rest.

mod declared;
mod index;
mod read;
mod scans;
mod sellers;
mod source;

use std::fmt::Debug;
use std::mem::take;

use rowlock_types::CommandKind;
pub use rowlock_types::rows::{EmailHash, Wanted};

pub(super) use self::index::event_index_row;
pub use self::index::{EVENT_INDEX_TAG, INDEX_VERSION, INDEXED_TAGS, Indexer, build_index};
pub use self::read::Fetched;
pub(super) use self::read::{load_list_record, read_map};
pub use self::scans::{audit_rows, old_listings};
pub use self::source::{Family, Row, RowSource, Scan};
use super::State;
pub use crate::cached::CacheSize;
use crate::cached::{Cache, Step};
use crate::clock::Config;
use crate::events::seat_maps::StoredMap;
use crate::fault_injection::hooks;
pub use crate::record_key::CACHED_TAGS;

/// Most entries that one call of [`State::evict_rows`] looks at.
const STEPS_MAX: usize = 1_024;
/// Passes after which consecutive calls give up. One spares, one evicts, and one finds that the rest is pinned.
const PASSES_MAX: u64 = 3;

/// Lists the state's `Cached` maps.
macro_rules! caches {
    ($($($field:ident).+),+ $(,)?) => {
        const CACHES: usize = [$(stringify!($($field).+)),+].len();

        impl State {
            fn caches(&self) -> [&dyn Cache; CACHES] {
                [$(&self.$($field).+),+]
            }

            fn caches_mut(&mut self) -> [&mut dyn Cache; CACHES] {
                [$(&mut self.$($field).+),+]
            }
        }
    };
}

caches![
    directory.users,
    directory.by_email,
    directory.accounts,
    directory.memberships,
    directory.user_lists,
    directory.receipt_numbers,
    directory.last_numbers,
    directory.shifts,
    request_keys,
    journal.entries,
    attributes,
    seasons,
    venues.maps,
    venues.parts,
    event_numbers,
];

/// Rows that were not in memory at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Missing {
    wanted: Wanted,
    /// The number of changed entries that had been evicted by then.
    ticket: u64,
}

impl Missing {
    pub const fn wanted(self) -> Wanted {
        self.wanted
    }
}

/// The result of [`State::evict_rows`]. It owns the evicted values, so that they can be dropped outside a lock.
#[derive(Debug, Default)]
pub struct Evicted {
    pub entries: u64,
    /// True if the cache is still too large, and another call can shrink it.
    pub more: bool,
    values: Vec<Box<dyn Debug + Send>>,
}

/// Progress of eviction, which passes over one map after the other. It is local to a replica.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RowEviction {
    /// Position of the map that the hand is in.
    map: usize,
    /// Number of consecutive entries that were pinned.
    pinned: u64,
    /// Steps until eviction gives up, if the last call asked for another.
    steps_left: Option<u64>,
    /// Number of evicted entries that had changed while they were in memory.
    changed_evicted: u64,
}

impl State {
    /// Returns a new state that reads the rows of [`CACHED_TAGS`] on demand. The index must be current. Load all other
    /// records as after [`State::new`].
    pub fn with_rows_on_disk<S: RowSource>(config: Config, rows: &mut S) -> Result<Self, S::Error> {
        let mut state = Self::new(config);
        for cache in state.caches_mut() {
            cache.set_incomplete();
        }
        state.directory.user_count = index::read_user_count(rows)?;
        Ok(state)
    }

    /// Returns the next rows to read for a query. After they are installed, more may be missing.
    pub fn missing(&self, wanted: Wanted) -> Option<Missing> {
        let directory = &self.directory;
        let lists = &directory.user_lists;
        let is_known = match wanted {
            Wanted::User(user) => directory.users.knows(&user),
            Wanted::Email(email) => match directory.by_email.peek(&email) {
                Some(&owner) => return self.missing(Wanted::User(owner)),
                None => directory.by_email.knows(&email),
            },
            Wanted::Account(user) => directory.accounts.knows(&user),
            Wanted::Memberships(user) => directory.memberships.knows(&user),
            Wanted::UserList(user) => {
                lists.peek(&user).map_or_else(|| lists.knows(&user), |list| list.is_whole())
            }
            Wanted::Listing(user, booking) => {
                lists.peek(&user).map_or_else(|| lists.knows(&user), |list| list.knows(booking))
            }
            Wanted::ReceiptNumbers(seller, id) => directory.receipt_numbers.knows(&(seller, id)),
            Wanted::LastNumbers(seller) => directory.last_numbers.knows(&seller),
            Wanted::Shifts(seller) => directory.shifts.knows(&seller),
            Wanted::RequestKey(subject) => self.request_keys.knows(&subject),
            Wanted::Journal(id) => self.journal.entries.knows(&id),
            Wanted::Attributes(kind, id) => self.attributes.knows(&(kind, id)),
            Wanted::Season(id) => self.seasons.knows(&id),
            Wanted::SeatMap(map) => self.venues.maps.knows(&map),
            Wanted::MapPart(map, part) => match self.venues.maps.peek(&map) {
                Some(StoredMap::Sealed(_)) => self.venues.parts.knows(&(map, part)),
                Some(StoredMap::Upload(_)) | None => return self.missing(Wanted::SeatMap(map)),
            },
            Wanted::EventNumber(id) => {
                self.events.find(id).is_some() || self.event_numbers.knows(&id)
            }
        };
        (!is_known).then_some(Missing { wanted, ticket: self.row_eviction.changed_evicted })
    }

    /// Returns the next rows to read for a command, each once. The command may be applied only if there are none.
    pub fn missing_for(&self, kind: &CommandKind) -> Vec<Missing> {
        let mut missing =
            Vec::from_iter(kind.subject().and_then(|it| self.missing_for_subject(it)));
        hooks::for_each_row(kind, |wanted| missing.extend(self.missing(wanted)));
        if missing.len() > 1 {
            missing.sort_unstable();
            missing.dedup();
        }
        missing
    }

    /// Takes the rows of the index that changed since the last call; `None`: the row is deleted. Write them in one
    /// batch with the records of [`State::take_dirty`].
    pub fn take_index_rows(&mut self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        take(&mut self.outbox.index_rows).into_iter().collect()
    }

    pub(super) fn unpin_rows(&mut self) {
        for cache in self.caches_mut() {
            cache.unpin();
        }
    }

    /// Returns the estimated size of the cache. Changes count from the next [`State::take_dirty`] on.
    pub fn cached_rows(&self) -> CacheSize {
        self.caches().iter().map(|cache| cache.size()).fold(CacheSize::default(), |sum, size| {
            CacheSize { bytes: sum.bytes + size.bytes, entries: sum.entries + size.entries }
        })
    }

    /// Evicts rows until the rest takes at most `bytes_max`, or until it has done a bounded amount of work. The caller
    /// must have written all that it got from `take_dirty` and `take_index_rows`; rows with newer changes are kept.
    pub fn evict_rows(&mut self, bytes_max: u64) -> Evicted {
        let (mut size, mut progress) = (self.cached_rows(), self.row_eviction);
        let mut evicted = Evicted::default();
        let mut caches = self.caches_mut();
        let mut may_have_huge = true;
        let pass = size.entries + CACHES as u64;
        let mut steps_left = progress.steps_left.unwrap_or(PASSES_MAX * pass);
        for steps in 0.. {
            evicted.more =
                size.bytes > bytes_max && progress.pinned < size.entries && steps_left > 0;
            if !evicted.more || steps == STEPS_MAX {
                break;
            }
            steps_left -= 1;
            // An entry that takes half of the cache goes first, however often it is used.
            let find_huge = || caches.iter_mut().find_map(|it| it.evict_larger_than(bytes_max / 2));
            let huge = may_have_huge.then(find_huge).flatten();
            may_have_huge = huge.is_some();
            match huge.or_else(|| Some(caches.get_mut(progress.map)?.step())).unwrap_or(Step::End) {
                Step::End => progress.map = (progress.map + 1) % CACHES,
                Step::Pinned => progress.pinned += 1,
                Step::Spared => progress.pinned = 0,
                Step::Evicted { bytes, was_changed, value } => {
                    progress.pinned = 0;
                    progress.changed_evicted += u64::from(was_changed);
                    size = CacheSize { bytes: size.bytes - bytes, entries: size.entries - 1 };
                    evicted.entries += 1;
                    evicted.values.extend(value);
                }
            }
        }
        if !evicted.more {
            progress.pinned = 0;
        }
        progress.steps_left = evicted.more.then_some(steps_left);
        self.row_eviction = progress;
        evicted
    }
}
