//! Scans, visits and voided tickets.

use std::collections::{BTreeMap, BTreeSet};

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, EventId, RequestKey};

use crate::limits::{NAME_BYTES_MAX, required, text};
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Most scans in one batch, so that it blocks the shard only briefly.
pub const SCANS_MAX: usize = 1_000;
/// Most doors in an [`Attendance`].
const DOORS_LISTED_MAX: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(oneof = command::Kind, partial)]
pub enum DoorCommand {
    /// Voids a ticket. Its place stays sold.
    #[wire(name = VoidTicket)]
    Void { booking: BookingId, place: u32, reason: String },
    /// Merges the scans that a door made offline.
    #[wire(name = MergeScans)]
    Merge { event: EventId, scans: Vec<Scan> },
    /// Checks a visitor out. `seen_ms` is the time by an offline door's own clock, or 0 for now.
    #[wire(name = CheckOutTicket)]
    CheckOut { booking: BookingId, place: u32, seen_ms: u64 },
    /// Undoes the admission that the scan with this key has made, and no other.
    #[wire(name = UndoAdmission)]
    Undo { booking: BookingId, place: u32, scan: RequestKey },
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
            Self::CheckOut { .. } | Self::Undo { .. } => Ok(()),
            Self::Merge { scans, .. } => {
                if scans.is_empty() || scans.len() > SCANS_MAX {
                    return Err(invalid(format!("a batch must have 1 to {SCANS_MAX} scans")));
                }
                for scan in scans {
                    text("door", &scan.door, NAME_BYTES_MAX)?;
                    if scan.seen_ms == 0 {
                        return Err(invalid("every scan must have a time"));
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

/// An admission that ended without being undone: the visitor left, or the day of a pass was over.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Visit {
    pub door: String,
    pub entered_ms: u64,
    /// Time at which the visitor was checked out, or 0 if they were not.
    pub left_ms: u64,
}

/// The last admission of a ticket that ended without being undone. The visitor may have come in again since.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = TicketVisit)]
#[non_exhaustive]
pub struct TicketVisit {
    pub booking: BookingId,
    pub place: u32,
    /// The door at which the visitor came in.
    pub door: String,
    pub entered_ms: u64,
    /// Time at which the visitor was checked out, or 0 if they were not, as after a day of a pass.
    pub left_ms: u64,
}

impl TicketVisit {
    #[doc(hidden)]
    pub fn new(booking: BookingId, place: u32, visit: Visit) -> Self {
        let Visit { door, entered_ms, left_ms } = visit;
        Self { booking, place, door, entered_ms, left_ms }
    }
}

/// Numbers of the tickets that came, and of those that are inside now.
#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = Attendance)]
#[non_exhaustive]
pub struct Attendance {
    /// Tickets that came, on any day. Each counts once, also after its visitor has left.
    pub admitted: u32,
    /// Tickets whose visitors were not checked out, and whose day is not over.
    pub inside: u32,
    /// The first thousand doors by name. A ticket counts at the door of its last admission.
    pub doors: Vec<DoorAttendance>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default, FromWire, IntoWire)]
#[wire(message = DoorAttendance)]
#[non_exhaustive]
pub struct DoorAttendance {
    pub door: String,
    pub admitted: u32,
    pub inside: u32,
}

impl Attendance {
    /// Adds up the numbers of tickets that came and that are inside, by door.
    #[doc(hidden)]
    pub fn of_doors(doors: &BTreeMap<&str, (u32, u32)>) -> Self {
        let listed = doors.iter().take(DOORS_LISTED_MAX).map(|(&door, &(admitted, inside))| {
            DoorAttendance { door: door.to_owned(), admitted, inside }
        });
        Self {
            admitted: doors.values().map(|&(admitted, _)| admitted).sum(),
            inside: doors.values().map(|&(_, inside)| inside).sum(),
            doors: listed.collect(),
        }
    }
}

/// A ticket that was redeemed or checked out under a given key.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = RecordedScan)]
#[non_exhaustive]
pub struct RecordedScan {
    pub place: u32,
    pub is_seat: bool,
    /// Index of the seat, or of the area.
    pub index: u32,
    pub ticket_type: String,
    /// Door and time of the admission. Empty and 0 if it has ended, and for a check-out.
    pub door: String,
    pub at_ms: u64,
}
