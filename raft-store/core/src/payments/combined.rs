//! Orders for several dates (P11): a two-phase commit between holds of any shards, which their lead decides.
//!
//! ```text
//! lead  BeginOrder          Held -> Paying, attempt n. It stores all shares
//! part  JoinOrder n         Held -> Paying. It can neither expire nor change
//! lead  PrepareOrder n      all have joined, so the fence takes an intent for the sum
//! lead  ConfirmPayment n    commits, and so does SellOrder at the desk. FailPayment aborts
//! part  SettlePart n        follows that decision: Confirmed with its share, or Held again
//! ```
//!
//! Invariants:
//! 1. No intent is attached before all parts have joined.
//! 2. A failure is final: it clears the intent, so a late charge buys nothing and is refunded whole.
//! 3. Parts follow the lead's record of their attempt, and not its state: a lead that failed may be sold alone.
//! 4. `SettlePart` acts only on the lead and attempt that it names.
//! 5. A joined part refuses the fence's commands, with which a reconciler would fail it as abandoned.
//!
//! The code handles these failures:
//! - The server crashes at any step: each booking is `Paying`, so a reconciler finds it.
//! - A part has expired, or has another price: it refuses to join, and the lead fails.
//! - A join arrives after the failure: a reconciler undoes it. One that was undone is refused.
//! - A date is cancelled after its join: it is sold, and its share refunded like any late sale.
//! - A restore loses a part of a sold order: `RefundPart` makes its share a refund of the lead.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_proto::saga::CANCELED;
use rowlock_types::ledger::RefundKind;
use rowlock_types::money::DirectSale;
use rowlock_types::money::combined::{CombinedOrder, OrderPayment, OrderShare};
use rowlock_types::{Answer, ChangeKind, Refusal, Tender};

use super::fence::is_in_payment;
use super::{Cause, NewRefund, seasons};
use crate::events::context::Context;
use crate::request::{check_seller, refuse, require};
use crate::seats::booking::Booking;

const LOST_REASON: &str = "another date of the order was not booked";

/// Returns the booking's record of this attempt.
fn record_of(booking: &Booking, lead: BookingId, attempt: u32) -> Option<&CombinedOrder> {
    booking.combined().filter(|order| (order.lead, order.attempt) == (lead, attempt))
}

fn own_share(order: &CombinedOrder) -> u64 {
    order.shares.first().map_or(0, |share| share.amount)
}

/// Returns the part of `sale` that pays `price`.
fn sale_of(sale: &DirectSale, price: u64) -> DirectSale {
    DirectSale {
        amount: if sale.tender == Tender::Complimentary { 0 } else { price },
        ..sale.clone()
    }
}

pub(super) fn is_consistent(booking: &Booking, total: u64) -> bool {
    booking.combined().is_none_or(|order| match order.payment {
        Some(_) => booking.state().was_sold(),
        None => is_in_payment(booking) && own_share(order) == total,
    })
}

impl Context<'_> {
    /// Begins the order's payment attempt on its lead. The retry of a failed attempt is answered with the hold.
    pub(crate) fn begin_order(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        shares: &[OrderShare],
    ) -> Answer {
        let lead = self.event.owned_booking(principal, id)?;
        let is_repeat = lead.payment.as_ref().is_some_and(|payment| payment.begun_key == key);
        let has_begun = lead.combined().is_some_and(|order| {
            order.has_bookings(shares) && (is_repeat || order.payment.is_some())
        });

        if !has_begun {
            let order = CombinedOrder::new(id, lead.attempt().saturating_add(1), shares.to_vec());
            self.enter_order(principal, key, id, order)?;
        }
        self.booking_answer(id)
    }

    pub(crate) fn join_order(
        &mut self,
        principal: UserId,
        share: OrderShare,
        lead: BookingId,
        attempt: u32,
    ) -> Answer {
        let id = share.booking;
        if record_of(self.event.owned_booking(principal, id)?, lead, attempt).is_none() {
            // All joins of one attempt have this key, whoever sends them. It is stored, so the formula must not change.
            let key = RequestKey(lead.0 ^ u128::from(attempt));
            let has_joined = self.enter_order(
                principal,
                key,
                id,
                CombinedOrder::new(lead, attempt, vec![share]),
            )?;
            require(has_joined, ErrorCode::PaymentFenced)?;
        }

        self.booking_answer(id)
    }

    /// Begins an ordinary payment attempt, and links the hold to `order`. Returns false if `key` began an earlier one.
    fn enter_order(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        order: CombinedOrder,
    ) -> Result<bool, Refusal> {
        let hold = self.event.find_booking(id)?;
        self.check_unsold(hold)?;
        seasons::check_order(hold, &order)?;

        self.begin_attempt(principal, key, id, own_share(&order))?;
        let has_begun = self.event.find_booking(id)?.state() == BookingState::Paying;
        if has_begun {
            self.change_money(id.locator().seq(), |money| {
                money.links.combined = Some(Box::new(order))
            });
        }
        Ok(has_begun)
    }

    pub(super) fn leave_order(&mut self, seq: u32) {
        self.change_money(seq, |money| money.links.combined = None);
        self.change_booking(seq, Booking::clear_intent);
    }

    fn change_order(&mut self, seq: u32, change: impl FnOnce(&mut CombinedOrder)) {
        self.change_money(seq, |money| _ = money.links.combined.as_deref_mut().map(change));
    }

    pub(crate) fn prepare_order(
        &mut self,
        principal: UserId,
        id: BookingId,
        attempt: u32,
    ) -> Answer {
        let lead = self.event.owned_booking(principal, id)?;
        require(record_of(lead, id, attempt).is_some(), ErrorCode::PaymentFenced)?;

        self.change_order(lead.seq(), |order| order.prepared = true);
        self.booking_answer(id)
    }

    pub(super) fn record_order_charge(&mut self, seq: u32, intent: &str) {
        self.change_order(seq, |order| {
            intent.clone_into(&mut order.payment.get_or_insert_default().intent)
        });
    }

    pub(crate) fn sell_order(
        &mut self,
        (principal, clerk): (UserId, Option<UserId>),
        key: RequestKey,
        (id, attempt): (BookingId, u32),
        sale: &DirectSale,
    ) -> Answer {
        let lead = self.event.owned_booking(principal, id)?;
        if sale.tender != Tender::Free {
            check_seller(principal)?;
        }
        let Some(order) = record_of(lead, id, attempt).filter(|order| order.prepared) else {
            return refuse(ErrorCode::PaymentFenced);
        };

        // A paid order accepts only a retry of the same sale.
        if let Some(known) = &order.payment {
            require(known.sale.as_ref() == Some(sale), ErrorCode::BookingStateConflict)?;
            return self.booking_answer(id);
        }

        // An attached intent may still be charged, and the buyer would then pay twice.
        require(
            lead.payment.as_ref().is_some_and(|payment| payment.intent.is_empty()),
            ErrorCode::PaymentInProgress,
        )?;

        let limit = sale_of(sale, OrderShare::sum(&order.shares)).amount;
        if sale.amount != limit {
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::AmountMismatch) });
        }

        // The lead books only its own share. It stores the whole sale, by which the parts are settled.
        let own_sale = sale_of(sale, own_share(order));
        let mut payment = OrderPayment::default();
        (payment.sale, payment.clerk) = (Some(sale.clone()), clerk);
        self.change_order(lead.seq(), |order| order.payment = Some(payment));
        self.sell_directly(id, key, &own_sale)
    }

    /// Applies the lead's decision to a part. `payment` is `None` if the attempt has failed.
    pub(crate) fn settle_part(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        (lead, attempt): (BookingId, u32),
        payment: Option<&OrderPayment>,
    ) -> Answer {
        let part = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;

        let seq = part.seq();
        let own_attempt = part.attempt();
        let record = record_of(part, lead, attempt);
        let Some(share) = record.filter(|order| order.payment.is_none()).map(own_share) else {
            // The part is settled already, or never joined. The command must agree with that outcome.
            require(
                record.and_then(|order| order.payment.as_ref()) == payment,
                ErrorCode::PaymentFenced,
            )?;
            return self.booking_answer(id);
        };

        // `fail_payment` refuses a joined part (invariant 5), so the part leaves the order first.
        let Some(payment) = payment else {
            self.leave_order(seq);
            return self.fail_payment(principal, id, own_attempt, CANCELED);
        };

        let is_free = payment.sale.as_ref().is_some_and(|sale| sale.tender == Tender::Free);
        require(!is_free || share == 0, ErrorCode::AmountMismatch)?;

        self.change_order(seq, |order| order.payment = Some(payment.clone()));
        if let Some(sale) = &payment.sale {
            return self.sell_directly(id, key, &sale_of(sale, share));
        }
        self.sell_on_share(seq, (lead, &payment.intent), share);
        self.booking_answer(id)
    }

    /// Refunds a part that was paid but not booked: adds its share to the lead's payment, and records a refund of it.
    pub(crate) fn refund_part(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        part: BookingId,
    ) -> Answer {
        let lead = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        let Some(order) =
            lead.combined().filter(|order| order.lead == id && order.payment.is_some())
        else {
            return refuse(ErrorCode::BookingStateConflict);
        };

        // The refund removes the share, so a retry ends here.
        let Some(share) = order.parts().find(|share| share.booking == part) else {
            return self.booking_answer(id);
        };

        let seq = lead.seq();
        let total = self.event.total_of(lead);
        let price = if lead.is_complimentary() { 0 } else { share.amount };
        let old_revenue = self.revenue_of(seq);
        let charged = lead.charged_by_provider(total);

        self.change_order(seq, |order| order.shares.retain(|share| share.booking != part));
        if price == 0 {
            return self.booking_answer(id);
        }

        self.change_money(seq, |money| match money.receipts.first_mut().filter(|_| money.direct) {
            Some(sale) => sale.amount = sale.amount.saturating_add(price),
            None => money.charged = Some(charged.saturating_add(price)),
        });

        let left = self.event.find_booking(id)?.left_at_provider(total);
        let reason = LOST_REASON.to_owned();
        let cause = Cause::new(RefundKind::Amount, &[]);
        let new_refund =
            NewRefund { key, reason, price, taxes: Vec::new(), cause, settle_if_zero: true };
        let (refund, amount) = self.record_refund_owed(seq, left, new_refund);

        self.update_revenue(seq, &old_revenue);
        self.outbox.note(ChangeKind::PlacesRefunded {
            booking: id,
            refund,
            places: Vec::new(),
            amount,
        });
        self.booking_answer(id)
    }
}
