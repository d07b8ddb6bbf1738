//! Tests of `src/differences.rs`.

use rowlock_cluster_backup::differences::{Difference, after_restore};

#[test]
fn manual_lists_every_difference() {
    let manual = include_str!("../../../../docs/operate/backups.md");
    for Difference { what, state, action } in after_restore() {
        let row = format!("| {what} | {state} | {action} |").replace("|  |", "| |");
        assert!(manual.contains(&row), "docs/operate/backups.md lacks the row\n{row}");
    }
}
