//! Tests of `src/backup/log_archive.rs`.

use std::sync::Arc;

use rowlock_node::backup::log_archive::{Archives, Report, needed, read};

#[test]
fn slowest_archive_pins_each_shard_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let archives = Archives::open(dir.path(), Arc::default(), 7);
    for (location, archived) in [("a", vec![5, 9]), ("b", vec![8, 2])] {
        let report = Report { archived, ..Report::default() };
        archives.change(|reports| reports.insert(location.to_owned(), report)).unwrap();
    }
    let pinned = || needed(&read(dir.path()), 7).archived.into_values().collect::<Vec<_>>();
    assert_eq!(pinned(), [5, 2]);
    archives.change(|reports| reports.remove("b")).unwrap();
    assert_eq!(pinned(), [5, 9]);
}
