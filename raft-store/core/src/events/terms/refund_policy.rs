//! Refund policies: until when customers may give places back on their own, and for what fee.
//!
//! Policies are only ever added. The policy of a booking is the one in force when its places were granted: the last
//! one from an earlier log entry. So no change affects places that are held or sold.

use rowlock_types::terms::RefundPolicy;

use super::Terms;
use crate::events::event::Event;
use crate::seats::booking::Booking;

/// A policy, or none, that applies from a log entry on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct PolicySet {
    /// Index of the log entry. Places that later entries grant are under this policy.
    pub index: u64,
    /// `None`: places can't be given back.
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
        let policies = &self.terms.as_deref()?.policies;
        policies.iter().rev().find(|set| set.index < booking.index)?.policy
    }
}
