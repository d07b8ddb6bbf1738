//! The typed name of an attribute.

use std::borrow::Cow;
use std::marker::PhantomData;

use rowlock_client::attributes as stored;
use rowlock_proto::{BookingId, EventId, OrganisationId};

use super::encoding::Encoding;

/// Something that has attributes: an object's id, or one of the [names](super::names).
pub trait Holder: Copy {
    /// Describes the kind of holder in errors and in the manual.
    const KIND: &str;

    fn stored(self) -> stored::Holder;
}

macro_rules! objects {
    ($($id:ty = $kind:literal),*) => {$(
        impl Holder for $id {
            const KIND: &str = $kind;

            fn stored(self) -> stored::Holder {
                self.into()
            }
        }
    )*};
}

objects!(EventId = "event", OrganisationId = "organisation", BookingId = "booking");

/// An attribute of the holder `H`, whose value is a `V`. A *flag* has the value `()`, and is either present or absent.
#[derive(Clone, Debug)]
pub struct Key<H, V> {
    name: Cow<'static, str>,
    pub(super) value: Encoding<V>,
    holder: PhantomData<H>,
}

impl<H, V> Key<H, V> {
    pub(super) const fn new(name: &'static str, value: Encoding<V>) -> Self {
        Self { name: Cow::Borrowed(name), value, holder: PhantomData }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn matches(&self, name: &str) -> bool {
        self.name == name
    }
}

/// Attributes of one kind, of which a holder has one for each `Id`.
#[derive(Debug)]
pub struct Family<H, Id, V> {
    /// Tells the family's names from the holder's others. It is empty if the holder has no others.
    prefix: &'static str,
    /// Converts between an id and the whole name, with its prefix.
    pub(super) id: Encoding<Id>,
    pub(super) value: Encoding<V>,
    holder: PhantomData<H>,
}

impl<H, Id, V: Clone> Family<H, Id, V> {
    pub(super) const fn new(prefix: &'static str, id: Encoding<Id>, value: Encoding<V>) -> Self {
        Self { prefix, id, value, holder: PhantomData }
    }

    /// Returns the key of one member.
    pub fn of(&self, id: &Id) -> Key<H, V> {
        let name = Cow::Owned((self.id.encode)(id));
        Key { name, value: self.value.clone(), holder: PhantomData }
    }

    pub(super) fn matches(&self, name: &str) -> bool {
        name.starts_with(self.prefix)
    }

    /// Returns the pattern of the names, as the manual shows it.
    #[cfg(test)]
    pub(super) fn name(&self) -> String {
        format!("{}ID", self.prefix)
    }
}
