//! Holds the write-ahead logs of an open database open, so that one which loses its name can be put back.
//!
//! Linux can't give a deleted file a name again, so the log is put back as a copy. RocksDB goes on writing to the
//! original, and the copy must be brought up to date after each sync.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use nix::fcntl::{FallocateFlags, fallocate};
use rocksdb::DB;

use super::file::Prefix;
use super::inspect::{log_name, lost, numbered, unreadable};
use super::seen::Seen;
use crate::engine::Error;
use crate::engine::reserve::Volume;
use crate::engine::rocks::oldest_needed_log;
use crate::engine::wal::tail::Tail;

/// Name of a copy until it is complete. RocksDB ignores it.
const PARTIAL_COPY: &str = "log-copy.partial";
const COPY_STEP_BYTES: u64 = 1 << 20;
/// Space that is preallocated beyond the end of a copy, so that it can follow its log on a full disk.
const HEADROOM_BYTES: u64 = 256 << 10;

/// Space on the disk of a store's directory.
pub(crate) trait Room: Debug + Send + Sync {
    fn free_bytes(&self, dir: &Path) -> io::Result<u64>;

    /// Returns true if `bytes` are free, if necessary at the cost of the reserve.
    fn make(&self, dir: &Path, bytes: u64) -> io::Result<bool> {
        Ok(self.free_bytes(dir)? >= bytes)
    }
}

/// The room of a store without a reserve.
#[derive(Debug)]
pub(super) struct FreeSpace;

impl Room for FreeSpace {
    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        Ok(Volume::of(dir)?.free_bytes)
    }
}

/// A durable copy of the beginning of a log.
#[derive(Debug)]
struct LogCopy {
    file: File,
    bytes: u64,
}

impl LogCopy {
    /// Copies `bytes` of the original, and only then replaces whatever has the log's name.
    fn create(dir: &Path, name: &str, original: &File, bytes: u64) -> io::Result<Self> {
        let partial = dir.join(PARTIAL_COPY);
        let mut copy = Self { file: File::create(&partial)?, bytes: 0 };

        let named =
            copy.extend(original, bytes).and_then(|()| fs::rename(&partial, dir.join(name)));
        if let Err(error) = named {
            fs::remove_file(&partial).ok();
            return Err(error);
        }

        File::open(dir)?.sync_all()?;
        Ok(copy)
    }

    fn extend(&mut self, original: &File, end: u64) -> io::Result<()> {
        if end <= self.bytes {
            return Ok(());
        }

        // This claims the space before another program does. If it fails, the writes may still fit.
        let offset = |bytes: u64| i64::try_from(bytes).map_err(io::Error::other);
        let claimed = offset(end - self.bytes + HEADROOM_BYTES)?;
        fallocate(&self.file, FallocateFlags::FALLOC_FL_KEEP_SIZE, offset(self.bytes)?, claimed)
            .ok();

        let mut from = self.bytes;
        while from < end {
            let step_bytes = (end - from).min(COPY_STEP_BYTES);
            let mut step = vec![0; usize::try_from(step_bytes).expect("a step is small")];
            original.read_exact_at(&mut step, from)?;
            self.file.write_all_at(&step, from)?;
            from += step_bytes;
        }

        self.file.sync_data()?;
        self.bytes = end;
        Ok(())
    }

    /// Returns true if `named` describes this copy, and it was not cut short.
    fn is(&self, named: &fs::Metadata) -> bool {
        named.len() >= self.bytes && self.file.metadata().is_ok_and(|own| own.ino() == named.ino())
    }
}

#[derive(Debug)]
struct Log {
    /// The file that RocksDB writes to, whatever has become of its name.
    original: File,
    seen: Seen,
    copy: Option<LogCopy>,
}

impl Log {
    fn open(dir: &Path, name: &str) -> Result<Self, Error> {
        let failed = |error| unreadable(dir, name, error);
        let original = File::open(dir.join(name)).map_err(failed)?;
        let seen = Seen::continuing(&original, None).map_err(failed)?.ok_or_else(|| lost(name))?;
        Ok(Self { original, seen, copy: None })
    }

    /// Makes the file with the log's name have all of the log.
    fn put_back(&mut self, dir: &Path, name: &str, room: &dyn Room) -> io::Result<()> {
        let continued = Seen::continuing(&self.original, Some(self.seen))?;
        self.seen = continued.ok_or_else(|| io::Error::other("the log was cut short"))?;
        let Seen { inode, bytes, .. } = self.seen;

        let named = fs::metadata(dir.join(name)).ok();
        self.copy.take_if(|copy| !named.as_ref().is_some_and(|named| copy.is(named)));
        if named.is_some_and(|named| named.ino() == inode) {
            return Ok(());
        }
        if let Some(copy) = &mut self.copy {
            return copy.extend(&self.original, bytes);
        }

        if !room.make(dir, bytes + HEADROOM_BYTES)? {
            return Err(ErrorKind::StorageFull.into());
        }
        self.copy = Some(LogCopy::create(dir, name, &self.original, bytes)?);
        Ok(())
    }
}

/// The logs that RocksDB needs, by number.
#[derive(Debug, Default)]
pub(super) struct Logs {
    open: BTreeMap<u64, Log>,
    /// Lengths of the logs at the opening. A store that opens on a full disk keeps its old logs, and RocksDB does not
    /// record how long they are.
    inherited: BTreeMap<u64, u64>,
    /// The sequence number up to which the logs are known to have been synced.
    pub(super) synced_sequence: u64,
}

impl Logs {
    /// Call this before the first write to the database.
    pub(super) fn at_opening(db: &DB) -> Result<Self, Error> {
        // A crash may have left one.
        fs::remove_file(db.path().join(PARTIAL_COPY)).ok();

        let mut logs = Self::default();
        logs.open_needed(db)?;
        let closed = logs.open.iter().rev().skip(1);
        logs.inherited = closed.map(|(&number, log)| (number, log.seen.bytes)).collect();
        Ok(logs)
    }

    /// Opens the logs that are new, and closes those that are flushed.
    fn open_needed(&mut self, db: &DB) -> Result<(), Error> {
        let oldest = oldest_needed_log(db)?;
        self.open.retain(|&number, _| number >= oldest);

        let mut new = numbered(db.path(), ".log")?;
        new.retain(|number| *number >= oldest && !self.open.contains_key(number));
        for number in new {
            self.open.insert(number, Log::open(db.path(), &log_name(number))?);
        }

        // A log can be deleted before it was ever seen.
        if self.open.is_empty() { Err(lost(&log_name(oldest))) } else { Ok(()) }
    }

    /// Fails unless RocksDB writes to the files that have the logs' names. So a log that has a copy counts as lost.
    pub(super) fn look(&mut self, db: &DB) -> Result<Vec<Prefix>, Error> {
        self.open_needed(db)?;

        let mut prefixes = Vec::new();
        for (&number, log) in &mut self.open {
            log.seen = Seen::look(db.path(), &log_name(number), Some(log.seen))?;
            let bytes = self.inherited.get(&number).copied().unwrap_or(0);
            prefixes.push(Prefix { number, bytes });
        }

        self.check_end()?;
        Ok(prefixes)
    }

    /// Fails if the newest log lacks synced writes. Until RocksDB writes again, a cut at its end shows in no other way.
    fn check_end(&self) -> Result<(), Error> {
        let Some((&number, newest)) = self.open.last_key_value() else { return Ok(()) };
        let is_short =
            newest.seen.tail.last_sequence.is_some_and(|last| last < self.synced_sequence);
        if is_short { Err(lost(&log_name(number))) } else { Ok(()) }
    }

    /// Makes the next look check all records, and not only the new ones.
    pub(super) fn rewind(&mut self) {
        for log in self.open.values_mut() {
            log.seen.tail = Tail::default();
        }
    }

    /// Copies the logs that have lost their names. Returns true if the directory then has all of every log.
    pub(super) fn put_back(&mut self, db: &DB, room: &dyn Room) -> bool {
        let mut is_complete = self.open_needed(db).is_ok();

        for (&number, log) in &mut self.open {
            if let Err(error) = log.put_back(db.path(), &log_name(number), room) {
                tracing::debug!(number, %error, "could not put a write-ahead log back");
                is_complete = false;
            }
        }
        is_complete && self.check_end().is_ok()
    }

    /// Brings the copies up to date, as far as that is possible. Makes no first copy.
    pub(super) fn extend_copies(&mut self, dir: &Path, room: &dyn Room) {
        for (&number, log) in self.open.iter_mut().filter(|(_, log)| log.copy.is_some()) {
            log.put_back(dir, &log_name(number), room).ok();
        }
    }
}
