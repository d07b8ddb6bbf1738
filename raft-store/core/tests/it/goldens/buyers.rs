//! Records and commands about buyers, for the golden file.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::{Buyer, Change, Command, CommandKind};

use super::{numbered_changes, numbered_commands};
use crate::fixture::World;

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
    let mut world = World::on_sale(event, 6, |_| ());
    world.now_ms = 1_000;
    world.held(1, event, &[0]);
    let booking = world.held(2, event, &[1, 2]);
    let named = CommandKind::SetBuyer { booking, buyer: bea() };
    world.answer(UserId(2), 0, named).expect("it is theirs");
    world
}
