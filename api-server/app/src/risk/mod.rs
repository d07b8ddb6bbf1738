//! The signals and rules by which orders get risk points, and a cache of the organisers' limits. `risk_checks` applies
//! them to holds and payments.

pub mod holds;
pub mod rules;
pub mod throwaway;
pub mod watch;

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rowlock_client::risk::RiskLimits;
use rowlock_client::types::EventId;
use rowlock_client::{Client, Error};
use tokio::time::Instant;

use self::watch::Tracker;

/// Time for which limits are cached: other servers may apply the old ones for this long.
const LIMITS_TIME: Duration = Duration::from_secs(10);
const EVENTS_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub struct Risk {
    pub(crate) tracker: Tracker,
    limits: Mutex<HashMap<EventId, (Instant, RiskLimits)>>,
}

impl Risk {
    /// Returns the organiser's limits, which may be cached.
    pub async fn limits(&self, inventory: &Client, event: EventId) -> Result<RiskLimits, Error> {
        let known = self.limits.lock().unwrap_or_else(PoisonError::into_inner).get(&event).copied();
        if let Some((read, limits)) = known
            && read.elapsed() < LIMITS_TIME
        {
            return Ok(limits);
        }
        let limits = inventory.risk(event, 0, 1).await?.value.limits;
        self.cache_limits(event, limits);
        Ok(limits)
    }

    /// Caches limits that were set or read by this server.
    pub fn cache_limits(&self, event: EventId, limits: RiskLimits) {
        let mut known = self.limits.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= EVENTS_MAX {
            known.clear();
        }
        known.insert(event, (Instant::now(), limits));
    }
}
