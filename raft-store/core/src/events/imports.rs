//! The barcodes of an event's imported bookings and sold season tickets (`payments/imports.rs`, `payments/seasons.rs`).
//!
//! Invariants: every imported booking has an entry, with one item for each place that it was granted. No barcode is
//! there twice. Entries never change: whether a barcode admits is decided by its ticket, or by `purchases/cards.rs`.

use std::collections::BTreeMap;
use std::ops::Bound;

use rowlock_types::imports::BarcodeHash;

use crate::record_key::BOOKINGS_PER_BLOCK;

/// The barcode of each place of a booking, by the number of the place.
pub(crate) type Barcodes = Vec<Option<BarcodeHash>>;

#[derive(Clone, Debug, Default)]
pub struct Imports {
    by_booking: BTreeMap<u32, Barcodes>,
    /// Derived: the number of the booking that has each barcode.
    by_barcode: BTreeMap<BarcodeHash, u32>,
}

impl Imports {
    /// Returns the number of the record that has the barcodes of booking `seq`.
    pub(crate) const fn block(seq: u32) -> u32 {
        seq.saturating_sub(1) / BOOKINGS_PER_BLOCK
    }

    pub(crate) fn insert(&mut self, seq: u32, barcodes: Barcodes) {
        self.by_barcode.extend(barcodes.iter().flatten().map(|&barcode| (barcode, seq)));
        self.by_booking.insert(seq, barcodes);
    }

    pub(crate) fn barcodes_of(&self, seq: u32) -> Option<&Barcodes> {
        self.by_booking.get(&seq)
    }

    pub(crate) fn booking_with(&self, barcode: &BarcodeHash) -> Option<u32> {
        self.by_barcode.get(barcode).copied()
    }

    /// Returns the imported bookings with numbers above `seq`.
    pub(crate) fn after(&self, seq: u32) -> impl Iterator<Item = (u32, &Barcodes)> {
        let rest = self.by_booking.range((Bound::Excluded(seq), Bound::Unbounded));
        rest.map(|(&seq, barcodes)| (seq, barcodes))
    }

    pub(crate) fn of_block(&self, block: u32) -> impl Iterator<Item = (u32, &Barcodes)> {
        let rest = self.after(block.saturating_mul(BOOKINGS_PER_BLOCK));
        rest.take_while(move |&(seq, _)| Self::block(seq) == block)
    }

    /// Returns the number of entries in both maps, for the estimate of memory.
    pub(crate) fn entries(&self) -> usize {
        self.by_booking.len() + self.by_barcode.len()
    }
}
