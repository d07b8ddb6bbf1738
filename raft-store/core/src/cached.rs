//! A map whose entries are on disk, and of which a replica keeps some in memory.
//!
//! A key is *present*, *absent*, or *not in memory*. Rules see only the first two: `state/rows/` reads what a command
//! needs before it is applied. Which entries are in memory differs between replicas, and decides nothing.
//!
//! The code handles these failures:
//! - A rule uses a key that was not read: it panics, and its shard halts. Reading the key as absent would make the
//!   replicas differ. In tests, so does any key that the command did not declare (`state/rows/declared.rs`).
//! - An entry is evicted before its change is written: every mutable access pins the entry until the next flush. This
//!   includes deletions, or the row on disk would come back.
//! - Requests for keys that don't exist fill the memory: absent entries have a size too, and are evicted like others.
//! - One huge entry pushes all others out: large entries are listed apart, so that they can be evicted first.
//!
//! Eviction uses the clock algorithm. A hand passes over the entries in the order of their keys. It evicts those that
//! were not read since its last pass, so its work is proportional to evictions and reads, not to the map's size.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::mem::take;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::fault_injection::hooks;

/// Size from which an entry is listed as large.
const LARGE_BYTES_MIN: u64 = 64 << 10;

/// A value of a [`Cached`] map.
pub(crate) trait Weigh: Debug + Send + 'static {
    /// Returns the estimated size of the value's own allocations. It is called after each change, so it must be cheap.
    fn heap_bytes(&self) -> usize;
}

/// Returns the memory that an allocation takes, which the allocator rounds up to a size class.
pub(crate) const fn allocation(bytes: usize) -> usize {
    (bytes + bytes / 8).next_multiple_of(16)
}

/// Returns the memory of a `BTreeMap` or `BTreeSet` with `len` items. A node has room for eleven, and in a larger tree
/// it has at least six, counting its key in the parent.
pub(crate) const fn tree_bytes<Item>(len: usize) -> usize {
    let nodes = if len <= 11 { len.div_ceil(11) } else { len.div_ceil(6) };
    nodes * allocation(11 * size_of::<Item>() + 16)
}

/// Set when an entry is read. It is atomic, because queries share the state.
#[derive(Debug, Default)]
struct Used(AtomicBool);

impl Clone for Used {
    fn clone(&self) -> Self {
        Self(AtomicBool::new(self.0.load(Ordering::Relaxed)))
    }
}

#[derive(Clone, Debug)]
struct Entry<V> {
    /// `None`: the key is absent.
    value: Option<Box<V>>,
    /// The size that [`Cached::bytes`] counts for this entry. It is brought up to date when the entry is unpinned.
    bytes: u64,
    used: Used,
    /// True if the entry may have changed since the last flush.
    pinned: bool,
    /// True if the entry may have changed since it was read from disk.
    changed: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Cached<K, V> {
    entries: BTreeMap<K, Entry<V>>,
    /// True if nothing is on disk only, so that a key without an entry is absent.
    is_complete: bool,
    /// Keys of the pinned entries.
    pinned: Vec<K>,
    /// Keys of the entries of at least [`LARGE_BYTES_MIN`].
    large: BTreeSet<K>,
    /// The last key that eviction looked at in this pass.
    hand: Option<K>,
    /// While a command is checked: the keys that it has declared or overwritten.
    declared: Option<BTreeSet<K>>,
    bytes: u64,
}

impl<K, V> Default for Cached<K, V> {
    fn default() -> Self {
        let (entries, large) = (BTreeMap::new(), BTreeSet::new());
        Self {
            entries,
            is_complete: true,
            pinned: Vec::new(),
            large,
            hand: None,
            declared: None,
            bytes: 0,
        }
    }
}

impl<K: Ord + Copy + Debug, V: Weigh> Cached<K, V> {
    /// Returns true if no entry is on disk only.
    pub(crate) const fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Returns true if the key is known to be present or absent.
    #[track_caller]
    pub(crate) fn knows(&self, key: &K) -> bool {
        self.assert_declared(key);
        self.is_complete || self.entries.contains_key(key)
    }

    /// Lets the command that is being checked use a key.
    pub(crate) fn declare(&mut self, key: K) {
        if let Some(declared) = &mut self.declared {
            declared.insert(key);
        }
    }

    #[track_caller]
    pub(crate) fn assert_declared(&self, key: &K) {
        let is_declared = self.declared.as_ref().is_none_or(|declared| declared.contains(key));
        assert!(is_declared, "the row of {key:?} is used, but the command did not declare it");
    }

    #[track_caller]
    fn assert_knows(&self, key: &K) {
        assert!(self.knows(key), "the row of {key:?} is used, but was not read from disk");
    }

    /// Returns a value, and protects it from the next pass of eviction. Panics if the key is not in memory.
    #[track_caller]
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.assert_declared(key);
        let Some(entry) = self.entries.get(key) else { return self.stored(key) };
        entry.used.0.store(true, Ordering::Relaxed);
        entry.value.as_deref()
    }

    #[track_caller]
    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// Returns a value for its record, which does not count as a use. Panics if the key is not in memory.
    #[track_caller]
    pub(crate) fn stored(&self, key: &K) -> Option<&V> {
        self.assert_knows(key);
        self.peek(key)
    }

    /// Returns a value if it is in memory. No rule may use this.
    pub(crate) fn peek(&self, key: &K) -> Option<&V> {
        self.assert_declared(key);
        self.entries.get(key)?.value.as_deref()
    }

    /// Like [`Self::peek`]. The entry is not pinned, so its record must stay the same.
    pub(crate) fn peek_mut(&mut self, key: &K) -> Option<&mut V> {
        self.assert_declared(key);
        self.entries.get_mut(key)?.value.as_deref_mut()
    }

    /// Panics if the key is not in memory.
    #[track_caller]
    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.stored(key)?;
        self.pin(*key).as_deref_mut()
    }

    /// Panics if the key is not in memory.
    #[track_caller]
    pub(crate) fn or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        self.assert_knows(&key);
        self.pin(key).get_or_insert_default()
    }

    /// Panics if the key is not in memory.
    #[track_caller]
    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.stored(key)?;
        self.pin(*key).take().map(|value| *value)
    }

    /// Sets a value. The key need not be in memory.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        *self.pin(key) = Some(Box::new(value));
    }

    /// Makes a key absent. It need not be in memory.
    pub(crate) fn delete(&mut self, key: K) {
        *self.pin(key) = None;
    }

    fn pin(&mut self, key: K) -> &mut Option<Box<V>> {
        // A key that was overwritten unread is in memory on every replica.
        self.declare(key);
        let entry = self.entries.entry(key).or_insert_with(|| Entry::new(None));
        if !entry.pinned {
            (entry.pinned, entry.changed) = (true, true);
            self.pinned.push(key);
        }
        &mut entry.value
    }

    /// Adds what was read from disk, unless the key has an entry: memory is never behind the disk.
    pub(crate) fn load(&mut self, key: K, value: Option<V>) {
        self.entries.entry(key).or_insert_with(|| Entry::new(value));
        self.weigh(key);
    }

    /// Adds what was read from disk to a value that is in memory only in part. This is no change of the state.
    pub(crate) fn load_more(&mut self, key: &K, add: impl FnOnce(&mut V)) {
        if let Some(value) = self.peek_mut(key) {
            add(value);
            self.weigh(*key);
        }
    }

    /// Brings an entry's size up to date.
    fn weigh(&mut self, key: K) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        // The map's nodes are at least half full.
        let slot = 2 * (size_of::<K>() + size_of::<Entry<V>>());
        let value = entry.value.as_ref().map(|it| allocation(size_of::<V>()) + it.heap_bytes());
        let bytes = (slot + value.unwrap_or(0)) as u64;
        self.bytes = self.bytes - entry.bytes + bytes;
        entry.bytes = bytes;
        if bytes >= LARGE_BYTES_MIN {
            self.large.insert(key);
        } else {
            self.large.remove(&key);
        }
    }

    fn take_entry(&mut self, key: K) -> Option<Entry<V>> {
        let entry = self.entries.remove(&key)?;
        self.bytes -= entry.bytes;
        self.large.remove(&key);
        Some(entry)
    }

    fn evict(&mut self, key: K) -> Step {
        let Some(entry) = self.take_entry(key) else { return Step::End };
        self.is_complete = hooks::reads_evicted_rows_as_absent();
        let value = entry.value.map(|value| -> Box<dyn Debug + Send> { value });
        Step::Evicted { bytes: entry.bytes, was_changed: entry.changed, value }
    }

    /// Returns the values that are in memory, for audits.
    pub(crate) fn in_memory(&self) -> impl Iterator<Item = (&K, &V)> {
        assert!(self.declared.is_none(), "all rows are used, which no command can declare");
        self.entries.iter().filter_map(|(key, entry)| Some((key, entry.value.as_deref()?)))
    }

    /// Returns all values. Panics if some may be on disk only.
    #[track_caller]
    pub(crate) fn all(&self) -> impl Iterator<Item = (&K, &V)> {
        assert!(self.is_complete, "all rows are used, but some are on disk only");
        self.in_memory()
    }
}

impl<V> Entry<V> {
    fn new(value: Option<V>) -> Self {
        let (value, used) = (value.map(Box::new), Used::default());
        Self { value, bytes: 0, used, pinned: false, changed: false }
    }
}

/// Size of what is in memory. Keys that are known to be absent are included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheSize {
    pub bytes: u64,
    pub entries: u64,
}

/// The result of moving the hand of eviction to the next entry.
pub(crate) enum Step {
    /// The pass is over. The next step begins another.
    End,
    Pinned,
    /// The entry was read since the last pass.
    Spared,
    Evicted {
        bytes: u64,
        was_changed: bool,
        value: Option<Box<dyn Debug + Send>>,
    },
}

/// The operations that the state does on all its [`Cached`] maps, whatever their types.
pub(crate) trait Cache {
    fn size(&self) -> CacheSize;
    /// Declares that the disk has entries that were not loaded.
    fn set_incomplete(&mut self);
    /// Begins or ends the check of a command. It begins with no key declared.
    fn set_checking(&mut self, is_checking: bool);
    /// Unpins all entries, because their records are about to be written.
    fn unpin(&mut self);
    /// Moves the hand of eviction. All records of entries that were unpinned must be on disk.
    fn step(&mut self) -> Step;
    /// Evicts one large entry that takes more than `bytes`, if there is one. The condition is that of [`Cache::step`].
    fn evict_larger_than(&mut self, bytes: u64) -> Option<Step>;
}

impl<K: Ord + Copy + Debug, V: Weigh> Cache for Cached<K, V> {
    fn size(&self) -> CacheSize {
        CacheSize { bytes: self.bytes, entries: self.entries.len() as u64 }
    }

    fn set_incomplete(&mut self) {
        self.is_complete = false;
    }

    fn set_checking(&mut self, is_checking: bool) {
        self.declared = is_checking.then(BTreeSet::new);
    }

    fn unpin(&mut self) {
        for key in take(&mut self.pinned) {
            let Some(entry) = self.entries.get_mut(&key) else { continue };
            entry.pinned = false;
            if self.is_complete && entry.value.is_none() {
                self.take_entry(key);
            } else {
                self.weigh(key);
            }
        }
    }

    fn step(&mut self) -> Step {
        let from = self.hand.take().map_or(Bound::Unbounded, Bound::Excluded);
        let Some((&key, entry)) = self.entries.range_mut((from, Bound::Unbounded)).next() else {
            return Step::End;
        };
        self.hand = Some(key);
        if hooks::pins_row(entry.pinned) {
            return Step::Pinned;
        }
        if take(entry.used.0.get_mut()) {
            return Step::Spared;
        }
        self.evict(key)
    }

    fn evict_larger_than(&mut self, bytes: u64) -> Option<Step> {
        let is_larger = |entry: &Entry<V>| !entry.pinned && entry.bytes > bytes;
        let key = *self.large.iter().find(|&key| self.entries.get(key).is_some_and(is_larger))?;
        Some(self.evict(key))
    }
}
