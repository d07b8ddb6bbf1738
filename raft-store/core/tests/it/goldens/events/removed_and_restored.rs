//! A seat that has only the reason of removed seats, and a version that skipped after a restore, for the golden file.

use rowlock_proto::ids::EventId;
use rowlock_proto::seat_map::REMOVED_REASON;
use rowlock_types::{CommandKind, MapChange};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};
use crate::restored_codes::{sold, transfer};

fn world() -> World {
    let event = EventId(0x600d);
    let (mut world, booking) = sold(4);

    let map = world.state.event(event).unwrap().spec.map;
    let change = Box::new(MapChange { from: map, to: map, removed: vec![4] });
    world.done(CommandKind::ReplaceMap { event, change });
    world.done(CommandKind::BlockSeats { event, seats: vec![5], reason: REMOVED_REASON.into() });

    world.restore();
    transfer(&mut world, booking, 0, 1, 2);
    world
}

#[test]
fn removed_seats_and_version_floor_match_their_golden_bytes() {
    let golden = Golden {
        file: "v4-removed-and-restored.txt",
        commands: || numbered_commands([CommandKind::RaiseVersion { version: 4 }]),
        changes: || numbered_changes([]),
        world,
        kinds: &[0, 1, 4, 5, 6, 8, 9, 15, 35, 36, 80, 113],
    };
    check_written(&golden);
    check_read(&golden);
}
