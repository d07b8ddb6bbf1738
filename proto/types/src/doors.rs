//! Scans and voided tickets.

use std::collections::BTreeSet;

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, EventId, RequestKey};

use crate::command::{NAME_BYTES_MAX, invalid, required, text};
use crate::reply::Refusal;
use crate::wire::{FromWire, IntoWire};

/// Most scans in one batch, so that it blocks the shard only briefly.
pub const SCANS_MAX: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(oneof = command::Kind, partial)]
pub enum DoorCommand {
    /// Voids a ticket. Its place stays sold.
    #[wire(name = VoidTicket)]
    Void { booking: BookingId, place: u32, reason: String },
    /// Merges the scans that a door made offline.
    #[wire(name = MergeScans)]
    Merge { event: EventId, scans: Vec<Scan> },
}

/// One scan of a ticket, as the door recorded it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Scan)]
pub struct Scan {
    /// Identifies the scan, and stays the same when it is sent again.
    pub key: RequestKey,
    pub booking: BookingId,
    pub place: u32,
    pub version: u32,
    pub door: String,
    /// Time of the scan, by the door's own clock.
    pub seen_ms: u64,
}

impl DoorCommand {
    pub fn check(&self) -> Result<(), Refusal> {
        match self {
            Self::Void { reason, .. } => required("reason", reason),
            Self::Merge { scans, .. } => {
                if scans.is_empty() || scans.len() > SCANS_MAX {
                    return Err(invalid(format!("a batch has 1 to {SCANS_MAX} scans")));
                }
                for scan in scans {
                    text("door", &scan.door, NAME_BYTES_MAX)?;
                    if scan.seen_ms == 0 {
                        return Err(invalid("a scan without its time"));
                    }
                }
                let keys: BTreeSet<RequestKey> = scans.iter().map(|scan| scan.key).collect();
                if keys.len() < scans.len() {
                    return Err(invalid("two scans of a batch have the same key"));
                }
                Ok(())
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = VoidedTicket, except(place))]
pub struct Void {
    /// Key of the request that voided the ticket, to recognise retries (P4).
    #[wire(skip)]
    pub key: RequestKey,
    pub at_ms: u64,
    pub reason: String,
}
