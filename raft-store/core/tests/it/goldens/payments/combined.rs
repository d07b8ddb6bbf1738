//! Entries of the golden file that came with orders for several dates.

use rowlock_proto::ids::{BookingId, EventId};
use rowlock_types::money::DirectSale;
use rowlock_types::money::combined::{OrderPayment, OrderShare};
use rowlock_types::{Command, CommandKind, MoneyCommand, SYSTEM, Tender};

pub(crate) use super::adjustments::changes;
use crate::fixture::{World, spec};
use crate::goldens::numbered_commands;

pub(super) const DATES: [EventId; 2] = [EventId(0x600d), EventId(0x600e)];
const PRICE: u64 = 8_000;

/// A state of cluster version 3 with both dates on sale.
pub(super) fn two_dates() -> World {
    let mut world = World::at_version(1).with_sale(DATES[0], 16, |_| {});
    world.done(CommandKind::RaiseVersion { version: 3 });

    let spec = Box::new(spec(world.upload(16)));
    world.done(CommandKind::CreateEvent { event: DATES[1], spec });
    world.done(CommandKind::PublishEvent { event: DATES[1] });
    world
}

pub(super) fn apply_all(world: &mut World, steps: impl IntoIterator<Item = CommandKind>) {
    for step in steps {
        world.answer(SYSTEM, world.index.into(), step).unwrap();
    }
}

fn prepare([lead, part]: [BookingId; 2], amount: u64) -> Vec<CommandKind> {
    let shares = vec![OrderShare::new(lead, amount), OrderShare::new(part, amount)];
    let steps = [
        MoneyCommand::BeginOrder { booking: lead, shares },
        MoneyCommand::JoinOrder { booking: part, lead, attempt: 1, amount },
        MoneyCommand::PrepareOrder { booking: lead, attempt: 1 },
    ];
    steps.map(CommandKind::Money).into()
}

fn settle([lead, part]: [BookingId; 2], payment: Option<OrderPayment>) -> CommandKind {
    let payment = payment.map(Box::new);
    CommandKind::Money(MoneyCommand::SettlePart { booking: part, lead, attempt: 1, payment })
}

/// Returns the steps that pay two holds of `amount` each with one charge.
pub(super) fn pay_online(order: [BookingId; 2], amount: u64) -> Vec<CommandKind> {
    let intent = "pi_1".to_owned();
    let mut payment = OrderPayment::default();
    payment.intent.clone_from(&intent);

    let mut steps = prepare(order, amount);
    steps.extend([
        CommandKind::AttachIntent { booking: order[0], attempt: 1, intent: intent.clone() },
        CommandKind::ConfirmPayment { booking: order[0], attempt: 1, intent },
        settle(order, Some(payment)),
    ]);
    steps
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands(pay_online([BookingId(1), BookingId(2)], PRICE))
}

/// A state with orders that are paid, open, declined, and sold at the desk with a lost part.
pub(crate) fn world() -> World {
    let mut world = two_dates();
    let [paid, open, declined, at_desk] = [0_u32, 2, 4, 6]
        .map(|seat| DATES.map(|date| world.held(1 + u128::from(seat), date, &[seat])));

    apply_all(&mut world, pay_online(paid, PRICE));
    for order in [open, declined, at_desk] {
        apply_all(&mut world, prepare(order, PRICE));
    }

    let reason = "declined".to_owned();
    let fail = CommandKind::FailPayment { booking: declined[0], attempt: 1, reason };
    apply_all(&mut world, [fail, settle(declined, None)]);

    let sale = Box::new(DirectSale {
        tender: Tender::Cash,
        amount: 2 * PRICE,
        reference: "till".to_owned(),
        reason: String::new(),
    });
    let sell = MoneyCommand::SellOrder { booking: at_desk[0], attempt: 1, sale };
    let refund = MoneyCommand::RefundPart { booking: at_desk[0], part: at_desk[1] };
    apply_all(&mut world, [sell, refund].map(CommandKind::Money));
    world
}
