//! Moves of tickets to another date: a two-phase commit between a hold and a sold booking of another shard.
//!
//! ```text
//! new  BeginMove n      Held -> Paying. The hold stores the plan, and can neither expire nor change
//! old  MoveOut n        commits: frees the places, and gives up the carried money
//!      AbandonMove n    or aborts. The first of the two decides
//! new  SettleMove n     follows that decision: Confirmed with the money and the owner, or Held again
//! ```
//!
//! The code handles these failures:
//! - The server crashes at any step: the hold is `Paying`, so a reconciler finds it, and goes on by its plan.
//! - A reconciler takes the hold for an abandoned payment: the fence's commands are refused.
//! - An old ticket is used, sent, refunded or disputed meanwhile, or its value changes: `MoveOut` is refused.
//! - A delayed `MoveOut` arrives after the obstacle has gone: the old booking has recorded the attempt as abandoned.
//! - A delayed `BeginMove` or `SettleMove` arrives during a later attempt: its number is refused.
//! - The new date is cancelled meanwhile: the hold is sold, and refunded like any late sale.
//! - A restore loses the new booking only: `RefundMove` makes the carried money an ordinary refund.
//! - A refund of an amount has lowered the old price: `BeginReducedMove` lowers the hold's too, unless it is abandoned.
//!
//! Invariant: carried money counts in one booking's revenue, and only that booking can refund it.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::ledger::RefundKind;
use rowlock_types::money::DirectSale;
use rowlock_types::moves::{Funds, Handover, Move, MovePlan, MoveState};
use rowlock_types::risk::RiskNote;
use rowlock_types::terms::signed;
use rowlock_types::{Answer, ChangeKind, MoneyChange, Refund, Refusal, Tender, stored_texts};

use super::direct::receipt_for_sale;
use super::exchange::check_tickets;
use super::refunds::RefundedPlaces;
use super::{Cause, NOTHING_TO_PAY, NewRefund};
use crate::events::context::Context;
use crate::events::revenue::Revenue;
use crate::request::{check_seller, refuse, require};
use crate::seats::booking::Booking;

/// Limit of the moves that one booking records, abandoned ones included. A full list refuses every further move.
const MOVES_MAX: usize = 128;
const ABANDONED_REASON: &str = "the move was not possible";

impl Booking {
    /// Returns this booking's decision about the attempt of `plan`.
    fn decision(&self, plan: &MovePlan) -> Option<&Move> {
        self.moves().iter().find(|it| is_same_attempt(&it.plan, plan))
    }

    /// Splits `amount` of the booking's money by the way it was paid. The provider's goes first, as in a refund.
    fn funds(&self, total: u64, mut amount: u64) -> Funds {
        let revenue = Revenue::of(self, total);
        let mut take = |available: u128| {
            let part = amount.min(u64::try_from(available).unwrap_or(u64::MAX));
            amount -= part;
            part
        };
        let mut funds = Funds::default();
        funds.provider = take(self.left_at_provider(total).into());
        funds.imported = take(revenue.imported);
        funds.card = take(revenue.card);
        funds.cash = take(revenue.cash);
        funds.invoice = take(revenue.invoice);
        funds
    }
}

fn is_same_attempt(one: &MovePlan, other: &MovePlan) -> bool {
    (one.new, one.attempt) == (other.new, other.attempt)
}

fn mismatch(limit: u64) -> Refusal {
    Refusal { limit, ..Refusal::of(ErrorCode::AmountMismatch) }
}

/// The new booking's side.
impl Context<'_> {
    /// `reduction` is what refunds of an amount, or a discount that the hold lacks, have taken off the old places' price.
    pub(crate) fn begin_move(
        &mut self,
        principal: UserId,
        key: RequestKey,
        plan: &MovePlan,
        reduction: u64,
    ) -> Answer {
        let hold = self.event.owned_booking(principal, plan.new)?;
        check_seller(principal)?;
        // P4: the first plan stays, and the caller goes on by it.
        if hold.incoming_move().is_some_and(|known| known.plan.old == plan.old) {
            return self.booking_answer(plan.new);
        }
        self.check_unsold(hold)?;
        hold.check_no_season()?;
        require(hold.terms.desk, ErrorCode::NotAllowed)?;
        require(hold.attempt().checked_add(1) == Some(plan.attempt), ErrorCode::PaymentFenced)?;
        self.check_sale_continues(hold, true)?;
        self.event.check_no_grace_period()?;
        let is_gift = plan.sale.as_ref().is_some_and(|it| it.tender == Tender::Complimentary);
        let full_price = if is_gift { 0 } else { self.event.total_of(hold) };
        let reduction = reduction.min(full_price);
        let price = full_price - reduction;
        let is_paid = |due| plan.sale.as_ref().map_or(due == 0, |sale| self.pays(sale, due));
        if !price.checked_sub(plan.carried).is_some_and(is_paid) {
            return Err(mismatch(price));
        }
        let seq = hold.seq();
        self.start_attempt(plan.new, key, price)?;
        let pending = Move::new(plan.clone(), MoveState::Pending, Funds::default());
        self.change_money(seq, |money| {
            money.links.moves.push(pending);
            money.adjustments.reduction = reduction;
        });
        self.booking_answer(plan.new)
    }

    /// Ends the hold's wait. `handover` is `None` if the old booking has abandoned the move.
    pub(crate) fn settle_move(
        &mut self,
        principal: UserId,
        key: RequestKey,
        (id, attempt): (BookingId, u32),
        handover: Option<&Handover>,
    ) -> Answer {
        let hold = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        require(attempt == hold.attempt(), ErrorCode::PaymentFenced)?;
        let (seq, known) = (hold.seq(), hold.incoming_move());
        let Some(plan) = known.filter(|_| hold.awaits_move()).map(|it| it.plan.clone()) else {
            require(known.is_some() == handover.is_some(), ErrorCode::PaymentFenced)?;
            return self.booking_answer(id);
        };
        let Some(handover) = handover else {
            self.change_money(seq, |money| {
                money.links.moves.clear();
                money.adjustments.reduction = 0;
            });
            self.drop_carried_cards(seq);
            return self.fail_payment(principal, id, attempt, ABANDONED_REASON);
        };
        if handover.funds.total() != plan.carried {
            return Err(mismatch(plan.carried));
        }
        let due = self.event.total_of(hold).saturating_sub(plan.carried);
        if let Some(owner) = handover.owner {
            self.give_to_customer(seq, owner);
        }
        self.put_buyer(seq, handover.buyer.as_ref());
        self.record_move_payments(key, plan, handover.funds, due);
        match handover.charged_for.filter(|_| handover.funds.provider > 0) {
            Some(first) => {
                self.sell_on_share(seq, (first, &handover.intent), handover.funds.provider)
            }
            None => {
                self.change_money(seq, |money| money.direct = true);
                self.sell(seq, "");
            }
        }
        if let Some(sale) = self.event.find_booking(id)?.direct_sale().cloned() {
            let (tender, amount, reference, reason) =
                (sale.tender, sale.amount, sale.reference, sale.reason);
            let change = MoneyChange::SoldDirect { booking: id, tender, amount, reference, reason };
            self.outbox.note(ChangeKind::Money(change));
        }
        self.booking_answer(id)
    }

    /// Records the carried money that no provider holds, and the sale that pays what is `due`.
    fn record_move_payments(&mut self, key: RequestKey, plan: MovePlan, funds: Funds, due: u64) {
        let (now_ms, step) = (self.outbox.clock.now_ms, self.event.cash_step());
        if let Some(sale) = &plan.sale {
            self.record_till_sale(sale.tender, sale.amount);
        }
        self.change_money(plan.new.locator().seq(), |money| {
            let carried = funds.receipts().map(|(tender, amount)| {
                let reference = stored_texts::move_origin(None, plan.old.reference());
                DirectSale { tender, amount, reference, reason: String::new() }
            });
            let sales = carried.chain(plan.sale.clone());
            money.receipts.extend(sales.map(|sale| receipt_for_sale(&sale, key, now_ms)));
            match plan.sale.as_ref().filter(|it| it.tender == Tender::Cash && it.amount != due) {
                // A price is rounded to the step before it is reduced, and here the reduced price was rounded.
                Some(_) if plan.carried == 0 && money.adjustments.reduction == 0 => {
                    money.adjustments.cash_step = step
                }
                Some(sale) => money.adjustments.rounding += signed(sale.amount) - signed(due),
                None => {}
            }
            money.links.moves = vec![Move::new(plan, MoveState::Done, funds)];
        });
    }

    /// Sells a booking that is in payment for a share of the charge `intent`, which was made for the booking `first`.
    /// From then on the share is the booking's own charge, and limits its refunds and chargebacks.
    pub(super) fn sell_on_share(
        &mut self,
        seq: u32,
        (first, intent): (BookingId, &str),
        share: u64,
    ) {
        self.change_money(seq, |money| {
            (money.charged, money.links.charged_for) = (Some(share), Some(first));
        });
        self.change_booking(seq, |booking| {
            if let Some(payment) = &mut booking.payment {
                intent.clone_into(&mut payment.intent);
            }
        });
        self.sell(seq, intent);
    }

    /// Gives a desk sale to the customer whose order was moved onto it under an earlier cluster version.
    pub(crate) fn set_owner(&mut self, principal: UserId, id: BookingId, owner: UserId) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        if booking.terms.desk || booking.user != owner {
            require(booking.terms.desk && !booking.is_imported(), ErrorCode::NotAllowed)?;
            require(booking.state().was_sold(), ErrorCode::BookingStateConflict)?;
            self.give_to_customer(booking.seq(), owner);
        }
        self.booking_answer(id)
    }

    fn give_to_customer(&mut self, seq: u32, owner: UserId) {
        let Some(booking) = self.event.booking(seq) else { return };
        let clerk = booking.user;
        // A ticket that got a new code names the booking's user as its holder.
        if booking.extras.is_some() {
            self.change_extras(seq, |extras| {
                let own = extras.tickets.values_mut().filter(|it| it.holder == Some(clerk));
                own.for_each(|ticket| ticket.holder = Some(owner));
            });
        }
        self.change_money(seq, |money| money.links.held_by = Some(clerk));
        self.assign_booking(seq, owner);
        self.touch_booking(seq);
        self.touch_terms(seq);
    }
}

/// The old booking's side.
impl Context<'_> {
    pub(crate) fn move_out(
        &mut self,
        principal: UserId,
        key: RequestKey,
        plan: &MovePlan,
    ) -> Answer {
        let id = plan.old;
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        if let Some(known) = booking.decision(plan) {
            require(known.state == MoveState::Done, ErrorCode::PaymentFenced)?;
            return self.booking_answer(id);
        }
        let RefundedPlaces { numbers, is_all, price, taxes } = self.check_movable(booking, plan)?;
        let (seq, total) = (booking.seq(), self.event.total_of(booking));
        let funds = booking.funds(total, plan.carried);
        let left_at_provider = if plan.payout.is_some() {
            0
        } else {
            booking.left_at_provider(total) - funds.provider
        };
        let (before, first) = (self.revenue_of(seq), booking.next_refund());
        let returned = self.free_sold_places(seq, &numbers, is_all);
        if self.outbox.rules().move_takes_its_reduction() {
            // The rest of the reduction goes with the moved places, so a later exchange must not use it again.
            let remaining = self.event.price_of(self.event.find_booking(id)?).reduction;
            self.change_money(seq, |money| money.adjustments.reduction = remaining);
        }
        self.note_departure(seq, plan.new, &numbers);
        let cause =
            Cause { kind: RefundKind::Move, places: numbers.clone(), counterpart: Some(plan.new) };
        let reason = plan.reason.clone();
        let mut back = NewRefund { key, reason, price, taxes, cause, settle_if_zero: true };
        let credit = (plan.carried > 0).then(|| self.record_carried(first, plan, &mut back));
        let owed = (credit.is_none() || back.price > 0)
            .then(|| self.record_refund_owed(seq, left_at_provider, back));
        let done = Move::new(plan.clone(), MoveState::Done, funds);
        self.change_money(seq, |money| money.links.moves.push(done));
        self.update_revenue(seq, &before);
        self.note_returned(id, returned, BookingState::Refunded);
        self.outbox.note(ChangeKind::PlacesRefunded {
            booking: id,
            refund: first,
            places: numbers,
            amount: price,
        });
        if let Some(reference) = credit {
            self.outbox.note(ChangeKind::RefundSettled { booking: id, refund: first, reference });
        }
        if let (Some((refund, 1..)), Some(paid)) = (owed, &plan.payout) {
            self.pay_out(id, refund, paid);
        }
        self.booking_answer(id)
    }

    /// Refuses tickets that don't admit their buyer, since the new ones would.
    fn check_movable(&self, booking: &Booking, plan: &MovePlan) -> Result<RefundedPlaces, Refusal> {
        if booking.moves().len() >= MOVES_MAX {
            let limit = MOVES_MAX as u64;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::ExchangeLimitReached) });
        }
        require(booking.state() == BookingState::Confirmed, ErrorCode::BookingStateConflict)?;
        // Money that another booking's chargeback has yet to be set off against can't be carried away either.
        let is_disputed = booking.money.as_ref().is_some_and(|it| it.standing_chargebacks() > 0)
            || booking.chargeback_to_offset() > 0;
        require(!is_disputed, ErrorCode::BookingDisputed)?;
        let note = self.event.risk.notes.get(&booking.seq());
        require(!note.is_some_and(RiskNote::bars_tickets), ErrorCode::OrderUnderReview)?;
        let going = self.event.places_to_refund(booking, &plan.places, &[])?;
        check_tickets(self.event, booking, &going.numbers, 0)?;
        if going.price == plan.value { Ok(going) } else { Err(mismatch(going.price)) }
    }

    /// Records the carried part of `back` as the settled refund `number`, and leaves the surplus in `back`. Returns the
    /// refund's reference.
    fn record_carried(&mut self, number: u32, plan: &MovePlan, back: &mut NewRefund) -> String {
        let (seq, reference) =
            (plan.old.locator().seq(), stored_texts::credit_reference(plan.new.reference()));
        let refund = Refund {
            key: back.key,
            amount: plan.carried,
            decided_ms: self.outbox.clock.now_ms,
            reason: back.reason.clone(),
            reference: reference.clone(),
            taxes: std::mem::take(&mut back.taxes),
        };
        self.change_extras(seq, |extras| extras.refunds.push(refund));
        // No provider pays it.
        self.change_money(seq, |money| money.desk_refunds.push(number));
        self.record_cause(seq, number, std::mem::replace(&mut back.cause, surplus_of(plan)));
        back.price -= plan.carried;
        reference
    }

    /// Makes sure that the attempt is decided. It is abandoned unless the answer lists it as done.
    pub(crate) fn abandon_move(&mut self, principal: UserId, plan: &MovePlan) -> Answer {
        let booking = self.event.owned_booking(principal, plan.old)?;
        check_seller(principal)?;
        require(booking.state().was_sold(), ErrorCode::BookingStateConflict)?;
        if booking.decision(plan).is_none() && booking.moves().len() < MOVES_MAX {
            let abandoned = Move::new(plan.clone(), MoveState::Abandoned, Funds::default());
            self.change_money(booking.seq(), |money| money.links.moves.push(abandoned));
        }
        self.booking_answer(plan.old)
    }

    pub(crate) fn refund_move(
        &mut self,
        principal: UserId,
        key: RequestKey,
        plan: &MovePlan,
    ) -> Answer {
        let id = plan.old;
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        let price = match booking.decision(plan) {
            Some(known) if known.state == MoveState::Refunded => return self.booking_answer(id),
            Some(known) if known.funds.total() > 0 => known.funds.total(),
            Some(_) | None => return refuse(ErrorCode::BookingStateConflict),
        };
        // After a restore, the booking may have moved other places to the same hold.
        let details = booking.links().into_iter().flat_map(|links| &links.refunds);
        let is_credit = |it: &Refund| {
            it.amount == price
                && it.reference == stored_texts::credit_reference(plan.new.reference())
        };
        let credit = details
            .filter(|it| it.kind == RefundKind::Move && it.counterpart == Some(plan.new))
            .rfind(|it| booking.refunds().get(it.refund as usize).is_some_and(is_credit));
        let (seq, credit) = (booking.seq(), credit.map_or(u32::MAX, |it| it.refund));
        let (before, mut taxes) = (self.revenue_of(seq), Vec::new());
        self.change_extras(seq, |extras| {
            if let Some(credit) = extras.refunds.get_mut(credit as usize) {
                (credit.amount, taxes) = (0, std::mem::take(&mut credit.taxes));
                NOTHING_TO_PAY.clone_into(&mut credit.reference);
            }
        });
        self.change_money(seq, |money| {
            for known in money.links.moves.iter_mut().filter(|it| is_same_attempt(&it.plan, plan)) {
                (known.state, known.funds) = (MoveState::Refunded, Funds::default());
            }
        });
        let cut = MoneyChange::RefundCut { booking: id, refund: credit, amount: 0 };
        self.outbox.note(ChangeKind::Money(cut));
        let booking = self.event.find_booking(id)?;
        let left = booking.left_at_provider(self.event.total_of(booking));
        let (reason, cause) = (ABANDONED_REASON.to_owned(), surplus_of(plan));
        let back = NewRefund { key, reason, price, taxes, cause, settle_if_zero: true };
        let (refund, amount) = self.record_refund_owed(seq, left, back);
        self.update_revenue(seq, &before);
        self.outbox.note(ChangeKind::PlacesRefunded {
            booking: id,
            refund,
            places: Vec::new(),
            amount,
        });
        self.booking_answer(id)
    }
}

const fn surplus_of(plan: &MovePlan) -> Cause {
    Cause { kind: RefundKind::MoveSurplus, places: Vec::new(), counterpart: Some(plan.new) }
}
