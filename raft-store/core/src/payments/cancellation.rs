//! Refunds of a cancelled event: a scan records a refund for every paid booking, a few bookings per command. The scan
//! also ends the holds that exceeded the cancel command's limit.

use rowlock_proto::BookingState;
use rowlock_proto::ids::RequestKey;
use rowlock_types::ChangeKind;
use rowlock_types::ledger::RefundKind;
pub use rowlock_types::money::RefundLine;
use rowlock_types::stored_texts::CANCELLED_REASON;

use super::refunds::LATE_REASON;
use super::{Cause, NewRefund};
use crate::events::context::Context;
use crate::events::event::Event;
use crate::record_key::RecordKey;
use crate::seats::booking::Booking;

/// Idempotency key of a cancellation's refunds. A constant is enough, since each booking is refunded once.
const CANCELLED_KEY: RequestKey = RequestKey(0);

impl Context<'_> {
    /// Scans at most `max` bookings of a cancelled event, and records refunds for the paid ones. Returns the number
    /// scanned, but never less than 1.
    pub(crate) fn refund_next_bookings(&mut self, max: u32) -> u32 {
        let mut seen = 0;
        while seen < max {
            let late = self.event.lifecycle.late.pop_first();
            let seq =
                late.unwrap_or(self.event.numbering().seq_at(self.event.lifecycle.refunds_seen));
            let Some(booking) = self.event.seats().booking_or_collected(seq) else { break };
            let paid = booking.state() == BookingState::Confirmed;
            if late.is_none() {
                self.event.lifecycle.refunds_seen += 1;
                self.outbox.touch(RecordKey::Lifecycle(self.event.no()));
            }
            if paid {
                self.refund_all(seq);
            } else if let Some(into) = self.cancelled_hold_state(seq) {
                self.end_single_hold(seq, into);
            }
            seen += 1;
        }
        self.schedule_lifecycle();
        // Report at least one step, even if no booking was found, so that the caller's loop terminates.
        seen.max(1)
    }

    /// Records a refund for all remaining places of a sold booking. The event is cancelled, so tickets that were
    /// already admitted are refunded too.
    fn refund_all(&mut self, seq: u32) {
        let Some(booking) = self.event.booking(seq) else { return };
        let (of, price) = (booking.id, self.event.price_of(booking));
        let numbers = booking.all_places().map(|(number, ..)| number);
        let places: Vec<u32> = numbers.filter(|&number| !booking.is_gone(number)).collect();
        let reason = CANCELLED_REASON.to_owned();
        let (price, taxes) = (price.total(), price.taxes);
        let cause = Cause::new(RefundKind::Cancellation, &places);
        let back =
            NewRefund { key: CANCELLED_KEY, reason, price, taxes, cause, settle_if_zero: true };
        let (returned, refund, amount) = self.refund_and_free(seq, &places, true, back);
        self.note_returned(of, returned, BookingState::Refunded);
        self.outbox.note(ChangeKind::PlacesRefunded { booking: of, refund, places, amount });
    }
}

/// Returns the refunds of a booking: only those owed, or all.
pub(crate) fn refund_lines(event: &Event, booking: &Booking, owed_only: bool) -> Vec<RefundLine> {
    let paid = booking.payment.as_ref().map(|payment| payment.intent.clone()).unwrap_or_default();
    let at_desk = booking.money.as_ref().map_or(&[][..], |money| &money.desk_refunds);
    let intent_of = |refund: Option<u32>| {
        let by_provider = refund.is_none_or(|refund| !at_desk.contains(&refund));
        if by_provider { paid.clone() } else { String::new() }
    };
    let line =
        |refund: Option<u32>, amount, decided_ms, reason: &str, reference: &str| RefundLine {
            booking: booking.id,
            user: booking.user,
            refund,
            amount,
            decided_ms,
            reason: reason.to_owned(),
            reference: reference.to_owned(),
            intent: intent_of(refund),
        };
    if booking.owes_late_refund() {
        return vec![line(None, event.total_of(booking), 0, LATE_REASON, "")];
    }
    // The booking stays `RefundDue` after the refund is paid, so the refund is listed without a number both before and
    // after.
    let came_late = booking.state() == BookingState::RefundDue;
    let refunds = booking.extras.as_ref().map_or(&[][..], |extras| &extras.refunds);
    (0..)
        .zip(refunds)
        .filter(|(_, refund)| !owed_only || refund.reference.is_empty())
        .map(|(number, it)| {
            let number = (!came_late).then_some(number);
            line(number, it.amount, it.decided_ms, &it.reason, &it.reference)
        })
        .collect()
}
