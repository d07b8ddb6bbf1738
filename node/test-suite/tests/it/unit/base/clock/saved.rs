//! Tests of `src/base/clock/saved.rs`.

use rowlock_node::base::clock::micros;
use rowlock_node::base::clock::saved::{ELAPSED_MAX, SavedTime, read, write};

#[test]
fn saved_time_survives_a_process_restart() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(read(dir.path()), None);
    write(dir.path(), 5_000_000).unwrap();
    let known = read(dir.path()).unwrap();
    assert!((5_000_000..5_000_000 + 600_000_000).contains(&known), "{known}");
}

#[test]
fn saved_time_is_invalid_after_a_reboot() {
    let saved = |boot: &str, since_boot_us, unix_us| SavedTime {
        boot: boot.to_owned(),
        since_boot_us,
        unix_us,
    };
    let before = saved("a", 1_000, 70_000);
    assert_eq!(before.at(&saved("a", 3_000, 0)), Some(72_000));
    assert_eq!(before.at(&saved("b", 3_000, 0)), None);
    assert_eq!(before.at(&saved("a", 500, 0)), None);
    assert_eq!(before.at(&saved("a", 2_000 + micros(ELAPSED_MAX), 0)), None);
}
