//! Eviction: an event is either *whole* in memory, or *cold*, with its seats and bookings on disk only.
//!
//! ```text
//! whole --evicted: quiet, and all of it is on disk--> cold --wanted: its records are read--> whole
//! ```
//!
//! A cold event keeps only its summary in memory: its details, state and counts. The owner of the state loads the rest
//! from disk before a command or a reader needs it, so eviction never changes an answer. Eviction is not replicated:
//! each replica chooses its own cold events.
//!
//! Invariants:
//! - An event with timed work is never cold: one with a place held or in payment, an open waiting room, a waitlist to
//!   be served, a pending cancellation, or refunds of a cancellation to decide.
//! - An event with a record that is not on disk is never cold.
//! - Nothing of an archived event stays in memory. Every request for it reads it back first.
//! - A cold event is not touched: [`Event`]'s seats and bookings are asserted to be there.
//! - The counts, areas and revenue that are read back equal those kept in memory.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::mem::{size_of, take};

use rowlock_proto::ids::UserId;
use rowlock_types::risk::RiskNote;
use rowlock_types::waiting_room::Phase;
use rowlock_types::{Buyer, Ticket};

use super::event::{Event, Remembered, UserCounts};
use super::keys::Keys;
use super::requests::Answered;
use super::waitlist::Waiter;
use crate::fault_injection::hooks;
use crate::record_key::EventNo;
use crate::seats::booking::{Booking, Extras, Payment};
use crate::seats::ownership::StoredSeats;
use crate::table::Table;

/// An event whose sale starts within this time stays in memory, or is loaded in advance.
pub const SALE_AHEAD_MS: u64 = 10 * 60 * 1_000;
/// Bytes of an index entry besides its content.
pub(crate) const ENTRY_BYTES: usize = 48;
/// Memory for a remembered refusal, which is in one index.
pub(crate) const REFUSAL_BYTES: usize = size_of::<Remembered>() + ENTRY_BYTES;
pub(crate) const REQUEST_BYTES: usize = size_of::<Answered>();
/// Memory for a waitlist entry, which is in two indexes.
pub(crate) const WAITER_BYTES: usize = size_of::<Waiter>() + 2 * ENTRY_BYTES;
/// Memory for a buyer, with a name and an address.
pub(crate) const BUYER_BYTES: usize = size_of::<Buyer>() + 3 * ENTRY_BYTES;
/// Memory for a risk note on an order, with the names of some rules.
pub(crate) const NOTE_BYTES: usize = size_of::<RiskNote>() + 3 * ENTRY_BYTES;
/// Memory for a user in a waiting room, who is in one index.
const WAITING_ROOM_ENTRY_BYTES: usize = size_of::<UserId>() + ENTRY_BYTES;
/// Memory for a payment, with the provider's ID for it.
const PAYMENT_BYTES: usize = size_of::<Payment>() + 32;
/// Memory for each ticket that was admitted. A booking's tickets are a map, whose smallest node has room for eleven,
/// and most bookings are for two.
pub(crate) const ADMITTED_BYTES: usize =
    (size_of::<Extras>() + 11 * size_of::<(u32, Ticket)>()) / 2;

/// Memory use of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Residency {
    /// Log index at which the event last changed or was read back.
    pub(crate) used: u64,
    /// Last estimate of the size of its seats and bookings.
    pub(crate) bytes: u64,
    /// The number of bookings on disk while the event is cold. `None` means that the event is fully in memory.
    pub(crate) left: Option<u32>,
    /// Start of the next presale, while the event is cold.
    pub(crate) presale_ms: Option<u64>,
}

impl Residency {
    pub const fn is_cold(&self) -> bool {
        self.left.is_some()
    }
}

impl Event {
    /// Returns the number of bookings, in memory or on disk.
    pub fn booking_count(&self) -> u32 {
        let here = || u32::try_from(self.bookings().len()).unwrap_or(u32::MAX);
        self.residency.left.unwrap_or_else(here)
    }

    /// Estimates the memory used by seats, bookings and indexes. It is called often, so it uses counts instead of a
    /// scan. The table of records estimates the fields that it evicts.
    pub(crate) fn body_bytes(&self) -> u64 {
        let owned = self.counts().held.saturating_add(self.counts().sold) as usize;
        let bookings = self.bookings().len();
        let sum = self.seats().stored_owners().bytes()
            + bookings * (size_of::<Booking>() + 3 * ENTRY_BYTES)
            + owned * (size_of::<u32>() + size_of::<u64>())
            + (self.blocked().seats.len() + self.blocked().places.len()) * ENTRY_BYTES
            + self.blocked().removed.len() * size_of::<u64>()
            + self
                .waiting_room
                .as_ref()
                .map_or(0, |queue| queue.entries.len() * WAITING_ROOM_ENTRY_BYTES)
            + usize::try_from(self.revenue.sold).unwrap_or(usize::MAX) * PAYMENT_BYTES;
        sum as u64
    }

    /// Returns true if the event has no holds in areas, waitlist deadlines, cancellation under way, or open waiting room.
    fn is_idle(&self) -> bool {
        // An open waiting room has timed work, and thousands of users poll their positions.
        let queued = self.waiting_room.as_ref().is_some_and(|queue| queue.phase != Phase::Closed);
        let waited_for = self.waitlist.as_ref().is_some_and(|list| list.is_scheduled());
        !queued
            && !waited_for
            && self.grace_period.is_none()
            && !self.has_pending_refund_scan()
            && self.areas().iter().all(|area| area.held == 0)
    }

    /// Returns true if the event may be evicted. `dirty` lists the events that have records not yet written to disk.
    pub(crate) fn can_evict(&self, dirty: &BTreeSet<EventNo>) -> bool {
        let (has_held_seats, is_dirty) =
            hooks::eviction_inputs(self.counts().held > 0, dirty.contains(&self.no()));
        !has_held_seats && !is_dirty && self.is_idle()
    }

    /// Returns the start of the next sale that is only for users with an access code.
    pub(crate) fn next_presale(&self, clock_ms: u64) -> Option<u64> {
        let channels = self.terms.iter().flat_map(|terms| &terms.channels);
        let opens = channels.map(|channel| channel.opens_ms).filter(|&opens| opens >= clock_ms);
        opens.min().or(self.residency.presale_ms)
    }

    pub(crate) fn is_sale_near(&self, clock_ms: u64) -> bool {
        let soon = clock_ms..clock_ms.saturating_add(SALE_AHEAD_MS);
        soon.contains(&self.spec.sale_start_ms)
            || self.next_presale(clock_ms).is_some_and(|begins| soon.contains(&begins))
    }
}

/// The evicted parts of an event. Dropping this value frees their memory.
#[derive(Debug)]
pub struct Left {
    _seats: StoredSeats,
    _fields: Vec<Box<dyn Debug + Send>>,
    _by_key: Keys,
    _per_user: Table<UserId, UserCounts>,
}

impl Event {
    /// Evicts all data that is on disk, and all that is derived from it. `fields` were taken by the table of records.
    pub(crate) fn evict(&mut self, fields: Vec<Box<dyn Debug + Send>>) -> Left {
        Left {
            _seats: self.seats.evict(),
            _fields: fields,
            _by_key: take(&mut self.by_key),
            _per_user: take(&mut self.per_user),
        }
    }
}
