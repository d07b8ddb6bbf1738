//! The waitlist of an event. The outcome of an offer is the outcome of its booking.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, EventId, UserId};

use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Most places that one entry may ask for: the limit of the search for adjacent seats.
pub const QUANTITY_MAX: u32 = 32;
/// Longest list of categories in a request. It may repeat them, so this is far more than a seat map has.
const NAMED_CATEGORIES_MAX: usize = 100_000;

/// Most entries of one event, including those that have ended.
pub const ENTRIES_MAX: u32 = 1_000_000;
/// Most entries of one user. Without this limit, leaving and rejoining could grow the list without end.
pub const ENTRIES_PER_USER_MAX: usize = 32;
/// Most distinct wishes on one waitlist. The limit is needed because every wish is checked whenever places are freed.
pub const WISHES_MAX: usize = 512;
/// Most offers made at one time, so that a command blocks the shard only briefly.
pub const OFFERS_MAX: u32 = 64;
pub const OFFER_MS_MIN: u64 = 10_000;
pub const OFFER_MS_MAX: u64 = 7 * 24 * 60 * 60 * 1_000;
const OFFER_MS: u64 = 30 * 60 * 1_000;

/// The organiser's settings of a waitlist. Every event has one, with the defaults unless others were set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = WaitlistRules)]
pub struct WaitlistRules {
    /// Duration of an offer.
    pub offer_ms: u64,
    /// Refuses new entries; existing ones stay.
    pub closed: bool,
}

impl Default for WaitlistRules {
    fn default() -> Self {
        Self { offer_ms: OFFER_MS, closed: false }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = WaitlistCommand, shared(event))]
pub enum WaitlistCommand {
    /// Sets the rules for offers that are made from now on.
    Set {
        event: EventId,
        #[wire(flatten)]
        rules: WaitlistRules,
    },
    /// Puts the caller on the waitlist, if too few of the wanted places are free.
    Join {
        event: EventId,
        #[wire(flatten)]
        wish: Wish,
    },
    /// Gives up an entry, or declines its offer.
    Leave {
        event: EventId,
        #[wire(flatten)]
        entry: u32,
    },
    /// Accepts an offer, which extends it to at least the duration of a normal hold from now. It is extended only once.
    Accept {
        event: EventId,
        #[wire(flatten)]
        entry: u32,
    },
}

impl WaitlistCommand {
    /// Refuses a command that is invalid regardless of the state.
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::Set { rules, .. } => {
                if !(OFFER_MS_MIN..=OFFER_MS_MAX).contains(&rules.offer_ms) {
                    let (least, most) = (OFFER_MS_MIN / 1_000, OFFER_MS_MAX / 1_000);
                    return Err(invalid(format!(
                        "a waitlist offer must last {least} to {most} seconds"
                    )));
                }
                Ok(())
            }
            // The core repeats `Wish::check`, and must still accept the longer lists in old logs.
            Self::Join { wish, .. } if wish.categories.len() > NAMED_CATEGORIES_MAX => {
                Err(invalid(format!("categories has more than {NAMED_CATEGORIES_MAX} items")))
            }
            Self::Join { wish, .. } => wish.check(),
            Self::Leave { .. } | Self::Accept { .. } => Ok(()),
        }
    }
}

// The order of the variants and of their fields is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = WaitlistChanged, shared(event, user, entry))]
pub enum WaitlistChange {
    RulesSet {
        event: EventId,
        #[wire(flatten)]
        rules: WaitlistRules,
    },
    Joined {
        event: EventId,
        user: UserId,
        entry: u32,
        #[wire(flatten)]
        wish: Wish,
    },
    /// The user left while waiting.
    Left { event: EventId, user: UserId, entry: u32 },
    /// The booking is held for the user until `until_ms`.
    #[wire(message = WaitlistOffer)]
    Offered { event: EventId, user: UserId, entry: u32, booking: BookingId, until_ms: u64 },
    /// The entry was skipped when its turn came, because its user had reached a limit.
    PassedOver { event: EventId, user: UserId, entry: u32 },
}

impl WaitlistChange {
    pub const fn event(&self) -> EventId {
        match self {
            Self::RulesSet { event, .. }
            | Self::Joined { event, .. }
            | Self::Left { event, .. }
            | Self::Offered { event, .. }
            | Self::PassedOver { event, .. } => *event,
        }
    }
}

/// Status of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoWire)]
#[wire(enumeration = WaitStanding)]
pub enum WaitStanding {
    #[wire(name = StillWaiting)]
    Waiting,
    /// Places are held for the entry, and its user can pay for them.
    Offered,
    #[wire(name = OfferBought)]
    Bought,
    /// The user declined the offer.
    #[wire(name = OfferDeclined)]
    Declined,
    /// The offer expired before the user paid.
    #[wire(name = OfferRanOut)]
    RanOut,
    /// The entry was skipped when its turn came, because its user had reached a limit.
    PassedOver,
    #[wire(name = LeftWaitlist)]
    Left,
    /// The event's sale ended before the entry got an offer.
    #[wire(name = EventOver)]
    Closed,
}

#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = Waiter)]
pub struct WaiterView {
    pub event: EventId,
    pub user: UserId,
    pub entry: u32,
    pub wish: Wish,
    pub joined_ms: u64,
    pub standing: WaitStanding,
    /// Position among all waiting entries, counted from 1. It is 0 if the entry is no longer waiting.
    pub position: u32,
    /// The booking that was offered to this entry.
    pub booking: Option<BookingId>,
    /// Expiry time of the offer as shown to the customer, or 0 if there is no offer.
    pub until_ms: u64,
}

/// Summary of a waitlist.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Waitlist)]
pub struct Waitlist {
    pub event: EventId,
    pub rules: WaitlistRules,
    /// Number of entries ever made.
    pub entries: u32,
    pub waiting: u32,
    /// Number of offers that are still open.
    pub offered: u32,
}

/// The name of [`Waitlist`] in the core, whose own `Waitlist` is the stored state.
pub type WaitlistView = Waitlist;

/// The request of a waitlist entry: a number of places, optionally in given categories. Entries with equal wishes form
/// one line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Wish)]
pub struct Wish {
    pub quantity: u32,
    /// Sorted indexes into the map's categories; empty means any category.
    pub categories: Vec<u8>,
    /// If true, the places must be side by side, or in one area. Otherwise they are as close together as possible.
    pub adjacent: bool,
    /// At least one wheelchair place, and companion seats for the others.
    pub accessible: bool,
}

impl Wish {
    pub fn check(&self) -> Result<(), Refusal> {
        if self.quantity == 0 || self.quantity > QUANTITY_MAX {
            return Err(invalid(format!("1 to {QUANTITY_MAX} places are waited for together")));
        }
        Ok(())
    }

    /// Returns the wish with its categories sorted and deduplicated. `categories` is the number of categories in the
    /// seat map. A list that names all of them becomes empty.
    pub fn normalised(&self, categories: usize) -> Result<Self, Refusal> {
        let mut wish = self.clone();
        wish.categories.sort_unstable();
        wish.categories.dedup();
        if let Some(odd) = wish.categories.iter().find(|&&it| usize::from(it) >= categories) {
            return Err(invalid(format!("the map has no category {odd}")));
        }
        if wish.categories.len() == categories {
            wish.categories.clear();
        }
        Ok(wish)
    }

    /// Returns true if the wish accepts places of this category.
    pub fn accepts_category(&self, category: u8) -> bool {
        self.categories.is_empty() || self.categories.binary_search(&category).is_ok()
    }
}
