//! Refunds of an amount, and refunds that the desk pays with a tender of its choice.
//!
//! A refund of an amount lowers the booking's price, and its taxes in proportion. Every other refund is a difference
//! of two prices, so all of them together never exceed what was paid. The code handles these failures:
//! - The amount is more than is left, perhaps since another refund came first: it is refused, with what is left.
//! - Places are refunded, returned or exchanged later, or the event is cancelled: they are worth the lowered price.
//! - A bank has taken money back: the refund is refused while the chargeback stands.
//! - A bank takes money back later: it cuts the refund if that is still owed, like any other.
//! - The command arrives twice: its key finds the original refund. With another amount or tender it is refused (P4).
//! - An online sale is refunded in cash: the refund is settled by the command that decides it, so no provider pays it.
//! - A settlement arrives twice: the till counts it once. With another tender or reference it is refused.
//! - Coins can't pay a refund: the till counts the rounded amount, which the clerk hands over.

use rowlock_proto::BookingState;
use rowlock_proto::currency::round_cash;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::ledger::{AMOUNT_REFUNDS_MAX, Payout, RefundKind};
use rowlock_types::money::{BookingRefund, DeskPayment};
use rowlock_types::{Answer, ChangeKind, EventState, RefundOrder, Refusal, Tender};

use super::refunds::RefundOptions;
use super::{Cause, NewRefund};
use crate::events::context::Context;
use crate::request::{check_seller, fingerprint, refuse, require};
use crate::seats::booking::{Booking, RequestFingerprint};

impl Booking {
    /// Returns the largest amount that can still be refunded. `total` is the price of the booking's places.
    fn refundable(&self, total: u64) -> u64 {
        let return_fees = self.money.as_ref().map_or(0, |money| money.return_fees);
        self.price_of_owned_places(total).saturating_add(return_fees)
    }
}

fn order_fingerprint(key: RequestKey, places: &RefundOrder, order: &BookingRefund) -> u64 {
    let paid =
        order.paid.iter().flat_map(|paid| [paid.tender as u64, hash64(paid.reference.as_bytes())]);
    let places = RequestFingerprint::of_refund(key, places).fingerprint;
    fingerprint(30, [places, order.amount, order.include_used.into()].into_iter().chain(paid))
}

impl Context<'_> {
    pub(crate) fn refund_booking(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        order: &BookingRefund,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;

        let BookingRefund { places, seats, reason, block, include_used, amount, paid } =
            order.clone();
        let places = RefundOrder { places, seats, reason, block };
        let request =
            RequestFingerprint { key, fingerprint: order_fingerprint(key, &places, order) };
        if let Some(refund) = booking.find_refund_of_request(request)? {
            return self.refund_answer(id, refund);
        }

        let at_desk = paid.is_some();
        let refund = if amount == 0 {
            self.refund_selected(id, &places, request, RefundOptions { include_used, at_desk })?
        } else {
            self.refund_amount(id, (amount, places.reason), request, at_desk)?
        };

        // The desk settles its refund in this same command, so that no provider pays it too.
        let decided = self.event.find_booking(id)?.refunds().get(refund as usize);
        if let Some(paid) = paid.filter(|_| decided.is_some_and(|decided| decided.amount > 0)) {
            self.pay_out(id, refund, &paid);
        }
        self.refund_answer(id, refund)
    }

    /// Refunds an amount without freeing any place, and returns the number of the refund.
    fn refund_amount(
        &mut self,
        id: BookingId,
        (amount, reason): (u64, String),
        request: RequestFingerprint,
        at_desk: bool,
    ) -> Result<u32, Refusal> {
        let booking = self.event.find_booking(id)?;
        require(booking.state().was_sold(), ErrorCode::BookingStateConflict)?;

        // The cancellation refunds the places in full.
        let is_cancelled = self.event.state == EventState::Cancelled;
        let is_confirmed = booking.state() == BookingState::Confirmed;
        require(!(is_cancelled && is_confirmed), ErrorCode::EventStateConflict)?;

        let is_disputed =
            booking.money.as_ref().is_some_and(|money| money.standing_chargebacks() > 0);
        require(!is_disputed, ErrorCode::BookingDisputed)?;

        let amount_refunds =
            booking.adjustments().map_or(0, |adjustments| adjustments.amount_refunds.len());
        if amount_refunds >= AMOUNT_REFUNDS_MAX {
            let limit = AMOUNT_REFUNDS_MAX as u64;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::RefundLimitReached) });
        }

        let old_price = self.event.price_of(booking);
        let seq = booking.seq();
        let total = old_price.total();

        let refundable = booking.refundable(total);
        if amount > refundable {
            return Err(Refusal { limit: refundable, ..Refusal::of(ErrorCode::RefundTooMuch) });
        }

        // The refund lowers the price first, so that a later return can't pay the same money again. Whatever exceeds
        // the price comes out of the fees of earlier returns.
        let price_reduction = amount.min(booking.price_of_owned_places(total));
        let left_at_provider = if at_desk { 0 } else { booking.left_at_provider(total) };
        let old_revenue = self.revenue_of(seq);

        // After the first refund, the price no longer tells what was charged.
        self.change_extras(seq, |extras| {
            if extras.refunds.is_empty() {
                extras.charged = total;
            }
        });
        self.change_money(seq, |money| {
            money.adjustments.reduction += price_reduction;
            money.return_fees -= amount - price_reduction;
        });

        let taxes = old_price.taxes_without(&self.event.price_of(self.event.find_booking(id)?));
        let cause = Cause::new(RefundKind::Amount, &[]);
        let new_refund = NewRefund {
            key: request.key,
            reason,
            price: amount,
            taxes,
            cause,
            settle_if_zero: false,
        };
        let (refund, amount) = self.record_refund_owed(seq, left_at_provider, new_refund);

        // The refund has two parts if both the provider and the desk pay it.
        let next = u32::try_from(self.event.find_booking(id)?.refunds().len()).unwrap_or(refund);
        self.change_money(seq, |money| money.adjustments.amount_refunds.extend(refund..next));
        self.remember_fingerprint(seq, request);
        self.update_revenue(seq, &old_revenue);

        let places = Vec::new();
        self.outbox.note(ChangeKind::PlacesRefunded { booking: id, refund, places, amount });
        Ok(refund)
    }

    pub(crate) fn settle_at_desk(
        &mut self,
        principal: UserId,
        id: BookingId,
        refund: u32,
        paid: &DeskPayment,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        let Some(recorded) = booking.refunds().get(refund as usize) else {
            return refuse(ErrorCode::RefundNotFound);
        };

        if recorded.reference.is_empty() {
            self.pay_out(id, refund, paid);
        } else {
            let mut payouts =
                booking.adjustments().into_iter().flat_map(|adjustments| &adjustments.payouts);
            let is_repeat = recorded.reference == paid.reference
                && payouts.any(|payout| (payout.refund, payout.tender) == (refund, paid.tender));
            require(is_repeat, ErrorCode::BookingStateConflict)?;
        }
        self.booking_answer(id)
    }

    /// Settles a refund that is owed, and counts it in the till of the clerk who pays it.
    pub(super) fn pay_out(&mut self, id: BookingId, refund: u32, paid: &DeskPayment) {
        let seq = id.locator().seq();
        let DeskPayment { tender, reference } = paid.clone();
        let old_revenue = self.revenue_of(seq);
        let mut amount = 0;

        self.change_extras(seq, |extras| {
            if let Some(recorded) = extras.refunds.get_mut(refund as usize) {
                recorded.reference.clone_from(&reference);
                amount = recorded.amount;
            }
        });
        self.end_pending_refund(seq, refund);

        if tender == Tender::Cash {
            amount = round_cash(amount, self.event.cash_step());
        }
        let payout = Payout { refund, tender, amount };
        self.change_money(seq, |money| money.adjustments.payouts.push(payout));
        self.record_till_refund(tender, amount);
        self.update_revenue(seq, &old_revenue);

        self.outbox.note(ChangeKind::RefundSettled { booking: id, refund, reference });
    }
}
