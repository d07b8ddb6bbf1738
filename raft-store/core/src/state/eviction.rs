//! Evicts events from memory and reads them back. `events/eviction.rs` says which may be evicted, and what stays in
//! memory.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use rowlock_proto::ids::{EventId, SeatMapHash};
use rowlock_types::Subject;

use super::events::{Handle, Layouts};
use super::invariants::audit_event;
use super::rows::{RowSource, read_map};
use super::{State, stored};
use crate::codec::{Error, EventRecord};
use crate::events::event::Event;
use crate::events::eviction::{Left, Residency};
use crate::events::seat_maps::StoredMap;
use crate::record_key::{EventNo, RecordKey};

impl State {
    /// Returns the event that `subject` is or belongs to, if that event is known to be cold, and must be loaded
    /// first. See also [`Self::missing_for_subject`].
    pub fn cold_event_for_subject(&self, subject: Subject) -> Option<EventNo> {
        if self.missing_for_subject(subject).is_some() {
            return None;
        }
        self.find_unless_cold(subject).err()
    }

    /// Finds the event that `subject` is or belongs to; `None` if there is no such event. Fails with the event's number
    /// if it is cold and must be loaded first.
    pub(super) fn find_unless_cold(&self, subject: Subject) -> Result<Option<Handle>, EventNo> {
        let found = self.find(subject);
        let cold = match (found.and_then(|found| self.events.at(found)), subject) {
            (Some(_), Subject::EventAlone(_)) => None,
            (Some(event), Subject::Event(_) | Subject::Booking(_)) => {
                event.residency.is_cold().then(|| event.no())
            }
            (None, _) => self.find_archived(subject),
        };
        cold.map_or(Ok(found), Err)
    }

    /// Returns the estimated size of all seats and bookings in memory.
    pub const fn resident_bytes(&self) -> u64 {
        self.resident_bytes
    }

    /// Returns the numbers of the events in memory, in order.
    pub fn event_numbers(&self) -> BTreeSet<EventNo> {
        self.events.values().map(Event::no).collect()
    }

    pub fn is_cold(&self, no: EventNo) -> bool {
        self.events.numbered(no).map_or_else(|| self.exists(no), |event| event.residency.is_cold())
    }

    /// Returns the numbers of all events, cold and archived ones included.
    pub fn created_events(&self) -> impl Iterator<Item = EventNo> {
        let slots = self.events_created.iter();
        slots.flat_map(|(&slot, &created)| (1..=created).map(move |no| (slot, no)))
    }

    /// Returns an event, unless it is cold.
    pub fn resident_event(&self, no: EventNo) -> Option<&Event> {
        self.events.numbered(no).filter(|event| !event.residency.is_cold())
    }

    pub fn cold_events(&self) -> Vec<EventNo> {
        self.created_events().filter(|&no| self.is_cold(no)).collect()
    }

    pub fn cold_event_count(&self) -> u64 {
        let cold = self.events.values().filter(|event| event.residency.is_cold());
        cold.count() as u64 + self.archived_on_disk()
    }

    /// Returns the cold events whose sale begins soon.
    pub fn cold_before_sale(&self) -> Vec<EventNo> {
        let near =
            self.events.values().filter(|event| event.is_sale_near(self.outbox.clock.now_ms));
        near.filter(|event| event.residency.is_cold()).map(Event::no).collect()
    }

    /// Updates the memory estimate of an event that has changed.
    pub(super) fn update_memory_estimate(&mut self, no: EventNo) {
        let used = self.outbox.index;
        let Some(event) = self.events.numbered_mut(no) else {
            return;
        };
        if event.residency.is_cold() {
            // A clock-driven change can touch a cold event without loading it, so its size is unchanged.
            return;
        }

        let bytes = event.body_bytes() + stored::evictable_bytes(event);
        self.resident_bytes = self.resident_bytes - event.residency.bytes + bytes;
        event.residency = Residency { used, bytes, ..event.residency };
    }

    /// Evicts the least recently used events until the rest takes at most nine tenths of `bytes_max`. The caller must
    /// have written all records that it got from `take_dirty`; events with newer changes are kept. Returns the evicted
    /// data, for the caller to drop.
    pub fn evict_over(&mut self, bytes_max: u64) -> Vec<Left> {
        if self.resident_bytes <= bytes_max && self.indexes.archived_here.is_empty() {
            return Vec::new();
        }

        // Archived events are evicted even if there is room for them.
        let dirty = self.outbox.dirty.events();
        let archived = self.indexes.archived_here.iter().filter_map(|id| self.events.get(id));
        let archived = archived.filter(|event| event.can_evict(&dirty)).map(|event| event.id);
        let archived: Vec<EventId> = archived.collect();
        let mut evicted: Vec<Left> = archived.into_iter().filter_map(|id| self.evict(id)).collect();

        if self.resident_bytes > bytes_max {
            evicted.extend(self.evict_idle(bytes_max - bytes_max / 10, &dirty, true));
        }
        evicted
    }

    /// Evicts the least recently used events until at most `aim` bytes are in use, but spares the last `spared_bytes` of
    /// those that could be evicted. Events with holds may exceed `aim` alone, and an event that is busy at the doors would
    /// then be read again after every eviction. The caller must meet the conditions of `evict_over`.
    pub fn evict_down_to(&mut self, aim: u64, spared_bytes: u64) -> Vec<Left> {
        if self.resident_bytes <= aim.max(spared_bytes) {
            return Vec::new();
        }

        let dirty = self.outbox.dirty.events();
        let resident = self.events.values().filter(|event| event.residency.bytes > 0);
        let pinned = resident.filter(|event| !event.can_evict(&dirty));
        let pinned_bytes: u64 = pinned.map(|event| event.residency.bytes).sum();

        self.evict_idle(aim.max(pinned_bytes.saturating_add(spared_bytes)), &dirty, true)
    }

    /// Evicts events whose sale is not about to start, until at most 80 % of `bytes_max` is in use. This leaves room to
    /// load events before their sale starts. The caller must meet the conditions of `evict_over`.
    pub fn make_room(&mut self, bytes_max: u64) -> Vec<Left> {
        self.evict_idle(bytes_max - bytes_max / 5, &self.outbox.dirty.events(), false)
    }

    /// Evicts the least recently used events until at most `aim` bytes are in use. Events whose sale is about to start
    /// are evicted last, and only if `near_too` is true.
    fn evict_idle(&mut self, aim: u64, dirty: &BTreeSet<EventNo>, near_too: bool) -> Vec<Left> {
        let clock_ms = self.outbox.clock.now_ms;
        let idle = self.events.values();
        let idle = idle.filter(|event| event.residency.bytes > 0 && event.can_evict(dirty));

        let by_use = idle.map(|event| {
            let order = (event.is_sale_near(clock_ms), event.residency.used, event.no());
            (order, event.id)
        });
        let by_use: BTreeMap<(bool, u64, EventNo), EventId> =
            by_use.filter(|((near, ..), _)| near_too || !near).collect();

        let mut evicted = Vec::new();
        for id in by_use.into_values() {
            if self.resident_bytes <= aim {
                break;
            }
            evicted.extend(self.evict(id));
        }
        evicted
    }

    /// Evicts the event's seats and bookings. The caller has checked that they are on disk.
    fn evict(&mut self, id: EventId) -> Option<Left> {
        let event = self.events.get(&id).filter(|event| !event.residency.is_cold())?;

        // Both values come from the terms, which are about to leave memory.
        let allocated = event.allocated_now(self.outbox.clock, event.areas());
        let presale_ms = event.next_presale(self.outbox.clock.now_ms);

        let event = self.events.get_mut(&id)?;
        assert!(event.deadlines.first_ms().is_none(), "an event with holds must not be evicted");
        let booking_count = event.booking_count();
        self.indexes.by_user.remove_event(id);
        self.resident_bytes -= event.residency.bytes;

        let fields = stored::take_evictable(event);
        let evicted = event.evict(fields);
        event.allocated = allocated.map(Box::new);
        event.residency =
            Residency { bytes: 0, left: Some(booking_count), presale_ms, ..event.residency };

        if event.retention.is_archived() {
            self.evict_archived(id);
        }
        Some(evicted)
    }

    /// Checks every invariant of a cold event, which was read separately from this state.
    pub fn audit_cold(&self, mut event: Event) -> Vec<String> {
        // The invariants include the indexes that `install_cold_event` would build.
        if let Err(error) = event.rebuild_waiting_room().and_then(|()| event.rebuild_waitlist()) {
            return vec![format!("{}: its waiting room or waitlist is damaged: {error}", event.id)];
        }

        let mut found = audit_event(&event);
        let resident = self.events.get(&event.id);
        if resident.is_some_and(|resident| !matches_resident(&event, resident)) {
            found.push(format!(
                "{}: its records on disk do not match its summary in memory",
                event.id
            ));
        }
        found
    }

    /// Loads a cold event into memory. `rows` are all its records, in the order of their keys. An event in memory must
    /// use its seat map; otherwise see [`ColdEventReader::read_seat_map`].
    pub fn load_cold_event(
        &mut self,
        no: EventNo,
        rows: &[(RecordKey, Vec<u8>)],
    ) -> Result<(), Error> {
        let event = self.cold_event_reader(no).read(rows)?;
        self.install_cold_event(no, event)
    }

    /// Returns a reader for a cold event. The reader does not borrow this state, so commands can be applied while it
    /// runs.
    pub fn cold_event_reader(&self, no: EventNo) -> ColdEventReader {
        let layouts = Arc::clone(self.events.layouts());
        ColdEventReader { state: Self::new(self.outbox.clock.config), layouts, no }
    }

    /// Installs a cold event that was read from disk. The part in memory may be newer than the records, because of
    /// timed changes.
    pub fn install_cold_event(&mut self, no: EventNo, mut event: Event) -> Result<(), Error> {
        let has_other_id = self.events.numbered(no).is_some_and(|resident| resident.id != event.id);
        if event.no() != no || !self.exists(no) || has_other_id {
            return Err(Error::Orphan);
        }

        let mut resident = self.events.remove(event.id);
        if let Some(resident) = &mut resident {
            // The shard's indexes refer to these, so they must outlive the replacement.
            event.marks = take(&mut resident.marks);
            event.deadlines = take(&mut resident.deadlines);
        }

        // On the event's first load, memory has no totals to compare the records with.
        let is_first_load = |resident: &Event| {
            resident.residency == Residency::default() && resident.bookings().is_empty()
        };
        if let Some(mut resident) = resident.filter(|resident| !is_first_load(resident)) {
            if !matches_resident(&event, &resident) {
                return Err(Error::Meaning);
            }

            event.state = resident.state;
            event.revision = resident.revision;
            event.lifecycle = take(&mut resident.lifecycle);
            event.retention.due_ms = resident.retention.due_ms;
            self.resident_bytes -= resident.residency.bytes;
        }

        self.events.insert(event);
        self.index_event(no)?;
        self.update_memory_estimate(no);
        Ok(())
    }
}

/// Returns true if an event that was read matches the totals that stayed in memory.
fn matches_resident(read: &Event, resident: &Event) -> bool {
    (read.counts(), read.areas(), read.revenue)
        == (resident.counts(), resident.areas(), resident.revenue)
}

/// Reader for one event, separate from the state that the event belongs to.
#[derive(Debug)]
pub struct ColdEventReader {
    state: State,
    layouts: Layouts,
    no: EventNo,
}

impl ColdEventReader {
    /// Reads the event's seat map from `source`, unless an event in memory uses it. `rows` are the event's records.
    pub fn read_seat_map<S: RowSource>(
        &mut self,
        rows: &[(RecordKey, Vec<u8>)],
        source: &mut S,
    ) -> Result<(), S::Error> {
        let map = seat_map_of(rows)?;
        if !self.layouts.contains_key(&map) {
            self.state.venues.maps.load(map, read_map(source, map)?);
        }
        Ok(())
    }

    /// Builds an event from all its records, which are in the order of their keys.
    pub fn read(mut self, rows: &[(RecordKey, Vec<u8>)]) -> Result<Event, Error> {
        let map = seat_map_of(rows)?;
        if let Some((layout, _)) = self.layouts.get(&map) {
            self.state.venues.maps.load(map, Some(StoredMap::Sealed(Arc::clone(layout))));
        }

        for (key, bytes) in rows {
            if key.event() != Some(self.no) {
                return Err(Error::Meaning);
            }
            self.state.load_record(*key, bytes)?;
        }

        let event = self.state.event_being_loaded(self.no)?;
        event.rebuild_checked()?;
        let id = event.id;
        self.state.events.remove(id).ok_or(Error::Orphan)
    }
}

fn seat_map_of(rows: &[(RecordKey, Vec<u8>)]) -> Result<SeatMapHash, Error> {
    let record = rows.iter().find(|(key, _)| matches!(key, RecordKey::Event(_)));
    Ok(EventRecord::decode(&record.ok_or(Error::Orphan)?.1)?.spec.map)
}
