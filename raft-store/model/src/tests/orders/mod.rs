//! Orders that pay several bookings together, sent to both the inventory and the model.

pub(super) mod seasons;

use rowlock_core::payments::shares::Share;
use rowlock_types::MoneyCommand;
use rowlock_types::money::{DirectSale, combined as real};

use super::eviction::check_eviction;
use super::histories::{Histories, check_accepted_and_refused, compare_histories};
use super::moves::{Dice, booking_at, booking_no, bookings, move_history};
use super::payments::{model_tender, real_tender};
use super::*;
use crate::moves::{MOVE_KEY, TILL};

fn is_held(booking: &Booking) -> bool {
    booking.state == BookingState::Held
}

/// Returns a request that is mostly the seller's, and otherwise a customer's.
fn request(model: &Model, booking: BookingNo, step: OrderStep, dice: &mut Dice) -> Request {
    let user = match dice.below(16) {
        0 => 1 + dice.below(3),
        1 | 2 => booking_at(model, booking).user,
        _ => 0,
    };
    Request::Seller { booking, user, action: SellerAction::Order(step) }
}

/// Returns a booking's share at its price, or rarely at another.
fn share_of(model: &Model, booking: BookingNo, dice: &mut Dice) -> OrderShare {
    (booking, booking_at(model, booking).total() + u64::from(dice.rarely()))
}

fn begin(model: &Model, lead: BookingNo, parts: &[BookingNo], dice: &mut Dice) -> Request {
    let members = std::iter::once(&lead).chain(parts);
    let shares = members.map(|&booking| share_of(model, booking, dice)).collect();
    let step = OrderStep::Begin { key: dice.below(12), shares };
    request(model, lead, step, dice)
}

/// Begins an order of two or three holds.
fn new_order(model: &Model, dice: &mut Dice) -> Option<Request> {
    let (lead, _) = dice.booking(model, is_held)?;

    let mut parts = Vec::new();
    for _ in 0..2 {
        let (part, _) = dice.booking(model, is_held)?;
        if part != lead && !parts.contains(&part) {
            parts.push(part);
        }
    }
    (!parts.is_empty()).then(|| begin(model, lead, &parts, dice))
}

/// Returns a sale of the order, mostly for the right amount.
fn sale(order: &Order, dice: &mut Dice) -> OrderStep {
    let tenders =
        [Tender::Free, Tender::Complimentary, Tender::Cash, Tender::Card, Tender::Invoice];
    let tender = dice.any(tenders).unwrap();
    let amount = match tender {
        Tender::Free | Tender::Complimentary => 0,
        Tender::Cash | Tender::Card | Tender::Invoice => {
            order.amount_due(tender) + u64::from(dice.rarely())
        }
    };
    OrderStep::Sell { attempt: order.attempt, tender, amount }
}

/// Returns the payment that the lead has recorded for an attempt.
fn decision(model: &Model, lead: BookingNo, attempt: u32) -> Option<OrderPayment> {
    booking_at(model, lead).order_of(lead, attempt)?.payment.clone()
}

/// Returns the next step of an open order, whose lead has this record.
fn next_step(model: &Model, order: &Order, dice: &mut Dice) -> Request {
    let &Order { lead, attempt, .. } = order;
    let (event_no, number) = lead;
    let user = 0;
    let intent = booking_at(model, lead).intent.clone();

    let has_joined = |part: BookingNo| booking_at(model, part).order_of(lead, attempt).is_some();
    let missing = order.parts().into_iter().find(|&(part, _)| !has_joined(part));

    match (dice.below(8), missing) {
        (0, _) => {
            Request::FailPayment { event_no, number, user, attempt, reason: "declined".to_owned() }
        }
        // This one may come too early.
        (1, _) => {
            let intent = if dice.below(4) == 0 { NO_INTENT } else { "pi_1" }.to_owned();
            Request::AttachIntent { event_no, number, user, attempt, intent }
        }
        (_, Some((part, amount))) => {
            request(model, part, OrderStep::Join { lead, attempt, amount }, dice)
        }
        _ if !order.is_prepared => request(model, lead, OrderStep::Prepare { attempt }, dice),
        (2..5, _) if intent.is_empty() => {
            Request::AttachIntent { event_no, number, user, attempt, intent: "pi_1".to_owned() }
        }
        _ if intent.is_empty() => request(model, lead, sale(order, dice), dice),
        (2, _) => {
            Request::Payment(PaymentRequest::Commit { event_no, number, user, attempt, intent })
        }
        _ => Request::ConfirmPayment { event_no, number, user, attempt, intent },
    }
}

/// Returns any step of an earlier or a running attempt, as after a delay or a restore.
fn any_step(model: &Model, dice: &mut Dice) -> Option<Request> {
    let wants_order = dice.below(3) > 0;
    let (number, booking) = dice.booking(model, |booking| {
        if wants_order { booking.ledger.order.is_some() } else { booking.attempt > 0 }
    })?;
    let lead = booking.ledger.order.as_ref().map_or(number, |order| order.lead);

    let lead_booking = booking_at(model, lead);
    let order = lead_booking.ledger.order.as_ref().filter(|order| order.lead == lead);
    let attempt = lead_booking.attempt.saturating_sub(u32::from(dice.rarely()));

    let listed = dice.any(order.map(Order::parts).unwrap_or_default());
    let other = dice.any(bookings(model).filter(|(other, _)| *other != lead))?.0;
    let part = listed.filter(|_| !dice.rarely()).map_or(other, |(part, _)| part);

    let (booking, step) = match dice.below(8) {
        0 => {
            let key = lead_booking.past_requests.payment_keys.last().copied()?;
            let shares = order.map(|order| order.shares.clone()).filter(|it| it.len() > 1)?;
            (lead, OrderStep::Begin { key: if dice.rarely() { key + 1 } else { key }, shares })
        }
        1 => (part, OrderStep::Join { lead, attempt, amount: share_of(model, part, dice).1 }),
        2 => (lead, OrderStep::Prepare { attempt }),
        3 => (lead, sale(order?, dice)),
        4 => (part, OrderStep::Settle { lead, attempt, payment: decision(model, lead, attempt) }),
        5 => {
            let payments = [None, Some(OrderPayment::Sale(Tender::Free, 0))];
            (part, OrderStep::Settle { lead, attempt, payment: dice.any(payments)? })
        }
        _ => (lead, OrderStep::RefundPart { part }),
    };
    Some(request(model, booking, step, dice))
}

/// Mostly returns the next step of an order. Returns `None` if no booking suits the request that was drawn.
pub(super) fn resolve(model: &Model, mut dice: Dice) -> Option<Request> {
    if dice.below(5) == 0 {
        return any_step(model, &mut dice);
    }

    let open =
        bookings(model).filter_map(|(number, booking)| Some((number, booking.open_order()?)));
    let Some((number, order)) = dice.any(open) else { return new_order(model, &mut dice) };

    let &Order { lead, attempt, .. } = order;
    let undecided = booking_at(model, lead).order_of(lead, attempt);
    Some(match undecided.filter(|order| order.payment.is_none()) {
        Some(order) => next_step(model, order, &mut dice),
        None => {
            let payment = decision(model, lead, attempt);
            request(model, number, OrderStep::Settle { lead, attempt, payment }, &mut dice)
        }
    })
}

fn real_sale(tender: Tender, amount: u64) -> DirectSale {
    let (reference, reason) = (TILL.to_owned(), "guest".to_owned());
    DirectSale { tender: real_tender(tender), amount, reference, reason }
}

fn real_payment(payment: OrderPayment) -> real::OrderPayment {
    let mut real_payment = real::OrderPayment::default();
    match payment {
        OrderPayment::Intent(intent) => real_payment.intent = intent,
        OrderPayment::Sale(tender, amount) => real_payment.sale = Some(real_sale(tender, amount)),
    }
    real_payment
}

pub(super) fn command(
    harness: &Harness,
    booking: BookingId,
    step: OrderStep,
) -> (u64, CommandKind) {
    let id = |(event_no, number): BookingNo| harness.booking_id(event_no, number);
    let command = match step {
        OrderStep::Begin { key, shares } => {
            let share = |(member, amount): OrderShare| real::OrderShare::new(id(member), amount);
            let shares = shares.into_iter().map(share).collect();
            return (key, CommandKind::Money(MoneyCommand::BeginOrder { booking, shares }));
        }
        OrderStep::Join { lead, attempt, amount } => {
            MoneyCommand::JoinOrder { booking, lead: id(lead), attempt, amount }
        }
        OrderStep::Prepare { attempt } => MoneyCommand::PrepareOrder { booking, attempt },
        OrderStep::Sell { attempt, tender, amount } => {
            MoneyCommand::SellOrder { booking, attempt, sale: Box::new(real_sale(tender, amount)) }
        }
        OrderStep::Settle { lead, attempt, payment } => {
            let payment = payment.map(real_payment).map(Box::new);
            MoneyCommand::SettlePart { booking, lead: id(lead), attempt, payment }
        }
        OrderStep::RefundPart { part } => MoneyCommand::RefundPart { booking, part: id(part) },
    };
    (MOVE_KEY, CommandKind::Money(command))
}

pub(super) fn from_order(order: real::CombinedOrder) -> Order {
    let share = |share: real::OrderShare| (booking_no(share.booking.locator()), share.amount);
    let payment = |payment: real::OrderPayment| match payment.sale {
        Some(sale) => OrderPayment::Sale(model_tender(sale.tender), sale.amount),
        None => OrderPayment::Intent(payment.intent),
    };

    Order {
        lead: booking_no(order.lead.locator()),
        attempt: order.attempt,
        shares: order.shares.into_iter().map(share).collect(),
        is_prepared: order.prepared,
        payment: order.payment.map(payment),
    }
}

/// Checks that each part lists the share that it has received or waits for, as `rowctl verify` expects.
pub(super) fn compare_shares(model: &Model, received: &[Share]) {
    let mut expected = Vec::new();
    for (number, booking) in bookings(model) {
        if let Some(order) = booking.ledger.order.as_ref().filter(|order| order.lead != number) {
            expected.push((order.lead, order.shares[0], order.payment.is_none()));
        }
    }

    let listed = received.iter().map(|share| {
        let [lead, part] = [share.from, share.to].map(|side| booking_no(side.locator()));
        (lead, (part, share.total), share.is_pending)
    });
    assert_eq!(listed.collect::<Vec<_>>(), expected);
}

fn order_op() -> impl Strategy<Value = Op> {
    any::<u64>().prop_map(|dice| Op::Order(Dice(dice)))
}

/// Histories of sales, refunds and moves, with the steps of orders between them.
pub(super) fn order_history() -> Histories {
    let sales = prop_oneof![
        3 => move_history(),
        2 => payments::payment_history(),
        1 => terms::terms_history(),
        1 => history(),
    ];
    ops::with_interleaved(sales, order_op(), 3)
}

#[test]
fn p4_p6_p11_random_orders_match_the_model() {
    compare_histories(0x04de, 200_000, order_history);
}

#[test]
fn orders_alike_on_a_replica_that_evicts_and_crashes() {
    check_eviction(400, &order_history());
}

#[test]
fn histories_have_each_step_of_an_order_accepted_and_refused() {
    let commands =
        ["begin-order", "join-order", "prepare-order", "sell-order", "settle-part", "refund-part"];
    check_accepted_and_refused(&order_history(), &commands);
}
