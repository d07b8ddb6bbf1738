//! Orders for several dates. The core's `payments/combined.rs` has the protocol.

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, UserId};

use crate::limits::{TEXT_BYTES_MAX, text};
use crate::money::{AMOUNT_MAX, DirectSale};
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Limit of the bookings in one order.
pub const BOOKINGS_MAX: usize = 32;

/// A booking of an order, and its price when the payment began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = OrderShare)]
#[non_exhaustive]
pub struct OrderShare {
    pub booking: BookingId,
    pub amount: u64,
}

impl OrderShare {
    pub const fn new(booking: BookingId, amount: u64) -> Self {
        Self { booking, amount }
    }

    pub fn sum(shares: &[Self]) -> u64 {
        shares.iter().fold(0, |sum, it| sum.saturating_add(it.amount))
    }
}

/// The payment of a whole order: an intent or a sale.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = OrderPayment)]
#[non_exhaustive]
pub struct OrderPayment {
    pub intent: String,
    pub sale: Option<DirectSale>,
    /// The seller whose till counts the sale.
    pub clerk: Option<UserId>,
}

impl OrderPayment {
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        if self.intent.is_empty() == self.sale.is_none() {
            return Err(invalid("the payment of an order needs either an intent or a sale"));
        }
        text("intent", &self.intent, TEXT_BYTES_MAX)?;
        self.sale.as_ref().map_or(Ok(()), DirectSale::check)
    }
}

/// An order for several dates, as one of its bookings records it. A failed attempt leaves no record.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = CombinedOrder)]
#[non_exhaustive]
pub struct CombinedOrder {
    /// The booking whose sale commits the order. The others are its parts.
    pub lead: BookingId,
    /// The lead's payment attempt.
    pub attempt: u32,
    /// The lead lists all, beginning with its own. A part lists only its own.
    pub shares: Vec<OrderShare>,
    /// True in the lead once all parts have joined.
    pub prepared: bool,
    /// Present once this booking is sold.
    pub payment: Option<OrderPayment>,
}

impl CombinedOrder {
    #[doc(hidden)]
    pub const fn new(lead: BookingId, attempt: u32, shares: Vec<OrderShare>) -> Self {
        Self { lead, attempt, shares, prepared: false, payment: None }
    }

    /// Returns the listed shares except the lead's.
    pub fn parts(&self) -> impl Iterator<Item = OrderShare> {
        self.shares.iter().copied().filter(|it| it.booking != self.lead)
    }

    /// True if it lists exactly these bookings, in any order.
    pub fn has_bookings(&self, shares: &[OrderShare]) -> bool {
        bookings(&self.shares) == bookings(shares)
    }
}

fn bookings(shares: &[OrderShare]) -> BTreeSet<BookingId> {
    shares.iter().map(|it| it.booking).collect()
}

pub(crate) fn check_shares(lead: BookingId, shares: &[OrderShare]) -> Result<(), Refusal> {
    if !(2..=BOOKINGS_MAX).contains(&shares.len()) || bookings(shares).len() < shares.len() {
        return Err(invalid(format!("an order must have 2 to {BOOKINGS_MAX} different bookings")));
    }
    if shares.first().is_none_or(|it| it.booking != lead) {
        return Err(invalid("the first share of an order must be that of its lead"));
    }
    if OrderShare::sum(shares) > AMOUNT_MAX {
        return Err(invalid(format!("the order costs more than {AMOUNT_MAX} minor units")));
    }
    Ok(())
}

pub(crate) fn check_part(part: BookingId, lead: BookingId) -> Result<(), Refusal> {
    if part == lead {
        return Err(invalid("the lead of an order is none of its parts"));
    }
    Ok(())
}
