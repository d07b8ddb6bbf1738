//! Entries of the golden file that came with grace periods of cancellations.

use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::{Change, ChangeKind, Command, CommandKind, EventState, LifeCommand};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

const EVENT: EventId = EventId(0x600d);
const SCHEDULE: LifeCommand = LifeCommand::ScheduleCancellation { event: EVENT, grace_ms: 900_000 };

pub(crate) fn commands() -> Vec<Command> {
    let kinds = [SCHEDULE, LifeCommand::RevokeCancellation { event: EVENT }];
    numbered_commands(kinds.map(CommandKind::Life))
}

pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([ChangeKind::EventChanged { event: EVENT, state: EventState::Paused }])
}

/// A state with an event whose cancellation is pending.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EVENT, 8, |_| ());
    world.done(CommandKind::RaiseVersion { version: 2 });
    world.now_ms += 5_000;
    world.answer(UserId(7), 9, CommandKind::Life(SCHEDULE)).expect("the version is in force");
    world
}
