//! The bytes of the cluster's own record.

use rowlock_types::{Change, Command, CommandKind, SYSTEM};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_commands};

fn kinds() -> [CommandKind; 2] {
    let set = |epoch, record: &[u8]| CommandKind::SetClusterRecord { epoch, record: record.into() };
    [set(0, &[1, 2, 3]), set(1, &[4, 5])]
}

fn commands() -> Vec<Command> {
    numbered_commands(kinds())
}

fn changes() -> Vec<Change> {
    Vec::new()
}

fn world() -> World {
    let mut world = World::at_version(1);
    world.now_ms = 1_000;
    for kind in kinds() {
        world.answer(SYSTEM, 0, kind.clone()).expect("it is of this epoch");
        world.answer(SYSTEM, 0, kind).expect_err("somebody else replaced it first");
    }
    assert_eq!(world.state.cluster_record().epoch, 2);
    world
}

#[test]
fn cluster_record_matches_its_golden_bytes() {
    let golden = Golden { file: "v1-cluster.txt", commands, changes, world, kinds: &[0, 34] };
    check_written(&golden);
    check_read(&golden);
}
