//! The typed calls of doors: voiding tickets, scans that were made without a network, and counts.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, EventId, RequestKey, UserId, v1};
pub use rowlock_types::doors::Scan;
pub use rowlock_types::{DoorCounts, ScanOutcome};

use crate::calls::booking;
use crate::client::Client;
use crate::error::Error;
use crate::types::{Answered, Booking};
use crate::wire::{IntoWire, case};

impl Client {
    /// Makes a ticket worthless for good. Its place stays sold, and can be refunded.
    pub async fn void_ticket(
        &self,
        id: BookingId,
        place: u32,
        reason: &str,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<Booking>, Error> {
        let reason = reason.to_owned();
        let kind = Kind::VoidTicket(v1::VoidTicket { booking: id.into_wire(), place, reason });
        self.write(id.slot(), principal, key, kind, booking).await
    }

    /// Takes in scans that a door made without a network, at most 1000. The outcomes are in the order
    /// of the scans.
    pub async fn merge_scans(
        &self,
        event: EventId,
        scans: Vec<Scan>,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<Vec<ScanOutcome>>, Error> {
        let scans = scans.into_wire();
        let kind = Kind::MergeScans(v1::MergeScans { event: event.into_wire(), scans });
        self.write(event.slot(), principal, key, kind, case!(Reply::Scans(all) => all.outcomes))
            .await
    }
}
