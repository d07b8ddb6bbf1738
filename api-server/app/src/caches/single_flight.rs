//! Lets one request fill a cache entry while the others that miss it wait. Otherwise the whole crowd at the start of a
//! sale would read the same event.
//!
//! Only the waiting is shared, never a result, so no request gets the error of a read that began before it:
//! - The first read fails, or its request is dropped: the others wake, miss again, and read for themselves.
//! - The first read hangs: the others wait for `WAIT_MAX`, and then read for themselves.

use std::collections::HashMap;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_client::types::EventId;
use tokio_util::sync::CancellationToken;

/// Longest wait for another request's read.
const WAIT_MAX: Duration = Duration::from_millis(250);

/// The reads in progress. A read's token is cancelled when it ends.
#[derive(Debug)]
pub struct SingleFlight<K = EventId>(Mutex<HashMap<K, CancellationToken>>);

impl<K> Default for SingleFlight<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

/// Marks a read as in progress until it is dropped.
#[derive(Debug)]
pub struct Flight<'a, K: Copy + Debug + Eq + Hash> {
    all: &'a SingleFlight<K>,
    key: K,
}

impl<K: Copy + Debug + Eq + Hash> SingleFlight<K> {
    /// Returns a `Flight` at once if no read of `key` is in progress, and otherwise waits for that read. Either way,
    /// the caller must then look into its cache again.
    pub async fn lead_or_wait(&self, key: K) -> Option<Flight<'_, K>> {
        let running = {
            let mut reads = self.lock();
            let Some(running) = reads.get(&key) else {
                reads.insert(key, CancellationToken::new());
                return Some(Flight { all: self, key });
            };
            running.clone()
        };
        if tokio::time::timeout(WAIT_MAX, running.cancelled()).await.is_err() {
            tracing::debug!(?key, "waiting for another request's read timed out");
        }
        None
    }

    pub fn lock(&self) -> MutexGuard<'_, HashMap<K, CancellationToken>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Copy + Debug + Eq + Hash> Drop for Flight<'_, K> {
    fn drop(&mut self) {
        let ended = self.all.lock().remove(&self.key);
        if let Some(ended) = ended {
            ended.cancel();
        }
    }
}
