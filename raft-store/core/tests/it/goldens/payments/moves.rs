//! Entries of the golden file that came with moves and the details of refunds.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::money::DirectSale;
use rowlock_types::moves::{Handover, MovePlan};
use rowlock_types::{Cart, Command, CommandKind, MoneyCommand, SYSTEM, Tender, TermsCommand};

pub(crate) use super::adjustments::changes;
use crate::fixture::{World, booking};
use crate::goldens::numbered_commands;

const EVENT: EventId = EventId(0x600d);
const CLERK: UserId = UserId(2);

fn steps(old: BookingId, new: BookingId) -> [CommandKind; 4] {
    let (reference, reason) = ("till".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount: 8_000, reference, reason });
    let mut plan = Box::new(MovePlan::new(old, new, 1, CLERK));
    (plan.value, plan.carried) = (8_000, 5_000);
    let mut handover = Box::<Handover>::default();
    (handover.funds.cash, handover.owner) = (5_000, Some(UserId(1)));
    [
        MoneyCommand::ConfirmDirect { booking: old, sale },
        MoneyCommand::BeginMove { booking: new, plan: plan.clone() },
        MoneyCommand::MoveOut { booking: old, plan },
        MoneyCommand::SettleMove { booking: new, attempt: 1, handover: Some(handover) },
    ]
    .map(CommandKind::Money)
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands(steps(BookingId(1), BookingId(2)))
}

/// A state with both bookings of a move to a cheaper seat.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EVENT, 8, |_| {});
    for version in [2, 3] {
        world.done(CommandKind::RaiseVersion { version });
    }
    let old = world.held(1, EVENT, &[0]);
    let cart = Box::new(Cart { seats: vec![1], ..Cart::default() });
    let hold = TermsCommand::HoldAtDesk { event: EVENT, seller: CLERK, cart, code: String::new() };
    let new = booking(world.answer(SYSTEM, 7, CommandKind::Terms(hold))).booking;
    for (key, step) in (8..).zip(steps(old, new)) {
        world.answer(SYSTEM, key, step).unwrap();
    }
    world
}
