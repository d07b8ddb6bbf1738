//! The waitlist of an event. Returned places are offered to waiting users before anybody else can buy them.
//!
//! ```text
//! join ──> waiting ──its wish fits what is free──> offered ──paid──> bought
//!             │                                       │──declined──> over, the next is served
//!             '──left, over a limit──> over           '──ran out───> over, the next is served
//! ```
//!
//! An offer *is* a hold: a booking that belongs to the waiting user and has its own deadline. So returned places have
//! an owner at once, and all guarantees of a hold (P1, P2, P5, P6, limits) apply to an offer. The outcome of an offer
//! is stored only in its booking.
//!
//! Order of service: among the entries whose wish fits the free places, the lowest number is first. Entries are
//! numbered from 0 in log order. A user who is at a limit only because of unpaid holds is *blocked*: others are served
//! first, and the user keeps their position until they pay for or release those holds.
//!
//! Nobody can overtake the waitlist. Before each command, the places of expired holds are offered to the waitlist.
//! After the command, so are the places that it freed. Each step makes at most `OFFERS_MAX` offers. If more offers are
//! possible, the event is *pending*, and its free places read as held. A new hold then serves the waitlist first, and
//! is refused if offers remain. The sweeper proposes commands until all offers are made.
//!
//! The code handles these failures:
//! - A message arrives twice: a join is recognised by its key, and the other commands name their entry.
//! - A user leaves and comes back: a new entry, at the end. An entry never gains places.
//! - A hundred thousand users wait, and a seat is returned every millisecond: entries are grouped by wish, so the cost
//!   of finding the next entry depends only on the number of distinct wishes, which is bounded.
//! - Ten thousand holds are due at once: each command retires and offers a bounded number.
//! - The first in line is over a limit even without unpaid holds: their entry ends, and does not block the others.
//!
//! Invariants (`audit`):
//! - A user has at most one entry that waits or has an open offer: the latest.
//! - While the event is on sale and not pending, the free places fit no wish of a user who is not blocked.
//! - `lines`, `heads`, `holders`, `gone` and `open` follow from the entries, their bookings and the limits.

pub(crate) mod blocked_users;
pub(crate) mod schedule;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rowlock_proto::BookingState;
use rowlock_proto::ids::{RequestKey, UserId};
use rowlock_types::waitlist::{WaitlistRules, Wish};

use super::waiting_room::holes::Holes;
use crate::seats::booking::Booking;

/// Number of entries in one state record.
pub(crate) const WAITERS_PER_BLOCK: u32 = 128;

/// Stored status of an entry.
// The order of the variants and of their fields is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub enum WaiterStatus {
    Waiting,
    /// Places were offered in the booking with this number.
    Offered(u32),
    /// The user left while waiting.
    Left,
    /// The entry's turn came, but its user could not have the places.
    PassedOver,
}

/// One entry of a waitlist.
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Waiter {
    pub user: UserId,
    /// Key of the request that made the entry, to recognise repeats (P4).
    pub key: RequestKey,
    pub wish: Arc<Wish>,
    pub joined_ms: u64,
    pub status: WaiterStatus,
}

#[derive(Clone, Debug, Default)]
pub struct Waitlist {
    pub rules: WaitlistRules,
    /// True if some free places may match the wish of a waiting user, so that the waitlist must be served.
    pub pending: bool,
    /// All entries by number, including those that have ended; at most `ENTRIES_MAX`.
    pub entries: Vec<Waiter>,

    // Derived; rebuilt after a load.
    pub(crate) by_user: BTreeSet<(UserId, u32)>,
    /// Waiting entries, by wish. No line is empty; at most `WISHES_MAX`.
    pub(crate) lines: BTreeMap<Arc<Wish>, Line>,
    /// First entry in each line that may be served.
    pub(crate) heads: BTreeMap<u32, Arc<Wish>>,
    /// Waiting entries whose users have unpaid holds. Only these entries can be blocked.
    pub(crate) holders: BTreeSet<u32>,
    /// Entries that no longer wait, for computing positions.
    gone: Holes,
    pub(crate) waiting: u32,
    /// Entries by the number of the booking that they were offered.
    offers: BTreeMap<u32, u32>,
    /// Numbers of the bookings that are open offers, meaning that they are neither paid nor ended.
    pub(crate) open: BTreeSet<u32>,
    /// Time under which the event is listed in `Indexes::offers_due`.
    pub(crate) due_at: Option<u64>,
}

/// Waiting entries with the same wish.
#[derive(Clone, Debug, Default)]
pub(crate) struct Line {
    pub(crate) ready: BTreeSet<u32>,
    pub(crate) blocked: BTreeSet<u32>,
}

/// Converts a number of entries to `u32`. It fits, since entry numbers are `u32`.
pub(crate) fn count(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}

impl Waitlist {
    pub fn empty(rules: WaitlistRules, pending: bool) -> Self {
        Self { rules, pending, ..Self::default() }
    }

    pub fn total(&self) -> u32 {
        count(self.entries.len())
    }

    pub const fn has_waiting_entries(&self) -> bool {
        self.waiting > 0
    }

    /// Returns true if the waitlist is scheduled to be served.
    pub const fn is_scheduled(&self) -> bool {
        self.due_at.is_some()
    }

    pub(crate) fn entry(&self, entry: u32) -> Option<&Waiter> {
        self.entries.get(entry as usize)
    }

    /// A user's entries, the latest first.
    pub(crate) fn entries_of(&self, user: UserId) -> impl Iterator<Item = (u32, &Waiter)> {
        let own = self.by_user.range((user, 0)..=(user, u32::MAX)).rev();
        own.filter_map(|&(_, entry)| Some((entry, self.entry(entry)?)))
    }

    /// Counts the entries that wait before this one.
    pub(crate) fn count_ahead(&self, entry: u32) -> u32 {
        entry - self.gone.count_before(entry)
    }

    /// Returns the entry to which a booking was offered.
    pub fn offered_entry(&self, seq: u32) -> Option<u32> {
        self.offers.get(&seq).copied()
    }

    /// Closes the offer of booking `seq`, because the booking was paid or has ended.
    pub fn offer_closed(&mut self, seq: u32) {
        self.open.remove(&seq);
    }

    /// Adds a waiting entry.
    pub(crate) fn add_entry(
        &mut self,
        user: UserId,
        key: RequestKey,
        wish: Wish,
        now_ms: u64,
    ) -> u32 {
        let entry = self.total();
        let known = self.lines.get_key_value(&wish).map(|(wish, _)| Arc::clone(wish));
        let wish = known.unwrap_or_else(|| Arc::new(wish));
        let waiter = Waiter { user, key, wish, joined_ms: now_ms, status: WaiterStatus::Waiting };
        self.entries.push(waiter);
        self.by_user.insert((user, entry));
        self.add_to_line(entry);
        entry
    }

    /// Puts an entry into the line of its wish.
    fn add_to_line(&mut self, entry: u32) {
        self.change_line_of(entry, |line| {
            line.ready.insert(entry);
        });
        self.waiting += 1;
    }

    /// Records whether an entry's user has unpaid holds, and whether the user is blocked. Returns true if this call
    /// unblocked the user.
    fn set_blocked(&mut self, entry: u32, holds: bool, blocked: bool) -> bool {
        if holds {
            self.holders.insert(entry);
        } else {
            self.holders.remove(&entry);
        }
        let mut moved = false;
        self.change_line_of(entry, |line| {
            let (from, to) = if blocked {
                (&mut line.ready, &mut line.blocked)
            } else {
                (&mut line.blocked, &mut line.ready)
            };
            moved = from.remove(&entry);
            if moved {
                to.insert(entry);
            }
        });
        moved && !blocked
    }

    /// Changes the line of an entry, and updates the line's first entry.
    fn change_line_of(&mut self, entry: u32, change: impl FnOnce(&mut Line)) {
        let Some(wish) = self.entry(entry).map(|waiter| Arc::clone(&waiter.wish)) else { return };
        let line = self.lines.entry(Arc::clone(&wish)).or_default();
        let before = line.ready.first().copied();
        change(line);
        let first = line.ready.first().copied();
        if line.ready.is_empty() && line.blocked.is_empty() {
            self.lines.remove(&wish);
        }
        if before != first {
            before.map(|before| self.heads.remove(&before));
            self.heads.extend(first.map(|first| (first, wish)));
        }
    }

    /// Returns the user's waiting entry, if there is one.
    fn waiting_entry_of(&self, user: UserId) -> Option<(u32, &Waiter)> {
        self.entries_of(user).next().filter(|(_, waiter)| waiter.status == WaiterStatus::Waiting)
    }

    /// Takes an entry out of its line, and gives it its final status.
    pub(crate) fn finish_entry(&mut self, entry: u32, status: WaiterStatus) {
        let Some(waiter) = self.entries.get_mut(entry as usize) else { return };
        waiter.status = status;
        if let WaiterStatus::Offered(seq) = status {
            self.offers.insert(seq, entry);
            self.open.insert(seq);
        }
        self.gone.insert(entry);
        self.holders.remove(&entry);
        self.waiting -= 1;
        self.change_line_of(entry, |line| {
            line.ready.remove(&entry);
            line.blocked.remove(&entry);
        });
    }

    /// Rebuilds the derived fields after the records were loaded; `is_open` says whether a booking number is still an
    /// open offer.
    pub(crate) fn rebuild(&mut self, is_open: impl Fn(u32) -> bool) {
        self.by_user = (0..).zip(&self.entries).map(|(entry, it)| (it.user, entry)).collect();
        self.lines.clear();
        self.heads.clear();
        self.holders.clear();
        self.offers.clear();
        self.open.clear();
        self.gone = Holes::default();
        self.waiting = 0;
        for entry in 0..self.total() {
            match self.entry(entry).map(|waiter| waiter.status) {
                Some(WaiterStatus::Waiting) => {
                    self.add_to_line(entry);
                    continue;
                }
                Some(WaiterStatus::Offered(seq)) => {
                    self.offers.insert(seq, entry);
                    if is_open(seq) {
                        self.open.insert(seq);
                    }
                }
                Some(WaiterStatus::Left | WaiterStatus::PassedOver) | None => {}
            }
            self.gone.insert(entry);
        }
        self.share_wishes();
    }

    /// Makes equal wishes of waiting entries share one copy.
    fn share_wishes(&mut self) {
        for waiter in &mut self.entries {
            if let Some((wish, _)) = self.lines.get_key_value(&waiter.wish) {
                waiter.wish = Arc::clone(wish);
            }
        }
    }
}

/// Returns true if an offer may still be paid, or released.
pub(crate) const fn is_open_offer(booking: &Booking) -> bool {
    match booking.state() {
        BookingState::Held | BookingState::Paying | BookingState::Capturing => true,
        BookingState::Confirmed
        | BookingState::Released
        | BookingState::Expired
        | BookingState::RefundDue
        | BookingState::Refunded => false,
    }
}
