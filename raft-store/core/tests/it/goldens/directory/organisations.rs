//! Commands, changes and records introduced with organisations, one of each kind, for the golden file.

use rowlock_proto::ids::{EventId, OrganisationId, SeatMapHash, UserId, VenueId};
use rowlock_types::accounts::ApiKey;
use rowlock_types::organisations::{Invite, MemberRole, Membership};
use rowlock_types::{
    Change, ChangeKind, Command, CommandKind, EventSpec, OrganisationChange, OrganisationCommand,
    SYSTEM, Venue,
};

use crate::fixture::{World, map_bytes, map_hash, spec};
use crate::goldens::{numbered_changes, numbered_commands, venue};

const ANVIL: OrganisationId = OrganisationId(0xa0 << 100);
const ANNA: UserId = UserId(3);
const BERT: UserId = UserId(4);

/// Anna founds an organisation, and Bert joins. Another user is invited, and the invitation of a third is withdrawn.
fn all(organisation: OrganisationId) -> [OrganisationCommand; 11] {
    let invite = |invitation, number: u8, role| {
        let (email, secret) = (format!("{number}@example.org"), [number; 32]);
        let invite = Box::new(Invite { email, role, secret, ttl_ms: 7 * 24 * 60 * 60 * 1_000 });
        OrganisationCommand::Invite { organisation, invitation, invite }
    };
    let name = |name: &str| name.to_owned();
    let key = ApiKey {
        secret: [5; 32],
        name: name("till"),
        role: name("seller"),
        scopes: vec![name("bookings:write")],
        until_ms: 1_900_000_000_000,
    };
    let note = Membership { user: ANNA, organisation, revision: 70_000, member: true };
    [
        OrganisationCommand::Create { organisation, owner: ANNA, name: name("Anvil") },
        OrganisationCommand::Rename { organisation, name: name("Anvil & Sons") },
        invite(0xab << 100, 1, MemberRole::Manager),
        invite(0xac << 100, 2, MemberRole::Seller),
        invite(0xad << 100, 3, MemberRole::Door),
        OrganisationCommand::Accept {
            organisation,
            invitation: 0xab << 100,
            secret: [1; 32],
            user: BERT,
        },
        OrganisationCommand::Withdraw { organisation, invitation: 0xac << 100 },
        OrganisationCommand::SetRole { organisation, user: BERT, role: MemberRole::Owner },
        OrganisationCommand::Remove { organisation, user: UserId(5) },
        OrganisationCommand::SetApiKey {
            organisation,
            key: 0xae << 100,
            grant: Some(Box::new(key)),
        },
        OrganisationCommand::Note(note),
    ]
}

fn event_of(map: SeatMapHash) -> CommandKind {
    let spec = Box::new(EventSpec { organisation: Some(ANVIL), ..spec(map) });
    CommandKind::CreateEvent { event: EventId(0xe0), spec }
}

fn venue_of(map: SeatMapHash) -> CommandKind {
    let doc = Box::new(Venue { organisation: Some(ANVIL), map, ..venue() });
    CommandKind::PutVenue { venue: VenueId(5), doc }
}

pub(crate) fn commands() -> Vec<Command> {
    let (organisation, key) = (ANVIL, 0xae << 100);
    let revoke = OrganisationCommand::SetApiKey { organisation, key, grant: None };
    let note = Membership { user: ANNA, organisation, revision: 70_001, member: false };
    let more = [revoke, OrganisationCommand::Note(note)];
    let kinds = all(ANVIL).into_iter().chain(more).map(CommandKind::Organisation);
    let map = SeatMapHash([9; 32]);
    numbered_commands(kinds.chain([event_of(map), venue_of(map)]))
}

pub(crate) fn changes() -> Vec<Change> {
    let organisation = ANVIL;
    let set = |role| OrganisationChange::MemberSet { organisation, user: ANNA, role };
    let roles = [MemberRole::Owner, MemberRole::Manager, MemberRole::Seller, MemberRole::Door];
    let sets = roles.map(Some).into_iter().chain([None]).map(set);
    let all = std::iter::once(OrganisationChange::Changed { organisation }).chain(sets);
    numbered_changes(all.map(ChangeKind::Organisation))
}

/// A state with an organisation that has all that it can have, an event, a venue, and a user who can find it.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EventId(0x600d), 6, |_| ());
    for command in all(ANVIL) {
        world.answer(SYSTEM, 0, CommandKind::Organisation(command)).expect("not refused");
    }
    let map = map_hash(&map_bytes(6));
    world.done(event_of(map));
    world.done(venue_of(map));
    world
}
