//! Remembers the latest results of a slow, pure function.

use std::convert::Infallible;
use std::hash::Hash;
use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lru::LruCache;

/// A thread waits for a value that another is computing, since an order's page and email need theirs at the same time.
/// So a computation must not use its own cache.
pub(crate) struct Cache<K, V>(Mutex<LruCache<K, Arc<Mutex<Option<V>>>>>);

/// A computation that panics leaves its entry empty, which is a valid state.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<K: Clone + Hash + Eq, V: Clone> Cache<K, V> {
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
        let entry = Arc::clone(lock(&self.0).get_or_insert_ref(&key, Arc::default));
        let mut entry = lock(&entry);
        match &*entry {
            Some(value) => Ok(value.clone()),
            None => Ok(entry.insert(compute(&key)?).clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_that_is_being_computed_is_awaited_and_delays_no_other_key() {
        let cache = &Cache::new(2);
        std::thread::scope(|scope| {
            let mut second = None;
            let first = cache.get('a', |_| {
                second = Some(scope.spawn(|| cache.get('a', |_| 2)));
                scope.spawn(|| cache.get('b', |_| 1)).join().unwrap()
            });
            assert_eq!((first, second.unwrap().join().unwrap()), (1, 1));
        });
    }

    #[test]
    fn value_is_computed_again_only_after_an_error_or_its_eviction() {
        let cache = Cache::new(2);
        assert_eq!(cache.try_get('a', |_| Err("failed")), Err("failed"));
        let values = [('a', 1), ('b', 2), ('a', 3), ('c', 4), ('a', 5), ('b', 6)];
        assert_eq!(values.map(|(key, value)| cache.get(key, |_| value)), [1, 2, 1, 4, 1, 6]);
    }
}
