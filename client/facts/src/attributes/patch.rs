//! Changes to the attributes of one holder.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use rowlock_client::attributes::AttributePatch;

use super::key::Key;
use super::map::AttributesOf;

/// Changes that take effect together. The cluster refuses them with `AlreadyExists` if a condition is false, unless they
/// would change nothing.
#[derive(Clone, Debug)]
#[must_use]
pub struct Patch<H> {
    pub(super) stored: AttributePatch,
    holder: PhantomData<H>,
}

impl<H> Default for Patch<H> {
    fn default() -> Self {
        Self::from_stored(AttributePatch::default())
    }
}

impl<H> Patch<H> {
    const fn from_stored(stored: AttributePatch) -> Self {
        Self { stored, holder: PhantomData }
    }

    /// Returns the patch that turns `old` into `new`.
    pub fn between(old: &AttributesOf<H>, new: &AttributesOf<H>) -> Self {
        let names = old.stored.iter().chain(new.stored.iter()).map(|(name, _)| name);

        let mut patch = AttributePatch::default();
        for name in BTreeSet::from_iter(names) {
            if old.stored.get(name) != new.stored.get(name) {
                patch = patch.set_or_remove(name, new.stored.get(name));
            }
        }
        Self::from_stored(patch)
    }

    /// Returns true if the patch sets and removes nothing.
    pub const fn is_empty(&self) -> bool {
        self.stored.is_empty()
    }

    /// Sets an attribute. An empty text or list removes it.
    pub fn set<V>(self, key: Key<H, V>, value: V) -> Self {
        self.set_or_remove(key, Some(value))
    }

    pub fn remove<V>(self, key: Key<H, V>) -> Self {
        self.set_or_remove(key, None)
    }

    pub fn set_flag(self, key: Key<H, ()>, is_set: bool) -> Self {
        self.set_or_remove(key, is_set.then_some(()))
    }

    pub fn set_or_remove<V>(self, key: Key<H, V>, value: Option<V>) -> Self {
        let text = value.as_ref().map(key.value.encode);
        Self::from_stored(self.stored.set_or_remove(key.name(), text))
    }

    /// Requires that the attribute has this value, or is absent for `None`.
    pub fn only_if<V>(self, key: Key<H, V>, expected: Option<V>) -> Self {
        let text = expected.as_ref().map(key.value.encode);
        Self::from_stored(self.stored.only_if(key.name(), text.as_deref()))
    }

    /// Requires that the attribute is still as it was `read`.
    pub fn only_if_unchanged<V>(self, key: Key<H, V>, read: &AttributesOf<H>) -> Self {
        Self::from_stored(self.stored.only_if(key.name(), read.stored.get(key.name())))
    }
}
