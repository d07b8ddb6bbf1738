//! An event, with its seats and its lifecycle.

use std::collections::{BTreeMap, BTreeSet};

use super::{Booking, Cart, ImportedOrder, Response, Terms, WaitingRoom, Waitlist};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventState {
    Draft,
    OnSale,
    Cancelled,
    Paused,
    Ended,
}

/// An event. Its seats are numbered from 0.
#[derive(Clone, Debug)]
pub struct Event {
    pub state: EventState,
    pub opens_ms: u64,
    pub date_ms: u64,
    pub ttl_ms: u64,
    /// Places per user; 0 means no limit.
    pub limit: u32,
    /// Price of each category, and the category of each seat.
    pub prices: Vec<u64>,
    pub seats: Vec<usize>,
    /// Every change of a price so far: its category, the old price and the new one.
    pub price_changes: Vec<(u32, u64, u64)>,
    /// Position of each seat. The best seats are those nearest to `focus_mm`.
    pub seat_info: Vec<SeatInfo>,
    pub focus_mm: (i32, i32),
    /// Category and capacity of each general admission area.
    pub areas: Vec<(usize, u32)>,
    pub blocked: BTreeSet<u32>,
    /// The blocked seats that a change of the plan has removed.
    pub removed: BTreeSet<u32>,
    /// Number of blocked places, by area and reason.
    pub blocked_places: BTreeMap<(u16, String), u32>,
    pub bookings: Vec<Booking>,
    /// Every order that was imported, whatever became of its booking.
    pub imports: Vec<ImportedOrder>,
    /// Reason for a pause, end of the sale (0: never), and whether that end has yet to be announced.
    pub pause_reason: String,
    pub ends_ms: u64,
    pub end_unannounced: bool,
    /// The state before the clock ended the sale; `None` if it has not ended, or was ended by hand.
    pub before_end: Option<EventState>,
    /// End of the desk's sale; 0 means when the event is over.
    pub desk_ends_ms: u64,
    /// Length and end of the grace period of a pending cancellation.
    pub grace: Option<(u64, u64)>,
    /// Number of bookings that were processed since the cancellation.
    pub refund_cursor: usize,
    pub retention: Retention,
    /// Cached refusals of holds: user, key, cart, time and response.
    pub refusals: Vec<(u64, u64, Cart, u64, Response)>,
    pub waiting_room: Option<WaitingRoom>,
    pub waitlist: Waitlist,
    pub terms: Terms,
    pub idempotency_records: Vec<IdempotencyRecord>,
}

/// The places of an event. Unlike in [`Event`], the capacity of an area is that of one day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeatingPlan {
    pub seats: Vec<usize>,
    pub seat_info: Vec<SeatInfo>,
    pub areas: Vec<(usize, u32)>,
}

/// Position and kind of a seat. A stretch is a run of adjacent seats within a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeatInfo {
    pub section: u16,
    pub row: u32,
    pub stretch: u32,
    pub kind: SeatKind,
    pub wheelchair: bool,
    pub x_mm: i32,
    pub y_mm: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SeatKind {
    Standard,
    RestrictedView,
    Accessible,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Adjacency {
    Preferred,
    SameRow,
    Adjacent,
}

/// A request for the best available seats.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Party {
    pub size: u32,
    pub categories: Vec<usize>,
    pub sections: Vec<u16>,
    pub price_max: Option<u64>,
    pub adjacency: Adjacency,
    pub accessible: bool,
}

/// Key, fingerprint of the request, response, and expiry.
pub type IdempotencyRecord = (u64, String, Response, u64);

/// An organiser's action on an event.
#[derive(Clone, Debug)]
pub enum LifecycleAction {
    Pause { reason: String },
    Resume,
    End,
    SetEnd { ends_ms: u64 },
    SetDeskEnd { ends_ms: u64 },
    CancelAfter { grace_ms: u64 },
    Uncancel,
}

/// An update of an event. Fields that are `None` stay unchanged.
#[derive(Clone, Debug, Default)]
pub struct EventUpdate {
    pub opens_ms: Option<u64>,
    pub date_ms: Option<u64>,
    pub ttl_ms: Option<u64>,
    pub limit: Option<u32>,
}

/// Progress of garbage collection.
#[derive(Clone, Debug, Default)]
pub struct Retention {
    pub created_ms: u64,
    pub begun_ms: u64,
    pub cursor: usize,
    /// Time of archiving; 0 if not archived.
    pub archived_ms: u64,
}
