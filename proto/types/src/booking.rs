//! Parts of a booking that commands and replies carry.

use bincode::{Decode, Encode};
use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};

use crate::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX, text};
use crate::refusal::Refusal;
use crate::terms::{Day, TaxLine};
use crate::wire::{FromWire, IntoWire};

/// The principal of commands that the cluster itself sends, rather than a user.
pub const SYSTEM: UserId = UserId(0);

/// The terms that a booking was made under, each by its number in the event's terms; 0 means none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct BookingTerms {
    /// Version of the fees.
    pub fees: u16,
    pub channel: u8,
    /// Number of the access code that was used for the channel.
    pub code: u32,
    pub promotion: u16,
    /// True if the booking was held at the desk for a customer. Its user is then the clerk, so it does not count
    /// towards that user's limits.
    pub desk: bool,
    /// True if the desk waived the fees. The version of the fees still names the booking's taxes.
    pub no_fees: bool,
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
    /// Key of the request that caused the refund, to recognise retries (P4).
    #[wire(skip)]
    pub key: RequestKey,
    pub amount: u64,
    pub decided_ms: u64,
    pub reason: String,
    /// The provider's ID for the refund; empty while the refund is owed.
    pub reference: String,
    /// Taxes in the refund. If a refund is paid in two parts, the first part lists all taxes.
    pub taxes: Vec<TaxLine>,
}

/// A ticket that was transferred, or scanned at the door.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, IntoWire)]
#[wire(message = Ticket, except(place))]
pub struct Ticket {
    /// Holder of the ticket, if that is not the buyer any more.
    pub holder: Option<UserId>,
    /// Number of transfers. Codes printed for an earlier version are invalid.
    pub version: u32,
    #[wire(fields(redeemed_ms, door), into = redemption)]
    pub redeemed: Option<Redeemed>,
}

/// The admission of a ticket. It is written once, and only an administrator can undo it (P7).
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Redeemed {
    pub door: String,
    pub at_ms: u64,
    /// Key of the scan that admitted the ticket, to recognise retries (P4).
    pub key: RequestKey,
}

/// Contact details of a buyer. Each field may be empty.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Buyer)]
pub struct Buyer {
    pub name: String,
    pub email: String,
    pub phone: String,
    /// Postal address, with line breaks.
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

/// The contents of a hold, as a caller has read them.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = HoldContents)]
pub struct HoldContents {
    /// Numbers of the places that were given up. Every change of places or ticket types adds to them.
    pub gone: Vec<u32>,
    pub buyer: Option<Box<Buyer>>,
}

/// Restrictions on the online buyers of an event. API servers enforce them, since only they know the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire, IntoWire)]
#[wire(message = BuyerRules, or_default)]
pub struct BuyerRules {
    /// Guests can't buy.
    pub accounts_only: bool,
    /// Only users with a confirmed email address can buy.
    pub verified_only: bool,
}

impl Redeemed {
    /// Returns true if the ticket was admitted before `today`.
    pub fn is_before(&self, today: Option<Day>) -> bool {
        today.is_some_and(|day| self.at_ms < day.from_ms)
    }

    /// Returns true if the ticket was admitted after `today`.
    pub fn is_after(&self, today: Option<Day>) -> bool {
        today.is_some_and(|day| self.at_ms >= day.until_ms)
    }
}

#[cfg(feature = "grpc")]
fn redemption(redeemed: Option<Redeemed>) -> (u64, String) {
    redeemed.map(|it| (it.at_ms, it.door)).unwrap_or_default()
}

/// A seat in one booking. An exchange back to a seat makes a second entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = SeatEntry)]
#[non_exhaustive]
pub struct SeatEntry {
    pub seat: u32,
    pub booking: BookingId,
    pub state: BookingState,
    /// The seat's number among the booking's places.
    pub place: u32,
    pub price: u64,
    /// True if the booking gave this place up, and kept or got others.
    pub gone: bool,
}

impl SeatEntry {
    #[doc(hidden)]
    pub const fn new(
        seat: u32,
        (booking, state): (BookingId, BookingState),
        place: u32,
        price: u64,
        gone: bool,
    ) -> Self {
        Self { seat, booking, state, place, price, gone }
    }

    /// True if the booking has the seat now.
    pub const fn is_owned(&self) -> bool {
        self.state.owns_seats() && !self.gone
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = SeatHistory)]
#[non_exhaustive]
pub struct SeatHistory {
    pub entries: Vec<SeatEntry>,
    /// The number of the booking to continue after, unless this is the last page.
    pub next: Option<u32>,
}
