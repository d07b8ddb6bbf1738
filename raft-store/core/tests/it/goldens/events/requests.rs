//! Entries of the golden file that came with remembered requests of organisers and ended sessions.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::{
    AccountCommand, Change, ChangeKind, Command, CommandKind, EventPatch, EventState,
};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands, user};

/// One request that is done, and one that is refused, since the seat does not exist.
fn orders(event: EventId) -> [CommandKind; 2] {
    let patch = EventPatch { max_seats_per_user: Some(4), ..EventPatch::default() };
    let (seats, reason) = (vec![99], "camera".to_owned());
    [
        CommandKind::UpdateEvent { event, patch: Box::new(patch) },
        CommandKind::BlockSeats { event, seats, reason },
    ]
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands(orders(EventId(0xe0)))
}

pub(crate) fn changes() -> Vec<Change> {
    let state = EventState::Published;
    numbered_changes([ChangeKind::EventChanged { event: EventId(0xe0), state }])
}

/// A state with an event that got both requests, and a user who signed out.
pub(crate) fn world() -> World {
    let (event, anna) = (EventId(0x600d), UserId(3));
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.now_ms = 1_000;
    let [update, block] = orders(event);
    world.answer(anna, 1, update).expect("it is on sale");
    let refused = world.answer(anna, 2, block).expect_err("there is no such seat");
    assert_eq!(refused.code, ErrorCode::SeatUnknown);
    world.done(CommandKind::RegisterUser { user: anna, doc: Box::new(user()) });
    let (session, ttl_ms) = (0x5e55 << 96 | 7, 60_000);
    let start =
        AccountCommand::StartSession { user: anna, session, secret: [3; 32], ttl_ms, passwords: 0 };
    world.done(CommandKind::Account(start));
    let end = AccountCommand::EndSessions { user: anna, session: Some(session) };
    world.done(CommandKind::Account(end));
    world
}
