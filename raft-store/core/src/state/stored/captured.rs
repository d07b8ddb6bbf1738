//! A record as it was at one moment, which can be encoded without the state.

use rowlock_types::BookingTerms;

use super::money;
use crate::codec::{BlockOfBookings, BlockOfExtras, BlockOfSeats, BlockOfTerms};
use crate::seats::bookings::Block;
use crate::seats::owners::Owners;

/// A record that later commands don't change. Encode or drop it soon: a command that changes a captured booking has to
/// copy it and its neighbours.
#[derive(Debug)]
pub struct Captured(Content);

#[derive(Debug)]
enum Content {
    Encoded(Vec<u8>),
    Owners(Owners),
    Bookings(Block, Part),
}

/// The records in which a block of bookings is stored.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part {
    Bookings,
    Terms,
    Extras,
    Money,
}

impl Captured {
    pub(super) const fn encoded(bytes: Vec<u8>) -> Self {
        Self(Content::Encoded(bytes))
    }

    pub(super) const fn owners(owners: Owners) -> Self {
        Self(Content::Owners(owners))
    }

    pub(super) fn bookings(block: Block, part: Part) -> Self {
        Self(Content::Bookings(block, part))
    }

    /// Returns the record's bytes; `None` if there is nothing to store, and the row should be deleted.
    pub fn encode(self) -> Option<Vec<u8>> {
        match self.0 {
            Content::Encoded(bytes) => Some(bytes),
            Content::Owners(owners) => {
                let mut numbers = Vec::with_capacity(owners.len());
                numbers.extend(owners.range(0..owners.len()));
                numbers.iter().any(|&owner| owner != 0).then(|| BlockOfSeats::encode(&numbers))
            }
            Content::Bookings(block, Part::Bookings) => {
                Some(BlockOfBookings::encode(&block.bookings()))
            }
            Content::Bookings(block, Part::Terms) => {
                let bookings = block.bookings();
                let terms = bookings.iter().map(|booking| booking.terms);
                let has_any = terms.clone().any(|terms| terms != BookingTerms::default());
                has_any.then(|| BlockOfTerms::encode(terms))
            }
            Content::Bookings(block, Part::Extras) => {
                let bookings = block.bookings();
                let extras = bookings.iter().map(|booking| booking.extras.as_deref());
                extras.clone().any(|extras| extras.is_some()).then(|| BlockOfExtras::encode(extras))
            }
            Content::Bookings(block, Part::Money) => money::encode(&block.bookings()),
        }
    }
}
