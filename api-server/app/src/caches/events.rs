//! Cache of recently requested events. Use it only for data that may lag behind the change feed, never for the number of
//! places left.

use std::collections::HashMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockWriteGuard};

use rowlock_client::types::{Event, EventId};
use rowlock_client::{Client, Error};

use super::single_flight::SingleFlight;

/// Size of the cache. When the cache is full, all events are evicted, and read again when they are needed.
const EVENTS_MAX: usize = 4_096;

#[derive(Debug, Default)]
pub struct EventCache {
    /// An event that is being read has an empty entry, so that a change meanwhile is not lost.
    events: RwLock<HashMap<EventId, Option<Arc<Event>>>>,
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
        self.events.read().unwrap_or_else(PoisonError::into_inner).get(&id)?.clone()
    }

    async fn read(&self, inventory: &Client, id: EventId) -> Result<Arc<Event>, Error> {
        let _flight = self.reads.lead_or_wait(id).await;
        if let Some(event) = self.cached(id) {
            return Ok(event);
        }
        {
            let mut events = self.write();
            if events.len() >= EVENTS_MAX {
                events.clear();
            }
            events.entry(id).or_default();
        }
        let event = inventory.event(id).await.inspect_err(|_| self.evict(id))?.value;
        self.refresh(&event);
        Ok(Arc::new(event))
    }

    fn write(&self) -> RwLockWriteGuard<'_, HashMap<EventId, Option<Arc<Event>>>> {
        self.events.write().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn evict(&self, id: EventId) {
        self.write().remove(&id);
    }

    /// Replaces the cached event with a newly read one. Does nothing if the event is not cached.
    pub fn refresh(&self, event: &Event) {
        let mut events = self.write();
        match events.get_mut(&event.id) {
            // Reads overtake each other, so either map may be the outdated one.
            Some(Some(cached)) if cached.spec.map != event.spec.map => _ = events.remove(&event.id),
            Some(entry) => *entry = Some(Arc::new(event.clone())),
            None => {}
        }
    }
}
