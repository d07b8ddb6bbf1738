//! Faults that the fault suite plants in the product, one at a time, to see that it finds them.
//!
//! With the feature `teeth`, a test selects a fault for its thread with [`plant`]; without it, the checks compile to
//! nothing. No shipped binary has the feature.

pub use self::armed::{plant, planted};
pub use crate::planted::Mistake;

/// A fault that can be planted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tooth {
    /// In the core.
    Core(Mistake),
    /// A vote counts before it is durable.
    VoteNotAwaited,
    /// An append counts before it is durable.
    AppendNotAwaited,
    /// A leader answers a read without confirming that it still leads.
    ReadUnconfirmed,
    /// Batches are stamped with the node's own wall clock, which was not checked.
    ClockUnchecked,
    /// The last row of each part of a snapshot is lost.
    SnapshotRowLost,
    /// The members of a group are forgotten with a snapshot.
    MembersForgotten,
    /// State is flushed as if less had been applied, so entries are applied again after a restart.
    AppliedBehind,
    /// A failed sync is retried, and its success believed.
    SyncRetried,
    /// The change feed silently skips changes that a replica does not have in memory.
    FeedGapped,
    /// Each new leader gives every hold its whole time again.
    HoldsRenewed,
    /// A snapshot lacks the keys of granted requests.
    SnapshotKeysLost,
    /// Any store with a replica's id is taken for that replica, even one with an empty disk.
    StrangerTrusted,
    /// A follower that is silent counts as having the entries, so answers leave before a majority has them.
    SilenceCounted,
}

#[cfg(not(any(test, feature = "teeth")))]
#[inline]
pub const fn planted(_: Tooth) -> bool {
    false
}

#[cfg(any(test, feature = "teeth"))]
mod armed {
    use std::cell::Cell;

    use super::Tooth;

    thread_local! {
        static PLANTED: Cell<Option<Tooth>> = const { Cell::new(None) };
    }

    pub fn planted(tooth: Tooth) -> bool {
        PLANTED.get() == Some(tooth)
    }

    /// Plants one fault, or none, in this thread.
    pub fn plant(tooth: Option<Tooth>) {
        PLANTED.set(tooth);
    }
}
