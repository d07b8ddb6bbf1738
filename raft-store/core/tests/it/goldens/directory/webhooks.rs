//! Commands, changes and records introduced with webhooks, one of each kind, for the golden file.

use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::webhooks::{Delivery, Endpoint, Progress, Report};
use rowlock_types::{
    Change, ChangeKind, Command, CommandKind, OrganisationChange, OrganisationCommand, SYSTEM,
};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

const ANVIL: OrganisationId = OrganisationId(0xa0 << 100);
const WEBHOOK: u128 = 0xab << 100;

/// The endpoint is set, accepts some changes, misses others, and accepts a part of those.
fn all() -> [OrganisationCommand; 4] {
    let (organisation, webhook) = (ANVIL, WEBHOOK);
    let endpoint = Endpoint {
        edition: 1,
        url: "https://anvil.example/hook".to_owned(),
        kinds: vec!["booking.confirmed".to_owned(), "ticket.redeemed".to_owned()],
        enabled: true,
        secrets: vec![(0xac << 100, 1_800_000_000_000), (0xad << 100, 0)],
    };
    let report = |progress, revision, status| {
        let kind = "ticket.redeemed".to_owned();
        let delivery = Delivery { shard: 3, revision, kind, at_ms: 1_800_000_000_000, status };
        let report = Box::new(Report { shard: 3, progress, deliveries: vec![delivery] });
        OrganisationCommand::ReportWebhook { organisation, webhook, report }
    };
    [
        OrganisationCommand::SetWebhook {
            organisation,
            webhook,
            endpoint: Some(Box::new(endpoint)),
        },
        report(Progress::Taken, 70_000, 204),
        report(Progress::Missed { after: 70_000, until: 70_009 }, 70_001, 500),
        report(Progress::CaughtUp { to: 70_001 }, 70_001, 200),
    ]
}

pub(crate) fn commands() -> Vec<Command> {
    let (organisation, webhook) = (ANVIL, WEBHOOK);
    let gone = OrganisationCommand::SetWebhook { organisation, webhook, endpoint: None };
    numbered_commands(all().into_iter().chain([gone]).map(CommandKind::Organisation))
}

pub(crate) fn changes() -> Vec<Change> {
    let changed = OrganisationChange::Changed { organisation: ANVIL };
    numbered_changes([ChangeKind::Organisation(changed)])
}

/// A state with an organisation whose endpoint is lagging.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1);
    world.now_ms = 1_000;
    let (organisation, owner, name) = (ANVIL, UserId(3), "Anvil".to_owned());
    let create = OrganisationCommand::Create { organisation, owner, name };
    for command in std::iter::once(create).chain(all()) {
        world.answer(SYSTEM, 0, CommandKind::Organisation(command)).expect("not refused");
    }
    world
}
