//! Files that are damaged while the database is open, and digests at a cut.

use std::fs::{self, OpenOptions};
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::engine::rocks::{RocksEngine, Setup};
use rowlock_raft_store::engine::{Batch, Engine, Error};
use rowlock_raft_store::keys::{KeyRange, Space};
use tempfile::TempDir;

use super::replica::{Replica, STORY, digests, entry, run};

const ROWS: u32 = 200;

fn write(engine: &RocksEngine, space: Space, keys: std::ops::Range<u32>) {
    let mut batch = Batch::default();
    for key in keys {
        batch.put(space, &key.to_be_bytes(), &[key.to_le_bytes()[0]; 100]);
    }
    engine.write(&batch).unwrap();
    engine.sync().unwrap();
}

fn read_all(engine: &RocksEngine) -> Result<(), Error> {
    engine.scan(Space::Log, &KeyRange::prefix(&[0]), &mut |_, _| ControlFlow::Continue(()))
}

fn check(engine: &RocksEngine) -> Result<(), Error> {
    engine.check_files(&mut |_| ControlFlow::Continue(()))
}

fn files(dir: &Path, part: &str) -> Vec<PathBuf> {
    let names = fs::read_dir(dir).unwrap().map(|file| file.unwrap().file_name());
    let mut names: Vec<_> = names.filter(|name| name.to_str().unwrap().contains(part)).collect();
    names.sort();
    names.iter().map(|name| dir.join(name)).collect()
}

fn flip(path: &Path, at: u64) {
    let file = OpenOptions::new().read(true).write(true).open(path).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 1], at).unwrap();
}

/// Returns a database with one table, and with rows in its write-ahead log.
fn filled(dir: &Path) -> RocksEngine {
    let engine = RocksEngine::open(dir).unwrap();
    write(&engine, Space::Log, 0..ROWS);
    engine.compacted_bytes(Space::Log).unwrap();
    write(&engine, Space::State, 0..ROWS);
    engine
}

#[test]
fn flipped_bit_in_any_file_is_found_although_reads_are_served_from_caches() {
    let dir = TempDir::new().unwrap();
    let engine = filled(dir.path());
    read_all(&engine).unwrap();
    for part in [".sst", ".log", "MANIFEST", "CURRENT"] {
        let path = files(dir.path(), part).pop().unwrap();
        let length = fs::metadata(&path).unwrap().len();
        // The index, the properties and the footer of a table are at its end.
        let ends = [1, 10, 60, 400, 1_000].into_iter().filter_map(|back| length.checked_sub(back));
        for at in (0..length).step_by(usize::try_from(length / 5).unwrap()).chain(ends) {
            flip(&path, at);
            read_all(&engine).unwrap();
            let error = check(&engine).expect_err(&format!("{path:?} at {at} of {length}"));
            assert!(error.is_damage(), "{path:?} at {at}: {error:?}");
            flip(&path, at);
        }
        check(&engine).unwrap();
    }
    write(&engine, Space::State, 0..1);
}

#[test]
fn damage_in_deleted_rows_is_found() {
    let dir = TempDir::new().unwrap();
    let engine = filled(dir.path());
    let mut batch = Batch::default();
    batch.delete_range(Space::Log, &KeyRange::prefix(&[0]));
    engine.write(&batch).unwrap();
    drop(engine);
    // Opening moves the deletion into a table.
    let engine = RocksEngine::open(dir.path()).unwrap();
    flip(&files(dir.path(), ".sst")[0], 10_000);
    assert!(check(&engine).unwrap_err().is_damage());
}

#[test]
fn damaged_block_passes_a_restart_and_fails_its_read() {
    let dir = TempDir::new().unwrap();
    drop(filled(dir.path()));
    flip(&files(dir.path(), ".sst")[0], 10_000);
    let engine = RocksEngine::open(dir.path()).unwrap();
    assert!(read_all(&engine).unwrap_err().is_damage());
}

#[test]
fn compaction_frees_the_space_of_deleted_rows_and_keeps_the_others() {
    let dir = TempDir::new().unwrap();
    let engine = filled(dir.path());
    let mut batch = Batch::default();
    batch.delete_range(Space::Log, &KeyRange::prefix(&[0]));
    engine.write(&batch).unwrap();
    assert!(engine.space_bytes(Space::Log) > 0);
    engine.compact().unwrap();
    assert_eq!(engine.space_bytes(Space::Log), 0);
    engine.stop_compactions();
    drop(engine);
    let engine = RocksEngine::open(dir.path()).unwrap();
    assert_eq!(engine.get(Space::State, &7_u32.to_be_bytes()).unwrap(), Some(vec![7; 100]));
}

#[test]
fn compaction_of_a_damaged_block_fails_all_later_writes() {
    let dir = TempDir::new().unwrap();
    let engine = filled(dir.path());
    flip(&files(dir.path(), ".sst")[0], 10_000);
    write(&engine, Space::Log, 0..1);
    engine.compact().unwrap_err();
    let mut batch = Batch::default();
    batch.put(Space::State, b"key", b"value");
    assert!(engine.write(&batch).unwrap_err().is_damage());
}

#[test]
fn truncated_table_is_refused_although_rocksdb_would_not_open_it_yet() {
    let dir = TempDir::new().unwrap();
    drop(filled(dir.path()));
    let table = files(dir.path(), ".sst").remove(0);
    // Each opening moves one more row into a table of its own.
    for key in ROWS..ROWS + 10 {
        let engine = RocksEngine::open(dir.path()).unwrap();
        Space::ALL.into_iter().for_each(|space| write(&engine, space, key..key + 1));
    }
    let tables = files(dir.path(), ".sst");
    assert!(tables.contains(&table));
    OpenOptions::new().write(true).open(&table).unwrap().set_len(5_000).unwrap();
    // With so few files allowed, RocksDB opens hardly any table at its start.
    let setup = Setup { open_files_max: 20, ..Setup::default() };
    let error = RocksEngine::open_as(dir.path(), setup).unwrap_err();
    assert!(matches!(error, Error::TableLength { found: 5_000, .. }), "{error:?}");
}

#[test]
fn flushes_and_compactions_during_a_check_raise_nothing() {
    let dir = TempDir::new().unwrap();
    let setup = Setup { write_buffer_bytes: 64 << 10, ..Setup::default() };
    let engine = RocksEngine::open_as(dir.path(), setup).unwrap();
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let checking = scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                check(&engine).unwrap();
            }
        });
        for round in 0..60 {
            write(&engine, Space::Log, round * 100..round * 100 + 1_000);
        }
        is_done.store(true, Ordering::Relaxed);
        checking.join().unwrap();
    });
    let mut read = 0;
    let mut count = |bytes| {
        read += bytes;
        ControlFlow::Continue(())
    };
    engine.compacted_bytes(Space::Log).unwrap();
    engine.check_files(&mut count).unwrap();
    assert!(read >= 6_900 * 104, "the pace was told of {read} bytes");
}

#[test]
fn cut_is_after_the_first_entry_that_reaches_its_time_however_entries_are_batched() {
    run(async {
        let digests = digests(Arc::new(MemEngine::new())).await;
        let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
        replica.append((0..STORY).map(entry).collect()).await.unwrap();
        replica.apply((0..5).map(entry).collect()).await.unwrap();
        let state = replica.state.clone();
        let at = move |clock_ms, wait| {
            state.digest_at(clock_ms, wait, &mut |_| ControlFlow::Continue(())).unwrap()
        };
        let waiting = at.clone();
        let waiting = std::thread::spawn(move || waiting(1_950, Duration::from_secs(60)));
        // The waiting thread flushes once it has announced its cut.
        while replica.state.persisted_index() != Some(4) {
            std::thread::yield_now();
        }
        replica.apply((5..STORY).map(entry).collect()).await.unwrap();
        let found = waiting.join().unwrap();
        assert_eq!((found.applied_index, found.digest), (Some(20), digests[20]));
        let idle = at(1_000_000, Duration::ZERO);
        assert_eq!((idle.applied_index, Some(&idle.digest)), (Some(STORY - 1), digests.last()));
    });
}
