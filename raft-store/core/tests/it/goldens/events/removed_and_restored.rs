//! A seat that has only the reason of removed seats, and a version that skipped after a restore, for the golden file.

use rowlock_proto::ids::EventId;
use rowlock_proto::seat_map::REMOVED_REASON;
use rowlock_types::{Change, Command, CommandKind, MapChange};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};
use crate::restored_codes::{sell_first_ticket, transfer, with_gala};

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands([CommandKind::RaiseVersion { version: 4 }])
}

pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([])
}

pub(crate) fn world() -> World {
    let event = EventId(0x600d);
    let (mut world, booking) = sell_first_ticket(with_gala(World::at_version(1)).upgraded(4));

    let map = world.state.event(event).unwrap().spec.map;
    let change = Box::new(MapChange { from: map, to: map, removed: vec![4] });
    world.done(CommandKind::ReplaceMap { event, change });
    world.done(CommandKind::BlockSeats { event, seats: vec![5], reason: REMOVED_REASON.into() });

    world.restore();
    transfer(&mut world, booking, 0, 1, 2);
    world
}
