//! A map of bounded size that evicts the entries which were not used for longest.

use std::collections::HashMap;
use std::hash::Hash;

/// A map in two generations. An entry that is used moves to the young generation. When the young generation is full, it
/// replaces the old one. So an entry is evicted only after many others were used.
#[derive(Debug)]
pub struct Generations<K, V> {
    young: HashMap<K, V>,
    old: HashMap<K, V>,
    generation_max: usize,
}

impl<K: Eq + Hash, V: Default> Generations<K, V> {
    pub(crate) fn new(generation_max: usize) -> Self {
        Self { young: HashMap::new(), old: HashMap::new(), generation_max }
    }

    /// Returns the key's value, which is the default if the key is new or was evicted.
    pub(crate) fn entry(&mut self, key: K) -> &mut V {
        let mut known = None;
        if !self.young.contains_key(&key) {
            known = self.old.remove(&key);
            if self.young.len() >= self.generation_max {
                self.old = std::mem::take(&mut self.young);
            }
        }
        self.young.entry(key).or_insert_with(|| known.unwrap_or_default())
    }

    pub fn key_count(&self) -> usize {
        self.young.len() + self.old.len()
    }
}
