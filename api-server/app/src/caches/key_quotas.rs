//! The last known quotas of API keys, so that a shard without a leader neither delays keys nor changes their limits.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_facts::attributes::AttributesOf;
use rowlock_facts::attributes::names::KeyQuotas;
use tokio::time::Instant;

use crate::limits::generations::Generations;

/// Number of owners in one generation.
const OWNERS_MAX: usize = 10_000;
/// Time after a failed read in which no request tries another.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
struct Known {
    quotas: AttributesOf<KeyQuotas>,
    retry_at: Option<Instant>,
}

#[derive(Debug)]
pub struct KeyQuotaCache(Mutex<Generations<KeyQuotas, Known>>);

impl Default for KeyQuotaCache {
    fn default() -> Self {
        Self(Mutex::new(Generations::new(OWNERS_MAX)))
    }
}

impl KeyQuotaCache {
    fn lock(&self) -> MutexGuard<'_, Generations<KeyQuotas, Known>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the result of `read`, or else the last one.
    pub async fn read_or_last(
        &self,
        holder: KeyQuotas,
        read: impl Future<Output = Option<AttributesOf<KeyQuotas>>>,
    ) -> AttributesOf<KeyQuotas> {
        let retry_at = self.lock().entry(holder).retry_at;
        if retry_at.is_none_or(|at| at <= Instant::now()) {
            match read.await {
                Some(quotas) => *self.lock().entry(holder) = Known { quotas, retry_at: None },
                None => self.lock().entry(holder).retry_at = Some(Instant::now() + RETRY_PAUSE),
            }
        }
        self.lock().entry(holder).quotas.clone()
    }
}
