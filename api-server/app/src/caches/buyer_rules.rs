//! Cache of the rules for an event's buyers, so that a hold needs no read of them.

use std::collections::HashMap;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use rowlock_client::buyers::BuyerRules;
use rowlock_client::types::{ChangeKind, EventId};
use rowlock_client::{Client, Error};
use tokio::time::Instant;

use super::single_flight::SingleFlight;

/// Lifetime of cached rules. The change feed evicts them sooner, unless it has a gap.
const TTL: Duration = Duration::from_secs(60);
/// Size of the cache. When the cache is full, all rules are evicted.
const EVENTS_MAX: usize = 16_384;

#[derive(Debug, Default)]
pub struct BuyerRulesCache {
    entries: RwLock<Entries>,
    reads: SingleFlight,
}

#[derive(Debug, Default)]
struct Entries {
    by_event: HashMap<EventId, (BuyerRules, Instant)>,
    /// Number of invalidations so far.
    invalidations: u64,
}

impl BuyerRulesCache {
    pub async fn get(&self, inventory: &Client, event: EventId) -> Result<BuyerRules, Error> {
        match self.cached(event) {
            Some(rules) => Ok(rules),
            // Boxed, so that a hit has a small future.
            None => Box::pin(self.read(inventory, event)).await,
        }
    }

    fn cached(&self, event: EventId) -> Option<BuyerRules> {
        let entries = self.entries.read().unwrap_or_else(PoisonError::into_inner);
        let (rules, read) = entries.by_event.get(&event)?;
        (read.elapsed() < TTL).then_some(*rules)
    }

    async fn read(&self, inventory: &Client, event: EventId) -> Result<BuyerRules, Error> {
        let _flight = self.reads.lead_or_wait(event).await;
        if let Some(rules) = self.cached(event) {
            return Ok(rules);
        }
        let invalidations =
            self.entries.read().unwrap_or_else(PoisonError::into_inner).invalidations;
        let rules = inventory.buyer_rules(event).await?;
        let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
        // The result may predate a change that was seen during the read.
        if entries.invalidations == invalidations {
            if entries.by_event.len() >= EVENTS_MAX {
                entries.by_event.clear();
            }
            entries.by_event.insert(event, (rules, Instant::now()));
        }
        Ok(rules)
    }

    pub fn invalidate(&self, event: EventId) {
        let mut entries = self.entries.write().unwrap_or_else(PoisonError::into_inner);
        entries.by_event.remove(&event);
        entries.invalidations += 1;
    }

    pub(crate) fn observe(&self, change: &ChangeKind) {
        if let ChangeKind::EventChanged { event, .. } = change {
            self.invalidate(*event);
        }
    }
}
