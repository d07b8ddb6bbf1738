//! Counts, selections and exchanges of places.

use rowlock_proto::wire::FromWire;

use super::{Booking, Cart, DirectSale};

/// Places of an area without seats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = AreaCounts)]
#[non_exhaustive]
pub struct AreaCounts {
    pub capacity: u32,
    pub held: u32,
    pub sold: u32,
    pub blocked: u32,
    /// Free places that are allocated to channels.
    pub kept: u32,
}

impl AreaCounts {
    /// Places that nobody has.
    pub const fn free(&self) -> u32 {
        let taken = self.held.saturating_add(self.sold).saturating_add(self.blocked);
        self.capacity.saturating_sub(taken)
    }

    /// Places that anybody may have.
    pub const fn available(&self) -> u32 {
        self.free().saturating_sub(self.kept)
    }
}

/// Selects places of a booking, by their numbers in it and by their seats; if both are empty, all that are left. A
/// seat that was given back can still be named, so that a repeated request means the same as before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Named<'a> {
    pub places: &'a [u32],
    pub seats: &'a [u32],
}

/// Places that are given back, and places that are taken for them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExchangeOrder {
    /// Numbers of the places that are given back, and seats that are given back; if both are empty, all that are left.
    pub give: Vec<u32>,
    pub give_seats: Vec<u32>,
    pub take: Cart,
    /// Payment of the difference at the desk. Needs the cluster's own principal.
    pub paid: Option<DirectSale>,
}

/// The outcome of [`crate::Client::exchange_places`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchanged {
    pub booking: Booking,
    /// Number of the refund that is owed for what was left over: its place in `booking.extras.refunds`.
    pub refund: Option<u32>,
}
