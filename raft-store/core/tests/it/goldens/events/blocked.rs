//! Commands, changes and records introduced with blocked places of areas, one of each kind, for the golden file.

use rowlock_proto::ids::EventId;
use rowlock_types::{Change, ChangeKind, Command, CommandKind};

use crate::fixture::{World, arena_bytes, spec};
use crate::goldens::{numbered_changes, numbered_commands};

pub(crate) fn commands() -> Vec<Command> {
    let (event, reason) = (EventId(0xe0), "stage".to_owned());
    numbered_commands([CommandKind::BlockPlaces { event, area: 1, count: 300, reason }])
}

pub(crate) fn changes() -> Vec<Change> {
    let (event, reason) = (EventId(0xe0), "stage".to_owned());
    numbered_changes([ChangeKind::PlacesBlocked { event, area: 1, count: 300, reason }])
}

/// A state with an event that has blocked seats and places.
pub(crate) fn world() -> World {
    let (mut world, event) = (World::at_version(1), EventId(0xa7e4a));
    let map = world.upload_bytes(arena_bytes());
    world.done(CommandKind::CreateEvent { event, spec: Box::new(spec(map)) });
    let (seats, reason) = (vec![20, 21], "camera".to_owned());
    world.done(CommandKind::BlockSeats { event, seats, reason });
    for (count, reason) in [(2, "stage"), (1, "press")] {
        let reason = reason.to_owned();
        world.done(CommandKind::BlockPlaces { event, area: 0, count, reason });
    }
    world
}
