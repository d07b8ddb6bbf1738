//! Chargebacks, in which a bank takes money back from the seller, and their reversal.
//!
//! The code handles these failures:
//! - A refund is decided after the bank has paid the customer: only what was not charged back is owed.
//! - A refund was decided before, and is not paid yet: it is cut by what the bank has taken, unless it is pending.
//! - The seller wins the dispute after the places were given up: the refund that was set off against the chargeback is
//!   owed again.
//! - The desk has paid a refund of an online sale: the bank can still take the whole charge.
//! - The provider has paid a refund: from cluster version 5, the same holds. If that refund fails later, the chargeback
//!   cuts it.
//! - The bank has taken the whole price, and the chargeback voids nothing: from cluster version 5, no ticket admits.
//! - The provider reports a chargeback twice: its reference identifies the duplicate.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::ledger::RefundKind;
use rowlock_types::money::{Chargeback, ChargebackOrder};
use rowlock_types::stored_texts::CHARGEBACK_WON_REASON;
use rowlock_types::{Answer, ChangeKind, MoneyChange, Refusal};

use super::{Cause, NOTHING_TO_PAY, NewRefund};
use crate::events::context::Context;
use crate::request::{check_seller, refuse};
use crate::seats::booking::Booking;

/// Limit of chargebacks of one booking.
const CHARGEBACKS_MAX: usize = 8;

impl Booking {
    /// Returns the booking's share of a provider's charge, less its chargebacks. A bank can take that despite any refund.
    fn undisputed_charge(&self, total: u64) -> u64 {
        let share = self.charged_by_provider(total).saturating_sub(self.shares_given());
        share.saturating_sub(self.money.as_ref().map_or(0, |money| money.standing_chargebacks()))
    }
}

impl Context<'_> {
    /// Returns true if the chargebacks that stand have taken all that was paid for a confirmed booking's tickets.
    ///
    /// This follows from the amounts, so the tickets admit again as soon as one of the chargebacks is reversed.
    pub(crate) fn is_wholly_charged_back(&self, booking: &Booking) -> bool {
        if !self.outbox.rules().whole_chargeback_bars_tickets() {
            return false;
        }
        let Some(money) = booking.money.as_deref() else { return false };
        let standing = money.chargebacks.iter().filter(|part| part.reversed_ms.is_none());
        let Some(latest_ms) = standing.map(|part| part.at_ms).max() else { return false };

        // A later refund pays only what the chargebacks have left, so it can't complete the price. Counting it would bar
        // tickets whose part of a chargeback another date has deducted, and which are therefore paid.
        let earlier = booking.refunds().iter().filter(|refund| refund.decided_ms <= latest_ms);
        let refunded: u128 = earlier.map(|refund| u128::from(refund.amount)).sum();

        let at_desk: u128 = money.receipts.iter().map(|receipt| u128::from(receipt.amount)).sum();
        let online = booking.charged_by_provider(self.event.total_of(booking));

        let taken = u128::from(money.standing_chargebacks());
        taken > 0
            && taken + refunded + u128::from(money.return_fees) >= at_desk + u128::from(online)
    }

    pub(crate) fn mark_chargeback(
        &mut self,
        principal: UserId,
        id: BookingId,
        order: &ChargebackOrder,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        let known = booking.money.as_ref().map_or(&[][..], |money| &money.chargebacks);
        if let Some(known) = known.iter().find(|known| known.reference == order.reference) {
            if !is_same_chargeback(known, order) {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            return self.booking_answer(id);
        }
        check_paid(booking)?;
        if known.len() >= CHARGEBACKS_MAX {
            let limit = CHARGEBACKS_MAX as u64;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::ChargebackLimitReached) });
        }
        let total = self.event.total_of(booking);
        let mut limit = booking.net_charged(total);
        if self.outbox.rules().chargeback_ignores_desk_payouts() {
            limit = limit.max(booking.disputable_despite_payouts(total));
        }
        if self.outbox.rules().chargeback_ignores_refunds() {
            limit = limit.max(booking.undisputed_charge(total));
        }
        if order.amount > limit {
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::ChargebackTooMuch) });
        }
        let seq = booking.seq();
        let ChargebackOrder { reference, amount, reason, void } = order.clone();
        let chargeback = Chargeback {
            reference: reference.clone(),
            amount,
            reason: reason.clone(),
            void,
            at_ms: self.outbox.clock.now_ms,
            reversed_ms: None,
        };
        let before = self.revenue_of(seq);
        self.change_money(seq, |money| money.chargebacks.push(chargeback));
        let change = MoneyChange::ChargedBack { booking: id, reference, amount, reason, void };
        self.outbox.note(ChangeKind::Money(change));
        self.reduce_unpaid_refunds(seq);
        self.update_revenue(seq, &before);
        self.booking_answer(id)
    }

    /// Subtracts the amount that was charged back from refunds that are neither paid nor pending.
    pub(super) fn reduce_unpaid_refunds(&mut self, seq: u32) {
        let Some(booking) = self.event.booking(seq) else {
            return;
        };
        let (of, mut left) = (booking.id, booking.chargeback_to_offset());
        let mut cuts = Vec::new();
        for (number, refund) in (0_u32..).zip(booking.refunds()) {
            let cut = refund.amount.min(left);
            let is_pending = booking.pending_reference(number).is_some();
            if refund.reference.is_empty() && !is_pending && cut > 0 {
                left -= cut;
                cuts.push((number, cut, refund.amount - cut));
            }
        }
        if cuts.is_empty() {
            return;
        }
        self.change_extras(seq, |extras| {
            for &(number, _, amount) in &cuts {
                let at = usize::try_from(number).unwrap_or(usize::MAX);
                let Some(refund) = extras.refunds.get_mut(at) else { continue };
                refund.amount = amount;
                if amount == 0 {
                    NOTHING_TO_PAY.clone_into(&mut refund.reference);
                }
            }
        });
        let sum = cuts.iter().fold(0, |sum: u64, (_, cut, _)| sum.saturating_add(*cut));
        self.change_money(seq, |money| money.absorbed = money.absorbed.saturating_add(sum));
        for (refund, _, amount) in cuts {
            let change = MoneyChange::RefundCut { booking: of, refund, amount };
            self.outbox.note(ChangeKind::Money(change));
        }
    }

    /// Reverses a chargeback, whose money was returned to the seller.
    pub(crate) fn reverse_chargeback(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        reference: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        let known = booking.money.iter().flat_map(|money| &money.chargebacks);
        match known.into_iter().find(|known| known.reference == reference) {
            None => return refuse(ErrorCode::ChargebackNotFound),
            Some(known) if known.reversed_ms.is_some() => return self.booking_answer(id),
            Some(_) => {}
        }

        self.apply_reversal(key, id, reference)?;
        self.booking_answer(id)
    }

    /// Reverses the booking's own part of a chargeback and its shifts, and owes again what they had replaced.
    pub(super) fn apply_reversal(
        &mut self,
        key: RequestKey,
        id: BookingId,
        reference: &str,
    ) -> Result<(), Refusal> {
        let seq = self.event.find_booking(id)?.seq();
        let (before, now) = (self.revenue_of(seq), self.outbox.clock.now_ms);

        let mut has_own_part = false;
        self.change_money(seq, |money| {
            let mut standing = money.chargebacks.iter_mut().filter(|it| it.reversed_ms.is_none());
            if let Some(known) = standing.find(|known| known.reference == reference) {
                known.reversed_ms = Some(now);
                has_own_part = true;
            }
            for shift in &mut money.chargeback_shifts {
                shift.is_reversed |= shift.reference == reference;
            }
        });
        if has_own_part {
            let reference = reference.to_owned();
            let change = MoneyChange::ChargebackReversed { booking: id, reference };
            self.outbox.note(ChangeKind::Money(change));
        }

        let deductible = self.event.find_booking(id)?.deductible_chargebacks();
        let mut price = 0;
        self.change_money(seq, |money| {
            price = money.absorbed.saturating_sub(deductible);
            money.absorbed = money.absorbed.min(deductible);
        });
        if price > 0 {
            let booking = self.event.find_booking(id)?;
            let left = booking.left_at_provider(self.event.total_of(booking));
            // The taxes were already refunded with the places.
            let (reason, taxes) = (CHARGEBACK_WON_REASON.to_owned(), Vec::new());
            let cause = Cause::new(RefundKind::ChargebackWon, &[]);
            let back = NewRefund { key, reason, price, taxes, cause, settle_if_zero: false };
            let (refund, amount) = self.record_refund_owed(seq, left, back);
            let places = Vec::new();
            self.outbox.note(ChangeKind::PlacesRefunded { booking: id, refund, places, amount });
        }
        self.update_revenue(seq, &before);
        Ok(())
    }
}

fn is_same_chargeback(known: &Chargeback, order: &ChargebackOrder) -> bool {
    (known.amount, known.reason.as_str(), known.void)
        == (order.amount, order.reason.as_str(), order.void)
}

/// Refuses unless the booking was sold, since only then can its payment be charged back.
fn check_paid(booking: &Booking) -> Result<(), Refusal> {
    if booking.state().was_sold() {
        return Ok(());
    }
    Err(Refusal::of(ErrorCode::BookingStateConflict))
}
