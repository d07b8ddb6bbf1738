//! Tests of `src/backup/last_backup.rs`.

use rowlock_node::backup::last_backup::{read, write};

#[test]
fn older_backup_does_not_replace_a_newer_one() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(read(dir.path()), 0);
    for (written, known) in [(7, 7), (5, 7), (9, 9)] {
        write(dir.path(), written).unwrap();
        assert_eq!(read(dir.path()), known);
    }
    assert!(write(dir.path(), 0).is_err());
}
