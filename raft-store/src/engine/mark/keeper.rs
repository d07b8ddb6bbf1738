//! Keeps the mark of an open database current, and notices when files are taken from under it.
//!
//! A process can go on writing and syncing a file that was deleted, and loses all of it when it stops. The code handles
//! these cases:
//! - The directory, `CURRENT` or the manifest is deleted, replaced or cut short: the store is in doubt.
//! - The same happens to a write-ahead log: its writes are still in memory, and a flush saves them.
//! - The same happens to the mark: it is written anew.
//! - RocksDB itself replaces a file while it is looked at: only a loss that a second look confirms counts.
//! - The process has no file descriptor left: the files are looked at in the next round.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rocksdb::DB;

use super::Mark;
use super::file::{Files, MarkFile, Prefix};
use super::inspect::{current_manifest, log_name, lost, manifest_name, numbered, unreadable};
use crate::engine::Error;
use crate::engine::checksum::crc32;
use crate::engine::keys::{self, Space};
use crate::engine::rocks::{handle, oldest_needed_log};

/// Bytes at the end of a file by which it is recognised.
const SAMPLE_BYTES: u64 = 1 << 10;
/// No record begins with this many zeros.
const HEAD_BYTES: u64 = 7;

/// A file that only grows, as it was last seen.
#[derive(Clone, Copy, Debug)]
struct Seen {
    inode: u64,
    bytes: u64,
    /// Checksum of the last bytes. RocksDB writes on at its old offset, so a file that was cut short soon has its
    /// length again, with zeros in the place of what is lost.
    end: u32,
}

/// Returns the bytes before the offset `end`.
fn sample(file: &File, end: u64) -> std::io::Result<Vec<u8>> {
    let from = end.saturating_sub(SAMPLE_BYTES);
    let mut bytes = vec![0; usize::try_from(end - from).expect("a sample is small")];
    file.read_exact_at(&mut bytes, from)?;
    Ok(bytes)
}

impl Seen {
    /// Looks at a file, and fails unless it continues what was seen `before`.
    fn look(dir: &Path, name: &str, before: Option<Self>) -> Result<Self, Error> {
        let continued = File::open(dir.join(name)).and_then(|file| Self::continuing(&file, before));
        continued.map_err(|error| unreadable(dir, name, error))?.ok_or_else(|| lost(name))
    }

    fn continuing(file: &File, before: Option<Self>) -> std::io::Result<Option<Self>> {
        let found = file.metadata()?;
        let now = Self {
            inode: found.ino(),
            bytes: found.len(),
            end: crc32(&sample(file, found.len())?),
        };

        let was_emptied =
            now.bytes >= HEAD_BYTES && sample(file, HEAD_BYTES)?.iter().all(|&byte| byte == 0);
        let continues = match before {
            Some(before) if before.inode != now.inode || before.bytes > now.bytes => false,
            Some(before) => crc32(&sample(file, before.bytes)?) == before.end,
            None => true,
        };
        Ok((continues && !was_emptied).then_some(now))
    }
}

/// The files that RocksDB appends to, by number.
#[derive(Debug, Default)]
struct Watched {
    manifest: Option<(u64, Seen)>,
    logs: BTreeMap<u64, Seen>,
    /// Lengths of the logs at the opening. A store that opens on a full disk keeps its old logs, and RocksDB does not
    /// record how long they are.
    inherited: BTreeMap<u64, u64>,
}

impl Watched {
    fn look_at_manifest(&mut self, dir: &Path) -> Result<Prefix, Error> {
        let number = current_manifest(dir)?;
        let before = match self.manifest {
            Some((known, _)) if known > number => return Err(lost(&manifest_name(known))),
            Some((known, seen)) => (known == number).then_some(seen),
            None => None,
        };

        let seen = Seen::look(dir, &manifest_name(number), before)?;
        self.manifest = Some((number, seen));
        Ok(Prefix { number, bytes: seen.bytes })
    }

    fn look_at_logs(&mut self, db: &DB) -> Result<Vec<Prefix>, Error> {
        let oldest = oldest_needed_log(db)?;
        self.logs.retain(|&number, _| number >= oldest);

        let mut numbers = numbered(db.path(), ".log")?;
        numbers.retain(|number| *number >= oldest && !self.logs.contains_key(number));
        numbers.extend(self.logs.keys());
        for number in numbers {
            let before = self.logs.get(&number).copied();
            self.logs.insert(number, Seen::look(db.path(), &log_name(number), before)?);
        }

        // A log can be deleted before it was ever seen.
        if self.logs.is_empty() {
            return Err(lost(&log_name(oldest)));
        }

        let prefix = |&number: &u64| Prefix {
            number,
            bytes: self.inherited.get(&number).copied().unwrap_or(0),
        };
        Ok(self.logs.keys().map(prefix).collect())
    }

    fn look(&mut self, db: &DB) -> Result<Files, Error> {
        let dir = db.path();
        let manifest = self.look_at_manifest(dir).or_else(|_| self.look_at_manifest(dir))?;

        let logs = match self.look_at_logs(db).or_else(|_| self.look_at_logs(db)) {
            Err(Error::InDoubt(doubt)) => {
                tracing::warn!(%doubt, "saving a lost write-ahead log from memory. The store's *.log files are data: never delete or rotate them");
                flush_all(db).map_err(|_| doubt)?;
                self.look_at_logs(db)?
            }
            looked => looked?,
        };

        Ok(Files { manifest, logs })
    }
}

/// Moves all writes into tables, so that no existing write-ahead log is needed any more.
fn flush_all(db: &DB) -> Result<(), rocksdb::Error> {
    // RocksDB begins a new log only if it has something to flush.
    db.delete_cf(handle(db, Space::Log), keys::log(keys::STORE, 0))?;
    Space::ALL.into_iter().try_for_each(|space| db.flush_cf(handle(db, space)))
}

/// RocksDB may be about to sync what was seen, and the mark must not get there first.
fn make_durable(dir: &Path, files: &Files) -> std::io::Result<()> {
    File::open(dir.join(manifest_name(files.manifest.number)))?.sync_data()?;
    File::open(dir)?.sync_all()
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Keeper {
    /// `None` until the first sync, which brings the store's incarnation.
    file: Mutex<Option<MarkFile>>,
    watched: Mutex<Watched>,
    at_opening: Files,
}

impl Keeper {
    /// Call this before the first write to the database.
    pub(crate) fn new(db: &DB) -> Result<Self, Error> {
        let mut watched = Watched::default();
        watched.look_at_logs(db)?;
        let closed_logs = watched.logs.iter().rev().skip(1);
        watched.inherited = closed_logs.map(|(&number, seen)| (number, seen.bytes)).collect();

        let at_opening = watched.look(db)?;
        make_durable(db.path(), &at_opening).map_err(Error::Mark)?;

        Ok(Self { file: Mutex::new(None), watched: Mutex::new(watched), at_opening })
    }

    fn file(&self) -> MutexGuard<'_, Option<MarkFile>> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn write(&self, dir: &Path, mark: Mark) -> std::io::Result<()> {
        let mut file = self.file();
        match &mut *file {
            Some(file) => file.raise(mark.sequence)?,
            None => *file = Some(MarkFile::create(dir, mark, self.at_opening.clone())?),
        }
        Ok(())
    }

    /// See [`crate::engine::Engine::secure_mark`].
    pub(crate) fn secure(&self, db: &DB) -> Result<(), Error> {
        let mut watched = self.watched.lock().unwrap_or_else(PoisonError::into_inner);
        let recorded =
            watched.look(db).and_then(|files| self.record(db.path(), files).map_err(Error::Mark));
        match recorded {
            Ok(()) => {}
            Err(error @ Error::InDoubt(_)) => return Err(error),
            Err(error) => tracing::warn!(?error, "could not record the store's files in its mark"),
        }

        let dirty = self.file().as_mut().and_then(MarkFile::take_dirty);
        dirty.map_or(Ok(()), |file| file.sync_data()).map_err(Error::Mark)
    }

    fn record(&self, dir: &Path, files: Files) -> std::io::Result<()> {
        let have_changed = self.file().as_ref().is_some_and(|file| file.record().files != files);
        if have_changed {
            make_durable(dir, &files)?;
        }

        let mut file = self.file();
        let Some(file) = file.as_mut() else { return Ok(()) };
        if !file.is_in_place()? {
            tracing::warn!("the store's mark was deleted or replaced: writing it anew");
            *file = MarkFile::create(dir, file.record().mark, files)?;
        } else if have_changed {
            file.set_files(files)?;
        }
        Ok(())
    }
}
