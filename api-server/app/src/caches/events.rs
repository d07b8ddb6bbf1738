//! Cache of recently requested events. Use it only for data that never changes (seat map, currency), never for the
//! number of places left.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock};

use rowlock_client::types::{Event, EventId};
use rowlock_client::{Client, Error};

/// Size of the cache. When the cache is full, all events are evicted, and read again when they are needed.
const EVENTS_MAX: usize = 4_096;

#[derive(Debug, Default)]
pub struct EventCache(RwLock<HashMap<EventId, Arc<Event>>>);

impl EventCache {
    /// Returns the cached event, or reads it.
    pub async fn get(&self, inventory: &Client, id: EventId) -> Result<Arc<Event>, Error> {
        let cached = self.0.read().unwrap_or_else(PoisonError::into_inner).get(&id).cloned();
        if let Some(event) = cached {
            return Ok(event);
        }
        let event = Arc::new(inventory.event(id).await?.value);
        let mut events = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if events.len() >= EVENTS_MAX {
            events.clear();
        }
        events.insert(id, Arc::clone(&event));
        Ok(event)
    }

    /// Replaces the cached event with a newly read one. Does nothing if the event is not cached.
    pub fn refresh(&self, event: &Event) {
        let is_cached =
            self.0.read().unwrap_or_else(PoisonError::into_inner).contains_key(&event.id);
        if is_cached {
            let mut events = self.0.write().unwrap_or_else(PoisonError::into_inner);
            events.insert(event.id, Arc::new(event.clone()));
        }
    }
}
