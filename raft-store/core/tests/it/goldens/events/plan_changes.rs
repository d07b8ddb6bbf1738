//! Entries of the golden file that came with changes of an event's plan.

use rowlock_proto::ids::{EventId, SeatMapHash};
use rowlock_types::{Command, CommandKind, MapChange, SYSTEM};

pub(crate) use super::blocked::changes;
use crate::fixture::World;
use crate::goldens::numbered_commands;

const EVENT: EventId = EventId(0x600d);

fn replace(from: SeatMapHash, to: SeatMapHash) -> CommandKind {
    let change = Box::new(MapChange { from, to, removed: vec![2] });
    CommandKind::ReplaceMap { event: EVENT, change }
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands([replace(SeatMapHash([1; 32]), SeatMapHash([2; 32]))])
}

/// A state whose plan has lost a seat and gained one. An old seat and the new one are held.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EVENT, 4, |_| {});
    world.done(CommandKind::RaiseVersion { version: 3 });
    world.held(1, EVENT, &[0]);

    let command = replace(world.upload(4), world.upload(5));
    world.answer(SYSTEM, 7, command).unwrap();
    world.held(2, EVENT, &[4]);
    world
}
