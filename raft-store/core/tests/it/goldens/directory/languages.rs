//! Organisations with a language and legal details, for the golden file.

use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::organisations::Legal;
use rowlock_types::{Change, Command, CommandKind, OrganisationCommand};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

/// Has legal details.
const ANVIL: OrganisationId = OrganisationId(0xa0 << 100);
const FORGE: OrganisationId = OrganisationId(0xa1 << 100);
/// Both.
const MILL: OrganisationId = OrganisationId(0xa2 << 100);

fn all() -> Vec<CommandKind> {
    let text = |text: &str| text.to_owned();
    let create = |organisation| {
        let (owner, name) = (UserId(3), text("Anvil"));
        OrganisationCommand::Create { organisation, owner, name }
    };
    let legal = |organisation| {
        let legal = Legal {
            name: text("Anvil Ltd"),
            address: text("1 Road\nGraz"),
            tax_id: text("ATU1"),
            email: text("office@example.org"),
            terms_url: text("https://anvil.example/terms"),
        };
        OrganisationCommand::SetLegal { organisation, legal: Box::new(legal) }
    };
    let speak =
        |organisation| OrganisationCommand::SetLanguage { organisation, language: text("de") };
    let created = [ANVIL, FORGE, MILL].map(create).into_iter();
    let set = [legal(ANVIL), speak(FORGE), legal(MILL), speak(MILL)];
    created.chain(set).map(CommandKind::Organisation).collect()
}

fn commands() -> Vec<Command> {
    numbered_commands(all())
}

/// There are no new kinds of changes.
fn changes() -> Vec<Change> {
    numbered_changes([])
}

fn world() -> World {
    let mut world = World::at_version(1);
    all().into_iter().for_each(|command| world.done(command));
    world
}

#[test]
fn languages_match_their_golden_bytes() {
    let golden = Golden { file: "v1-languages.txt", commands, changes, world, kinds: &[0, 26] };
    check_written(&golden);
    check_read(&golden);
}
