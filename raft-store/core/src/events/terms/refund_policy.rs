//! Refund policies: until when customers may give places back on their own, and for what fee.
//!
//! Policies are only ever added. The policy of a booking is the one in force when its places were granted: the last
//! one from an earlier log entry. So no change affects places that are held or sold.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::EventId;
use rowlock_types::terms::RefundPolicy;
use rowlock_types::{Answer, Reply, TermsChange};

use super::Terms;
use crate::events::event::Event;
use crate::sales::terms::POLICIES_MAX;
use crate::seats::booking::Booking;
use crate::{State, refuse};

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

impl State {
    pub(crate) fn set_refund_policy(
        &mut self,
        id: EventId,
        policy: Option<RefundPolicy>,
    ) -> Answer {
        let index = self.log.index;
        let terms = self.open_terms(id)?.terms_mut();
        if terms.refund_policy() == policy {
            return Ok(Reply::Done);
        }
        if terms.policies.len() >= POLICIES_MAX {
            return refuse(ErrorCode::TermsFull);
        }
        terms.policies.push(PolicySet { index, policy });
        self.terms_changed(id, TermsChange::RefundPolicySet { policy })
    }
}
