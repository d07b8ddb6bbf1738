//! Kinds of users, authors of grants, and ended links and codes, for the golden file.

use rowlock_proto::ids::{EventId, OrganisationId, UserId};
use rowlock_types::access::UserKind;
use rowlock_types::organisations::{Invite, MemberRole};
use rowlock_types::{CommandKind, OrganisationCommand};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const ANNA: UserId = UserId(1);

fn users() -> [CommandKind; 2] {
    let friend = UserKind::Friend { sender: ANNA, address: "ben@example.org".to_owned() };
    [(7, UserKind::Guest), (8, friend)].map(|(id, kind)| CommandKind::AddUser {
        user: UserId(id),
        name: format!("user {id}"),
        kind: Box::new(kind),
    })
}

fn world() -> World {
    let (event, organisation) = (EventId(0x600d), OrganisationId(0xa0 << 100));
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.done(CommandKind::RaiseVersion { version: 3 });
    users().into_iter().for_each(|command| world.done(command));
    let booking = world.held(1, event, &[0]);
    let (amount, intent) = (world.state.booking(booking).unwrap().total, "pi_1".to_owned());
    let email = "bea@example.org".to_owned();
    let invite =
        Box::new(Invite { email, role: MemberRole::Owner, secret: [5; 32], ttl_ms: 60_000 });
    let commands = [
        CommandKind::BeginPayment { booking, amount },
        CommandKind::AttachIntent { booking, attempt: 1, intent: intent.clone() },
        CommandKind::ConfirmPayment { booking, attempt: 1, intent },
        CommandKind::TransferTicket { booking, place: 0, version: 0, to: ANNA },
        CommandKind::Organisation(OrganisationCommand::Create {
            organisation,
            owner: ANNA,
            name: "Anvil".to_owned(),
        }),
        CommandKind::Organisation(OrganisationCommand::Invite {
            organisation,
            invitation: 9,
            invite,
        }),
    ];
    for (key, command) in (100..).zip(commands) {
        world.answer(ANNA, key, command).unwrap();
    }
    world
}

#[test]
fn access_records_match_their_golden_bytes() {
    let golden = Golden {
        file: "v3-access.txt",
        commands: || numbered_commands(users()),
        changes: || numbered_changes([]),
        world,
        kinds: &[0, 1, 3, 4, 5, 6, 9, 26, 35, 36, 80],
    };
    check_written(&golden);
    check_read(&golden);
}
