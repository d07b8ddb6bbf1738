//! Cache of recently requested events. Use it only for data that never changes (seat map, currency), never for the
//! number of places left.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock};

use rowlock_client::types::{Event, EventId};
use rowlock_client::{Client, Error};

use super::single_flight::SingleFlight;

/// Size of the cache. When the cache is full, all events are evicted, and read again when they are needed.
const EVENTS_MAX: usize = 4_096;

#[derive(Debug, Default)]
pub struct EventCache {
    events: RwLock<HashMap<EventId, Arc<Event>>>,
    reads: SingleFlight,
}

impl EventCache {
    /// Returns the cached event, or reads it.
    pub async fn get(&self, inventory: &Client, id: EventId) -> Result<Arc<Event>, Error> {
        match self.cached(id) {
            Some(event) => Ok(event),
            // Boxed, so that a hit has a small future.
            None => Box::pin(self.read(inventory, id)).await,
        }
    }

    fn cached(&self, id: EventId) -> Option<Arc<Event>> {
        self.events.read().unwrap_or_else(PoisonError::into_inner).get(&id).cloned()
    }

    async fn read(&self, inventory: &Client, id: EventId) -> Result<Arc<Event>, Error> {
        let _flight = self.reads.lead_or_wait(id).await;
        if let Some(event) = self.cached(id) {
            return Ok(event);
        }
        let event = Arc::new(inventory.event(id).await?.value);
        let mut events = self.events.write().unwrap_or_else(PoisonError::into_inner);
        if events.len() >= EVENTS_MAX {
            events.clear();
        }
        events.insert(id, Arc::clone(&event));
        Ok(event)
    }

    /// Replaces the cached event with a newly read one. Does nothing if the event is not cached.
    pub fn refresh(&self, event: &Event) {
        let is_cached =
            self.events.read().unwrap_or_else(PoisonError::into_inner).contains_key(&event.id);
        if is_cached {
            let mut events = self.events.write().unwrap_or_else(PoisonError::into_inner);
            events.insert(event.id, Arc::new(event.clone()));
        }
    }
}
