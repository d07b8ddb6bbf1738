//! Tests of `src/nemesis/damage.rs`.

use std::fs;

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_real::nemesis::damage::{hurt, keep_live_tables, targets};
use rowlock_raft_store::engine::rocks::RocksEngine;

#[tokio::test]
async fn a_table_that_the_manifest_does_not_name_is_no_target() {
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().join("store");
    drop(RocksEngine::open(&store).unwrap());
    let orphan = store.join("000099.sst");
    fs::write(&orphan, vec![0x5a; 4 << 10]).unwrap();
    assert_eq!(targets(dir.path(), Kind::TruncateSst).unwrap(), [orphan]);
    keep_live_tables(dir.path()).await.unwrap();
    assert!(targets(dir.path(), Kind::TruncateSst).unwrap().is_empty());
}

#[test]
fn sound_bytes_follow_the_damage() {
    let files = [
        (Kind::BitFlipWal, "000012.log"),
        (Kind::TruncateWal, "000012.log"),
        (Kind::BitFlipSst, "000013.sst"),
        (Kind::BitFlipManifest, "MANIFEST-000005"),
        (Kind::TruncateSst, "000013.sst"),
    ];
    for (kind, name) in files {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("store")).unwrap();
        let path = dir.path().join("store").join(name);
        let sound = vec![0x5a; 256 << 10];
        for pick in [0, 1, 0x1234_5678_9abc_def0, u64::MAX] {
            fs::write(&path, &sound).unwrap();
            hurt(dir.path(), 1, kind, pick).unwrap();
            let damaged = fs::read(&path).unwrap();
            assert_ne!(damaged, sound, "{kind} {pick}");
            if kind != Kind::TruncateSst {
                let behind = sound.len() * 3 / 4;
                assert_eq!(damaged[behind..], sound[behind..], "{kind} {pick}");
            }
        }
    }
}
