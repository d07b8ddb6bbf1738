//! Tests of `src/disk.rs`.

use std::fs;

use rowlock_jepsen_real::disk::Disk;

#[test]
fn a_folder_loses_no_power_and_is_not_filled_up() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("node-1");
    fs::create_dir(&folder).unwrap();
    let disk = Disk::folder(folder.clone());
    // Only the check is tested: this is the machine's own disk.
    assert!(disk.check_image().is_err());
    disk.destroy().unwrap();
    assert!(!folder.exists());
}
