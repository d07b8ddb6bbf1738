//! What an event's bookings record about their purchases. `cards.rs` and `sales/purchase_changes.rs` have the rules.
//!
//! Invariants: only bookings whose payment was begun have a record, so none is ever collected. There are none before
//! version 4. The index of cards has exactly the cards of the records.

mod cards;

use std::collections::{BTreeMap, BTreeSet};

use rowlock_types::imports::BarcodeHash;
use rowlock_types::purchases::PurchaseRecord;

use super::buyers::{block, bookings_of_block};
use super::context::Context;
use super::event::Event;
use crate::record_key::RecordKey;

#[derive(Clone, Debug, Default)]
pub(crate) struct Purchases {
    by_booking: BTreeMap<u32, PurchaseRecord>,
    /// Derived: each card with the number of its booking. Moves can bring a card to one event several times.
    cards: BTreeSet<(BarcodeHash, u32)>,
}

impl Purchases {
    pub(crate) fn get(&self, seq: u32) -> Option<&PurchaseRecord> {
        self.by_booking.get(&seq)
    }

    pub(crate) fn epoch_of(&self, seq: u32) -> u32 {
        self.get(seq).map_or(0, |record| record.epoch)
    }

    /// Returns the numbers of the bookings that have or had this card.
    pub(crate) fn with_card(&self, hash: BarcodeHash) -> impl Iterator<Item = u32> {
        self.cards.range((hash, 0)..=(hash, u32::MAX)).map(|&(_, seq)| seq)
    }

    /// Returns the block of each booking that has a record.
    pub(crate) fn blocks(&self) -> impl Iterator<Item = u32> {
        self.by_booking.keys().copied().map(block)
    }

    pub(crate) fn of_block(&self, block: u32) -> impl Iterator<Item = (&u32, &PurchaseRecord)> {
        self.by_booking.range(bookings_of_block(block))
    }

    /// Returns the number of entries in both collections, for the estimate of memory.
    pub(crate) fn entries(&self) -> usize {
        self.by_booking.len() + self.cards.len()
    }

    pub(crate) fn insert(&mut self, seq: u32, record: PurchaseRecord) {
        self.cards.extend(record.cards.iter().map(|card| (card.hash, seq)));
        self.by_booking.insert(seq, record);
    }

    fn take(&mut self, seq: u32) -> PurchaseRecord {
        let record = self.by_booking.remove(&seq).unwrap_or_default();
        for card in &record.cards {
            self.cards.remove(&(card.hash, seq));
        }
        record
    }
}

impl Context<'_> {
    pub(crate) fn change_purchase(&mut self, seq: u32, change: impl FnOnce(&mut PurchaseRecord)) {
        let mut record = self.event.purchases.take(seq);
        change(&mut record);

        self.event.purchases.insert(seq, record);
        self.outbox.touch(RecordKey::Purchases(self.event.no(), block(seq)));
    }
}

pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    for (&seq, record) in &event.purchases.by_booking {
        let Some(booking) = event.booking(seq) else {
            found.push(format!("{}: a purchase is recorded for missing booking {seq}", event.id));
            continue;
        };

        let mut places = BTreeSet::new();
        let mut valid = record.cards.iter().filter(|card| !card.ended);
        if !valid.all(|card| card.place < booking.place_count() && places.insert(card.place)) {
            found.push(format!("booking {}: its cards do not match its places", booking.id));
        }
    }

    for (&seq, change) in &event.pending_changes {
        if event.retention.is_archived() || change.epoch < event.purchases.epoch_of(seq) {
            found.push(format!("{}: booking {seq} has a change that nobody finishes", event.id));
        }
    }
}
