//! Entries of the golden file that came with holds at the desk.

use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::{Cart, Change, Command, CommandKind, TermsCommand};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

fn hold(event: EventId, seats: Vec<u32>, code: &str) -> CommandKind {
    let cart = Box::new(Cart { seats, ..Cart::default() });
    let (seller, code) = (UserId(7), code.to_owned());
    CommandKind::Terms(TermsCommand::HoldAtDesk { event, seller, cart, code })
}

pub(crate) fn commands() -> Vec<Command> {
    let event = EventId(0xe0);
    numbered_commands([hold(event, vec![4, 300], ""), hold(event, vec![5], "alpha")])
}

/// Holds at the desk are reported like all others.
pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([])
}

/// A state with a hold at the desk between two others.
pub(crate) fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.now_ms = 1_000;
    world.held(1, event, &[0]);
    world.answer(UserId(0), 1, hold(event, vec![1, 2], "")).expect("they are free");
    world.held(2, event, &[3]);
    world
}
