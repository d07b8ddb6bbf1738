//! Changes that the feed reports under another [`ChangeKind`], and that only the name of their command tells apart.

use crate::model::types::money::MoneyChange;
use crate::model::types::{BookingId, Change, ChangeKind, EventId};

/// A change that its [`ChangeKind`] does not describe in full.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeDetail {
    /// The grace period of a cancellation began. The event has its deadline.
    #[non_exhaustive]
    CancellationScheduled { event: EventId },
    /// A cancellation was taken back during its grace period.
    #[non_exhaustive]
    CancellationRevoked { event: EventId },
    /// An attempt at a shop's own provider is still open, and keeps its seats until the shop confirms or fails it.
    #[non_exhaustive]
    PaymentUnresolved { booking: BookingId, attempt: u32 },
    /// An attempt to pay a refund has failed, so the refund is owed under a new key, even if it was settled. If a
    /// chargeback cuts it now, a second such change has the lower amount.
    #[non_exhaustive]
    RefundFailed { booking: BookingId, refund: u32 },
}

impl Change {
    /// Returns the full meaning of the change, or `None` if `kind` has all that this client knows about it.
    #[doc(hidden)]
    pub fn detail(&self) -> Option<ChangeDetail> {
        match (self.command.as_str(), &self.kind) {
            ("schedule-cancellation", &ChangeKind::EventChanged { event, .. }) => {
                Some(ChangeDetail::CancellationScheduled { event })
            }
            ("revoke-cancellation", &ChangeKind::EventChanged { event, .. }) => {
                Some(ChangeDetail::CancellationRevoked { event })
            }
            ("report-unresolved-payment", &ChangeKind::IntentAttached { booking, attempt, .. }) => {
                Some(ChangeDetail::PaymentUnresolved { booking, attempt })
            }
            (
                "report-refund",
                &ChangeKind::Money { booking, change: MoneyChange::RefundCut { refund, .. } },
            ) => Some(ChangeDetail::RefundFailed { booking, refund }),
            _ => None,
        }
    }
}
