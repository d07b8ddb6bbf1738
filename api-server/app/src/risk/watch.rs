//! Tracks the current hour's unpaid holds, by user and by client address.
//!
//! The record is only in memory, and is deleted after an hour. Addresses are stored as hashes with a random key that
//! changes each hour and never leaves the process, so nobody can tell later who was where. Holds come from the change
//! feeds, which every server reads; addresses come from this server's own requests. Servers need not share addresses:
//! behind a load balancer, a user with many requests soon reaches every server.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_client::seasons::AMEND_COMMAND;
use rowlock_client::types::{BookingId, BookingState, Change, ChangeKind, EventId, UserId};
use tokio::time::Instant;

use super::holds::Holds;
use super::rules::Signals;

pub const HOUR: Duration = Duration::from_secs(60 * 60);
/// Limit of entries of each kind; when it is reached, the hour's record is reset early.
const ENTRIES_MAX: usize = 1 << 19;

#[derive(Debug)]
struct Hour {
    began: Instant,
    key: RandomState,
    /// Hash of the address from which each user last requested a hold.
    address_by_user: HashMap<UserId, u64>,
    /// Number of unpaid and of paid holds from each address.
    holds_by_address: HashMap<u64, (u32, u32)>,
    /// Accounts that paid with each card, by the card's hash.
    cards: HashMap<u64, HashSet<UserId>>,
    /// Number of holds that were not paid for.
    unpaid: HashMap<(UserId, EventId), u32>,
}

impl Hour {
    fn new() -> Self {
        Self {
            began: Instant::now(),
            key: RandomState::new(),
            address_by_user: HashMap::new(),
            holds_by_address: HashMap::new(),
            cards: HashMap::new(),
            unpaid: HashMap::new(),
        }
    }

    fn is_over(&self) -> bool {
        let is_full = self.address_by_user.len().max(self.unpaid.len()) >= ENTRIES_MAX;
        is_full || self.began.elapsed() >= HOUR
    }
}

#[derive(Debug)]
pub struct Tracker {
    hour: Mutex<Hour>,
    /// Locked before `hour`.
    holds: Mutex<Holds>,
}

impl Default for Tracker {
    fn default() -> Self {
        Self { hour: Mutex::new(Hour::new()), holds: Mutex::default() }
    }
}

impl Tracker {
    fn current_hour(&self) -> MutexGuard<'_, Hour> {
        let mut hour = self.hour.lock().unwrap_or_else(PoisonError::into_inner);
        if hour.is_over() {
            *hour = Hour::new();
        }
        hour
    }

    /// Records the address from which a user wants to hold places.
    pub fn record_address(&self, user: UserId, address: u128) {
        let mut hour = self.current_hour();
        let at = hour.key.hash_one(address);
        hour.address_by_user.insert(user, at);
    }

    /// Records that a user has paid with this card. Returns the number of users who paid with the card this hour.
    pub(crate) fn record_card(&self, user: UserId, card: &str) -> u32 {
        let mut hour = self.current_hour();
        let card = hour.key.hash_one(card);
        let users = hour.cards.entry(card).or_default();
        users.insert(user);
        u32::try_from(users.len()).unwrap_or(u32::MAX)
    }

    /// Handles changes from the feed of a shard.
    pub fn observe(&self, changes: &[Change]) {
        let holds = &mut *self.holds.lock().unwrap_or_else(PoisonError::into_inner);
        // An amended renewal gives back its places, but its hold does not end.
        for change in changes.iter().filter(|change| change.command != AMEND_COMMAND) {
            match &change.kind {
                ChangeKind::SeatsHeld { event, booking, user, .. } => {
                    holds.insert(*booking, *user, *event);
                }
                ChangeKind::PlacesChanged { event, booking, state: BookingState::Held, .. } => {
                    if let Some(user) = change.principal {
                        holds.insert(*booking, user, *event);
                    }
                }
                ChangeKind::SeatsSold { booking, .. } => {
                    self.record_hold_end(holds, *booking, BookingState::Confirmed);
                }
                ChangeKind::PlacesChanged { booking, state, .. } => {
                    self.record_hold_end(holds, *booking, *state);
                }
                ChangeKind::SeatsReturned(back) => {
                    self.record_hold_end(holds, back.booking, back.state);
                }
                ChangeKind::HoldsExpired(expired) => {
                    for hold in expired {
                        self.record_hold_end(holds, hold.booking, hold.state);
                    }
                }
                _ => {}
            }
        }
    }

    fn record_hold_end(&self, holds: &mut Holds, booking: BookingId, state: BookingState) {
        let paid = match state {
            BookingState::Held | BookingState::Paying | BookingState::Capturing => return,
            BookingState::Confirmed | BookingState::RefundDue | BookingState::Refunded => true,
            BookingState::Released | BookingState::Expired => false,
        };
        let Some((user, event)) = holds.remove(booking) else { return };
        let mut hour = self.current_hour();
        if let Some(at) = hour.address_by_user.get(&user).copied() {
            let (unpaid_there, paid_there) = hour.holds_by_address.entry(at).or_default();
            *(if paid { paid_there } else { unpaid_there }) += 1;
        }
        if !paid {
            *hour.unpaid.entry((user, event)).or_default() += 1;
        }
    }

    /// Returns the risk signals of this user at this event.
    pub fn signals(&self, user: UserId, event: EventId) -> Signals {
        let hour = self.current_hour();
        let there =
            hour.address_by_user.get(&user).and_then(|at| hour.holds_by_address.get(at)).copied();
        let (address_unpaid, address_paid) = there.unwrap_or_default();
        let unpaid = hour.unpaid.get(&(user, event)).copied().unwrap_or(0);
        Signals { unpaid, address_unpaid, address_paid, ..Signals::default() }
    }
}
