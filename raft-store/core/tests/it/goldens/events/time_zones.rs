//! Commands, changes and records introduced with time zones, one of each kind, for the golden file.

use rowlock_proto::ids::{EventId, OrganisationId, SeatMapHash, VenueId};
use rowlock_types::{
    Change, ChangeKind, Command, CommandKind, EventPatch, EventPlace, EventSpec, EventState, Venue,
};

use crate::fixture::{World, map_bytes, map_hash, spec};
use crate::goldens::{numbered_changes, numbered_commands, venue};

const ANVIL: OrganisationId = OrganisationId(0xa0 << 100);

/// A venue and an event, without an organisation and with one; and a correction.
fn all(map: SeatMapHash) -> [CommandKind; 5] {
    let venue = |id, organisation| {
        let time_zone = "Europe/Stockholm".to_owned();
        let doc = Box::new(Venue { organisation, time_zone, map, ..venue() });
        CommandKind::PutVenue { venue: VenueId(id), doc }
    };
    let event = |id, organisation| {
        let time_zone = "America/New_York".to_owned();
        let spec = Box::new(EventSpec { organisation, time_zone, ..spec(map) });
        CommandKind::CreateEvent { event: EventId(id), spec }
    };
    let place = EventPlace {
        venue_name: "Scandinavium".to_owned(),
        city: "Göteborg".to_owned(),
        country: "SE".to_owned(),
        position_e6: None,
        time_zone: "Europe/Stockholm".to_owned(),
    };
    let patch = Box::new(EventPatch { place: Some(place), ..EventPatch::default() });
    [
        venue(5, None),
        venue(6, Some(ANVIL)),
        event(0xe0, None),
        event(0xe1, Some(ANVIL)),
        CommandKind::UpdateEvent { event: EventId(0xe0), patch },
    ]
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands(all(SeatMapHash([9; 32])))
}

pub(crate) fn changes() -> Vec<Change> {
    let (event, state) = (EventId(0xe0), EventState::Published);
    numbered_changes([ChangeKind::EventChanged { event, state }])
}

pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EventId(0x600d), 6, |_| ());
    for kind in all(map_hash(&map_bytes(6))) {
        world.done(kind);
    }
    let spec = &world.state.event(EventId(0xe0)).expect("it was made").spec;
    assert_eq!(spec.time_zone, "Europe/Stockholm");
    world
}
