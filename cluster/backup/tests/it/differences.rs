//! Tests of `src/differences.rs`.

use rowlock_cluster_backup::differences::{Difference, after_restore};

#[test]
fn manual_lists_every_difference() {
    let manual = include_str!("../../../../docs/operate/backups.md");
    for Difference { what, state, action } in after_restore(false) {
        let row = format!("| {what} | {state} | {action} |").replace("|  |", "| |");
        assert!(manual.contains(&row), "docs/operate/backups.md lacks the row\n{row}");
    }
    let upgrades = include_str!("../../../../docs/operate/upgrades.md");
    let warning = after_restore(true).into_iter().find(|it| !after_restore(false).contains(it));
    assert!(warning.is_some_and(|it| upgrades.contains(it.state) && upgrades.contains(it.action)));
}
