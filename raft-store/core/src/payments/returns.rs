//! Returns of sold places by the customer, under the refund policy that applied at the sale.
//!
//! The code handles these failures:
//! - The return period ends while the request is in flight: it is checked here, by the replicated clock.
//! - The ticket is admitted, or transferred, at the same moment: whichever comes first in the log wins.
//! - The organiser changes the policy after the sale: the booking keeps its original policy.
//! - The command arrives twice: its key names the refund that it led to (P4).
//! - The event is cancelled: the full price is refunded automatically, without a fee.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::ledger::RefundKind;
use rowlock_types::money::ReturnOrder;
use rowlock_types::stored_texts::RETURNED_REASON;
use rowlock_types::terms::RefundPolicy;
use rowlock_types::{Answer, ChangeKind, EventState, RefundOrder, Refusal};

use super::exchange::check_tickets;
use super::{Cause, NewRefund};
use crate::events::context::Context;
use crate::request::reject;
use crate::seats::booking::{Booking, RequestFingerprint};

impl Context<'_> {
    pub(crate) fn return_places(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        order: &ReturnOrder,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let ReturnOrder { places, seats, reason } = order.clone();
        let refund = RefundOrder { places, seats, reason, block: false };
        let print = RequestFingerprint::of_refund(key, &refund);
        if let Some(refund) = booking.find_refund_of_request(print)? {
            return self.refund_answer(id, refund);
        }
        let policy = self.check_returnable(booking)?;
        let going = self.event.places_to_refund(booking, &order.places, &order.seats)?;
        check_tickets(self.event, booking, &going.numbers, 0)?;
        if !going.is_all {
            let after = booking.without(&going.numbers);
            self.event.check_promotion_minimum(booking, &after)?;
            self.event.check_types(
                &booking.typed_places_without(&[]),
                &after.typed_places_without(&[]),
            )?;
        }
        let fee = self.event.return_fee(booking, policy, going.price, going.numbers.len());
        let seq = booking.seq();
        let reason = if order.reason.is_empty() { RETURNED_REASON } else { &order.reason };
        let (reason, price, taxes) = (reason.to_owned(), going.price - fee, going.taxes);
        let cause = Cause::new(RefundKind::Return, &going.numbers);
        let back = NewRefund { key, reason, price, taxes, cause, settle_if_zero: false };
        let (returned, refund, amount) =
            self.refund_and_free(seq, &going.numbers, going.is_all, back);
        self.remember_fingerprint(seq, print);
        if fee > 0 {
            self.change_money(seq, |money| {
                money.return_fees = money.return_fees.saturating_add(fee);
            });
        }
        self.note_returned(id, returned, BookingState::Refunded);
        let places = going.numbers;
        self.outbox.note(ChangeKind::PlacesRefunded { booking: id, refund, places, amount });
        self.refund_answer(id, refund)
    }

    /// Returns the policy by which the booking's places may be given back now.
    pub(super) fn check_returnable(&self, booking: &Booking) -> Result<RefundPolicy, Refusal> {
        if booking.state() != BookingState::Confirmed {
            return Err(Refusal::of(ErrorCode::BookingStateConflict));
        }
        if self.event.state == EventState::Cancelled {
            return Err(Refusal::of(ErrorCode::EventStateConflict));
        }
        // The customer would pay a fee for a refund that the cancellation may bring in full.
        self.event.check_no_grace_period()?;
        if booking.money.as_ref().is_some_and(|money| money.standing_chargebacks() > 0) {
            return Err(Refusal::of(ErrorCode::BookingDisputed));
        }
        let Some(policy) = self.event.refund_policy_of(booking) else {
            return Err(Refusal::of(ErrorCode::NotReturnable));
        };
        let limit = self.event.spec.date_ms.saturating_sub(policy.notice_ms);
        if self.outbox.clock.now_ms >= limit {
            reject(Refusal { limit, ..Refusal::of(ErrorCode::ReturnTooLate) })?;
        }
        Ok(policy)
    }
}
