//! Blocked seats and places: held back for the house, broken, behind a camera.
//!
//! Invariants: a blocked seat has no owner; no number of places is 0, and an area has room for them all.

use std::collections::BTreeMap;
use std::sync::Arc;

/// An area, and why some of its places are not for sale.
pub(crate) type AreaReason = (u16, Arc<str>);

/// Blocked seats and places of an event, with the reasons.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocked {
    pub seats: BTreeMap<u32, Arc<str>>,
    pub places: BTreeMap<AreaReason, u32>,
}

impl Blocked {
    pub(crate) fn places_for(&self, reason: &AreaReason) -> u32 {
        self.places.get(reason).copied().unwrap_or(0)
    }
}
