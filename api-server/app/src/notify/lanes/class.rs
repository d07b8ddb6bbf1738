//! Sorts changes by the number of notifications that one action can cause.

use rowlock_client::CLUSTER;
use rowlock_client::types::{Change, ChangeKind};
use rowlock_facts::attributes::Key;
use rowlock_facts::attributes::keys::notified::{AUTOMATIC, MASS, PERSONAL};
use rowlock_facts::attributes::names::Notified;

use crate::delivery::email_queue::Priority;

/// Name of the command with which the cluster refunds the bookings of a cancelled event.
const CANCELLATION_COMMAND: &str = "tend-events";

/// The lane of a change. Bookmarks are stored by class, so a release that moves a kind of change to another class must
/// use new keys for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// A request about one order has made the change: a sale, a transfer, a refund.
    Personal,
    /// Waitlist offers, and refunds that a provider has paid. They usually come one by one, and an offer expires. But
    /// released seats or a cancellation can cause thousands.
    Automatic,
    /// Renewal offers, cancellations, new dates and renamed seats.
    Mass,
}

impl Class {
    /// The class of a change that causes no notification does not matter.
    pub(super) fn of(change: &Change) -> Self {
        match change.kind {
            ChangeKind::Waitlist { .. } => Self::Automatic,
            ChangeKind::RefundSettled { .. } if change.principal.unwrap_or(CLUSTER) == CLUSTER => {
                Self::Automatic
            }
            ChangeKind::SeatsHeld { .. }
            | ChangeKind::Terms { .. }
            | ChangeKind::EventChanged { .. } => Self::Mass,
            ChangeKind::PlacesRefunded { .. } if change.command == CANCELLATION_COMMAND => {
                Self::Mass
            }
            _ => Self::Personal,
        }
    }

    pub(super) const fn priority(self) -> Priority {
        match self {
            Self::Personal => Priority::Personal,
            Self::Automatic | Self::Mass => Priority::Bulk,
        }
    }

    pub(super) const fn bookmark(self) -> Key<Notified, u64> {
        match self {
            Self::Personal => PERSONAL,
            Self::Automatic => AUTOMATIC,
            Self::Mass => MASS,
        }
    }
}
