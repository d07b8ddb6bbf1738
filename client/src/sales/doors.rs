//! The typed calls of doors: voiding tickets, checking visitors out, offline scans, and counts.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, EventId, RequestKey, UserId, v1};
pub use rowlock_types::doors::{Attendance, DoorAttendance, RecordedScan, Scan, TicketVisit};
pub use rowlock_types::{DoorCounts, ScanOutcome};

use crate::model::error::Error;
use crate::model::types::{Answered, Booking};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, booking, case};

/// Most bookings in one query of visits; the nodes have the same limit.
const VISITS_BOOKINGS_MAX: usize = 1_000;

impl Client {
    commands! {
        principal: UserId;

        /// Makes a ticket worthless for good. Its place stays sold, and can be refunded.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn void_ticket(id: BookingId, place: u32, reason: &str) -> Booking {
            let reason = reason.to_owned();
            Kind::VoidTicket(v1::VoidTicket { booking: id.into_wire(), place, reason })
        } => booking;

        /// Checks a visitor out, who may come back. Unlike after [`Client::unredeem_ticket`], the ticket stays used for
        /// refunds, exchanges and transfers. `seen_ms` is the time by the clock of a door that was offline.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn check_out_ticket(id: BookingId, place: u32, seen_ms: Option<u64>) -> Booking {
            let booking_id = id.into_wire();
            let seen_ms = seen_ms.unwrap_or(0);
            Kind::CheckOutTicket(v1::CheckOutTicket { booking: booking_id, place, seen_ms })
        } => booking;

        /// Like [`Client::unredeem_ticket`], but refused as `ticket-redeemed` unless the scan with the key `scan` has made
        /// the admission.
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn undo_admission(id: BookingId, place: u32, scan: RequestKey) -> Booking {
            Kind::UndoAdmission(v1::UndoAdmission { booking: id.into_wire(), place, scan: scan.into_wire() })
        } => booking;

        /// Takes in scans that a door made without a network, at most 1000. The outcomes are in the order of the scans.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn merge_scans(event: EventId, scans: Vec<Scan>) -> Vec<ScanOutcome> {
            let scans = scans.into_wire();
            Kind::MergeScans(v1::MergeScans { event: event.into_wire(), scans })
        } => case!(Reply::Scans(all) => all.outcomes);
    }

    /// Returns the number of tickets that were admitted, in all and at each door.
    #[doc(hidden)]
    pub async fn doors(&self, event: EventId) -> Result<Answered<DoorCounts>, Error> {
        let kind = Query::GetDoors(v1::GetDoors { event: event.into_wire() });
        self.read(event.slot(), kind, case!(Found::Doors)).await
    }

    /// Returns how many tickets came, and how many are inside at `now_ms`, the caller's time.
    pub async fn attendance(
        &self,
        event: EventId,
        now_ms: u64,
    ) -> Result<Answered<Attendance>, Error> {
        let query = Query::GetAttendance(v1::GetAttendance { event: event.into_wire(), now_ms });
        self.read(event.slot(), query, case!(Found::Attendance)).await
    }

    /// Returns the booking's tickets that were redeemed or checked out under `key`, even if they are void by now.
    #[doc(hidden)]
    pub async fn recorded_scans(
        &self,
        id: BookingId,
        key: RequestKey,
    ) -> Result<Answered<Vec<RecordedScan>>, Error> {
        let query =
            Query::FindScans(v1::FindScans { booking: id.into_wire(), key: key.into_wire() });
        self.read(id.slot(), query, case!(Found::Scans(all) => all.scans)).await
    }

    /// Returns the last finished visit of each ticket of these bookings, which must be of `event`.
    #[doc(hidden)]
    pub async fn visits(
        &self,
        event: EventId,
        bookings: &[BookingId],
    ) -> Result<Vec<TicketVisit>, Error> {
        let mut visits = Vec::new();
        for bookings in bookings.chunks(VISITS_BOOKINGS_MAX) {
            let bookings = bookings.to_vec().into_wire();
            let query = Query::ListVisits(v1::ListVisits { event: event.into_wire(), bookings });
            let found: Answered<Vec<TicketVisit>> =
                self.read(event.slot(), query, case!(Found::Visits(all) => all.visits)).await?;
            visits.extend(found.value);
        }
        Ok(visits)
    }
}
