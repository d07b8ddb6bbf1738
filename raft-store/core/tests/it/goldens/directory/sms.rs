//! Commands, changes and records introduced with SMS messages, one of each kind, for the golden file.

use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::{AccountCommand, Change, ChangeKind, Command, CommandKind, User};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

pub(crate) fn commands() -> Vec<Command> {
    let wanted = |wanted| AccountCommand::SetTexts { user: UserId(3), wanted };
    numbered_commands([true, false].map(wanted).map(CommandKind::Account))
}

pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([ChangeKind::UserChanged { user: UserId(3) }])
}

/// A state with a user who wants SMS messages.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EventId(0x600d), 4, |_| ());
    let user = UserId(3);
    let doc = User {
        email: "ann@example.org".to_owned(),
        password_hash: "$argon2id$x".to_owned(),
        first_name: "Ann".to_owned(),
        last_name: String::new(),
        phone: "+46 70 123 45 67".to_owned(),
        created_ms: 0,
    };
    world.done(CommandKind::RegisterUser { user, doc: Box::new(doc) });
    world.done(CommandKind::Account(AccountCommand::SetTexts { user, wanted: true }));
    world
}
