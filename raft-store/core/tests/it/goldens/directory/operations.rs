//! The table of operations.

use rowlock_types::CommandKind;
use rowlock_types::operations::{OperationCommand, Standing};

use crate::directory::operations::operation;
use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

/// Leaves one operation open, and one finished.
fn steps() -> [CommandKind; 3] {
    let begin = |subject| OperationCommand::Begin { operation: Box::new(operation(subject, 6)) };
    let end = Standing { token: 7, is_finished: true, state: vec![8, 9], ..Standing::default() };
    let finish =
        OperationCommand::Save { id: operation(2, 6).id, expected: 1, standing: Box::new(end) };
    [begin(1), begin(2), finish].map(CommandKind::Operation)
}

fn world() -> World {
    let mut world = World::at_version(5);
    for step in steps() {
        world.done(step);
    }
    world
}

#[test]
fn operations_match_their_golden_bytes() {
    let (commands, changes) = (|| numbered_commands(steps()), || numbered_changes([]));
    let golden =
        Golden { file: "v5-operations.txt", commands, changes, world, kinds: &[0, 35, 120] };
    check_written(&golden);
    check_read(&golden);
}
