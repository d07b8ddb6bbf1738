use std::sync::atomic::{AtomicU64, Ordering};

use super::*;
use crate::engine::Batch;
use crate::engine::reserve::{is_lack_of_resources, is_no_space};
use crate::engine::rocks::Recovery;

const TOTAL_BYTES: u64 = 64 * MIB;

/// A real directory that counts as a disk of its own, shared with another program.
struct SmallDisk {
    root: tempfile::TempDir,
    /// Bytes that the other program has taken.
    taken: Arc<AtomicU64>,
}

fn used_bytes(dir: &Path) -> u64 {
    let of = |entry: fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => used_bytes(&entry.path()),
        Ok(found) => found.blocks() * 512,
        Err(_) => 0,
    };
    fs::read_dir(dir).unwrap().map(|entry| of(entry.unwrap())).sum()
}

impl SmallDisk {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("store")).unwrap();
        Self { root, taken: Arc::default() }
    }

    fn open(&self, write_buffer_bytes: usize) -> Monitor {
        self.open_as(Setup { write_buffer_bytes, ..Setup::default() })
    }

    /// Opens a store that watches its files, and writes rows with the numbers below `rows` to its log.
    fn open_watched(&self, rows: u32) -> Monitor {
        let mut monitor = self.open_as(Setup { has_mark: true, ..Setup::default() });
        for number in 0..rows {
            write(&monitor, number);
            monitor.round();
        }
        monitor.engine.secure_mark().unwrap();
        monitor
    }

    /// Counts the rows that a node would find if it were killed and started again.
    fn rows_on_disk(&self) -> usize {
        let image = tempfile::tempdir().unwrap();
        for file in fs::read_dir(self.root.path().join("store")).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), image.path().join(file.file_name())).ok();
        }

        // RocksDB deletes a flushed log in the background, so the image may or may not have it. It must not be checked.
        let setup = Setup { recovery: Recovery::TolerateTail, ..Setup::default() };
        let engine = RocksEngine::open_as(image.path(), setup).unwrap();
        let has_row =
            |number: &u32| engine.get(Space::Log, &number.to_be_bytes()).unwrap().is_some();
        (0..100).filter(has_row).count()
    }

    fn open_as(&self, setup: Setup) -> Monitor {
        let (root, taken) = (self.root.path().to_owned(), Arc::clone(&self.taken));
        let measure = move |_: &Path| {
            let used = used_bytes(&root) + taken.load(Ordering::Relaxed);
            Ok(Volume {
                free_bytes: TOTAL_BYTES.saturating_sub(used),
                privileged_bytes: 0,
                total_bytes: TOTAL_BYTES,
            })
        };
        let dir = self.root.path().join("store");
        let mut monitor = Monitor::open(&dir, setup, Limits::default(), Arc::new(measure)).unwrap();
        monitor.round();
        monitor
    }

    fn fill(&self) {
        self.taken.fetch_max(TOTAL_BYTES - used_bytes(self.root.path()), Ordering::Relaxed);
    }

    fn free(&self) {
        self.taken.store(0, Ordering::Relaxed);
    }

    fn tables(&self) -> usize {
        let files = fs::read_dir(self.root.path().join("store")).unwrap();
        files
            .filter(|file| file.as_ref().unwrap().path().extension() == Some("sst".as_ref()))
            .count()
    }
}

/// Writes and syncs 64 KiB. Returns true if that took no further space.
fn write(monitor: &Monitor, number: u32) -> bool {
    let blocks = || fs::metadata(&monitor.log.path).unwrap().blocks();
    let before = blocks();
    let mut batch = Batch::default();
    batch.put_with(Space::Log, &number.to_be_bytes(), |out| out.extend([7; 64 << 10]));
    monitor.engine.write(&batch).unwrap();
    monitor.engine.sync().unwrap();
    // The file system may add a block of its own, to map the file.
    blocks() <= before + 8
}

#[test]
fn defaults_suit_small_and_large_disks() {
    let check = |total, store, ballast, runway, free| {
        let found = Targets::new(Limits::default(), total * MIB, store * MIB);
        assert_eq!(
            found,
            Targets { ballast: ballast * MIB, runway: runway * MIB, free: free * MIB }
        );
    };
    check(64, 0, 4, 2, 4);
    check(64, 30, 4, 2, 4);
    check(2 << 20, 0, 8, 4, 1024);
    check(2 << 20, 100, 108, 16, 1024);
    check(2 << 20, 500_000, 1024, 16, 1024);
    let limits = Limits { ballast_bytes: Some(0), free_bytes_min: Some(5) };
    assert_eq!(Targets::new(limits, MIB, 0), Targets { ballast: 0, runway: 0, free: 5 });
}

#[test]
fn level_ends_with_more_space_than_it_begins_with() {
    let targets = Targets { ballast: 40, runway: 20, free: 40 };
    let check = |before, free_bytes, ballast, runway, level, missing_bytes| {
        let usage = targets.usage(
            before,
            Volume { free_bytes, privileged_bytes: 0, total_bytes: 640 },
            ballast,
            runway,
        );
        assert_eq!((usage.level, usage.missing_bytes), (level, missing_bytes));
    };
    check(Level::Normal, 40, 40, 20, Level::Normal, 0);
    check(Level::Normal, 39, 40, 20, Level::Low, 21);
    check(Level::Low, 59, 40, 20, Level::Low, 1);
    check(Level::Low, 60, 40, 20, Level::Normal, 0);
    // Released ballast is not free space.
    check(Level::Low, 60, 10, 20, Level::Low, 30);
    check(Level::Low, 0, 10, 10, Level::Low, 100);
    check(Level::Low, 0, 10, 9, Level::Exhausted, 101);
    check(Level::Exhausted, 0, 10, 19, Level::Exhausted, 91);
    check(Level::Exhausted, 1, 10, 19, Level::Low, 90);
}

#[test]
fn writes_fit_the_reserve_while_another_program_takes_all_free_space() {
    let disk = SmallDisk::new();
    let mut monitor = disk.open(256 << 10);
    assert_eq!((monitor.round().level, monitor.ballast.bytes()), (Level::Normal, 4 * MIB));
    // The next flush would be urgent, and still finds no room.
    let mut written = 0;
    loop {
        disk.fill();
        if monitor.round().level == Level::Exhausted {
            break;
        }
        disk.fill();
        assert_eq!(monitor.usage.level, Level::Low);
        assert!(write(&monitor, written), "write {written} needed free space");
        written += 1;
    }
    assert!(written >= 32, "{written} writes");
    assert_eq!((disk.tables(), monitor.ballast.bytes()), (0, MIB));

    disk.free();
    assert_eq!(monitor.round().level, Level::Normal);
    monitor.flush.take().expect("the flush was due").join().unwrap();
    assert_eq!((disk.tables(), monitor.ballast.bytes()), (1, 4 * MIB));
}

#[test]
fn store_opens_on_a_full_disk_without_a_flush_and_loses_nothing() {
    let disk = SmallDisk::new();
    for start in 0..3 {
        let monitor = disk.open(32 << 20);
        assert_eq!(monitor.usage.level == Level::Normal, start == 0);
        (0..4).for_each(|number| assert!(write(&monitor, start * 4 + number)));
        drop(monitor);
        disk.fill();
    }
    assert_eq!(disk.tables(), 0);
    disk.free();
    let monitor = disk.open(32 << 20);
    assert_eq!(disk.tables(), 1);
    for number in 0..12_u32 {
        assert!(monitor.engine.get(Space::Log, &number.to_be_bytes()).unwrap().is_some());
    }
}

#[test]
fn privileged_blocks_are_used_before_the_ballast() {
    let disk = SmallDisk::new();
    let mut monitor = disk.open(32 << 20);
    let volume = Volume { free_bytes: 0, privileged_bytes: 3 * MIB, total_bytes: TOTAL_BYTES };
    monitor.measure = Arc::new(move |_: &Path| Ok(volume));
    for number in 0..100 {
        assert!(write(&monitor, number));
        assert_eq!(monitor.round().level, Level::Low);
    }
    assert!(monitor.ballast.bytes() >= 2 * MIB);
}

#[test]
fn new_log_is_preallocated_after_a_flush() {
    let disk = SmallDisk::new();
    let mut monitor = disk.open(1 << 20);
    let first = monitor.log.path.clone();
    (0..20).for_each(|number| assert!(write(&monitor, number)));
    monitor.round();
    while monitor.flush.is_some() {
        std::thread::yield_now();
        monitor.round();
    }
    assert_eq!(disk.tables(), 1);
    assert_ne!(monitor.log.path, first);
    assert!(write(&monitor, 20));
}

#[test]
fn deleted_or_sparse_ballast_is_allocated_again() {
    let disk = SmallDisk::new();
    let mut monitor = disk.open(32 << 20);
    fs::remove_file(&monitor.ballast.0).unwrap();
    monitor.round();
    assert_eq!(monitor.ballast.bytes(), 4 * MIB);
    File::create(&monitor.ballast.0).unwrap().set_len(4 * MIB).unwrap();
    assert_eq!(monitor.ballast.bytes(), 0);
    monitor.round();
    assert_eq!(monitor.ballast.bytes(), 4 * MIB);
}

#[test]
fn full_disk_is_recognised_among_the_causes_of_an_error() {
    assert!(is_no_space(&crate::store::Error::Dir(Errno::ENOSPC.into())));
    assert!(!is_no_space(&crate::store::Error::Dir(Errno::EIO.into())));
}

#[test]
fn lack_of_resources_is_told_from_damage() {
    use Errno::*;
    let is_lack = |errno: Errno| is_lack_of_resources(&crate::store::Error::Dir(errno.into()));

    for errno in [ENOSPC, EDQUOT, EMFILE, ENFILE, ENOMEM, EAGAIN, EACCES, EROFS] {
        assert!(is_lack(errno), "{errno}");
    }
    assert!(!is_lack(EIO) && !is_lack(ENOENT));
}

/// Ways in which a clean-up takes a log from a running store.
const DELETE: fn(&Path) = |log| fs::remove_file(log).unwrap();
const RENAME: fn(&Path) = |log| fs::rename(log, log.with_extension("log.1")).unwrap();
const EMPTY: fn(&Path) = |log| fs::write(log, "").unwrap();

#[test]
fn p3_log_that_is_lost_on_a_full_disk_stops_writes_and_is_flushed_once_there_is_room() {
    for clean_up in [DELETE, RENAME, EMPTY] {
        // This log is larger than the ballast.
        let disk = SmallDisk::new();
        let mut monitor = disk.open_watched(80);
        clean_up(&monitor.log.path);

        for _ in 0..2 {
            disk.fill();
            monitor.engine.secure_mark().unwrap();
            let usage = monitor.round();
            assert_eq!((disk.tables(), usage.level), (0, Level::Exhausted));
            assert!(usage.missing_bytes >= 10 * MIB, "{usage:?}");
        }

        disk.free();
        monitor.engine.secure_mark().unwrap();
        assert_eq!(monitor.round().level, Level::Normal);
        assert_eq!((disk.tables(), disk.rows_on_disk()), (1, 80));
    }
}

#[test]
fn p3_log_that_is_deleted_on_a_full_disk_is_copied_into_the_reserve_with_all_later_writes() {
    for clean_up in [DELETE, RENAME] {
        let disk = SmallDisk::new();
        let monitor = disk.open_watched(4);

        // The second clean-up takes the copy.
        for rows in [4, 5] {
            clean_up(&monitor.log.path);
            disk.fill();
            monitor.engine.secure_mark().unwrap();
            assert_eq!((disk.tables(), disk.rows_on_disk()), (0, rows));

            write(&monitor, u32::try_from(rows).unwrap());
            assert_eq!(disk.rows_on_disk(), rows + 1);
        }
    }
}

#[test]
fn renamed_log_that_is_put_back_needs_no_flush() {
    let disk = SmallDisk::new();
    let mut monitor = disk.open_watched(4);
    let log = monitor.log.path.clone();
    RENAME(&log);
    disk.fill();
    monitor.engine.secure_mark().unwrap();

    fs::rename(log.with_extension("log.1"), &log).unwrap();
    write(&monitor, 4);
    monitor.engine.secure_mark().unwrap();
    assert_eq!(monitor.round().level, Level::Low);
    assert_eq!((disk.tables(), disk.rows_on_disk()), (0, 5));
}

#[test]
fn emptied_log_is_preallocated_again_where_its_writes_go_on() {
    let disk = SmallDisk::new();
    let mut monitor = disk.open_watched(80);
    EMPTY(&monitor.log.path);

    monitor.round();
    assert!(write(&monitor, 80));
}
