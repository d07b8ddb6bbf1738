//! Cache of one value for each event or venue, such as the rules for buyers, so that a hold or a page needs no read of it.

use std::collections::HashMap;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use rowlock_client::types::{ChangeKind, EventId, VenueId};
use tokio::time::Instant;

use super::single_flight::SingleFlight;

/// Size of the cache. When the cache is full, all values are evicted.
const VALUES_MAX: usize = 16_384;

/// The name and prices of one date in a choice of dates.
#[derive(Clone, Debug, Default)]
pub struct DateLabel {
    pub name: String,
    /// The lowest and the highest price, with fees.
    pub prices: Option<(u64, u64)>,
}

/// Values live for `TTL_S` seconds. The change feed evicts most kinds sooner, unless it has a gap.
#[derive(Debug)]
pub struct ValueCache<K, T, const TTL_S: u64 = 60> {
    entries: RwLock<Entries<K, T>>,
    reads: SingleFlight<K>,
}

#[derive(Debug)]
struct Entries<K, T> {
    by_key: HashMap<K, (T, Instant)>,
    /// Number of invalidations so far.
    invalidations: u64,
}

impl<K, T, const TTL_S: u64> Default for ValueCache<K, T, TTL_S> {
    fn default() -> Self {
        let entries = Entries { by_key: HashMap::new(), invalidations: 0 };
        Self { entries: RwLock::new(entries), reads: SingleFlight::default() }
    }
}

impl<K: Copy + Debug + Eq + Hash, T: Clone, const TTL_S: u64> ValueCache<K, T, TTL_S> {
    /// Returns the cached value, or calls `read`.
    pub async fn get<E, F: Future<Output = Result<T, E>>>(
        &self,
        key: K,
        read: impl FnOnce() -> F,
    ) -> Result<T, E> {
        match self.cached(key) {
            Some(value) => Ok(value),
            // Boxed, so that a hit has a small future.
            None => Box::pin(self.read(key, read)).await,
        }
    }

    fn cached(&self, key: K) -> Option<T> {
        let entries = self.entries.read().unwrap_or_else(PoisonError::into_inner);
        let (value, read) = entries.by_key.get(&key)?;
        (read.elapsed() < Duration::from_secs(TTL_S)).then(|| value.clone())
    }

    async fn read<E, F: Future<Output = Result<T, E>>>(
        &self,
        key: K,
        read: impl FnOnce() -> F,
    ) -> Result<T, E> {
        let _flight = self.reads.lead_or_wait(key).await;
        if let Some(value) = self.cached(key) {
            return Ok(value);
        }
        let invalidations =
            self.entries.read().unwrap_or_else(PoisonError::into_inner).invalidations;
        let value = read().await?;
        let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
        // The result may predate a change that was seen during the read.
        if entries.invalidations == invalidations {
            if entries.by_key.len() >= VALUES_MAX {
                entries.by_key.clear();
            }
            entries.by_key.insert(key, (value.clone(), Instant::now()));
        }
        Ok(value)
    }

    pub fn invalidate(&self, key: K) {
        let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
        entries.by_key.remove(&key);
        entries.invalidations += 1;
    }

    pub(crate) fn invalidate_where(&self, is_outdated: impl Fn(&K) -> bool) {
        let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
        entries.by_key.retain(|key, _| !is_outdated(key));
        entries.invalidations += 1;
    }
}

impl<T: Clone> ValueCache<EventId, T> {
    /// Like `observe`, for a value that also depends on the event's terms and blocked places.
    pub(crate) fn observe_with_terms(&self, change: &ChangeKind) {
        if let ChangeKind::EventChanged { event, .. }
        | ChangeKind::Terms { event, .. }
        | ChangeKind::SeatsBlocked { event, .. }
        | ChangeKind::SeatsUnblocked { event, .. }
        | ChangeKind::PlacesBlocked { event, .. } = change
        {
            self.invalidate(*event);
        }
    }

    pub(crate) fn observe(&self, change: &ChangeKind) {
        if let ChangeKind::EventChanged { event, .. } = change {
            self.invalidate(*event);
        }
    }
}

impl<T: Clone> ValueCache<VenueId, T> {
    pub(crate) fn observe(&self, change: &ChangeKind) {
        if let ChangeKind::VenuePut { venue } = change {
            self.invalidate(*venue);
        }
    }
}
