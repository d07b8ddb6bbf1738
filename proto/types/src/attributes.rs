//! Descriptive data, such as a logo's address, as a small map from keys to texts. The core stores and compares the
//! texts. Only API servers know what they mean, so a new field needs no new format.
//!
//! The keys of an event that are declared here are the exception: from cluster version 5 on, rules of the core read
//! them. Events of every release have their facts under these keys, so they need neither a record nor a migration.

use std::collections::BTreeMap;
use std::str::FromStr;

use bincode::{Decode, Encode};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, OrganisationId, VenueId};
use rowlock_proto::shard::Slot;
use sha2::{Digest as _, Sha256};

use crate::limits::text;
use crate::refusal::{Refusal, invalid};
use crate::rows::{Subject, Wanted};
use crate::wire::{FromWire, IntoWire};

/// Set if the event's tickets can't be sent to others.
pub const TRANSFERS_OFF: &str = "transfers";
/// Set if only the organiser's own shop sells the event online. The core reads it only for the history of settings.
pub const SOLD_BY_API: &str = "sold-by-api";
/// Set if the event is a date of a run. No two of those may have the same time.
pub const RUN: &str = "run";
/// The time that an API server has claimed for this date of a run, in milliseconds. The date can move to no other.
pub const RUN_CLAIMED_TIME: &str = "run.claimed-time";

/// Most attributes of one holder, and most keys in each list of a patch.
pub const KEYS_MAX: usize = 64;
pub const KEY_BYTES_MAX: usize = 64;
pub const VALUE_BYTES_MAX: usize = 8_192;
/// Most bytes in all keys and values of one holder.
pub const BYTES_MAX: usize = 32_768;
/// The same for a booking, since an event has many.
pub const BOOKING_BYTES_MAX: usize = 1_024;

/// Something that has attributes.
// The order of the variants is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub enum Holder {
    Event(EventId),
    Venue(VenueId),
    Organisation(OrganisationId),
    Booking(BookingId),
    /// See [`Self::name`].
    Name([u8; 16]),
}

impl Holder {
    /// Returns the holder for a text of some kind, such as a host name. It needs no other record, and exists while it
    /// has attributes, so it serves as a unique index across shards. The hash is part of the format.
    pub fn name(kind: &str, text: &str) -> Self {
        let hash = Sha256::new().chain_update(kind).chain_update([0_u8]).chain_update(text);
        let hash: [u8; 32] = hash.finalize().into();
        Self::Name(hash.first_chunk().copied().unwrap_or_default())
    }

    pub const fn slot(self) -> Slot {
        match self {
            Self::Event(id) => id.slot(),
            Self::Venue(id) => id.slot(),
            Self::Organisation(id) => id.slot(),
            Self::Booking(id) => id.slot(),
            Self::Name(hash) => Slot::of(&hash),
        }
    }

    /// Returns the kind and ID in the key of the holder's record, or `None` if its attributes are part of an event.
    #[doc(hidden)]
    pub const fn row(self) -> Option<(u8, u128)> {
        match self {
            Self::Event(_) | Self::Booking(_) => None,
            Self::Venue(id) => Some((0, id.0)),
            Self::Organisation(id) => Some((1, id.0)),
            Self::Name(hash) => Some((2, u128::from_be_bytes(hash))),
        }
    }

    /// Returns the row that has the attributes, unless they are part of an event.
    #[doc(hidden)]
    pub fn wanted(self) -> Option<Wanted> {
        self.row().map(|(kind, id)| Wanted::Attributes(kind, id))
    }

    /// Returns the event that a change of the attributes needs in memory.
    #[doc(hidden)]
    pub const fn subject(self) -> Option<Subject> {
        match self {
            Self::Event(id) => Some(Subject::Event(id)),
            Self::Booking(id) => Some(Subject::Booking(id.locator())),
            Self::Venue(_) | Self::Organisation(_) | Self::Name(_) => None,
        }
    }
}

macro_rules! holders {
    ($($variant:ident($id:ty)),*) => {$(
        impl From<$id> for Holder {
            fn from(id: $id) -> Self {
                Self::$variant(id)
            }
        }
    )*};
}

holders!(Event(EventId), Venue(VenueId), Organisation(OrganisationId), Booking(BookingId));

/// The attributes of one holder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Attributes)]
pub struct Attributes {
    /// Sorted by key, without empty values. A `BTreeMap` would take 500 bytes for a booking's one attribute.
    attributes: Vec<(String, String)>,
}

impl Attributes {
    pub fn get(&self, key: &str) -> Option<&str> {
        self.iter().find(|&(known, _)| known == key).map(|(_, value)| value)
    }

    /// Returns `None` if the key is absent, or its value is no `T`.
    pub fn parse<T: FromStr>(&self, key: &str) -> Option<T> {
        self.get(key)?.parse().ok()
    }

    pub fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Returns the keys in order, with their values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.attributes.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    pub const fn is_empty(&self) -> bool {
        self.attributes.is_empty()
    }

    /// Returns the length of all keys and values.
    pub fn bytes(&self) -> usize {
        self.iter().map(|(key, value)| key.len() + value.len()).sum()
    }

    /// Applies all of a patch or nothing. Returns true if something changed.
    #[doc(hidden)]
    pub fn apply(&mut self, patch: &AttributePatch, bytes_max: usize) -> Result<bool, Refusal> {
        let next: Self = self.attributes.iter().chain(&patch.set).cloned().collect();
        // A repeat must succeed, although the first attempt has made its condition false.
        if next == *self {
            return Ok(false);
        }
        if patch.only_if.iter().any(|(key, value)| self.get(key).unwrap_or("") != value.as_str()) {
            return Err(Refusal::of(ErrorCode::AlreadyExists));
        }
        if next.attributes.len() > KEYS_MAX || next.bytes() > bytes_max {
            return Err(invalid(format!("attributes exceed {KEYS_MAX} keys or {bytes_max} bytes")));
        }
        *self = next;
        Ok(true)
    }
}

/// The last value of a key counts, and an empty one leaves the key out.
impl FromIterator<(String, String)> for Attributes {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(pairs: I) -> Self {
        let mut sorted: BTreeMap<String, String> = BTreeMap::new();
        sorted.extend(pairs);
        sorted.retain(|_, value| !value.is_empty());
        let mut attributes: Vec<(String, String)> = sorted.into_iter().collect();
        attributes.shrink_to_fit();
        Self { attributes }
    }
}

/// Changes to the attributes of one holder, which take effect together. Keys that it doesn't name keep their values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = AttributePatch, or_default)]
pub struct AttributePatch {
    /// In both lists, an empty value stands for an absent key.
    set: Vec<(String, String)>,
    only_if: Vec<(String, String)>,
}

impl AttributePatch {
    /// Sets a key. An empty value removes it.
    #[must_use]
    pub fn set(mut self, key: &str, value: impl ToString) -> Self {
        self.set.retain(|(known, _)| known != key);
        self.set.push((key.to_owned(), value.to_string()));
        self
    }

    #[must_use]
    pub fn remove(self, key: &str) -> Self {
        self.set(key, "")
    }

    #[must_use]
    pub fn set_or_remove(self, key: &str, value: Option<impl ToString>) -> Self {
        match value {
            Some(value) => self.set(key, value),
            None => self.remove(key),
        }
    }

    /// Refuses the patch with `AlreadyExists` unless the key has this value, or is absent for `None`. A patch that
    /// would change nothing is never refused.
    #[must_use]
    pub fn only_if(mut self, key: &str, expected: Option<&str>) -> Self {
        self.only_if.push((key.to_owned(), expected.unwrap_or("").to_owned()));
        self
    }

    /// Returns true if the patch sets and removes no key.
    pub const fn is_empty(&self) -> bool {
        self.set.is_empty()
    }

    pub(crate) fn check(&self) -> Result<(), Refusal> {
        if self.set.len().max(self.only_if.len()) > KEYS_MAX {
            return Err(invalid(format!("an attribute patch must have at most {KEYS_MAX} keys")));
        }
        let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-' | b'_');
        for (key, value) in self.set.iter().chain(&self.only_if) {
            if !(1..=KEY_BYTES_MAX).contains(&key.len()) || !key.bytes().all(is_allowed) {
                let rule = format!(
                    "an attribute key must be 1 to {KEY_BYTES_MAX} characters from a-z 0-9 . - _"
                );
                return Err(invalid(rule));
            }
            text(key, value, VALUE_BYTES_MAX)?;
        }
        Ok(())
    }
}

/// The patch that sets all these attributes.
impl From<&Attributes> for AttributePatch {
    fn from(all: &Attributes) -> Self {
        Self { set: all.attributes.clone(), only_if: Vec::new() }
    }
}
