//! Reads the files of an open database from the disk, and verifies their checksums.
//!
//! A running database never reads its write-ahead logs or its manifest, and it reads a table's blocks only if its
//! caches lack them. So damage could stay unnoticed until a restart, when another replica may be damaged too. Tables
//! are therefore read through a second, read-only instance, which shares no cache with the first, and with direct I/O
//! where the file system has it.
//!
//! The code handles these cases:
//! - A log is being appended to: it is checked up to the length that it had at first, and may end in a torn record.
//! - A compaction deletes a table: a new instance continues at the last key.
//! - The manifest changes while it is read: an error counts only if it happens twice in a row.
//! - A read-only instance replays the write-ahead logs, which can't be paced. Best-efforts recovery skips them, but it
//!   also skips tables that it can't open. So its tables are compared with the live ones, and any doubt is settled by
//!   an ordinary instance.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::ops::ControlFlow;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use nix::fcntl::{OFlag, PosixFadviseAdvice, posix_fadvise};
use rocksdb::{ColumnFamilyDescriptor, DB, DBRecoveryMode, Options, ReadOptions};

use super::rocks::handle;
use super::{Error, Pace, wal};
use crate::engine::keys::Space;

/// Bytes of a table that are read ahead, and reported to the pace, at a time.
const STEP_BYTES: usize = 256 << 10;
const OPEN_FILES_MAX: i32 = 64;
/// Read-only instances that one check may open. Each compaction can cost one.
const ATTEMPTS_MAX: usize = 10_000;
const WITHOUT_LOGS: &str = "best_efforts_recovery=true";

/// See [`super::Engine::check_files`].
pub(super) fn check(db: &DB, pace: &mut Pace<'_>) -> Result<(), Error> {
    // First, since RocksDB may read a damaged log for ever.
    if check_logs(db.path(), pace)?.is_break() {
        return Ok(());
    }
    let (mut position, mut doubt, mut attempts) = (Position::default(), None, 0);
    loop {
        let before = position.clone();
        let read = open_copy(db, doubt.is_some())
            .and_then(|copy| read_tables(&copy, &mut position, &mut *pace));
        let Err(error) = read else { return Ok(()) };
        attempts += 1;
        let text = Some(format!("{error:?}"));
        if doubt == text || attempts == ATTEMPTS_MAX {
            return Err(error);
        }
        doubt = text.filter(|_| position == before);
    }
}

/// Checks that each table has the length that the manifest records. RocksDB opens only some tables at its start.
pub(super) fn check_table_lengths(db: &DB) -> Result<(), Error> {
    without_deletions(db, || compare_table_lengths(db))
}

/// Like [`check_table_lengths`], for a database that deletes no files meanwhile.
pub(super) fn compare_table_lengths(db: &DB) -> Result<(), Error> {
    for table in db.live_files()? {
        let path = db.path().join(table.name.trim_start_matches('/'));
        let found = match fs::metadata(&path) {
            Ok(about) => about.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(source) => return Err(wal::Error::Read { path, source }.into()),
        };
        let expected = table.size as u64;
        if found != expected {
            return Err(Error::TableLength { path, found, expected });
        }
    }
    Ok(())
}

fn without_deletions<T>(db: &DB, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    db.disable_file_deletions()?;
    let done = work();
    db.enable_file_deletions()?;
    done
}

/// A file that ends early if the pace breaks.
struct Paced<'a, 'b> {
    file: io::Take<File>,
    pace: &'a mut Pace<'b>,
    flow: ControlFlow<()>,
}

impl Read for Paced<'_, '_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.flow.is_break() {
            return Ok(0);
        }
        let read = self.file.read(into)?;
        self.flow = (self.pace)(read);
        Ok(read)
    }
}

/// Checks the write-ahead logs and the manifest, which has the same format.
fn check_logs(dir: &Path, pace: &mut Pace<'_>) -> Result<ControlFlow<()>, wal::Error> {
    let unreadable = |path: &Path, source| wal::Error::Read { path: path.to_owned(), source };
    for entry in fs::read_dir(dir).map_err(|error| unreadable(dir, error))? {
        let entry = entry.map_err(|error| unreadable(dir, error))?;
        let path = entry.path();
        if !wal::is_log(&path) && !wal::is_manifest(&path) {
            continue;
        }
        let file = match open_uncached(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(unreadable(&path, error)),
        };
        let mut log = Paced { file, pace: &mut *pace, flow: ControlFlow::Continue(()) };
        let checked = wal::check_log(&path, &mut log);
        if log.flow.is_break() {
            return Ok(log.flow);
        }
        checked?;
    }
    Ok(ControlFlow::Continue(()))
}

/// Opens a file up to its present length, and drops its clean pages from the kernel's cache.
fn open_uncached(path: &Path) -> io::Result<io::Take<File>> {
    let file = File::open(path)?;
    let length = file.metadata()?.len();
    // The last page stays, or the next append would have to read it.
    let cached = i64::try_from(length.saturating_sub(1)).unwrap_or(i64::MAX);
    if cached > 0 {
        // If the advice fails, the cached pages are checked instead.
        posix_fadvise(&file, 0, cached, PosixFadviseAdvice::POSIX_FADV_DONTNEED).ok();
    }
    Ok(file.take(length))
}

fn has_direct_io(dir: &Path) -> bool {
    let mut options = OpenOptions::new();
    options.read(true).custom_flags(OFlag::O_DIRECT.bits()).open(dir.join("CURRENT")).is_ok()
}

/// Best-efforts recovery does not follow the file `CURRENT`.
fn names_a_manifest(dir: &Path) -> bool {
    fs::read_to_string(dir.join("CURRENT")).is_ok_and(|name| dir.join(name.trim_end()).is_file())
}

fn tables(db: &DB) -> Result<BTreeSet<String>, Error> {
    Ok(db.live_files()?.into_iter().map(|table| table.name).collect())
}

/// Opens a read-only instance of the database. Unless it is `strict`, it skips the write-ahead logs.
fn open_copy(db: &DB, strict: bool) -> Result<DB, Error> {
    check_table_lengths(db)?;
    let mut options = Options::default();
    options.set_max_open_files(OPEN_FILES_MAX);
    options.set_max_file_opening_threads(1);
    options.set_skip_stats_update_on_db_open(true);
    options.set_use_direct_reads(has_direct_io(db.path()));
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    // As the database has it. Otherwise RocksDB would try to change the manifest, and crash.
    options.set_track_and_verify_wals_in_manifest(true);
    if !strict {
        options = options.get_options_from_string(WITHOUT_LOGS)?;
    }
    let spaces = Space::ALL.map(|space| {
        let mut options = Options::default();
        // An iterator would seek past many old values of a key, and past their blocks.
        options.set_max_sequential_skip_in_iterations(u64::from(u32::MAX));
        ColumnFamilyDescriptor::new(space.name(), options)
    });
    without_deletions(db, || {
        let before = tables(db)?;
        let copy = DB::open_cf_descriptors_read_only(&options, db.path(), spaces, false)?;
        let (opened, after) = (tables(&copy)?, tables(db)?);
        let has_all = before.intersection(&after).all(|table| opened.contains(table));
        if strict || (has_all && names_a_manifest(db.path())) {
            Ok(copy)
        } else {
            Err(Error::TableSkipped)
        }
    })
}

/// The column family, and the key in it, up to which the tables were read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Position {
    space: usize,
    key: Vec<u8>,
}

fn read_tables(copy: &DB, position: &mut Position, pace: &mut Pace<'_>) -> Result<(), Error> {
    while let Some(&space) = Space::ALL.get(position.space) {
        let mut options = ReadOptions::default();
        options.fill_cache(false);
        options.set_readahead_size(STEP_BYTES);
        #[expect(
            deprecated,
            reason = "a compaction still reads deleted rows, and fails if they are damaged"
        )]
        options.set_ignore_range_deletions(true);
        let mut cursor = copy.raw_iterator_cf_opt(handle(copy, space), options);
        cursor.seek(&position.key);
        let mut bytes = 0;
        while let Some((key, value)) = cursor.item() {
            bytes += key.len() + value.len();
            if bytes >= STEP_BYTES {
                key.clone_into(&mut position.key);
                if pace(std::mem::take(&mut bytes)).is_break() {
                    return Ok(());
                }
            }
            cursor.next();
        }
        cursor.status()?;
        *position = Position { space: position.space + 1, key: Vec::new() };
        if pace(bytes).is_break() {
            break;
        }
    }
    Ok(())
}
