//! Cache of the organisations that own archived events. An event never changes its owner, and reading an archived one
//! takes a node to its disk.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use rowlock_client::types::{EventId, OrganisationId};

/// Size of the cache. A full cache keeps what it has: its reader goes through all events in turn, so eviction would
/// leave it no hits.
const OWNERS_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(crate) struct OwnerCache(Mutex<HashMap<EventId, Option<OrganisationId>>>);

impl OwnerCache {
    /// Returns the event's owner, if it is cached. The inner `None` is that of an event of no organisation.
    pub(crate) fn get(&self, event: EventId) -> Option<Option<OrganisationId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(&event).copied()
    }

    pub(crate) fn insert(&self, event: EventId, owner: Option<OrganisationId>) {
        let mut owners = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if owners.len() < OWNERS_MAX {
            owners.insert(event, owner);
        }
    }
}
