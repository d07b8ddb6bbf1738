//! Reads a closed database without changing any of its files.
//!
//! Opened for writing, RocksDB cuts torn logs, and deletes every file that its manifest does not name. With a lost
//! `CURRENT` or a shortened manifest, that would be sound tables. So all reasons to refuse a store are looked for here.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

use rocksdb::{DB, DBRecoveryMode, Options};

use super::file::{self, Files, Prefix};
use crate::engine::doubt::Doubt;
use crate::engine::keys::{self, NodeRow, Space};
use crate::engine::rocks::{handle, oldest_needed_log};
use crate::engine::{Error, scrub, wal};

/// Names the manifest that is in use.
pub(super) const CURRENT: &str = "CURRENT";

pub(super) fn manifest_name(number: u64) -> String {
    format!("MANIFEST-{number:06}")
}

pub(super) fn log_name(number: u64) -> String {
    format!("{number:06}.log")
}

pub(super) fn lost(name: &str) -> Error {
    Doubt::FileLost { name: name.to_owned() }.into()
}

/// Describes a failure to read one of the store's files.
pub(super) fn unreadable(dir: &Path, name: &str, source: io::Error) -> Error {
    if source.kind() == ErrorKind::NotFound {
        lost(name)
    } else {
        wal::Error::Read { path: dir.join(name), source }.into()
    }
}

/// Returns the number of the manifest that `CURRENT` names.
pub(super) fn current_manifest(dir: &Path) -> Result<u64, Error> {
    let bytes = fs::read(dir.join(CURRENT)).map_err(|error| unreadable(dir, CURRENT, error))?;
    let text = String::from_utf8_lossy(&bytes);

    let digits = text.strip_prefix("MANIFEST-").and_then(|rest| rest.strip_suffix('\n'));
    digits.and_then(|digits| digits.parse().ok()).ok_or_else(|| lost(CURRENT))
}

/// Returns the numbers of the files with this extension, in ascending order. A missing directory has none.
pub(super) fn numbered(dir: &Path, extension: &str) -> Result<Vec<u64>, Error> {
    numbers_between(dir, "", extension)
}

/// Returns the numbers of all manifests, in ascending order.
pub(super) fn manifests(dir: &Path) -> Result<Vec<u64>, Error> {
    numbers_between(dir, "MANIFEST-", "")
}

fn numbers_between(dir: &Path, prefix: &str, suffix: &str) -> Result<Vec<u64>, Error> {
    let failed = |source| wal::Error::Read { path: dir.to_owned(), source };
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed.map_err(failed)?,
    };

    let mut numbers = Vec::new();
    for entry in entries {
        let name = entry.map_err(failed)?.file_name();
        let digits = name.to_str().and_then(|name| name.strip_prefix(prefix)?.strip_suffix(suffix));
        numbers.extend(digits.and_then(|digits| digits.parse::<u64>().ok()));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

/// Checks that a log or a manifest still begins with this many bytes of records.
pub(super) fn check_prefix(dir: &Path, name: &str, bytes: u64) -> Result<(), Error> {
    let path = dir.join(name);
    let file = File::open(&path).map_err(|error| unreadable(dir, name, error))?;
    let length = file.metadata().map_err(|error| unreadable(dir, name, error))?.len();

    let zeroed_from = wal::check_log(&path, file.take(bytes))?;
    if length < bytes || zeroed_from.is_some() { Err(lost(name)) } else { Ok(()) }
}

/// Checks the manifest against the mark. A later manifest supersedes it: RocksDB begins one at each opening.
pub(crate) fn check_manifest(dir: &Path, marked: Prefix) -> Result<(), Error> {
    let name = manifest_name(marked.number);
    match current_manifest(dir)?.cmp(&marked.number) {
        std::cmp::Ordering::Less => Err(lost(&name)),
        std::cmp::Ordering::Equal => check_prefix(dir, &name, marked.bytes),
        std::cmp::Ordering::Greater => Ok(()),
    }
}

/// Describes the contents of a closed database. The default is a database to which nothing was written yet.
#[derive(Debug, Default)]
pub(crate) struct Inspection {
    /// The row with the store's identity.
    pub(crate) identity: Option<Vec<u8>>,
    pub(crate) sequence: u64,
    pub(super) oldest_needed_log: u64,
    /// The directory has tables that the manifest does not name. A crash during a flush leaves those too.
    pub(super) has_unnamed_tables: bool,
    /// The store has had a durable mark, so it proves nothing without one.
    pub(crate) had_mark: bool,
}

impl Inspection {
    pub(crate) fn of(dir: &Path, open_files_max: u32) -> Result<Self, Error> {
        let tables = numbered(dir, ".sst")?.len();
        let logs: Vec<String> = numbered(dir, ".log")?.into_iter().map(log_name).collect();
        let is_marked = file::is_marked(dir).map_err(Error::Mark)?;

        // A crash during the first start can leave a database without column families, which can't be opened here.
        let is_empty = |name: &String| fs::metadata(dir.join(name)).is_ok_and(|log| log.len() == 0);
        if tables == 0 && logs.iter().all(is_empty) {
            return Ok(Self { had_mark: is_marked, ..Self::default() });
        }

        // RocksDB may read a damaged record for ever.
        let manifest = manifest_name(current_manifest(dir)?);
        for name in logs.iter().chain([&manifest]) {
            let path = dir.join(name);
            let file = File::open(&path).map_err(|error| unreadable(dir, name, error))?;
            wal::check_log(&path, file)?;
        }

        let db = open_read_only(dir, tables, open_files_max)?;
        scrub::compare_table_lengths(&db)?;

        let identity = db.get_cf(handle(&db, Space::Meta), keys::identity())?;
        if identity.is_none() && tables > 0 {
            return Err(lost(&manifest));
        }

        // Release 0.3.0 writes no file `MARKED`, but it records each start after it has written the mark.
        let has_starts = db.get_cf(handle(&db, Space::Meta), NodeRow::Starts.key())?.is_some();

        Ok(Self {
            identity,
            sequence: db.latest_sequence_number(),
            oldest_needed_log: oldest_needed_log(&db)?,
            has_unnamed_tables: tables > db.live_files()?.len(),
            had_mark: is_marked || has_starts,
        })
    }

    /// Checks the files that the mark of this very store names.
    pub(crate) fn check_files(&self, dir: &Path, marked: &Files) -> Result<(), Error> {
        check_manifest(dir, marked.manifest)?;

        // This also finds a manifest that lost a flush which the mark has not seen: it asks for a deleted log again.
        let mut needed = marked.logs.iter().filter(|log| log.number >= self.oldest_needed_log);
        needed.try_for_each(|log| check_prefix(dir, &log_name(log.number), log.bytes))
    }
}

fn open_read_only(dir: &Path, tables: usize, open_files_max: u32) -> Result<DB, Error> {
    let mut options = Options::default();
    // The logs are checked already. This mode also passes an end of unwritten pages, which can't be cut off yet.
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_skip_stats_update_on_db_open(true);

    // Only without a limit does RocksDB read the footer of every table.
    let limit = i32::try_from(open_files_max).unwrap_or(i32::MAX);
    options.set_max_open_files(if tables < open_files_max as usize { -1 } else { limit });
    options.set_max_file_opening_threads(1);

    Ok(DB::open_cf_for_read_only(&options, dir, Space::ALL.map(Space::name), false)?)
}
