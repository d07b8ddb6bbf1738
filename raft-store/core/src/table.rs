//! A hash map for lookups by key. Only audits and other indexes iterate over it.
//!
//! It holds data that every hold looks up, such as events, idempotency keys and per-user counts. A lookup
//! reads one memory location, whereas a sorted map walks down a tree. The order of the entries never affects an answer,
//! so replicas agree even if their tables are ordered differently.
//!
//! Invariants: at most three quarters of the buckets are occupied. There is no empty bucket between an entry's home
//! bucket and the bucket that stores it (linear probing).
//!
//! A user who crafts colliding keys slows down an event's lookups by one probe for each of their bookings. The per-user
//! limits bound that cost.

use std::collections::BTreeMap;

use rowlock_proto::ids::{EventId, RequestKey, UserId};
use rowlock_proto::shard::mix64;

use crate::record_key::EventNo;

/// Number of buckets that the first insertion allocates.
const BUCKETS_MIN: usize = 8;

pub trait Key: Copy + Ord {
    fn hash(self) -> u64;
}

fn fold_halves(number: u128) -> u64 {
    let half = |bits: u128| u64::try_from(bits & u128::from(u64::MAX)).unwrap_or(0);
    half(number) ^ half(number >> 64).rotate_left(32)
}

impl Key for UserId {
    fn hash(self) -> u64 {
        mix64(fold_halves(self.0))
    }
}

impl Key for EventId {
    fn hash(self) -> u64 {
        mix64(fold_halves(self.0))
    }
}

impl Key for EventNo {
    fn hash(self) -> u64 {
        let (slot, number) = self;
        mix64(u64::from(slot) << 32 | u64::from(number))
    }
}

impl Key for (UserId, RequestKey) {
    fn hash(self) -> u64 {
        let (user, key) = self;
        mix64(fold_halves(user.0).rotate_left(17) ^ fold_halves(key.0))
    }
}

/// A key and its value. It is packed, because a 128-bit key would pad its bucket to a multiple of 16 bytes, which
/// doubles the size of some tables.
#[derive(Clone, Copy, Debug)]
#[repr(Rust, packed(4))]
struct Entry<K: Copy, V: Copy> {
    key: K,
    value: V,
}

#[derive(Clone, Debug)]
pub struct Table<K: Copy, V: Copy> {
    /// Empty, or a power of two in length.
    buckets: Vec<Option<Entry<K, V>>>,
    len: usize,
}

impl<K: Copy, V: Copy> Default for Table<K, V> {
    fn default() -> Self {
        Self { buckets: Vec::new(), len: 0 }
    }
}

impl<K: Key, V: Copy> Table<K, V> {
    const fn mask(&self) -> usize {
        self.buckets.len().wrapping_sub(1)
    }

    fn home_bucket(&self, key: K) -> usize {
        let hash = usize::try_from(key.hash() >> 16).unwrap_or(0);
        hash & self.mask()
    }

    /// Returns the number of probe steps from bucket `from` to bucket `to`, wrapping around.
    const fn probe_distance(&self, from: usize, to: usize) -> usize {
        to.wrapping_sub(from) & self.mask()
    }

    /// Returns the key's bucket and true, or the free bucket where it belongs and false.
    fn find_bucket(&self, key: K) -> (usize, bool) {
        let mut at = self.home_bucket(key);
        while let Some(&Some(Entry { key: there, .. })) = self.buckets.get(at) {
            if there == key {
                return (at, true);
            }
            at = at.wrapping_add(1) & self.mask();
        }
        (at, false)
    }

    pub fn get(&self, key: K) -> Option<V> {
        let (at, _) = self.find_bucket(key);
        self.buckets.get(at)?.map(|entry| entry.value)
    }

    /// Returns the keys that a lookup of `key` would pass, which include all keys with the same hash.
    pub fn probe(&self, key: K) -> impl Iterator<Item = K> {
        let steps = self.home_bucket(key)..;
        steps.map_while(|at| self.buckets.get(at & self.mask())?.map(|entry| entry.key))
    }

    /// Sets the value of a key, and returns its previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let (at, found) = self.find_bucket(key);
        if found {
            return self.buckets.get_mut(at)?.replace(Entry { key, value }).map(|was| was.value);
        }
        self.add(at, key, value);
        None
    }

    /// Inserts a key that is not in the table yet. `at` is the empty bucket that [`Self::find_bucket`] returned.
    fn add(&mut self, mut at: usize, key: K, value: V) {
        self.len += 1;
        if self.len * 4 > self.buckets.len() * 3 {
            self.grow();
            (at, _) = self.find_bucket(key);
        }
        if let Some(bucket) = self.buckets.get_mut(at) {
            *bucket = Some(Entry { key, value });
        }
    }

    fn grow(&mut self) {
        let size = (self.buckets.len() * 2).max(BUCKETS_MIN);
        let before = std::mem::replace(&mut self.buckets, vec![None; size]);
        for entry in before.into_iter().flatten() {
            let (at, _) = self.find_bucket(entry.key);
            if let Some(bucket) = self.buckets.get_mut(at) {
                *bucket = Some(entry);
            }
        }
    }

    pub fn remove(&mut self, key: K) {
        let (mut hole, found) = self.find_bucket(key);
        if !found {
            return;
        }
        self.len -= 1;
        // Later entries move back into the hole, unless that would put them before their home bucket.
        let mut at = hole;
        loop {
            at = at.wrapping_add(1) & self.mask();
            let Some(&Some(Entry { key: there, .. })) = self.buckets.get(at) else { break };
            if self.probe_distance(self.home_bucket(there), at) >= self.probe_distance(hole, at) {
                self.buckets.swap(hole, at);
                hole = at;
            }
        }
        if let Some(bucket) = self.buckets.get_mut(hole) {
            *bucket = None;
        }
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Returns all keys. Their order differs between replicas, so no answer may depend on it.
    pub fn unordered_keys(&self) -> impl Iterator<Item = K> {
        self.buckets.iter().flatten().map(|entry| entry.key)
    }

    /// Returns all entries in order, for audits, which read everything anyway.
    pub fn sorted(&self) -> BTreeMap<K, V> {
        self.buckets.iter().flatten().map(|entry| (entry.key, entry.value)).collect()
    }
}

impl<K: Key, V: Copy + Default + PartialEq> Table<K, V> {
    /// Changes a value. A missing value counts as the default, and defaults are not stored.
    pub fn change(&mut self, key: K, change: impl FnOnce(&mut V)) {
        let (at, found) = self.find_bucket(key);
        if let Some(Some(entry)) = self.buckets.get_mut(at).filter(|_| found) {
            let mut value = entry.value;
            change(&mut value);
            entry.value = value;
            if value == V::default() {
                self.remove(key);
            }
            return;
        }
        let mut value = V::default();
        change(&mut value);
        if value != V::default() {
            self.add(at, key, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Key for u64 {
        /// Returns one of only 13 hashes, so that many keys collide.
        fn hash(self) -> u64 {
            (self % 13) << 17
        }
    }

    /// Random inserts and removals, compared with a sorted map.
    #[test]
    fn random_operations_match_a_sorted_map() {
        let (mut table, mut plain) = (Table::<u64, u64>::default(), BTreeMap::<u64, u64>::new());
        let mut dice = 11_u64;
        for round in 0..20_000 {
            dice = mix64(dice);
            let (key, value) = (dice >> 8 & 127, dice >> 16);
            match dice & 3 {
                0 => {
                    table.remove(key);
                    plain.remove(&key);
                }
                1 => {
                    table.change(key, |value| *value = value.wrapping_mul(3) & 7);
                    let changed = plain.remove(&key).unwrap_or(0).wrapping_mul(3) & 7;
                    plain.extend((changed != 0).then_some((key, changed)));
                }
                _ => assert_eq!(table.insert(key, value), plain.insert(key, value)),
            }
            assert_eq!(table.probe(key).any(|near| near == key), plain.contains_key(&key));
            assert_eq!(table.get(key), plain.get(&key).copied());
            if round % 64 == 0 {
                assert_eq!(table.sorted(), plain);
                assert_eq!(table.len, plain.len());
                assert!((0..128).all(|key| table.get(key) == plain.get(&key).copied()));
            }
        }
    }
}
