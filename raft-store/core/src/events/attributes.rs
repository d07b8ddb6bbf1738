//! Attributes of an event and of its bookings. `state/attributes.rs` has those of other holders.

use std::collections::BTreeMap;

use rowlock_proto::ids::BookingId;
use rowlock_types::attributes::{AttributePatch, Attributes, BOOKING_BYTES_MAX, BYTES_MAX};
use rowlock_types::{Answer, Reply};

use super::buyers::{block, bookings_of_block};
use super::context::Context;
use crate::record_key::RecordKey;

/// Attributes by booking number. None is empty.
#[derive(Clone, Debug, Default)]
pub(crate) struct BookingAttributes(BTreeMap<u32, Attributes>);

impl BookingAttributes {
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn get(&self, seq: u32) -> Option<&Attributes> {
        self.0.get(&seq)
    }

    /// Returns the block of each booking that has attributes.
    pub(crate) fn blocks(&self) -> impl Iterator<Item = u32> {
        self.0.keys().copied().map(block)
    }

    pub(crate) fn of_block(&self, block: u32) -> Vec<(u32, &Attributes)> {
        self.0.range(bookings_of_block(block)).map(|(&seq, it)| (seq, it)).collect()
    }

    pub(crate) fn load(&mut self, block: Vec<(u32, Attributes)>) {
        self.0.extend(block);
    }
}

impl Context<'_> {
    pub(crate) fn set_event_attributes(&mut self, patch: &AttributePatch) -> Answer {
        if self.event.attributes.apply(patch, BYTES_MAX)? {
            self.outbox.touch(RecordKey::EventAttributes(self.event.no()));
            self.event_changed();
        }
        Ok(Reply::Done)
    }

    /// Adds no change to the feed, since nobody caches or indexes these attributes.
    pub(crate) fn set_booking_attributes(
        &mut self,
        id: BookingId,
        patch: &AttributePatch,
    ) -> Answer {
        let seq = self.event.find_booking(id)?.seq();
        let mut attributes = self.event.booking_attributes.get(seq).cloned().unwrap_or_default();
        if attributes.apply(patch, BOOKING_BYTES_MAX)? {
            if attributes.is_empty() {
                self.drop_booking_attributes(seq);
            } else {
                self.event.booking_attributes.0.insert(seq, attributes);
                self.outbox.touch(RecordKey::BookingAttributes(self.event.no(), block(seq)));
            }
        }
        Ok(Reply::Done)
    }

    pub(crate) fn drop_booking_attributes(&mut self, seq: u32) {
        if self.event.booking_attributes.0.remove(&seq).is_some() {
            self.outbox.touch(RecordKey::BookingAttributes(self.event.no(), block(seq)));
        }
    }
}
