//! Tests of `src/api_files/rehearsal.rs`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use jiff::Timestamp;
use rowlock_cluster_backup::Manifest;
use rowlock_cluster_backup::api_files::rehearsal::{KeyDirs, isolate, release};
use serde_json::json;

const KINDS: [&str; 3] = ["token", "ticket", "webhook"];

/// Returns the folders of a copy that has the original keys of these kinds, and those keys.
fn restored(root: &Path, kinds: &[&str]) -> (KeyDirs, [String; 3]) {
    let dirs = KeyDirs { used: root.join("secrets"), original: root.join("original-secrets") };
    let original = ["a", "b", "c"].map(|digit| digit.repeat(64));
    fs::create_dir(&dirs.used).unwrap();
    for (kind, key) in KINDS.iter().zip(&original).filter(|(kind, _)| kinds.contains(kind)) {
        fs::write(dirs.used.join(format!("{kind}.key")), key).unwrap();
    }
    (dirs, original)
}

fn used(dirs: &KeyDirs) -> [Vec<String>; 3] {
    KINDS.map(|kind| {
        let text = fs::read_to_string(dirs.used.join(format!("{kind}.key"))).unwrap();
        text.lines().map(str::to_owned).collect()
    })
}

#[tokio::test]
async fn copy_signs_with_its_own_keys_until_it_is_released() {
    let root = tempfile::tempdir().unwrap();
    let (dirs, original) = restored(root.path(), &KINDS);

    isolate(&dirs).unwrap();
    let isolated = used(&dirs);
    assert!(isolated.iter().all(|keys| !original.contains(&keys[0])));
    assert_eq!(isolated[0][1..], original[..1]);
    assert_eq!(isolated[1][1..], original[1..2]);
    assert_eq!(isolated[2].len(), 1, "a webhook is signed with every key");
    let mode = fs::metadata(dirs.used.join("token.key")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    isolate(&dirs).unwrap();
    assert_eq!(used(&dirs), isolated);

    let released = [0, 1, 2].map(|kind| vec![original[kind].clone(), isolated[kind][0].clone()]);
    for _ in 0..2 {
        release(&dirs).await.unwrap();
        assert_eq!(used(&dirs), released);
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 1);
    }
}

#[test]
fn interrupted_release_leaves_no_original_key_signing_in_a_copy() {
    let root = tempfile::tempdir().unwrap();
    let (dirs, original) = restored(root.path(), &KINDS);
    isolate(&dirs).unwrap();
    let isolated = used(&dirs);

    let half_released = format!("{}\n{}\n", original[0], isolated[0][0]);
    fs::write(dirs.used.join("token.key"), half_released).unwrap();

    isolate(&dirs).unwrap();
    assert_eq!(used(&dirs), isolated);
}

#[tokio::test]
async fn release_without_the_withheld_keys_changes_nothing_until_they_are_unpacked() {
    let root = tempfile::tempdir().unwrap();
    let (dirs, original) = restored(root.path(), &["token"]);
    let manifest = Manifest::new("0".repeat(32), Timestamp::UNIX_EPOCH, Vec::new());
    let location = root.path().join("moved");
    let withheld = json!({"kinds": ["webhook"], "location": location, "manifest": manifest});
    fs::write(dirs.used.join("withheld.json"), withheld.to_string()).unwrap();
    isolate(&dirs).unwrap();
    let isolated = used(&dirs);

    let error = release(&dirs).await.unwrap_err().to_string();
    assert!(error.contains("rowctl backup unpack"), "{error}");
    assert_eq!(used(&dirs), isolated);

    fs::write(dirs.original.join("webhook.key"), &original[2]).unwrap();
    release(&dirs).await.unwrap();
    assert_eq!(used(&dirs)[2][0], original[2]);
}
