//! Tests of `admin/src/diagnosis`.

mod api_servers;
mod backup_service;
mod bundle;
mod certificates;
mod commands;
mod facts;
mod findings;
mod load;
mod metrics;
mod operations;
mod stalled_archives;

use rowlock_cluster_admin::diagnosis::printable;

#[test]
fn control_characters_are_replaced_and_letters_stay() {
    let name = "\u{1b}[2JÄrzte\n\u{9b}第九\u{202e}";
    assert_eq!(printable(name), "\u{fffd}[2JÄrzte\u{fffd}\u{fffd}第九\u{fffd}");
}
