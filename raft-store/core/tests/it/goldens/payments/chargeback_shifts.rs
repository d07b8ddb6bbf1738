//! Entries of the golden file that came with shifts of chargebacks and reduced moves.

use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::money::{ChargebackOrder, ChargebackShift};
use rowlock_types::moves::MovePlan;
use rowlock_types::{Cart, Command, CommandKind, MoneyCommand, SYSTEM, TermsCommand};

pub(crate) use super::adjustments::changes;
use super::combined::{DATES, apply_all, pay_online, two_dates};
use crate::fixture::{World, booking};
use crate::goldens::numbered_commands;

const CLERK: UserId = UserId(2);

fn steps([from, to]: [BookingId; 2], hold: BookingId) -> [CommandKind; 4] {
    let (reference, reason) = ("dp_1".to_owned(), "fraud".to_owned());
    let order = Box::new(ChargebackOrder { reference, amount: 3_000, reason, void: false });
    let shift = Box::new(ChargebackShift::new("dp_1", from, to, 2_000));
    let mut plan = Box::new(MovePlan::new(to, hold, 1, CLERK));
    (plan.value, plan.carried) = (6_500, 6_500);

    [
        MoneyCommand::MarkChargeback { booking: from, order },
        MoneyCommand::ShiftChargeback { booking: from, shift: shift.clone() },
        MoneyCommand::ShiftChargeback { booking: to, shift },
        MoneyCommand::BeginReducedMove { booking: hold, plan, reduction: 1_500 },
    ]
    .map(CommandKind::Money)
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands(steps([BookingId(1), BookingId(2)], BookingId(3)))
}

/// A state with both sides of a shift, and a hold that waits for a reduced move.
pub(crate) fn world() -> World {
    let mut world = two_dates();
    world.done(CommandKind::RaiseVersion { version: 4 });
    let paid = DATES.map(|date| world.held(1, date, &[0]));
    apply_all(&mut world, pay_online(paid, 8_000));

    let cart = Box::new(Cart { seats: vec![2], ..Cart::default() });
    let hold =
        TermsCommand::HoldAtDesk { event: DATES[0], seller: CLERK, cart, code: String::new() };
    let hold = booking(world.answer(SYSTEM, 1_000, CommandKind::Terms(hold))).booking;
    apply_all(&mut world, steps(paid, hold));
    world
}
