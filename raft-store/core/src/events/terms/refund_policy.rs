//! Refund policies: until when customers may give places back on their own, and for what fee.
//!
//! Policies are append-only. A booking uses the last policy that was set in a log entry before its own. So a new policy
//! does not affect places that are already held or sold.

use rowlock_types::terms::RefundPolicy;

use super::Terms;
use crate::events::event::Event;
use crate::seats::booking::Booking;

/// A change of the refund policy, which applies from a given log entry on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct PolicySet {
    /// Index of the log entry. Places that later entries grant are under this policy.
    pub index: u64,
    /// The new policy. `None` means that places can't be returned.
    pub policy: Option<RefundPolicy>,
}

impl Terms {
    /// The policy that places are sold under now.
    pub fn refund_policy(&self) -> Option<RefundPolicy> {
        self.policies.last().and_then(|set| set.policy)
    }
}

impl Event {
    /// The policy that the booking is under.
    pub fn refund_policy_of(&self, booking: &Booking) -> Option<RefundPolicy> {
        // Returning dates would leave the others at the season's price.
        let policies = &self.terms.as_deref().filter(|_| booking.season().is_none())?.policies;
        policies.iter().rev().find(|set| set.index < booking.index)?.policy
    }
}
