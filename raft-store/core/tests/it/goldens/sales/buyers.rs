//! Records and commands about buyers, for the golden file.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::{Buyer, BuyerRules, Change, Command, CommandKind};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

fn bea() -> Option<Box<Buyer>> {
    Some(Box::new(Buyer {
        name: "Bea Berg".to_owned(),
        email: "bea@example.org".to_owned(),
        phone: "+46 70 123 45 67".to_owned(),
        address: "1 Road\nTown".to_owned(),
    }))
}

pub(crate) fn commands() -> Vec<Command> {
    let booking = BookingId(0xb0 << 100);
    numbered_commands([bea(), None].map(|buyer| CommandKind::SetBuyer { booking, buyer }))
}

/// No change names a buyer, so that buyers can be forgotten.
pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([])
}

/// A state with two bookings, of which one has a buyer.
pub(crate) fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.now_ms = 1_000;
    world.held(1, event, &[0]);
    let booking = world.held(2, event, &[1, 2]);
    let named = CommandKind::SetBuyer { booking, buyer: bea() };
    world.answer(UserId(2), 0, named).expect("it is theirs");
    world
}

const RULES: BuyerRules = BuyerRules { accounts_only: true, verified_only: false };

pub(crate) fn rule_commands() -> Vec<Command> {
    let (booking, email) = (BookingId(0xb0 << 100), "bea@example.org".to_owned());
    numbered_commands([
        CommandKind::SetBuyerRules { event: EventId(0x600d), rules: RULES },
        CommandKind::NoteAccountAddress { booking, email },
    ])
}

/// A state with rules for buyers, the note of an account's address, and that of a deleted one.
pub(crate) fn world_with_notes() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.done(CommandKind::RaiseVersion { version: 2 });
    world.done(CommandKind::SetBuyerRules { event, rules: RULES });
    let (booking, email) = (world.held(1, event, &[0]), "A.nna+x@googlemail.com".to_owned());
    let noted = CommandKind::NoteAccountAddress { booking, email };
    world.answer(UserId(1), 0, noted).expect("it is theirs");
    let booking = world.held(2, event, &[1, 2]);
    for buyer in [bea(), None] {
        world.answer(UserId(2), 0, CommandKind::SetBuyer { booking, buyer }).expect("it is theirs");
    }
    world
}
