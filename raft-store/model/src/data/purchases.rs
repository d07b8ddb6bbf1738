//! Changes of purchases, and season cards.

use super::BookingNo;

/// What a booking knows about its purchase.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Purchase {
    pub epoch: u32,
    /// Keys of the last changes that were begun here.
    pub change_keys: Vec<u64>,
    /// The epoch of the change that was begun here and is not finished.
    pub pending: Option<u32>,
    pub cards: Vec<Card>,
    /// The new booking, the epoch and the numbers of the cards of each move away.
    pub departures: Vec<(BookingNo, u32, Vec<u32>)>,
    /// The epoch of the change that erased the buyer, until a later change sets one. Otherwise 0.
    pub erased_in: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Card {
    pub number: u32,
    pub version: u32,
    pub place: u32,
    pub ended: bool,
}

/// A card's number and version.
pub type NewCard = (u32, u32);

/// What a change does to a booking. Some actions have a new email address.
#[derive(Clone, Debug)]
pub enum ChangeAction {
    Skip,
    NewCodes,
    SetBuyer(String),
    KeepCodes(String),
    /// Replaces the buyer's codes even if the address stays.
    Renew(String),
    Recall(String),
    Erase,
}

#[derive(Clone, Debug)]
pub enum PurchaseStep {
    Begin { seen: u32, epoch: u32, key: u64 },
    Follow { epoch: u32, action: ChangeAction, cards: Vec<NewCard> },
    Finish { epoch: u32 },
    Carry { cards: Vec<NewCard> },
}
