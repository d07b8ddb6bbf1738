//! Remembers the latest results of a slow, pure function.

use std::convert::Infallible;
use std::hash::Hash;
use std::num::NonZeroUsize;
use std::sync::{Mutex, PoisonError};

use lru::LruCache;

/// Threads that miss the same key at once each compute its value, so that none waits for another.
pub(crate) struct Cache<K, V>(Mutex<LruCache<K, V>>);

impl<K: Hash + Eq, V: Clone> Cache<K, V> {
    pub(crate) fn new(entries_max: usize) -> Self {
        Self(Mutex::new(LruCache::new(NonZeroUsize::new(entries_max).unwrap_or(NonZeroUsize::MIN))))
    }

    pub(crate) fn get(&self, key: K, compute: impl FnOnce(&K) -> V) -> V {
        let Ok(value) = self.try_get(key, |key| Ok::<_, Infallible>(compute(key)));
        value
    }

    /// Errors are not remembered.
    pub(crate) fn try_get<E>(
        &self,
        key: K,
        compute: impl FnOnce(&K) -> Result<V, E>,
    ) -> Result<V, E> {
        let entries = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = entries().get(&key) {
            return Ok(value.clone());
        }
        let value = compute(&key)?;
        entries().put(key, value.clone());
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_computed_again_only_after_an_error_or_its_eviction() {
        let cache = Cache::new(2);
        assert_eq!(cache.try_get('a', |_| Err("failed")), Err("failed"));
        let values = [('a', 1), ('b', 2), ('a', 3), ('c', 4), ('a', 5), ('b', 6)];
        assert_eq!(values.map(|(key, value)| cache.get(key, |_| value)), [1, 2, 1, 4, 1, 6]);
    }
}
