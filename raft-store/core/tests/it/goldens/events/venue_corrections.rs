//! Commands, changes and records introduced with corrections of venues, one of each kind, for the golden file.

use rowlock_proto::ids::EventId;
use rowlock_types::{Change, ChangeKind, Command, CommandKind, EventPatch, EventPlace, EventState};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

fn correction(event: EventId) -> CommandKind {
    let place = EventPlace {
        venue_name: "Symphony Hall".to_owned(),
        city: "Boston".to_owned(),
        country: "US".to_owned(),
        position_e6: Some((42_342_600, -71_085_600)),
        time_zone: String::new(),
    };
    let patch = EventPatch { place: Some(place), ..EventPatch::default() };
    CommandKind::UpdateEvent { event, patch: Box::new(patch) }
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands([correction(EventId(0xe0))])
}

pub(crate) fn changes() -> Vec<Change> {
    let (event, state) = (EventId(0xe0), EventState::Published);
    numbered_changes([ChangeKind::EventChanged { event, state }])
}

/// A state with an event whose venue was corrected.
pub(crate) fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 4, |_| ());
    world.done(correction(event));
    let spec = &world.state.event(event).expect("it is on sale").spec;
    assert_eq!((spec.venue_name.as_str(), spec.city.as_str()), ("Symphony Hall", "Boston"));
    world
}
