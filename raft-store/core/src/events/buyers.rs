//! Buyers who don't own their booking, as in a desk sale, and the index of bookings by email address, against which
//! limits per person are checked. The commands are in `sales/buyers.rs`.
//!
//! Invariant: `by_address` has exactly the bookings for which [`Buyers::address_of`] returns a key.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rowlock_types::{Buyer, BuyerRules};
use sha2::{Digest as _, Sha256};

use super::context::Context;
use crate::record_key::{BOOKINGS_PER_BLOCK, RecordKey};

/// Block of the record `AddressNotes` that stores an event's rules. Later blocks store notes.
pub(crate) const RULES_BLOCK: u32 = 0;

/// Hash of a normalised email address. Addresses that reach the same mailbox have the same key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, bincode::Encode, bincode::Decode)]
pub(crate) struct AddressKey([u8; 16]);

impl AddressKey {
    /// Returns `None` for an empty address. The normalisation is part of the format: it ignores ASCII case, a `+tag`,
    /// and the dots of Gmail addresses. It uses no Unicode tables, which differ between compilers.
    pub(crate) fn of(email: &str) -> Option<Self> {
        let email = Some(email.trim_ascii()).filter(|it| !it.is_empty())?.to_ascii_lowercase();
        let (name, domain) = email.rsplit_once('@').unwrap_or((&email, ""));
        let name = name.split('+').next().filter(|it| !it.is_empty()).unwrap_or(name);
        let normal = match domain {
            "gmail.com" | "googlemail.com" => format!("{}@gmail.com", name.replace('.', "")),
            _ => format!("{name}@{domain}"),
        };
        Sha256::digest(normal).first_chunk().copied().map(Self)
    }
}

/// The address of a booking whose buyer record has none. Notes are dropped when the event is archived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub(crate) struct AddressNote {
    pub key: AddressKey,
    /// True for the address of the user's account; false for a buyer's address that was deleted.
    pub of_account: bool,
}

/// An event's buyers. Bookings are named by their numbers.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Buyers {
    pub rules: BuyerRules,
    details: BTreeMap<u32, Buyer>,
    notes: BTreeMap<u32, AddressNote>,
    /// Derived.
    by_address: BTreeSet<(AddressKey, u32)>,
}

/// Returns the number of the block that stores the buyer of booking `seq`.
pub(crate) const fn block(seq: u32) -> u32 {
    seq.saturating_sub(1) / BOOKINGS_PER_BLOCK
}

/// Returns the number of the block that stores the note on booking `seq`.
pub(crate) const fn note_block(seq: u32) -> u32 {
    block(seq) + 1
}

pub(super) const fn bookings_of_block(block: u32) -> Range<u32> {
    let first = block.saturating_mul(BOOKINGS_PER_BLOCK).saturating_add(1);
    first..first.saturating_add(BOOKINGS_PER_BLOCK)
}

impl Buyers {
    /// Returns the number of buyers and notes.
    pub(crate) fn count(&self) -> usize {
        self.details.len() + self.notes.len()
    }

    pub(crate) fn get(&self, seq: u32) -> Option<&Buyer> {
        self.details.get(&seq)
    }

    pub(crate) fn note(&self, seq: u32) -> Option<AddressNote> {
        self.notes.get(&seq).copied()
    }

    pub(crate) fn is_address_deleted(&self, seq: u32) -> bool {
        self.note(seq).is_some_and(|note| !note.of_account)
    }

    /// Returns the bookings that have a buyer.
    pub(crate) fn named(&self) -> impl Iterator<Item = u32> {
        self.details.keys().copied()
    }

    /// Returns the bookings that have a note.
    pub(crate) fn noted(&self) -> impl Iterator<Item = u32> {
        self.notes.keys().copied()
    }

    /// Returns the address by which a booking is counted: that of its buyer, or else that of its note.
    pub(crate) fn address_of(&self, seq: u32) -> Option<AddressNote> {
        let key = self.get(seq).and_then(|buyer| AddressKey::of(&buyer.email));
        key.map(|key| AddressNote { key, of_account: false }).or_else(|| self.note(seq))
    }

    /// Returns the bookings that are counted by an address.
    pub(crate) fn with_address(&self, key: AddressKey) -> impl Iterator<Item = u32> {
        self.by_address.range((key, 0)..=(key, u32::MAX)).map(|&(_, seq)| seq)
    }

    /// Sets or removes a buyer. Returns false if nothing changed.
    pub(crate) fn put(&mut self, seq: u32, buyer: Option<&Buyer>) -> bool {
        let changes = self.get(seq) != buyer;
        self.reindex(seq, |this| match buyer {
            Some(buyer) => drop(this.details.insert(seq, buyer.clone())),
            None => drop(this.details.remove(&seq)),
        });
        changes
    }

    /// Sets or removes a note. Returns false if nothing changed.
    pub(crate) fn put_note(&mut self, seq: u32, note: Option<AddressNote>) -> bool {
        let changes = self.note(seq) != note;
        self.reindex(seq, |this| {
            this.notes.remove(&seq);
            this.notes.extend(note.map(|note| (seq, note)));
        });
        changes
    }

    fn reindex(&mut self, seq: u32, change: impl FnOnce(&mut Self)) {
        if let Some(before) = self.address_of(seq) {
            self.by_address.remove(&(before.key, seq));
        }
        change(self);
        if let Some(after) = self.address_of(seq) {
            self.by_address.insert((after.key, seq));
        }
    }

    /// Returns the buyers in one block, with their booking numbers.
    pub(crate) fn of_block(&self, block: u32) -> impl Iterator<Item = (u32, &Buyer)> {
        self.details.range(bookings_of_block(block)).map(|(&seq, buyer)| (seq, buyer))
    }

    /// Returns the notes in one block, with their booking numbers.
    pub(crate) fn notes_of_block(&self, block: u32) -> Vec<(u32, AddressNote)> {
        let notes = self.notes.range(bookings_of_block(block.saturating_sub(1)));
        notes.map(|(&seq, &note)| (seq, note)).collect()
    }
}

impl Context<'_> {
    /// Stores or deletes the buyer of a booking, without any check.
    pub(crate) fn put_buyer(&mut self, seq: u32, buyer: Option<&Buyer>) {
        if self.event.buyers.put(seq, buyer) {
            self.outbox.touch(RecordKey::Buyers(self.event.no(), block(seq)));
            if buyer.is_none() {
                self.erase_reference(seq);
            }
        }
    }

    pub(crate) fn put_address_note(&mut self, seq: u32, note: Option<AddressNote>) {
        if self.event.buyers.put_note(seq, note) {
            self.outbox.touch(RecordKey::AddressNotes(self.event.no(), note_block(seq)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_one_mailbox_have_one_key() {
        for (one, other, same) in [
            ("bea@example.org", " Bea@Example.ORG ", true),
            ("bea@example.org", "bea+second+try@example.org", true),
            ("bea.berg@gmail.com", "b.e.a.berg+1@googlemail.com", true),
            ("bea.berg@example.org", "beaberg@example.org", false),
            ("+1@example.org", "+2@example.org", false),
            ("bea@example.org", "bea@example.net", false),
        ] {
            assert_eq!(AddressKey::of(one) == AddressKey::of(other), same, "{one} {other}");
        }
        assert_eq!(AddressKey::of(" "), None);
    }
}
