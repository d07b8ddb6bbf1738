//! Reports of a shop's provider that a refund is pending or has failed.
//!
//! ```text
//! owed                ReportRefund, pending     pending, and still owed
//! owed, pending       SettleRefund              settled
//! owed, pending       ReportRefund, failed      owed
//! settled             ReportRefund, failed      owed, if it was settled with that reference
//! ```
//!
//! The failures of a refund are counted in its idempotency key, so that the provider takes the next attempt for a new one.
//!
//! The code handles these failures:
//! - A report arrives twice, or from two processes: a reference counts as one failure.
//! - A slow process reports a failed attempt as pending, or settles it: the first changes nothing, the second is refused.
//! - An attempt fails while another is pending or paid: nothing changes, since a new key would pay the refund twice.
//! - A chargeback arrives while a refund is pending: the provider has the amount already, so the refund is cut only if it
//!   fails. A settled refund that fails is cut likewise.
//! - A restore loses reports: the keys start again, and the provider answers each with the attempt that it knows.
//! - The event is in the archive when a refund fails: it leaves the archive.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::money::RefundReport;
use rowlock_types::{Answer, ChangeKind, MoneyChange, Refusal};

use super::refunds::LATE_REFUND;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::request::require;
use crate::seats::booking::Booking;

/// Limit of the failed attempts of one refund.
const FAILURES_MAX: usize = 8;

/// The payment status of a refund.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress<'a> {
    Owed,
    /// The provider is paying it, or has paid it, under this reference.
    AtProvider(&'a str),
    /// The desk paid it in the provider's place, or nothing was left to pay.
    Replaced,
}

impl Booking {
    /// Returns the reference under which the provider is paying the refund.
    pub(super) fn pending_reference(&self, refund: u32) -> Option<&str> {
        let mut reports = self.refund_reports().iter();
        let pending = reports.find(|report| report.refund == refund && !report.is_failed)?;
        Some(&pending.reference)
    }

    pub(super) fn has_refund_failed(&self, refund: u32, reference: &str) -> bool {
        self.failures_of(refund).any(|failure| failure.reference == reference)
    }

    fn failures_of(&self, refund: u32) -> impl Iterator<Item = &RefundReport> {
        let reports = self.refund_reports().iter();
        reports.filter(move |report| report.refund == refund && report.is_failed)
    }
}

impl Event {
    /// Returns the amount and the progress of a refund. Refuses one that no provider owes.
    fn provider_refund<'a>(
        &self,
        booking: &'a Booking,
        number: u32,
    ) -> Result<(u64, Progress<'a>), Refusal> {
        let unsettled =
            booking.pending_reference(number).map_or(Progress::Owed, Progress::AtProvider);
        if booking.owes_late_refund() && number == LATE_REFUND {
            return Ok((self.total_of(booking), unsettled));
        }

        let refund = booking.refunds().get(number as usize);
        let refund = refund.ok_or_else(|| Refusal::of(ErrorCode::RefundNotFound))?;
        let is_at_desk = booking.money.iter().any(|money| money.desk_refunds.contains(&number));
        require(!is_at_desk, ErrorCode::BookingStateConflict)?;

        let mut payouts = booking.adjustments().into_iter().flat_map(|it| &it.payouts);
        let progress = if refund.reference.is_empty() {
            unsettled
        } else if refund.amount == 0 || payouts.any(|payout| payout.refund == number) {
            Progress::Replaced
        } else {
            Progress::AtProvider(&refund.reference)
        };
        Ok((refund.amount, progress))
    }
}

impl Context<'_> {
    pub(crate) fn report_refund(
        &mut self,
        principal: UserId,
        id: BookingId,
        report: &RefundReport,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let (amount, progress) = self.event.provider_refund(booking, report.refund)?;
        if booking.has_refund_failed(report.refund, &report.reference) {
            return self.booking_answer(id);
        }

        let is_current = progress == Progress::AtProvider(&report.reference);
        match (report.is_failed, progress == Progress::Owed) {
            (false, true) => {
                self.change_money(booking.seq(), |money| money.refund_reports.push(report.clone()));
            }
            (false, false) => require(is_current, ErrorCode::BookingStateConflict)?,
            (true, is_owed) if is_owed || is_current => self.fail_refund(id, report, amount)?,
            (true, _) => {}
        }
        self.booking_answer(id)
    }

    /// Records a failed attempt, and owes its refund of `amount` again.
    fn fail_refund(
        &mut self,
        id: BookingId,
        report: &RefundReport,
        amount: u64,
    ) -> Result<(), Refusal> {
        let booking = self.event.find_booking(id)?;
        let (seq, refund) = (booking.seq(), report.refund);
        if booking.failures_of(refund).count() >= FAILURES_MAX {
            let limit = FAILURES_MAX as u64;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::RefundLimitReached) });
        }

        let is_late = booking.state() == BookingState::RefundDue;
        let is_recorded = !booking.refunds().is_empty();
        let old_revenue = self.revenue_of(seq);

        self.end_pending_refund(seq, refund);
        self.change_money(seq, |money| money.refund_reports.push(report.clone()));
        if is_recorded {
            self.change_extras(seq, |extras| {
                if is_late {
                    // Readers recognise an owed late refund by the absence of its record.
                    extras.refunds.clear();
                    extras.charged = 0;
                } else if let Some(recorded) = extras.refunds.get_mut(refund as usize) {
                    recorded.reference.clear();
                }
            });
        }

        // Stored audit chains hash this change, so it can't become another kind. It says what is left to pay.
        let owed = MoneyChange::RefundCut { booking: id, refund, amount };
        self.outbox.note(ChangeKind::Money(owed));

        self.reduce_unpaid_refunds(seq);
        self.update_revenue(seq, &old_revenue);
        Ok(())
    }

    /// Removes the report that a refund is pending, if there is one.
    pub(super) fn end_pending_refund(&mut self, seq: u32, refund: u32) {
        let booking = self.event.booking(seq);
        if booking.is_some_and(|booking| booking.pending_reference(refund).is_some()) {
            self.change_money(seq, |money| {
                money.refund_reports.retain(|report| report.refund != refund || report.is_failed);
            });
        }
    }
}

/// Returns true if each report is about a refund of the provider, and each pending refund is owed and pending once.
pub(super) fn is_consistent(event: &Event, booking: &Booking) -> bool {
    booking.refund_reports().iter().all(|report| {
        let recorded = booking.refunds().get(report.refund as usize);
        let is_owed = recorded.is_none_or(|refund| refund.reference.is_empty());
        let is_only = booking.pending_reference(report.refund) == Some(&report.reference);
        event.provider_refund(booking, report.refund).is_ok()
            && (report.is_failed || (is_owed && is_only))
    })
}
