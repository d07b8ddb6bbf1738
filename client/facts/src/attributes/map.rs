//! The attributes of one holder, decoded on demand.

use std::marker::PhantomData;
use std::sync::Arc;

use rowlock_client::Error;
use rowlock_client::attributes::Attributes;
use rowlock_proto::EventId;

use super::key::{Family, Holder, Key};
use super::keys;
use super::row::Copying;

/// The attributes of one holder. Clones share them.
#[derive(Clone, Debug)]
pub struct AttributesOf<H> {
    pub(super) stored: Arc<Attributes>,
    holder: PhantomData<H>,
}

impl<H: Holder> Default for AttributesOf<H> {
    fn default() -> Self {
        Self::from_stored(Attributes::default())
    }
}

impl<H: Holder> AttributesOf<H> {
    /// Wraps attributes that were cached, or read together with their holder.
    pub fn from_stored(stored: impl Into<Arc<Attributes>>) -> Self {
        Self { stored: stored.into(), holder: PhantomData }
    }

    fn from_pairs<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let owned = pairs.map(|(name, text)| (name.to_owned(), text.to_owned()));
        Self::from_stored(Attributes::from_iter(owned))
    }

    pub fn is_empty(&self) -> bool {
        self.stored.is_empty()
    }

    /// Returns true if the attribute is present, whatever its value.
    pub fn has<V>(&self, key: Key<H, V>) -> bool {
        self.stored.has(key.name())
    }

    /// Returns `None` if the attribute is absent, and an error if it is unreadable.
    pub fn get<V>(&self, key: Key<H, V>) -> Result<Option<V>, Error> {
        self.decode(key.name(), key.value.decode)
    }

    /// Like [`Self::get`], for callers that can do without the value.
    pub fn get_or_log<V>(&self, key: Key<H, V>) -> Option<V> {
        self.get(key).unwrap_or_else(log_and_ignore)
    }

    /// Returns a text, which is never unreadable.
    pub fn text(&self, key: Key<H, String>) -> Option<&str> {
        self.stored.get(key.name())
    }

    /// Like [`Self::get`], for a text whose type belongs to a crate above this one.
    pub fn parse<V>(
        &self,
        key: Key<H, String>,
        parse: fn(&str) -> Option<V>,
    ) -> Result<Option<V>, Error> {
        self.decode(key.name(), parse)
    }

    /// Like [`Self::parse`], for callers that can do without the value.
    pub fn parse_or_log<V>(&self, key: Key<H, String>, parse: fn(&str) -> Option<V>) -> Option<V> {
        self.parse(key, parse).unwrap_or_else(log_and_ignore)
    }

    fn decode<V>(&self, name: &str, decode: fn(&str) -> Option<V>) -> Result<Option<V>, Error> {
        let Some(text) = self.stored.get(name) else { return Ok(None) };
        decode(text).map(Some).ok_or_else(|| unreadable(H::KIND, name))
    }

    /// Returns the ids of a family's members, even if their values are unreadable.
    pub fn ids<Id, V: Clone>(&self, family: Family<H, Id, V>) -> Result<Vec<Id>, Error> {
        let members = self.stored.iter().filter(|(name, _)| family.matches(name));
        members
            .map(|(name, _)| (family.id.decode)(name).ok_or_else(|| unreadable(H::KIND, name)))
            .collect()
    }

    /// Returns a family's members, in the order of their stored names.
    pub fn entries<Id, V: Clone>(&self, family: Family<H, Id, V>) -> Result<Vec<(Id, V)>, Error> {
        let decode = |(name, text)| {
            let entry = (family.id.decode)(name).zip((family.value.decode)(text));
            entry.ok_or_else(|| unreadable(H::KIND, name))
        };
        self.stored.iter().filter(|(name, _)| family.matches(name)).map(decode).collect()
    }

    /// Returns a copy that has this value. Nothing is written to the cluster.
    #[must_use]
    pub fn with<V>(&self, key: Key<H, V>, value: V) -> Self {
        let text = (key.value.encode)(&value);
        Self::from_pairs(self.stored.iter().chain([(key.name(), text.as_str())]))
    }

    #[must_use]
    pub fn without<V>(&self, key: Key<H, V>) -> Self {
        Self::from_pairs(self.stored.iter().filter(|(name, _)| !key.matches(name)))
    }
}

impl AttributesOf<EventId> {
    /// Returns this date's attributes after the chosen ones were copied from another. Those that it lacks are removed.
    #[must_use]
    pub fn copied_from(&self, other: &Self, is_chosen: impl Fn(Copying) -> bool) -> Self {
        let is_copied = |name: &str| {
            let row = keys::event::ROWS.iter().find(|row| (row.matches)(name));
            // Programs on the client crate may describe an event with attributes of their own.
            let copying = row.map_or(Copying::WithDetails, |row| row.copying);
            copying != Copying::NotCopied && is_chosen(copying)
        };

        let kept = self.stored.iter().filter(|(name, _)| !is_copied(name));
        let copied = other.stored.iter().filter(|(name, _)| is_copied(name));
        Self::from_pairs(kept.chain(copied))
    }
}

/// The error is no refusal, because callers take those for absence. It omits the value, which may be personal.
fn unreadable(holder: &str, name: &str) -> Error {
    Error::Unavailable { reason: format!("the {holder} attribute {name} is unreadable") }
}

fn log_and_ignore<V>(error: Error) -> Option<V> {
    tracing::warn!(%error, "ignoring an attribute");
    None
}
