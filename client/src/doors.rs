//! The typed calls of doors: voiding tickets, scans that were made without a network, and counts.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, EventId, RequestKey, UserId, v1};

use crate::calls::booking;
use crate::client::Client;
use crate::error::Error;
use crate::types::{Answered, Booking};
use crate::wire::{FromWire, IntoWire, Malformed, case};

/// One scan, as the door saw it.
#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = Scan)]
pub struct Scan {
    /// Identifies the scan: the same key however often the scan is sent, online or later.
    pub key: RequestKey,
    pub booking: BookingId,
    pub place: u32,
    pub version: u32,
    pub door: String,
    /// By the door's own clock; not 0.
    pub seen_ms: u64,
}

/// Outcome of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScanOutcome {
    Taken,
    /// The scan was known already; nothing changed.
    Repeat,
    /// The ticket was admitted before: where and when.
    Conflict {
        door: String,
        at_ms: u64,
    },
    /// The ticket was passed on, and this is the code from before.
    Replaced,
    /// Not paid, given back, refunded, or voided.
    Void,
    /// There is no such ticket of this event.
    Unknown,
}

/// Tickets that were let in.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire)]
#[wire(message = DoorCounts)]
pub struct DoorCounts {
    pub total: u32,
    /// By door; the first thousand by name.
    pub doors: Vec<(String, u32)>,
}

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

/// Written by hand, because the message has an enum where the type has variants.
#[doc(hidden)]
impl FromWire<v1::ScanOutcome> for ScanOutcome {
    fn from_wire(wire: v1::ScanOutcome) -> Result<Self, Malformed> {
        use v1::scan_outcome::Kind;
        match wire.kind() {
            Kind::Taken => Ok(Self::Taken),
            Kind::Repeat => Ok(Self::Repeat),
            Kind::Conflict => Ok(Self::Conflict { door: wire.door, at_ms: wire.at_ms }),
            Kind::Replaced => Ok(Self::Replaced),
            Kind::Void => Ok(Self::Void),
            Kind::Unknown => Ok(Self::Unknown),
            Kind::Unspecified => Err(Malformed::new("unknown outcome of a scan")),
        }
    }
}
