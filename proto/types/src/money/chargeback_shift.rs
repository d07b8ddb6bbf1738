//! Shifts of a chargeback between bookings. The core's `payments/chargeback_shifts.rs` has the protocol.

use bincode::{Decode, Encode};
use rowlock_proto::ids::BookingId;

use crate::limits::required;
use crate::money::AMOUNT_MAX;
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// The part of a chargeback that reduces the refunds of booking `to`, instead of those of booking `from`. Both store it.
// The order of the fields is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = ChargebackShift)]
#[non_exhaustive]
pub struct ChargebackShift {
    /// The provider's ID for the chargeback.
    pub reference: String,
    pub from: BookingId,
    pub to: BookingId,
    /// The sum of everything that went this way. It never falls.
    pub amount: u64,
    /// True once the chargeback was reversed. The amount no longer counts then.
    pub is_reversed: bool,
}

impl ChargebackShift {
    /// Returns a shift of a chargeback that stands.
    pub fn new(reference: &str, from: BookingId, to: BookingId, amount: u64) -> Self {
        Self { reference: reference.to_owned(), from, to, amount, is_reversed: false }
    }

    /// True if both are records of one shift, whatever their amounts.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.reference, self.from, self.to) == (&other.reference, other.from, other.to)
    }

    pub(crate) fn check(&self, booking: BookingId) -> Result<(), Refusal> {
        required("reference", &self.reference)?;
        if self.from == self.to || ![self.from, self.to].contains(&booking) {
            return Err(invalid("a shift of a chargeback must name this booking and another one"));
        }
        if !(1..=AMOUNT_MAX).contains(&self.amount) {
            return Err(invalid(format!("a shift must be of 1 to {AMOUNT_MAX} minor units")));
        }
        Ok(())
    }
}
