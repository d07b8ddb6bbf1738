//! Parts of a booking that commands and replies carry.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{RequestKey, UserId};

use crate::command::{NAME_BYTES_MAX, TEXT_BYTES_MAX, text};
use crate::reply::Refusal;
use crate::terms::{Day, TaxLine};
use crate::wire::{FromWire, IntoWire};

/// The terms of its event that a booking was made under, by their numbers; 0: none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct BookingTerms {
    /// Version of the fees.
    pub fees: u16,
    pub channel: u8,
    /// The access code that let it into the channel.
    pub code: u32,
    pub promotion: u16,
    /// Held at the desk for a customer. `user` is the clerk, so the booking counts towards no limit of theirs.
    pub desk: bool,
}

/// Places in one area without seats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = AreaLine)]
pub struct AreaLine {
    pub area: u16,
    pub count: u32,
    /// Price of one place, as it was when held.
    pub price: u64,
}

/// Money that is owed to the customer until the provider has paid it back.
#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = Refund)]
pub struct Refund {
    /// The request that it came from, for its repeats (P4).
    #[wire(skip)]
    pub key: RequestKey,
    pub amount: u64,
    pub decided_ms: u64,
    pub reason: String,
    /// The provider's ID for it; empty: still owed.
    pub reference: String,
    /// The taxes of what went back. Where a refund is paid in two parts, the first has them all.
    pub taxes: Vec<TaxLine>,
}

/// A ticket that was passed on, or used at the door.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, IntoWire)]
#[wire(message = Ticket, except(place))]
pub struct Ticket {
    /// Holder of the ticket, if that is not the buyer any more.
    pub holder: Option<UserId>,
    /// Counts how often it changed hands: codes printed before are dead.
    pub version: u32,
    #[wire(fields(redeemed_ms, door), into = crate::wire::redemption)]
    pub redeemed: Option<Redeemed>,
}

/// P7: written once; only an administrator takes it back.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Redeemed {
    pub door: String,
    pub at_ms: u64,
    /// The scan that did it, for its repeats (P4).
    pub key: RequestKey,
}

/// Each part may be empty.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Buyer)]
pub struct Buyer {
    pub name: String,
    pub email: String,
    pub phone: String,
    /// As it stands on an envelope, in lines.
    pub address: String,
}

impl Buyer {
    #[doc(hidden)]
    pub fn check(&self) -> Result<(), Refusal> {
        text("name", &self.name, NAME_BYTES_MAX)?;
        text("email", &self.email, NAME_BYTES_MAX)?;
        text("phone", &self.phone, NAME_BYTES_MAX)?;
        text("address", &self.address, TEXT_BYTES_MAX)
    }
}

impl Redeemed {
    /// Returns true if the entry was before `today`.
    pub fn is_before(&self, today: Option<Day>) -> bool {
        today.is_some_and(|day| self.at_ms < day.from_ms)
    }

    /// Returns true if the entry was after `today`.
    pub fn is_after(&self, today: Option<Day>) -> bool {
        today.is_some_and(|day| self.at_ms >= day.until_ms)
    }
}
