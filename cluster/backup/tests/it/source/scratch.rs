//! Tests of `src/source/scratch.rs`.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::SystemTime;

use rowlock_cluster_backup::source::scratch::{
    MARK, PREFIX, UNMARKED_AGE_MIN, delete_all_but_mark, private_dir, sweep, sweep_directory,
};
use rowlock_cluster_base::reporter::Reporter;

#[test]
fn sweep_deletes_only_marked_directories_that_no_process_uses() {
    let scratch = tempfile::tempdir().unwrap();
    let used = private_dir(scratch.path()).unwrap();
    let [killed, unmarked] = ["killed", "rehearsal"].map(|name| {
        let dir = scratch.path().join(format!("{PREFIX}{name}"));
        fs::create_dir(&dir).unwrap();
        dir
    });
    File::create(killed.join(MARK)).unwrap();
    sweep(scratch.path(), Reporter::SILENT);
    assert_eq!([used.path(), &killed, &unmarked].map(Path::exists), [true, false, true]);
}

#[test]
fn old_unmarked_directory_causes_a_warning_only_if_it_has_files() {
    let dir = tempfile::tempdir().unwrap();
    let sweep_later = || {
        let long_ago = SystemTime::now() - 2 * UNMARKED_AGE_MIN;
        File::open(dir.path()).unwrap().set_modified(long_ago).unwrap();
        sweep_directory(dir.path())
    };
    assert_eq!(sweep_later(), None);
    File::create(dir.path().join("shard-0")).unwrap();
    assert!(sweep_later().is_some_and(|note| note.starts_with("warning:")));
    assert!(dir.path().join("shard-0").exists());
}

#[test]
fn directory_keeps_its_mark_until_its_data_is_deleted() {
    let scratch = tempfile::tempdir().unwrap();
    let dir = private_dir(scratch.path()).unwrap();
    fs::create_dir(dir.path().join("store")).unwrap();
    for file in ["shard-0", "store/CURRENT"] {
        File::create(dir.path().join(file)).unwrap();
    }
    delete_all_but_mark(dir.path()).unwrap();
    let left = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(Vec::from_iter(left), [MARK]);
    drop(dir);
    assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 0);
}

/// If the directory were deleted, the child would make it again, with no mark and readable by all.
#[test]
fn directory_of_a_killed_run_is_kept_while_its_child_still_works() {
    let scratch = tempfile::tempdir().unwrap();
    let dir = private_dir(scratch.path()).unwrap();
    let mut reader = Command::new("sh");
    let mut child = reader.args(["-c", "read line"]).stdin(Stdio::piped()).spawn().unwrap();

    // Under another name, the directory outlasts its owner, as it does after a kill.
    let left = scratch.path().join(format!("{PREFIX}killed"));
    fs::rename(dir.path(), &left).unwrap();
    drop(dir);
    sweep(scratch.path(), Reporter::SILENT);

    child.wait().unwrap();
    assert!(left.join(MARK).exists());
}
