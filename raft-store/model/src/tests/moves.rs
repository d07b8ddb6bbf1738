//! Moves and changes of owners and buyers, sent to both the inventory and the model.

use rowlock_core::payments::shares::{Share, Shares};
use rowlock_proto::ids::BookingLocator;
use rowlock_types::access::Correction;
use rowlock_types::ledger::LedgerView;
use rowlock_types::money::{
    ChargebackShift as RealShift, DeskPayment, DirectSale, LostRefund, RefundReport,
};
use rowlock_types::{Buyer, MoneyCommand, moves as real, stored_texts};

use super::histories::Histories;
use super::payments::{model_tender, payment_op, real_tender};
use super::*;
use crate::moves::{MOVE_KEY, TILL, carried_reference};

/// The random numbers from which a request is made, once the state is known.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, count: u64) -> u64 {
        self.0 = rowlock_proto::shard::mix64(self.0.wrapping_add(1));
        self.0 % count
    }

    pub(super) fn rarely(&mut self) -> bool {
        self.below(16) == 0
    }

    pub(super) fn any<T>(&mut self, all: impl IntoIterator<Item = T>) -> Option<T> {
        let all = Vec::from_iter(all);
        let at = usize::try_from(self.below(all.len().max(1) as u64)).unwrap();
        all.into_iter().nth(at)
    }

    /// Returns a booking that `fits`, or rarely any other.
    pub(super) fn booking<'a>(
        &mut self,
        model: &'a Model,
        fits: impl Fn(&Booking) -> bool,
    ) -> Option<(BookingNo, &'a Booking)> {
        let is_any = self.rarely();
        self.any(bookings(model).filter(|it| is_any || fits(it.1)))
    }
}

pub(super) fn bookings(model: &Model) -> impl Iterator<Item = (BookingNo, &Booking)> {
    model.events.iter().enumerate().flat_map(|(event_no, event)| {
        (1..).map(move |number| (event_no, number)).zip(&event.bookings)
    })
}

pub(super) fn booking_at(model: &Model, (event_no, number): BookingNo) -> &Booking {
    &model.events[event_no].bookings[number as usize - 1]
}

fn new_plan(model: &Model, dice: &mut Dice) -> Option<MovePlan> {
    let (old, sold) = dice.booking(model, |it| it.state == BookingState::Confirmed)?;
    let (new, hold) = dice.booking(model, |it| it.state == BookingState::Held && it.cart.desk)?;
    let mut places =
        Vec::from_iter(sold.places().iter().map(|it| it.0).filter(|_| dice.below(2) == 0));
    let value = sold.value_of(&places) + u64::from(dice.rarely());
    places.extend(dice.rarely().then_some(99));
    let carried = if dice.below(4) == 0 { 0 } else { value.min(hold.total()) };
    let due = hold.total() - carried + u64::from(dice.rarely());
    let sale = if carried == 0 && (due == 0 || dice.rarely()) {
        Some((Tender::Complimentary, 0))
    } else {
        dice.any([Tender::Cash, Tender::Card, Tender::Invoice]).zip((due > 0).then_some(due))
    };
    let (attempt, pays_out) = (hold.attempt + 1 + u32::from(dice.rarely()), dice.below(3) == 0);
    (old != new).then_some(MovePlan { old, new, attempt, places, value, carried, sale, pays_out })
}

/// Settles a hold as its old booking has decided. The amount is rarely wrong.
fn settle(model: &Model, plan: &MovePlan, dice: &mut Dice) -> SellerAction {
    let old = booking_at(model, plan.old);
    let awaited = booking_at(model, plan.new).pending_move();
    let is_done = |it: &&Move| {
        it.state == MoveState::Done
            && awaited.is_none_or(|own| *own == it.plan || own.attempt != plan.attempt)
    };
    let excess = u64::from(dice.rarely());
    let handover = old.decision(plan).filter(is_done).map(|done| Handover {
        funds: done.funds.map(|it| it + excess),
        intent: old.intent.clone(),
        charged_for: old.ledger.charged_for.unwrap_or(plan.old),
        owner: (!old.cart.desk).then_some(old.user),
        address: old.address.clone(),
    });
    SellerAction::SettleMove { attempt: plan.attempt, handover }
}

/// Mostly returns the next step of a move. Otherwise it is any step of any plan, as after a delay or a restore.
fn move_step(model: &Model, dice: &mut Dice) -> Option<(BookingNo, SellerAction)> {
    let pending = dice.any(bookings(model).filter_map(|it| it.1.pending_move().cloned()));
    let known =
        bookings(model).flat_map(|(_, it)| it.ledger.move_in.iter().chain(&it.ledger.moves_out));
    let (plan, step) = match (dice.below(12), pending) {
        (0, _) => (new_plan(model, dice)?, dice.below(5)),
        (1..4, _) => (dice.any(known)?.plan.clone(), dice.below(5)),
        (_, None) => (new_plan(model, dice)?, 0),
        (_, Some(plan)) if booking_at(model, plan.old).decision(&plan).is_some() => (plan, 3),
        (_, Some(plan)) => (plan, dice.any([1, 1, 1, 2])?),
    };
    Some(match step {
        0 if plan.carried > 1 && dice.below(4) == 0 => {
            // The price is lower by what is carried less.
            let reduction = 1 + dice.below(plan.carried - 1);
            let plan = MovePlan { carried: plan.carried - reduction, ..plan };
            (plan.new, SellerAction::BeginReducedMove(plan, reduction))
        }
        0 => (plan.new, SellerAction::BeginMove(plan)),
        1 => (plan.old, SellerAction::MoveOut(plan)),
        2 => (plan.old, SellerAction::AbandonMove(plan)),
        3 => (plan.new, settle(model, &plan, dice)),
        _ => (plan.old, SellerAction::RefundMove(plan)),
    })
}

/// Returns the giving of a chargeback, or the taking of a shift. The taker may learn of a reversal early or late.
fn shift_step(model: &Model, dice: &mut Dice) -> Option<(BookingNo, SellerAction)> {
    let given = dice.any(bookings(model).flat_map(|(_, booking)| &booking.ledger.shifts_out));
    if let Some(given) = given.filter(|_| dice.below(2) == 0) {
        let is_reversed = dice.below(3) == 0;
        let shift = ChargebackShift { is_reversed, ..given.clone() };
        return Some((given.to, SellerAction::TakeChargeback(shift)));
    }

    let parts = bookings(model).flat_map(|(number, booking)| {
        let own = booking.ledger.chargebacks.iter().map(|own| (&own.0, own.1));
        let taken = booking.ledger.shifts_in.iter().map(|shift| (&shift.name, shift.amount));
        own.chain(taken).map(move |part| (number, part))
    });
    let (from, (name, amount)) = dice.any(parts)?;
    let (to, _) = dice.booking(model, |booking| booking.confirmed_ms != 0)?;

    let amount = 1 + dice.below(2 * amount);
    let shift = ChargebackShift { name: name.clone(), from, to, amount, is_reversed: false };
    (from != to).then_some((from, SellerAction::GiveChargeback(shift)))
}

/// Returns `None` if no booking suits the request that was drawn.
pub(super) fn resolve(model: &Model, mut dice: Dice) -> Option<Request> {
    let (booking, action) = match dice.below(12) {
        0 => (
            dice.booking(model, |it| it.confirmed_ms != 0)?.0,
            SellerAction::SetOwner(1 + dice.below(3)),
        ),
        1 | 2 => {
            let (address, recalls) = (accounts::address(dice.any(0..2)?), dice.below(2) == 0);
            (
                dice.booking(model, Booking::is_live)?.0,
                SellerAction::CorrectBuyer { address, recalls },
            )
        }
        3..6 => shift_step(model, &mut dice).or_else(|| move_step(model, &mut dice))?,
        _ => move_step(model, &mut dice)?,
    };
    let user = if dice.rarely() { 1 + dice.below(3) } else { 0 };
    let has_key = user == 0 && matches!(action, SellerAction::CorrectBuyer { .. });
    let request = Request::Seller { booking, user, action };
    Some(if has_key {
        Request::Idempotent { key: 1 + dice.below(12), request: Box::new(request) }
    } else {
        request
    })
}

pub(super) fn real_buyer(email: String) -> Buyer {
    Buyer { email, ..Buyer::default() }
}

pub(super) fn command(
    harness: &Harness,
    booking: BookingNo,
    action: SellerAction,
) -> (u64, CommandKind) {
    let id = |(event_no, number)| harness.booking_id(event_no, number);
    let booking = id(booking);
    let real_plan = |it: MovePlan| {
        let mut plan = real::MovePlan::new(id(it.old), id(it.new), it.attempt, UserId(1));
        (plan.places, plan.value, plan.carried) = (it.places, it.value, it.carried);
        plan.sale = it.sale.map(|(tender, amount)| DirectSale {
            tender: real_tender(tender),
            amount,
            reference: TILL.to_owned(),
            reason: "guest".to_owned(),
        });
        plan.payout = it
            .pays_out
            .then(|| DeskPayment { tender: RealTender::Cash, reference: TILL.to_owned() });
        Box::new(plan)
    };
    let real_handover = |it: Handover| {
        let mut handover = real::Handover::default();
        let funds = &mut handover.funds;
        [funds.provider, funds.cash, funds.card, funds.invoice] = it.funds;
        (handover.intent, handover.charged_for) = (it.intent, Some(id(it.charged_for)));
        handover.owner = it.owner.map(|owner| UserId(owner.into()));
        handover.buyer = it.address.map(real_buyer);
        Box::new(handover)
    };
    let command = match action {
        SellerAction::BeginMove(it) => MoneyCommand::BeginMove { booking, plan: real_plan(it) },
        SellerAction::BeginReducedMove(plan, reduction) => {
            MoneyCommand::BeginReducedMove { booking, plan: real_plan(plan), reduction }
        }
        SellerAction::GiveChargeback(it) | SellerAction::TakeChargeback(it) => {
            let mut shift = Box::new(RealShift::new(&it.name, id(it.from), id(it.to), it.amount));
            shift.is_reversed = it.is_reversed;
            MoneyCommand::ShiftChargeback { booking, shift }
        }
        SellerAction::ReportRefund { refund, name, is_failed } => {
            let report = Box::new(RefundReport::new(refund, &name, is_failed));
            MoneyCommand::ReportRefund { booking, report }
        }
        SellerAction::RecordRefund { key, places, amount } => {
            let refund = Box::new(LostRefund { places, amount, reason: "restored".to_owned() });
            return (key, CommandKind::Money(MoneyCommand::RecordRefund { booking, refund }));
        }
        SellerAction::SettleAtDesk { refund, tender, name } => {
            let paid = Box::new(DeskPayment { tender: real_tender(tender), reference: name });
            MoneyCommand::SettleAtDesk { booking, refund, paid }
        }
        SellerAction::MoveOut(it) => MoneyCommand::MoveOut { booking, plan: real_plan(it) },
        SellerAction::AbandonMove(it) => MoneyCommand::AbandonMove { booking, plan: real_plan(it) },
        SellerAction::RefundMove(it) => MoneyCommand::RefundMove { booking, plan: real_plan(it) },
        SellerAction::SettleMove { attempt, handover } => {
            MoneyCommand::SettleMove { booking, attempt, handover: handover.map(real_handover) }
        }
        SellerAction::SetOwner(it) => MoneyCommand::SetOwner { booking, owner: UserId(it.into()) },
        SellerAction::CorrectBuyer { address, recalls } => {
            let correction =
                if recalls { Correction::RecallTickets } else { Correction::KeepCodes };
            let buyer = Box::new(real_buyer(address));
            return (0, CommandKind::CorrectBuyer { booking, buyer, correction });
        }
        SellerAction::Order(step) => return orders::command(harness, booking, step),
        SellerAction::Season(step) => return orders::seasons::command(harness, booking, step),
        SellerAction::WaiveFees => {
            return (0, CommandKind::Terms(TermsCommand::WaiveFees { booking }));
        }
        SellerAction::Purchase(step) => return (0, purchases::command(booking, step)),
    };
    (MOVE_KEY, CommandKind::Money(command))
}

pub(super) fn booking_no(locator: BookingLocator) -> BookingNo {
    let mut in_slot = (0..2).filter(|&it| event_id(it).slot() == locator.slot());
    (in_slot.nth(locator.event_no() as usize - 1).unwrap(), locator.seq())
}

fn from_move(real::Move { plan, state, funds, .. }: real::Move) -> Move {
    let state = match state {
        real::MoveState::Pending => MoveState::Pending,
        real::MoveState::Done => MoveState::Done,
        real::MoveState::Abandoned => MoveState::Abandoned,
        real::MoveState::Refunded => MoveState::Refunded,
        other => panic!("the model does not know {other:?}"),
    };
    let real::MovePlan { attempt, places, value, carried, .. } = plan;
    let [old, new] = [plan.old, plan.new].map(|it| booking_no(it.locator()));
    let sale = plan.sale.map(|it| (model_tender(it.tender), it.amount));
    let pays_out = plan.payout.is_some();
    let plan = MovePlan { old, new, attempt, places, value, carried, sale, pays_out };
    Move { plan, state, funds: [funds.provider, funds.cash, funds.card, funds.invoice] }
}

/// Adds the moves of a real ledger to the booking with this ID.
pub(super) fn add_from_view(booking: &mut Booking, id: BookingId, view: LedgerView) {
    let ledger = &mut booking.ledger;
    for known in view.moves {
        match known.plan.new == id {
            true => assert_eq!(ledger.move_in.replace(from_move(known)), None),
            false => ledger.moves_out.push(from_move(known)),
        }
    }
    for RealShift { reference: name, from, to, amount, is_reversed, .. } in view.chargeback_shifts {
        let shifts = if from == id { &mut ledger.shifts_out } else { &mut ledger.shifts_in };
        let [from, to] = [from, to].map(|side| booking_no(side.locator()));
        shifts.push(ChargebackShift { name, from, to, amount, is_reversed });
    }
    for RefundReport { refund, reference, is_failed, .. } in view.refund_reports {
        match is_failed {
            true => ledger.failed_refunds.push((refund, reference)),
            false => assert_eq!(ledger.pending_refunds.insert(refund, reference), None),
        }
    }
    ledger.payouts = view.payouts.iter().map(|it| (it.refund, model_tender(it.tender))).collect();
    ledger.charged_for = view.charged_for.map(|it| booking_no(it.locator()));
    ledger.order = view.combined.map(orders::from_order);
    ledger.season = view.season.map(orders::seasons::from_date);
    ledger.held_by = view.held_by.map(|it| u64::try_from(it.0).unwrap());
    let payments = ledger.desk.iter_mut().map(|it| &mut it.2);
    for text in payments.chain(booking.refunds.iter_mut().map(|it| &mut it.2)) {
        if let Some(other) =
            stored_texts::origin_of_move(text).or_else(|| stored_texts::credited_order(text))
        {
            *text = carried_reference(booking_no(other.0));
        }
    }
}

/// Checks that both sides of a finished move list the same share, as `rowctl verify` expects.
pub(super) fn compare_shares(model: &Model, state: &State) {
    let mut shares = Shares::default();
    (0..model.events.len()).for_each(|it| shares.add(state.whole_event(event_id(it)).unwrap()));

    let is_of_order =
        |share: &Share| booking_at(model, booking_no(share.to.locator())).ledger.order.is_some();
    let (of_orders, of_moves): (Vec<Share>, Vec<Share>) =
        shares.received.iter().copied().partition(is_of_order);
    orders::compare_shares(model, &of_orders);

    let incoming = bookings(model).filter_map(|it| it.1.ledger.move_in.as_ref());
    let incoming = Vec::from_iter(incoming.filter(|it| it.plan.carried > 0));
    assert_eq!(of_moves.len(), incoming.len());
    for (share, known) in of_moves.iter().zip(incoming) {
        assert_eq!(
            (share.total, share.is_pending),
            (known.plan.carried, known.state == MoveState::Pending)
        );
        if booking_at(model, known.plan.old).decision(&known.plan) == Some(known) {
            assert!(shares.given.contains(&Share { is_refunded: false, ..*share }), "{shares:?}");
        }
    }
    compare_members(model, &shares);
}

/// Checks that each sold booking that is linked to another is listed, with its epoch and its pending change.
fn compare_members(model: &Model, shares: &Shares) {
    let mut expected = Vec::new();
    for (number, booking) in bookings(model) {
        let Booking { ledger, purchase, .. } = booking;
        let has_moved_out = ledger.moves_out.iter().any(|known| known.state == MoveState::Done);
        let is_in_order = ledger.order.as_ref().is_some_and(|order| !order.parts().is_empty());
        if booking.was_sold() && (ledger.move_in.is_some() || has_moved_out || is_in_order) {
            expected.push((number, purchase.epoch, purchase.pending.is_some()));
        }
    }

    let listed = shares.members.iter().map(|member| {
        (booking_no(member.booking.locator()), member.epoch, member.has_pending_change)
    });
    assert_eq!(listed.collect::<Vec<_>>(), expected);
}

/// Histories in which bookings are moved within and between two events, and are refunded, disputed and scanned meanwhile.
pub(super) fn move_history() -> Histories {
    let hold = (0_usize..2, 1_u64..4, 0_u64..20, ops::seats(), 0_u8..8).prop_map(
        |(event_no, user, key, seats, kind)| {
            let cart = Cart { seats_only: false, desk: kind > 1, ..seats_only_cart(seats) };
            Op::Request(Request::Hold { event_no, user, key, cart })
        },
    );
    let act = |(event_no, pick, action)| Op::Booking { event_no, pick, by: Actor::Owner, action };
    let lifecycle = (0_usize..2, 0_u8..12).prop_map(|(event_no, choice)| {
        let action = match choice {
            0 => return Request::Cancel { event_no },
            1 => LifecycleAction::CancelAfter { grace_ms: 60_000 },
            2 => LifecycleAction::End,
            3..7 => LifecycleAction::Uncancel,
            _ => return Request::ProcessLifecycle { max: 2 },
        };
        Request::Lifecycle { event_no, action }
    });
    let steps = ops::with_time_steps(prop_oneof![
        8 => hold,
        20 => any::<u64>().prop_map(|it| Op::Seller(Dice(it))),
        8 => (0_usize..2, 1_u8..4, ops::action()).prop_map(act),
        6 => payment_op().prop_map(Op::Payment),
        1 => doors::door_op().prop_map(Op::Door),
        1 => lifecycle.prop_map(Op::Request),
        1 => Just(Op::Restart),
    ]);
    let terms = (0_usize..2, terms::pricing_op());
    let terms =
        prop::collection::vec(terms.prop_map(|(event_no, op)| Op::Terms { event_no, op }), 0..4);
    let begin = move |(mut first, steps): (Vec<Op>, Vec<(i64, Op)>)| {
        // Limits also count by a buyer's address, which the model does not do.
        let to = EventUpdate { opens_ms: None, date_ms: None, ttl_ms: None, limit: Some(0) };
        let hold =
            Request::Hold { event_no: 0, user: 1, key: 0, cart: seats_only_cart(vec![7, 8, 9]) };
        first.extend(
            [Request::UpdateEvent { event_no: 1, to }, Request::Publish { event_no: 1 }, hold]
                .map(Op::Request),
        );
        // The first booking is paid by card.
        first.extend(vec![act((0, 1, BookingAction::Next { choice: 7 })); 3]);
        first.into_iter().map(|op| (100, op)).chain(steps).collect()
    };
    (terms, steps).prop_map(begin).boxed()
}

#[test]
fn histories_reach_every_end_of_a_move_and_pass_shares_on() {
    let (mut random, histories) = (runner(1, 0x5a4e), move_history());
    let mut seen = BTreeSet::new();
    for _ in 0..100 {
        let model = play(histories.new_tree(&mut random).unwrap().current(), None).model;
        for (_, Booking { ledger, .. }) in
            bookings(&model).filter(|it| it.1.ledger.charged_for.is_some())
        {
            seen.extend(ledger.moves_out.iter().map(|it| format!("{:?}", it.state)));
        }
    }
    assert_eq!(Vec::from_iter(seen), ["Abandoned", "Done", "Refunded"]);
}

#[test]
fn histories_take_standing_and_reversed_chargebacks() {
    let (mut random, histories) = (runner(1, 0x5a4e), move_history());
    let mut seen = BTreeSet::new();
    for _ in 0..100 {
        let model = play(histories.new_tree(&mut random).unwrap().current(), None).model;
        let taken = bookings(&model).flat_map(|(_, booking)| &booking.ledger.shifts_in);
        seen.extend(taken.map(|shift| shift.is_reversed));
    }
    assert_eq!(Vec::from_iter(seen), [false, true]);
}
