//! Sold places that a customer gives back on their own, by the refund policy that they were sold under.
//!
//! The code handles these failures:
//! - The time for it ends while the request is on its way: it is judged here, by the replicated clock.
//! - The ticket is let in, or passed on, at the same moment: whichever comes first in the log wins.
//! - The organiser changes the policy after the sale: the booking stays under its own.
//! - The command arrives twice: its key names the refund that it led to (P4).
//! - The event is cancelled: then all of the price goes back by itself, and nothing is kept.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::money::ReturnOrder;
use rowlock_types::terms::RefundPolicy;
use rowlock_types::{Answer, ChangeKind, EventState, RefundOrder, Refusal};

use crate::events::event::Event;
use crate::fault_injection::{RuleBug, injected};
use crate::payments::Back;
use crate::payments::exchange::judge_tickets;
use crate::seats::booking::{Booking, RequestPrint};
use crate::{State, refuse};

/// Reason of a refund if the customer gives none.
const RETURNED_REASON: &str = "given back by the customer";

impl State {
    pub(super) fn return_places(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        order: &ReturnOrder,
    ) -> Answer {
        let Some((event, booking)) = self.owned_booking(principal, id) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let ReturnOrder { places, seats, reason } = order.clone();
        let refund = RefundOrder { places, seats, reason, block: false };
        let print = RequestPrint::of_refund(key, &refund);
        if let Some(refund) = booking.refund_by(print)? {
            return self.refund_answer(id, refund);
        }
        let policy = self.judge_returnable(event, booking)?;
        let going = event.going_of(booking, &order.places, &order.seats)?;
        judge_tickets(event, booking, &going.numbers, 0)?;
        if !going.is_all {
            let mut after = booking.clone();
            after.extras_mut().lose(&going.numbers);
            event.judge_promoted(booking, &after)?;
            event.judge_types(&booking.typed_without(&[]), &after.typed_without(&[]))?;
        }
        let fee = policy.fee_of(going.price, going.numbers.len(), event.spec.currency);
        let (event, seq) = (event.id, booking.id.locator().seq());
        let reason = if order.reason.is_empty() { RETURNED_REASON } else { &order.reason };
        let (reason, price, taxes) = (reason.to_owned(), going.price - fee, going.taxes);
        let back = Back { key, reason, price, taxes, final_if_nothing: false };
        let (returned, refund, amount) = self.owe(event, seq, &going.numbers, going.is_all, back);
        self.keep_print(event, seq, print);
        if fee > 0 && !injected(RuleBug::ReturnFeeForgotten) {
            self.change_money(event, seq, |money| {
                money.return_fees = money.return_fees.saturating_add(fee);
            });
        }
        self.note_back(event, id, returned, BookingState::Refunded);
        let places = going.numbers;
        self.log.note(ChangeKind::PlacesRefunded { booking: id, refund, places, amount });
        self.refund_answer(id, refund)
    }

    /// Returns the policy by which the booking's places may be given back now.
    pub(super) fn judge_returnable(
        &self,
        event: &Event,
        booking: &Booking,
    ) -> Result<RefundPolicy, Refusal> {
        if booking.state != BookingState::Confirmed {
            return Err(Refusal::of(ErrorCode::BookingStateConflict));
        }
        if event.state == EventState::Cancelled {
            return Err(Refusal::of(ErrorCode::EventStateConflict));
        }
        if booking.money.as_ref().is_some_and(|money| money.standing() > 0) {
            return Err(Refusal::of(ErrorCode::BookingDisputed));
        }
        let Some(policy) = event.refund_policy_of(booking) else {
            return Err(Refusal::of(ErrorCode::NotReturnable));
        };
        let limit = event.spec.date_ms.saturating_sub(policy.notice_ms);
        if self.log.clock_ms >= limit && !injected(RuleBug::ReturnedLate) {
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::ReturnTooLate) });
        }
        Ok(policy)
    }
}
