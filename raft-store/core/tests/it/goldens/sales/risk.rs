//! Records and commands about orders that may be fraud, for the golden file.

use rowlock_proto::ids::{BookingId, EventId};
use rowlock_types::risk::{Reason, RiskCommand, RiskLimits};
use rowlock_types::{Change, Command, CommandKind, SYSTEM};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

fn reasons() -> Vec<Reason> {
    let reason = |rule: &str, points| Reason { rule: rule.to_owned(), points };
    vec![reason("lapsed-holds", 40), reason("speed", 10)]
}

pub(crate) fn commands() -> Vec<Command> {
    let (event, booking) = (EventId(0xe0), BookingId(0xb0 << 100));
    let limits = RiskLimits { look_from: 50, refuse_from: 90 };
    let kinds = [
        RiskCommand::SetLimits { event, limits },
        RiskCommand::Note { booking, reasons: reasons(), look: true },
        RiskCommand::Judge { booking, fine: true },
    ];
    numbered_commands(kinds.map(CommandKind::Risk))
}

/// No change has them: risk notes are not in the feed.
pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([])
}

/// A state with two bookings, of which one was noted.
pub(crate) fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.now_ms = 1_000;
    world.held(1, event, &[0]);
    let booking = world.held(2, event, &[1, 2]);
    let limits = RiskLimits { look_from: 50, refuse_from: 0 };
    for command in [
        RiskCommand::SetLimits { event, limits },
        RiskCommand::Note { booking, reasons: reasons(), look: true },
    ] {
        world.answer(SYSTEM, 0, CommandKind::Risk(command)).expect("the cluster may");
    }
    world
}
