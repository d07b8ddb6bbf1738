//! Door records of an event.
//!
//! Invariants: a ticket has a note only if it was voided, scanned offline, had an admission ended, or got a new code during
//! one. The counts per door are those of the redeemed tickets. They are derived, are never 0, and are not stored.

use std::collections::BTreeMap;

use rowlock_proto::ids::RequestKey;
use rowlock_types::access::EntryCode;
use rowlock_types::doors::{Visit, Void};

use crate::record_key::BOOKINGS_PER_BLOCK;
use crate::replay::Rules;
use crate::seats::bookings::Bookings;

/// Limit of stored conflicts of one ticket; the oldest are dropped.
const CONFLICTS_MAX: usize = 8;
/// Limit of stored undone redemptions of one ticket; the oldest are dropped.
const UNDONE_MAX: usize = 64;
/// The limit before cluster version 3. A visitor can leave that often within a day, and a dropped scan acts again.
const UNDONE_V2_MAX: usize = 8;

/// Door record of one ticket, besides the ticket itself.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Note {
    pub void: Option<Void>,
    /// The last offline scan that admitted the ticket.
    pub merged: Option<Merged>,
    /// Keys of the scans that were reported as conflicts.
    pub conflicts: Vec<RequestKey>,
    /// Redemptions that were undone or have ended.
    pub undone: Vec<Undone>,
    /// The last admission that ended without being undone. Once set, it is never cleared. Since cluster version 2.
    pub visit: Option<Visit>,
    /// The version of the code that made the present admission, if the ticket has a newer one. Since cluster version 5.
    pub entry_version: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Merged {
    pub key: RequestKey,
    /// Time of the scan, by the door's own clock.
    pub seen_ms: u64,
}

/// A redemption that was undone. Retries of its scan, and of the request that undid it, have no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Undone {
    pub scan: RequestKey,
    pub by: RequestKey,
}

impl Note {
    pub(crate) fn add_conflict(&mut self, key: RequestKey) {
        if self.conflicts.len() >= CONFLICTS_MAX {
            self.conflicts.remove(0);
        }
        self.conflicts.push(key);
    }

    pub(crate) fn add_undone(&mut self, undone: Undone, rules: Rules) {
        let max = if rules.remembers_more_undone_scans() { UNDONE_MAX } else { UNDONE_V2_MAX };
        if self.undone.len() >= max {
            self.undone.remove(0);
        }
        self.undone.push(undone);
    }
}

/// A note, keyed by its ticket: the number of the booking, and the number of the place in that booking.
pub(crate) type Noted = ((u32, u32), Note);

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DoorLog {
    /// Notes, by booking number and place.
    notes: BTreeMap<(u32, u32), Note>,
    total: u32,
    counts: BTreeMap<String, u32>,
}

impl DoorLog {
    /// Returns the number of the record that has the notes on a booking.
    pub fn block(seq: u32) -> u32 {
        seq.saturating_sub(1) / BOOKINGS_PER_BLOCK
    }

    pub fn note(&self, seq: u32, place: u32) -> Option<&Note> {
        self.notes.get(&(seq, place))
    }

    pub fn void(&self, seq: u32, place: u32) -> Option<&Void> {
        self.note(seq, place)?.void.as_ref()
    }

    pub fn visit(&self, seq: u32, place: u32) -> Option<&Visit> {
        self.note(seq, place)?.visit.as_ref()
    }

    /// Returns the last finished visit of each ticket of a booking.
    pub fn visits_of(&self, seq: u32) -> impl Iterator<Item = (u32, &Visit)> {
        let notes = self.notes.range((seq, 0)..=(seq, u32::MAX));
        notes.filter_map(|(&(_, place), note)| Some((place, note.visit.as_ref()?)))
    }

    /// Returns the replaced codes with which visitors of a booking are inside.
    pub(crate) fn entry_codes_of(&self, seq: u32) -> impl Iterator<Item = EntryCode> {
        let notes = self.notes.range((seq, 0)..=(seq, u32::MAX));
        notes.filter_map(|(&(_, place), note)| Some(EntryCode::new(place, note.entry_version?)))
    }

    /// Redemptions of a ticket that were undone.
    pub fn undone(&self, seq: u32, place: u32) -> &[Undone] {
        self.note(seq, place).map_or(&[][..], |note| &note.undone)
    }

    /// Tickets of a booking that are void.
    pub fn voids_of(&self, seq: u32) -> impl Iterator<Item = (u32, &Void)> {
        let notes = self.notes.range((seq, 0)..=(seq, u32::MAX));
        notes.filter_map(|(&(_, place), note)| Some((place, note.void.as_ref()?)))
    }

    pub(crate) fn note_mut(&mut self, seq: u32, place: u32) -> &mut Note {
        self.notes.entry((seq, place)).or_default()
    }

    pub fn notes(&self) -> impl Iterator<Item = (&(u32, u32), &Note)> {
        self.notes.iter()
    }

    /// Returns the notes in one block.
    pub fn notes_in(&self, block: u32) -> impl Iterator<Item = (&(u32, u32), &Note)> {
        let first = block.saturating_mul(BOOKINGS_PER_BLOCK).saturating_add(1);
        let last = first.saturating_add(BOOKINGS_PER_BLOCK - 1);
        self.notes.range((first, 0)..=(last, u32::MAX))
    }

    pub fn load(&mut self, notes: Vec<Noted>) {
        self.notes.extend(notes);
    }

    pub(crate) fn add_admission(&mut self, door: &str) {
        self.total = self.total.saturating_add(1);
        if let Some(count) = self.counts.get_mut(door) {
            *count = count.saturating_add(1);
        } else {
            self.counts.insert(door.to_owned(), 1);
        }
    }

    pub(crate) fn remove_admission(&mut self, door: &str) {
        let Some(count) = self.counts.get_mut(door) else { return };
        *count = count.saturating_sub(1);
        if *count == 0 {
            self.counts.remove(door);
        }
        self.total = self.total.saturating_sub(1);
    }

    pub fn total(&self) -> u32 {
        self.total
    }

    pub fn counts(&self) -> impl Iterator<Item = (&str, u32)> {
        self.counts.iter().map(|(door, &count)| (door.as_str(), count))
    }

    /// Recounts the admissions from the bookings' tickets.
    pub fn rebuild_counts(&mut self, bookings: &Bookings) {
        self.total = 0;
        self.counts.clear();
        let tickets = bookings.iter().filter_map(|booking| booking.extras.as_ref());
        for ticket in tickets.flat_map(|extras| extras.tickets.values()) {
            if let Some(redeemed) = &ticket.redeemed {
                self.add_admission(&redeemed.door);
            }
        }
    }
}
