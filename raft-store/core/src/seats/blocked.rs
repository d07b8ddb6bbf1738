//! Seats and places that are blocked from sale, such as house seats, broken seats or seats behind a camera.
//!
//! Invariants: a blocked seat has no owner. Counts of blocked places are never 0, and never exceed their area's
//! capacity. A removed seat is blocked, with a fixed reason.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rowlock_proto::seat_map::REMOVED_REASON;

/// An area, and why some of its places are not for sale.
pub(crate) type AreaReason = (u16, Arc<str>);

/// Blocked seats and places of an event, with the reasons.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blocked {
    pub seats: BTreeMap<u32, Arc<str>>,
    pub places: BTreeMap<AreaReason, u32>,
    /// Those of `seats` that a change of the plan has removed.
    pub removed: BTreeSet<u32>,
}

impl Blocked {
    pub(crate) fn places_for(&self, reason: &AreaReason) -> u32 {
        self.places.get(reason).copied().unwrap_or(0)
    }

    /// Returns the seats that have the reason of removed seats, whoever wrote it.
    pub(crate) fn with_removed_reason(&self) -> BTreeSet<u32> {
        let named = self.seats.iter().filter(|(_, reason)| reason.as_ref() == REMOVED_REASON);
        named.map(|(&seat, _)| seat).collect()
    }
}
