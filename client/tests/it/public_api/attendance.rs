//! Check-outs, visits and attendance. These types may gain fields.

use super::*;

implements! {
    doors::Attendance: [Data, Default];
    doors::DoorAttendance: [Data, Default];
    doors::TicketVisit: [Data];
}

public_fields! {
    doors::Attendance { admitted: u32, inside: u32, doors: Vec<doors::DoorAttendance> }
    doors::DoorAttendance { door: String, admitted: u32, inside: u32 }
    doors::TicketVisit {
        booking: BookingId, place: u32, door: String, entered_ms: u64, left_ms: u64,
    }
}

functions! { Client:
    async check_out_ticket(
        it: &Client, id: BookingId, place: u32, seen_ms: Option<u64>, principal: UserId,
        key: RequestKey,
    ) -> Answer<Booking>;
    async attendance(it: &Client, event: EventId, now_ms: u64) -> Answer<doors::Attendance>;
    async visits(
        it: &Client, event: EventId, bookings: &[BookingId],
    ) -> Result<Vec<doors::TicketVisit>, Error>;
}
