//! Eviction of events: which are whole in memory, and which have left their seats and bookings on disk.
//!
//! ```text
//! whole --evicted: quiet, and all of it is on disk--> cold --wanted: its records are read--> whole
//! ```
//!
//! A cold event keeps in memory what is shown of it without its seats: its details, state and counts. The owner of the
//! state reads the rest back before a command or a reader needs it, so that being cold never changes an answer.
//! Nothing here is replicated: each replica has its own cold events.
//!
//! Invariants:
//! - An event with a place that is held or in payment is never cold: what ends by time is in memory.
//!   Nor is one with a waiting room that is open, one whose waitlist is to be served, or one that was
//!   cancelled and has refunds to decide.
//! - An event with a record that is not on disk is never cold.
//! - An event in the archive leaves nothing but its number: whatever is asked of it, it is read back first.
//! - A cold event is not touched: [`Event`]'s seats and bookings are asserted to be there.
//! - What is read back agrees with what was kept: counts, areas and takings.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{size_of, take};

use rowlock_proto::ids::{BookingLocator, EventId, SeatMapHash, UserId};
use rowlock_types::risk::RiskNote;
use rowlock_types::waiting_room::Phase;
use rowlock_types::{Buyer, Command, Subject, Ticket};

pub use super::event::Left;
use super::event::{Event, Remembered};
use super::requests::Answered;
use super::seat_maps::StoredMap;
use super::waitlist::Waiter;
use crate::State;
use crate::codec::Error;
use crate::fault_injection::{RuleBug, injected};
use crate::record_key::{EventNo, RecordKey};
use crate::sales::hold::event_no;
use crate::seats::booking::{Booking, Extras, Payment};
use crate::state::invariants::audit_event;

/// Events whose sale begins this soon stay in memory, and are read ahead.
pub const SALE_AHEAD_MS: u64 = 10 * 60 * 1_000;
/// Bytes of an index entry besides its content.
const ENTRY_BYTES: usize = 48;
/// A waitlist entry, which is in two indexes.
const WAITER_BYTES: usize = size_of::<Waiter>() + 2 * ENTRY_BYTES;
/// A buyer, with a name and an address.
const BUYER_BYTES: usize = size_of::<Buyer>() + 2 * ENTRY_BYTES;
/// A risk note on an order, with the names of some rules.
const NOTE_BYTES: usize = size_of::<RiskNote>() + 3 * ENTRY_BYTES;
/// A user in a waiting room, who is in one index.
const QUEUER_BYTES: usize = size_of::<UserId>() + ENTRY_BYTES;
/// A payment on record, with the provider's ID for it.
const PAYMENT_BYTES: usize = size_of::<Payment>() + 32;
/// Memory for each ticket that was let in. A booking's tickets are a map, whose smallest node has room for eleven, and
/// most bookings are for two.
const LET_IN_BYTES: usize = (size_of::<Extras>() + 11 * size_of::<(u32, Ticket)>()) / 2;

/// Memory use of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Residency {
    /// Log index at which it last changed or was read back.
    used: u64,
    /// Last estimate of the size of its seats and bookings.
    bytes: u64,
    /// Number of bookings that a cold event has on disk; `None`: the event is whole.
    left: Option<u32>,
    /// Of a cold event: start of the next sale that is not for all.
    presale_ms: Option<u64>,
}

impl Residency {
    pub const fn is_cold(&self) -> bool {
        self.left.is_some()
    }
}

impl Event {
    /// Returns the number of bookings, in memory or on disk.
    pub fn booking_count(&self) -> u32 {
        let here = || u32::try_from(self.bookings.len()).unwrap_or(u32::MAX);
        self.residency.left.unwrap_or_else(here)
    }

    /// Estimates the memory of seats, bookings and indexes. Uses counts, since it is called often.
    fn body_bytes(&self) -> u64 {
        let owned = self.counts.held.saturating_add(self.counts.sold) as usize;
        let bookings = self.bookings.len();
        let sum = self.kept_owners().bytes()
            + bookings * (size_of::<Booking>() + 3 * ENTRY_BYTES)
            + owned * (size_of::<u32>() + size_of::<u64>())
            + self.refusals.len() * (size_of::<Remembered>() + ENTRY_BYTES)
            + self.requests.len() * size_of::<Answered>()
            + self.buyers.len() * BUYER_BYTES
            + self.risk.notes.len() * NOTE_BYTES
            + (self.blocked.seats.len() + self.blocked.places.len()) * ENTRY_BYTES
            + self.waitlist.as_ref().map_or(0, |list| list.entries.len() * WAITER_BYTES)
            + self.queue.as_ref().map_or(0, |queue| queue.entries.len() * QUEUER_BYTES)
            + usize::try_from(self.takings.sold).unwrap_or(usize::MAX) * PAYMENT_BYTES
            + self.doors.total() as usize * LET_IN_BYTES
            + self
                .terms
                .as_ref()
                .map_or(0, |it| (it.kept.len() + 2 * it.codes.len()) * ENTRY_BYTES);
        sum as u64
    }

    /// Returns true if it has no holds, waitlist deadlines, refunds to decide, or open waiting room.
    fn is_quiet(&self) -> bool {
        let held = self.counts.held > 0 && !injected(RuleBug::EvictedWhileHeld);
        // An open waiting room works in steps, and thousands ask for their places: it stays in memory.
        let queued = self.queue.as_ref().is_some_and(|queue| queue.phase != Phase::Closed);
        let waited_for = self.waitlist.as_ref().is_some_and(|list| list.has_a_time());
        !held
            && !queued
            && !waited_for
            && !self.refunds_left()
            && self.areas.iter().all(|area| area.held == 0)
    }

    /// Returns true if it may be evicted; `dirty` are events with a record that is not on disk.
    fn may_go(&self, dirty: &BTreeSet<EventNo>) -> bool {
        let written = !dirty.contains(&event_no(self)) || injected(RuleBug::EvictedUnwritten);
        self.is_quiet() && written
    }

    /// Returns the start of the next sale that is only for users with an access code.
    fn next_presale(&self, clock_ms: u64) -> Option<u64> {
        let channels = self.terms.iter().flat_map(|terms| &terms.channels);
        let opens = channels.map(|channel| channel.opens_ms).filter(|&opens| opens >= clock_ms);
        opens.min().or(self.residency.presale_ms)
    }

    fn sale_is_near(&self, clock_ms: u64) -> bool {
        let soon = clock_ms..clock_ms.saturating_add(SALE_AHEAD_MS);
        soon.contains(&self.spec.sale_start_ms)
            || self.next_presale(clock_ms).is_some_and(|begins| soon.contains(&begins))
    }
}

impl State {
    /// The event that `command` is about, if it must be read back first.
    pub fn cold_for(&self, command: &Command) -> Option<EventNo> {
        self.cold(command.kind.subject()?)
    }

    /// The event that `subject` is or belongs to, if it must be read back first.
    pub fn cold(&self, subject: Subject) -> Option<EventNo> {
        let id = match subject {
            Subject::EventAlone(id) => return self.archived.get(&id).copied(),
            Subject::Event(id) => id,
            Subject::Booking(locator) => *self.by_no.get(&event_no_of(locator))?,
        };
        let Some(event) = self.events.get(&id) else { return self.archived.get(&id).copied() };
        event.residency.is_cold().then(|| event_no(event))
    }

    /// Returns the estimated size of all seats and bookings in memory.
    pub const fn resident_bytes(&self) -> u64 {
        self.resident_bytes
    }

    pub fn event_number(&self, event: EventId) -> Option<EventNo> {
        let here = self.events.get(&event).map(event_no);
        here.or_else(|| self.archived.get(&event).copied())
    }

    /// Returns the numbers of all events that are not in the archive.
    pub fn event_numbers(&self) -> Vec<EventNo> {
        let here = self.by_no.iter().filter(|(_, id)| !self.archived.contains_key(id));
        here.map(|(&no, _)| no).collect()
    }

    pub fn is_cold(&self, no: EventNo) -> bool {
        let Some(id) = self.by_no.get(&no) else { return false };
        let event = self.events.get(id);
        event.map_or_else(|| self.archived.contains_key(id), |event| event.residency.is_cold())
    }

    pub fn cold_events(&self) -> Vec<EventNo> {
        let cold = self.events.values().filter(|event| event.residency.is_cold());
        cold.map(event_no).chain(self.archived.values().copied()).collect()
    }

    /// Cold events whose sale begins soon.
    pub fn cold_before_sale(&self) -> Vec<EventNo> {
        let near = self.events.values().filter(|event| event.sale_is_near(self.log.clock_ms));
        near.filter(|event| event.residency.is_cold()).map(event_no).collect()
    }

    /// Updates the memory estimates of the events of `keys`.
    pub(crate) fn reckon(&mut self, keys: &BTreeSet<RecordKey>) {
        let events: BTreeSet<EventNo> = keys.iter().filter_map(|key| key.event()).collect();
        for no in events {
            self.reckon_event(no);
        }
    }

    fn reckon_event(&mut self, no: EventNo) {
        let used = self.log.index;
        let Some(event) = self.by_no.get(&no).and_then(|id| self.events.get_mut(id)) else {
            return;
        };
        if event.residency.is_cold() {
            // A timed change touched the event, and needed nothing that is on disk.
            return;
        }
        let bytes = event.body_bytes();
        self.resident_bytes = self.resident_bytes - event.residency.bytes + bytes;
        event.residency = Residency { used, bytes, ..event.residency };
    }

    /// Evicts the least recently used events until the rest takes at most nine tenths of `bytes_max`. The caller has
    /// written every record that was dirty before; those that are dirty now are still to be written. Returns the
    /// memory to be freed.
    pub fn evict_over(&mut self, bytes_max: u64) -> Vec<Left> {
        if self.resident_bytes <= bytes_max && self.archived_here.is_empty() {
            return Vec::new();
        }
        let dirty = self.dirty_events();
        let archived = self.archived_here.iter().filter_map(|id| self.events.get(id));
        let archived = archived.filter(|event| event.may_go(&dirty)).map(|event| event.id);
        let archived: Vec<EventId> = archived.collect();
        let mut gone: Vec<Left> = archived.into_iter().filter_map(|id| self.evict(id)).collect();
        if self.resident_bytes > bytes_max {
            gone.extend(self.evict_idle(bytes_max - bytes_max / 10, &dirty, true));
        }
        gone
    }

    /// Evicts events whose sale is not near, until the rest takes at most eight tenths of `bytes_max`. Otherwise a
    /// full memory would have no room to read events ahead of their sale. The caller must meet the conditions of
    /// `evict_over`.
    pub fn make_room(&mut self, bytes_max: u64) -> Vec<Left> {
        self.evict_idle(bytes_max - bytes_max / 5, &self.dirty_events(), false)
    }

    /// Events with a record that is not on disk yet.
    fn dirty_events(&self) -> BTreeSet<EventNo> {
        self.log.dirty.iter().filter_map(|key| key.event()).collect()
    }

    /// Evicts the least recently used events until the rest takes at most `aim`. Events whose sale is near come last,
    /// and only if `near_too`.
    fn evict_idle(&mut self, aim: u64, dirty: &BTreeSet<EventNo>, near_too: bool) -> Vec<Left> {
        let clock_ms = self.log.clock_ms;
        let idle = self.events.values();
        let idle = idle.filter(|event| event.residency.bytes > 0 && event.may_go(dirty));
        let by_use = idle.map(|event| {
            let order = (event.sale_is_near(clock_ms), event.residency.used, event_no(event));
            (order, event.id)
        });
        let by_use: BTreeMap<(bool, u64, EventNo), EventId> =
            by_use.filter(|((near, ..), _)| near_too || !near).collect();
        let mut gone = Vec::new();
        for id in by_use.into_values() {
            if self.resident_bytes <= aim {
                break;
            }
            gone.extend(self.evict(id));
        }
        gone
    }

    /// Evicts the event's seats and bookings. The caller has checked that they are on disk.
    fn evict(&mut self, id: EventId) -> Option<Left> {
        let event = self.events.get(&id).filter(|event| !event.residency.is_cold())?;
        let kept = self.kept_now(event, &event.areas);
        let presale_ms = event.next_presale(self.log.clock_ms);
        let event = self.events.get_mut(&id)?;
        assert!(self.deadlines.of(id).next().is_none(), "what ends by time stays in memory");
        let left = event.booking_count();
        self.booked.remove(&id);
        self.resident_bytes -= event.residency.bytes;
        let evicted = event.leave();
        event.kept = kept.map(Box::new);
        event.residency = Residency { bytes: 0, left: Some(left), presale_ms, ..event.residency };
        if event.retention.is_archived() {
            self.put_away(id);
        }
        Some(evicted)
    }

    /// Evicts all of an archived event.
    fn put_away(&mut self, id: EventId) {
        let Some(event) = self.events.remove(&id) else { return };
        let to_do = (event.life.tended_at, event.retention.due_ms);
        assert_eq!(to_do, (None, None), "of an event in the archive nothing is to be done");
        self.archived_here.remove(&id);
        self.archived.insert(id, event_no(&event));
    }

    /// Evicts all archived events, while a state is loaded.
    pub fn put_away_archived(&mut self) {
        let archived = self.events.values().filter(|event| event.retention.is_archived());
        for id in archived.map(|event| event.id).collect::<Vec<_>>() {
            self.put_away(id);
        }
    }

    /// Checks every invariant of a cold event, which was read separately from this state.
    pub fn audit_cold(&self, mut event: Event) -> Vec<String> {
        // The invariants include the indexes that `take_in` would build.
        if let Err(error) = event.rebuild_queue().and_then(|()| event.rebuild_waitlist()) {
            return vec![format!("{}: its waiting room or waitlist is damaged: {error}", event.id)];
        }
        let mut found = audit_event(&event);
        let kept = self.events.get(&event.id);
        if kept.is_some_and(|kept| !agree(&event, kept)) {
            found.push(format!("{}: its records and what is in memory of it disagree", event.id));
        }
        found
    }

    /// Reads an event back: `rows` are all its records, in the order of their keys.
    pub fn wake(&mut self, no: EventNo, rows: &[(RecordKey, Vec<u8>)]) -> Result<(), Error> {
        let event = self.apart(no)?.read(rows)?;
        self.take_in(no, event)
    }

    /// Returns a reader for a cold event. It works without this state, which others may change meanwhile.
    pub fn apart(&self, no: EventNo) -> Result<Apart, Error> {
        let id = self.by_no.get(&no).ok_or(Error::Orphan)?;
        // The map of an archived event is not known before the event is read.
        let known = self.events.get(id).map(|event| event.spec.map);
        let sealed = |(&hash, map): (&SeatMapHash, &StoredMap)| {
            (hash, StoredMap { sealed: map.sealed.clone(), ..StoredMap::default() })
        };
        let mut state = Self::new(self.config);
        state.maps = match known {
            Some(hash) => self.maps.get_key_value(&hash).map(sealed).into_iter().collect(),
            None => self.maps.iter().map(sealed).collect(),
        };
        Ok(Apart { state, no })
    }

    /// Takes in a cold event that was read from disk. The part in memory is newer than the records: a timed change may
    /// have happened since.
    pub fn take_in(&mut self, no: EventNo, mut event: Event) -> Result<(), Error> {
        let id = *self.by_no.get(&no).filter(|&&id| id == event.id).ok_or(Error::Orphan)?;
        let kept = self.events.remove(&id);
        if kept.is_none() && self.archived.remove(&id).is_none() {
            return Err(Error::Orphan);
        }
        // If its bookings are read for the first time, memory has nothing to compare them with.
        let is_first = |it: &Event| it.residency == Residency::default() && it.bookings.is_empty();
        if let Some(mut kept) = kept.filter(|kept| !is_first(kept)) {
            if !agree(&event, &kept) {
                return Err(Error::Meaning);
            }
            event.state = kept.state;
            event.revision = kept.revision;
            event.life = take(&mut kept.life);
            event.retention.due_ms = kept.retention.due_ms;
            self.resident_bytes -= kept.residency.bytes;
        }
        self.events.insert(id, event);
        self.enlist_event(no)?;
        self.reckon_event(no);
        Ok(())
    }
}

/// Returns true if an event that was read matches what is kept in memory of it.
fn agree(read: &Event, kept: &Event) -> bool {
    (&read.counts, &read.areas, &read.takings) == (&kept.counts, &kept.areas, &kept.takings)
}

/// Reader for one event, separate from the state that the event belongs to.
#[derive(Debug)]
pub struct Apart {
    state: State,
    no: EventNo,
}

impl Apart {
    /// Builds an event from all its records, which are in the order of their keys.
    pub fn read(mut self, rows: &[(RecordKey, Vec<u8>)]) -> Result<Event, Error> {
        for (key, bytes) in rows {
            if key.event() != Some(self.no) {
                return Err(Error::Meaning);
            }
            self.state.load_record(*key, bytes)?;
        }
        let event = self.state.loading(self.no)?;
        event.rebuild_checked()?;
        let id = event.id;
        self.state.events.remove(&id).ok_or(Error::Orphan)
    }
}

const fn event_no_of(locator: BookingLocator) -> EventNo {
    (locator.slot().number(), locator.event_no())
}
