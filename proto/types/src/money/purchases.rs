//! Changes that reach all bookings of a purchase, and season cards. They are stored from cluster version 4 on.
//!
//! The core's `sales/purchase_changes.rs` has the protocol, and its `events/purchases/cards.rs` the rules for cards.

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, RequestKey, UserId};

use crate::booking::Buyer;
use crate::imports::BarcodeHash;
use crate::limits::SEATS_PER_HOLD_MAX;
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Limit of the bookings that one change names.
pub const TARGETS_MAX: usize = 2_048;
/// Limit of the former holders that one change names, over all its bookings.
pub const RECALLED_MAX: usize = 8_192;

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = PurchaseCommand)]
pub enum PurchaseCommand {
    /// Decides a change on the purchase's root, if the root's epoch is still `seen`.
    BeginChange { booking: BookingId, seen: u32, change: Box<PendingChange> },
    /// Applies a decided change to one booking, unless that has reached `epoch` already.
    FollowChange {
        booking: BookingId,
        epoch: u32,
        action: ChangeAction,
        buyer: Option<Box<Buyer>>,
        cards: Vec<NewCard>,
    },
    /// Removes the pending change from the root.
    FinishChange { booking: BookingId, epoch: u32 },
    /// Lets season cards stand for the places of a hold that waits for a move.
    CarryCards { booking: BookingId, cards: Vec<NewCard> },
}

/// The epoch of an erasure whose sender reaches all bookings by repeating its work, as the daily deletion of old data does.
/// From cluster version 5 on, a booking always follows it, and keeps its own epoch.
pub const NO_EPOCH: u32 = 0;

/// The effect of a change on one booking.
// The order of the variants is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(enumeration = ChangeAction)]
#[non_exhaustive]
pub enum ChangeAction {
    /// The booking takes only the epoch, since it has another buyer.
    Skip,
    /// Ends the links, the cards and all codes. Tickets stay with their holders, and admissions stay.
    NewCodes,
    /// Sets the buyer. A replaced email address ends the links, the cards and the buyer's unused codes.
    SetBuyer,
    /// Sets the buyer of a desk sale. Codes and cards stay valid.
    SetBuyerKeepingCodes,
    /// Sets the buyer, returns tickets that others hold, and ends the links, the cards and all unused codes.
    SetBuyerAndRecall,
    /// Deletes the buyer.
    Erase,
    /// Sets the buyer, and ends the links, the cards and the buyer's unused codes, whatever the old address was.
    SetBuyerAndRenew,
    /// An action of a later release.
    #[wire(other)]
    Unspecified,
}

impl ChangeAction {
    /// True if the action comes with a buyer.
    pub const fn sets_buyer(self) -> bool {
        matches!(
            self,
            Self::SetBuyer
                | Self::SetBuyerKeepingCodes
                | Self::SetBuyerAndRecall
                | Self::SetBuyerAndRenew
        )
    }
}

/// A change that is decided, and may not have reached all bookings. It has all that a server needs to finish it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = PendingChange)]
#[non_exhaustive]
pub struct PendingChange {
    /// The booking that stores the change.
    pub root: BookingId,
    /// The epoch that all bookings reach. It is higher than any of theirs.
    pub epoch: u32,
    /// The idempotency key of the request.
    pub key: RequestKey,
    /// The booking that the request named.
    pub named: BookingId,
    /// The caller.
    pub by: UserId,
    /// True if the caller came with the named booking's secret link.
    pub by_link: bool,
    /// The named booking's buyer before the change.
    pub old_buyer: Option<Buyer>,
    pub new_buyer: Option<Buyer>,
    /// All bookings that the purchase had when the change was decided.
    pub targets: Vec<ChangeTarget>,
}

impl PendingChange {
    /// Returns a change without buyers or targets.
    pub const fn new(
        root: BookingId,
        epoch: u32,
        key: RequestKey,
        named: BookingId,
        by: UserId,
    ) -> Self {
        Self {
            root,
            epoch,
            key,
            named,
            by,
            by_link: false,
            old_buyer: None,
            new_buyer: None,
            targets: Vec::new(),
        }
    }

    /// Returns the action for a booking that the purchase had when the change was decided.
    pub fn action_for(&self, booking: BookingId) -> Option<ChangeAction> {
        let target = self.targets.iter().find(|target| target.booking == booking);
        target.map(|target| target.action)
    }

    fn check(&self, root: BookingId, seen: u32) -> Result<(), Refusal> {
        if self.root != root {
            return Err(invalid("a change must name the booking that stores it as its root"));
        }
        if self.epoch <= seen {
            return Err(invalid("the epoch of a change must be higher than the root's"));
        }
        if self.targets.len() > TARGETS_MAX {
            return Err(invalid(format!("a change can reach at most {TARGETS_MAX} bookings")));
        }
        if self.targets.iter().map(|target| target.recalled.len()).sum::<usize>() > RECALLED_MAX {
            return Err(invalid(format!(
                "a change can recall from at most {RECALLED_MAX} holders"
            )));
        }

        // A change that can't be carried out would stay pending for ever.
        for target in &self.targets {
            check_action(target.action, self.new_buyer.is_some())?;
        }
        self.old_buyer.iter().chain(&self.new_buyer).try_for_each(Buyer::check)
    }
}

/// One booking's part of a [`PendingChange`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = ChangeTarget)]
#[non_exhaustive]
pub struct ChangeTarget {
    pub booking: BookingId,
    pub action: ChangeAction,
    /// The holders who lose tickets by a recall. Afterwards the booking no longer names them.
    pub recalled: Vec<UserId>,
}

impl ChangeTarget {
    pub const fn new(booking: BookingId, action: ChangeAction) -> Self {
        Self { booking, action, recalled: Vec::new() }
    }
}

/// What a booking records about its purchase.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = PurchaseRecord, or_default)]
#[non_exhaustive]
pub struct PurchaseRecord {
    /// The epoch of the last change that the booking has followed.
    pub epoch: u32,
    /// In a root, the keys of the last eight changes, the newest last.
    pub change_keys: Vec<RequestKey>,
    /// The last four versions of each season card. If there are none, a card stands for its ticket's first code.
    pub cards: Vec<Card>,
    /// The moves away from the booking, unless its epoch was 0 and it had no cards.
    pub departures: Vec<Departure>,
    /// The epoch of the change that erased the buyer; 0 if none has, or a later one has set a buyer. Bookings that were
    /// erased by different changes had different buyers.
    pub erased_in: u32,
}

impl PurchaseRecord {
    /// Returns what a booking took along when it was moved away from this one.
    pub fn departure_of(&self, booking: BookingId) -> Option<&Departure> {
        self.departures.iter().find(|departure| departure.booking == booking)
    }
}

/// The state of a booking at the moment when some of its places were moved to another date.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Departure)]
#[non_exhaustive]
pub struct Departure {
    /// The new booking.
    pub booking: BookingId,
    /// The new booking has all changes up to this epoch, without following them.
    pub epoch: u32,
    /// Numbers of the cards that stood for the moved places.
    pub cards: Vec<u32>,
}

impl Departure {
    #[doc(hidden)]
    pub const fn new(booking: BookingId, epoch: u32, cards: Vec<u32>) -> Self {
        Self { booking, epoch, cards }
    }
}

/// A season card that a booking is to get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = NewCard)]
#[non_exhaustive]
pub struct NewCard {
    /// The card's position among those of its season ticket.
    pub number: u32,
    /// The epoch of the change that issued it, or 0 for the card of the sale.
    pub version: u32,
    /// The hash of its code for the booking's event.
    pub hash: BarcodeHash,
}

impl NewCard {
    pub const fn new(number: u32, version: u32, hash: BarcodeHash) -> Self {
        Self { number, version, hash }
    }
}

/// A season card, as the booking of one date knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SeasonCard)]
#[non_exhaustive]
pub struct Card {
    /// The card's position among those of its season ticket.
    pub number: u32,
    /// The epoch of the change that issued it, or 0 for the card of the sale.
    pub version: u32,
    /// The hash of its code for the booking's event.
    pub hash: BarcodeHash,
    /// The number of the place that it stands for. It admits only while the buyer holds that place's ticket.
    pub place: u32,
    /// True if it never admits to this booking again.
    pub ended: bool,
}

impl Card {
    #[doc(hidden)]
    pub const fn new(NewCard { number, version, hash }: NewCard, place: u32) -> Self {
        Self { number, version, hash, place, ended: false }
    }
}

impl PurchaseCommand {
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::BeginChange { booking, seen, change } => change.check(*booking, *seen),
            Self::FollowChange { action, buyer, cards, .. } => {
                check_action(*action, buyer.is_some())?;
                buyer.as_deref().map_or(Ok(()), Buyer::check)?;
                check_cards(cards)
            }
            Self::FinishChange { .. } => Ok(()),
            Self::CarryCards { cards, .. } => check_cards(cards),
        }
    }
}

fn check_action(action: ChangeAction, has_buyer: bool) -> Result<(), Refusal> {
    if action == ChangeAction::Unspecified {
        return Err(invalid("unknown action of a change"));
    }
    if action.sets_buyer() && !has_buyer {
        return Err(invalid("this action of a change needs a buyer"));
    }
    Ok(())
}

fn check_cards(cards: &[NewCard]) -> Result<(), Refusal> {
    let numbers: BTreeSet<u32> = cards.iter().map(|card| card.number).collect();
    let is_in_range = numbers.last().is_none_or(|&last| (last as usize) < SEATS_PER_HOLD_MAX);
    if numbers.len() < cards.len() || !is_in_range {
        return Err(invalid(format!(
            "cards must have distinct numbers below {SEATS_PER_HOLD_MAX}"
        )));
    }
    Ok(())
}
