//! The audit chain of an event: computing it again from the feed, so that a cut or an edit shows.
//!
//! To verify an event, keep one of its heads, compute the next from the changes that followed it, and compare that
//! with the cluster's: [`Chain`] is that computation, without I/O. The proto file says what is hashed (`AuditHead`).

mod as_of;

use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{BookingId, EventId, v1};
use sha2::{Digest as _, Sha256};

pub use self::as_of::{AsOfError, BookingAsOf, EventAsOf, RefundAsOf, SeatAsOf, TicketAsOf, Until};
use crate::model::error::Error;
use crate::model::types::{Answered, Change, ChangeKind};
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, UNEXPECTED, decode};

/// Head of an event's audit chain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = AuditHead, except(event_no, backup_revisions, restored_head, restored_changes, origin_revisions, backup_clusters))]
pub struct AuditHead {
    pub head: [u8; 32],
    /// Number of changes in the chain.
    pub changes: u64,
    /// The chain covers all changes about the event up to this revision of the shard.
    pub revision: u64,
}

/// Why a chain can't be computed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unverifiable {
    /// The change may be about the event or not.
    #[error("change {0} has an unknown type: upgrade this program")]
    Kind(u64),
    #[error("the feed has a gap: change {found} follows change {after}")]
    Gap { after: u64, found: u64 },
    #[error("change {0} lacks its encoded bytes: use Watch::with_encoded")]
    Encoded(u64),
}

#[doc(hidden)]
impl Client {
    /// Returns the current head of an event's audit chain, and the number by which its bookings name the event.
    pub async fn audit_head(&self, event: EventId) -> Result<Answered<(AuditHead, u32)>, Error> {
        let kind = Query::GetAuditHead(v1::GetAuditHead { event: event.into_wire() });
        self.read(event.slot(), kind, |found| match found {
            Found::AuditHead(head) => {
                let event_no = head.event_no;
                Ok((decode(head)?, event_no))
            }
            _ => Err(UNEXPECTED),
        })
        .await
    }
}

/// The chain of one event, as far as it was computed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chain {
    event: EventId,
    event_no: u32,
    at: AuditHead,
}

impl Chain {
    /// Continues from `head`; the default is the head of an event that does not exist yet.
    pub const fn from(event: EventId, event_no: u32, head: AuditHead) -> Self {
        Self { event, event_no, at: head }
    }

    /// From the beginning.
    const fn of(event: EventId, event_no: u32) -> Self {
        Self::from(event, event_no, AuditHead { head: [0; 32], changes: 0, revision: 0 })
    }

    /// Returns where the chain is: its hash, and how many changes it covers.
    pub const fn head(&self) -> AuditHead {
        self.at
    }

    /// Takes the shard's next change; true if it is about the event. All changes must come, in order and with their
    /// bytes.
    pub fn take(&mut self, change: &Change) -> Result<bool, Unverifiable> {
        let (after, found) = (self.at.revision, change.revision);
        if found != after + 1 {
            return Err(Unverifiable::Gap { after, found });
        }
        let is_its = self.is_about(&change.kind).ok_or(Unverifiable::Kind(found))?;
        if is_its {
            let encoded = change.encoded.as_ref().ok_or(Unverifiable::Encoded(found))?;
            let digest = Sha256::digest(encoded);
            let hash = Sha256::new().chain_update(self.at.head).chain_update(digest);
            self.at.head = hash.finalize().into();
            self.at.changes += 1;
        }
        self.at.revision = found;
        Ok(is_its)
    }

    /// Returns true if a change is about the event; `None` if that is unknown.
    fn is_about(&self, kind: &ChangeKind) -> Option<bool> {
        let is_ours = |booking: &BookingId| {
            let locator = booking.locator();
            locator.slot() == self.event.slot() && locator.event_no() == self.event_no
        };
        Some(match kind {
            ChangeKind::EventChanged { event, .. }
            | ChangeKind::SeatsBlocked { event, .. }
            | ChangeKind::SeatsUnblocked { event, .. }
            | ChangeKind::PlacesBlocked { event, .. }
            | ChangeKind::Queue { event, .. }
            | ChangeKind::Terms { event, .. }
            | ChangeKind::Waitlist { event, .. } => *event == self.event,
            ChangeKind::SeatsHeld { booking, .. }
            | ChangeKind::PaymentStarted { booking, .. }
            | ChangeKind::IntentAttached { booking, .. }
            | ChangeKind::PaymentFailed { booking, .. }
            | ChangeKind::SeatsSold { booking, .. }
            | ChangeKind::RefundOwed { booking, .. }
            | ChangeKind::PlacesChanged { booking, .. }
            | ChangeKind::HoldExtended { booking, .. }
            | ChangeKind::PlacesRefunded { booking, .. }
            | ChangeKind::RefundSettled { booking, .. }
            | ChangeKind::TicketTransferred { booking, .. }
            | ChangeKind::TicketRedeemed { booking, .. }
            | ChangeKind::TicketUnredeemed { booking, .. }
            | ChangeKind::TicketVoided { booking, .. }
            | ChangeKind::ScanConflict { booking, .. }
            | ChangeKind::Money { booking, .. } => is_ours(booking),
            ChangeKind::SeatsReturned(back) => is_ours(&back.booking),
            ChangeKind::HoldsExpired(holds) => holds.iter().any(|hold| is_ours(&hold.booking)),
            ChangeKind::VenuePut { .. }
            | ChangeKind::UserChanged { .. }
            | ChangeKind::Organisation(_)
            | ChangeKind::SeatMapSealed { .. }
            | ChangeKind::Consumer { .. } => false,
            ChangeKind::Other => return None,
        })
    }
}

#[cfg(test)]
mod tests;
