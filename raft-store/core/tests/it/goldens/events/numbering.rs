//! A gap in booking numbers, for the golden file.

use rowlock_proto::ids::EventId;
use rowlock_types::CommandKind;

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.done(CommandKind::RaiseVersion { version: 3 });
    world.held(1, event, &[0]);
    world.restore();
    world.held(2, event, &[1]);
    world
}

#[test]
fn numbering_matches_its_golden_bytes() {
    let golden = Golden {
        file: "v3-numbering.txt",
        commands: || numbered_commands([CommandKind::RaiseVersion { version: 3 }]),
        changes: || numbered_changes([]),
        world,
        kinds: &[0, 1, 4, 5, 6, 35, 86],
    };
    check_written(&golden);
    check_read(&golden);
}
