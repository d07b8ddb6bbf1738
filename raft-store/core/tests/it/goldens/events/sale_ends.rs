//! Entries of the golden file that came with the desk's own end of sale, and with sales that can be reopened.

use rowlock_proto::ids::EventId;
use rowlock_types::{Change, ChangeKind, Command, CommandKind, EventState, LifeCommand, SYSTEM};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

const EVENT: EventId = EventId(0xe2d5);
const DESK_END: LifeCommand = LifeCommand::SetDeskEnd { event: EVENT, ends_ms: 1 << 42 };

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands([CommandKind::Life(DESK_END)])
}

pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([ChangeKind::EventChanged { event: EVENT, state: EventState::Ended }])
}

/// A state with an event whose paused sale was ended by the clock.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EVENT, 8, |_| ());
    world.done(CommandKind::RaiseVersion { version: 2 });
    let pause = LifeCommand::Pause { event: EVENT, reason: "rain".to_owned() };
    for command in [DESK_END, pause, LifeCommand::SetEnd { event: EVENT, ends_ms: 1 }] {
        world.done(CommandKind::Life(command));
    }
    world.now_ms += 5_000;
    let tend = CommandKind::Life(LifeCommand::Tend { max: 1 });
    world.answer(SYSTEM, 0, tend).expect("the sale ends");
    world
}
