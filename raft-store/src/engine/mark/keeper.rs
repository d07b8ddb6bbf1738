//! Keeps the mark of an open database current, and notices when files are taken from under it.
//!
//! A process can go on writing and syncing a file that was deleted, and loses all of it when it stops. The code handles
//! these cases:
//! - The directory, `CURRENT` or the manifest is deleted, replaced or cut short: the store is in doubt.
//! - The same happens to a write-ahead log, or one of its records is damaged: its writes are still in memory, and a
//!   flush saves them.
//! - The same happens to the mark: it is written anew.
//! - RocksDB itself replaces a file while it is looked at: only a loss that a second look confirms counts.
//! - The process has no file descriptor left: the files are looked at in the next round.
//!
//! There is only one try for the flush of a lost log. RocksDB first records the log's length in its manifest, and does
//! not open without that log until the last column family is flushed. After a failed flush it takes no writes, and its C
//! API can't resume it. So a log is saved in these steps:
//!
//! 1. The log is put back as a copy (`logs.rs`), which each later sync extends. This may use the reserve, and can be
//!    tried again. It is impossible for a log that was cut short.
//! 2. Without room for the flush, the store stays open and reports a [`LostLog`]. Released ballast does not count as
//!    room, since the program that filled the disk could take it during the flush.
//! 3. All column families are flushed. If that fails, the copy is completed, and the store can be opened again as after
//!    any failed flush. Without a copy it is in doubt.

use std::fs::File;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use rocksdb::DB;

use super::file::{Files, MarkFile, Prefix};
use super::inspect::{current_manifest, manifest_name};
use super::logs::{FreeSpace, Logs, Room};
use super::seen::Seen;
use super::{LostLog, Mark};
use crate::engine::Error;
use crate::engine::doubt::Doubt;
use crate::engine::keys::{self, Space};
use crate::engine::rocks::handle;

const UNFLUSHED_BYTES: &str = "rocksdb.cur-size-all-mem-tables";
/// Space that a flush needs beside its tables: for the manifest, the next log, and RocksDB's info log.
const FLUSH_MARGIN_BYTES: u64 = 1 << 20;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The manifest as it was last seen, with its number.
#[derive(Debug, Default)]
struct Manifest(Option<(u64, Seen)>);

impl Manifest {
    fn look(&mut self, dir: &Path) -> Result<Prefix, Error> {
        let number = current_manifest(dir)?;
        let before = match self.0 {
            Some((known, seen)) if known > number => {
                let newest = manifest_name(known);
                Seen::look(dir, &newest, Some(seen))?;
                return Err(Doubt::OldCurrent { newest }.into());
            }
            Some((known, seen)) => (known == number).then_some(seen),
            None => None,
        };

        let seen = Seen::look(dir, &manifest_name(number), before)?;
        self.0 = Some((number, seen));
        Ok(Prefix { number, bytes: seen.bytes })
    }

    fn look_twice(&mut self, dir: &Path) -> Result<Prefix, Error> {
        self.look(dir).or_else(|_| self.look(dir))
    }
}

/// Returns the free space at which a flush of all column families may begin.
fn room_for_flush(db: &DB) -> u64 {
    let unflushed = |space| db.property_int_value_cf(handle(db, space), UNFLUSHED_BYTES);
    let bytes: u64 = Space::ALL.into_iter().filter_map(|space| unflushed(space).ok()?).sum();

    // Twice the size, since a compaction or another program may write to the same disk meanwhile.
    2 * bytes + FLUSH_MARGIN_BYTES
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
    /// Locked for a whole round, so that rounds take turns.
    manifest: Mutex<Manifest>,
    /// Never locked during a flush, since syncs may need it.
    logs: Mutex<Logs>,
    /// Set before a log is copied. While it is not, a sync need not lock `logs`.
    may_have_copies: AtomicBool,
    lost_log: Mutex<Option<LostLog>>,
    reserve: OnceLock<Box<dyn Room>>,
    at_opening: Files,
}

impl Keeper {
    /// Call this before the first write to the database.
    pub(crate) fn new(db: &DB) -> Result<Self, Error> {
        let mut logs = Logs::at_opening(db)?;
        let mut manifest = Manifest::default();

        let at_opening = Files { manifest: manifest.look_twice(db.path())?, logs: logs.look(db)? };
        make_durable(db.path(), &at_opening).map_err(Error::Mark)?;

        Ok(Self {
            file: Mutex::new(None),
            manifest: Mutex::new(manifest),
            logs: Mutex::new(logs),
            may_have_copies: AtomicBool::new(false),
            lost_log: Mutex::new(None),
            reserve: OnceLock::new(),
            at_opening,
        })
    }

    /// Lets the copies of lost logs use the store's reserve.
    pub(crate) fn use_reserve(&self, reserve: Box<dyn Room>) {
        self.reserve.set(reserve).expect("a store has one reserve");
    }

    fn room(&self) -> &dyn Room {
        match self.reserve.get() {
            Some(reserve) => &**reserve,
            None => &FreeSpace,
        }
    }

    fn file(&self) -> MutexGuard<'_, Option<MarkFile>> {
        lock(&self.file)
    }

    /// See [`crate::engine::Engine::lost_log`].
    pub(crate) fn lost_log(&self) -> Option<LostLog> {
        *lock(&self.lost_log)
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
        let mut manifest = lock(&self.manifest);

        let mut looked = self.look(db, &mut manifest);
        if let Ok(Err(doubt)) = &looked
            && self.save_lost_log(db, doubt)?
        {
            looked = self.look(db, &mut manifest);
        }

        let recorded = match looked {
            Ok(Ok(files)) => {
                if lock(&self.lost_log).take().is_some() {
                    tracing::info!("the lost write-ahead log is saved");
                }
                self.record(db.path(), files).map_err(Error::Mark)
            }
            // The mark keeps naming the lost log, so that a start without it is refused. The next round tries again.
            Ok(Err(_)) => Ok(()),
            Err(error) => Err(error),
        };
        match recorded {
            Ok(()) => {}
            Err(error @ Error::InDoubt(_)) => return Err(error),
            Err(error) => tracing::warn!(?error, "could not record the store's files in its mark"),
        }

        let dirty = self.file().as_mut().and_then(MarkFile::take_dirty);
        dirty.map_or(Ok(()), |file| file.sync_data()).map_err(Error::Mark)
    }

    /// Returns the files that are in use. The inner error is the loss of a log, which the store can survive.
    fn look(&self, db: &DB, manifest: &mut Manifest) -> Result<Result<Files, Doubt>, Error> {
        let manifest = manifest.look_twice(db.path())?;

        match self.look_at_logs(db) {
            Ok(logs) => Ok(Ok(Files { manifest, logs })),
            Err(Error::InDoubt(doubt)) => Ok(Err(doubt)),
            Err(error) => Err(error),
        }
    }

    fn look_at_logs(&self, db: &DB) -> Result<Vec<Prefix>, Error> {
        // This is read before the files, so that they must have all of it.
        let synced_sequence = self.file().as_ref().map_or(0, |file| file.record().mark.sequence);

        let mut logs = lock(&self.logs);
        logs.synced_sequence = synced_sequence;
        let prefixes = logs.look(db).or_else(|_| logs.look(db))?;

        self.may_have_copies.store(false, Ordering::SeqCst);
        Ok(prefixes)
    }

    /// Takes the steps that the module describes. Returns false if the flush has to wait for room.
    fn save_lost_log(&self, db: &DB, doubt: &Doubt) -> Result<bool, Error> {
        let was_waiting = self.lost_log().is_some();
        if !was_waiting {
            tracing::warn!(%doubt, "saving a lost write-ahead log from memory. The store's *.log files are data: never delete or rotate them");
        }
        let is_copied = self.put_back_logs(db);

        let needed_bytes = room_for_flush(db);
        if self.room().free_bytes(db.path()).unwrap_or(0) < needed_bytes {
            if !was_waiting {
                tracing::error!(
                    "the disk has no room to save the lost write-ahead log: keep this node running, and make room"
                );
            }
            *lock(&self.lost_log) = Some(LostLog { needed_bytes, is_copied });
            return Ok(false);
        }

        let Err(error) = self.flush_all(db) else { return Ok(true) };
        if self.put_back_logs(db) {
            return Err(error.into());
        }
        tracing::error!(%error, "could not save the lost write-ahead log");
        Err(doubt.clone().into())
    }

    /// Moves all writes into tables, so that no existing write-ahead log is needed any more.
    fn flush_all(&self, db: &DB) -> Result<(), rocksdb::Error> {
        // RocksDB begins a new log only if it has something to flush.
        db.delete_cf(handle(db, Space::Log), keys::log(keys::STORE, 0))?;
        db.flush_wal(false)?;

        for space in Space::ALL {
            // A crash during the flush must find copies of the length that the manifest records.
            self.extend_copies(db.path());
            db.flush_cf(handle(db, space))?;
        }
        Ok(())
    }

    /// Returns true if the directory has all of every log.
    fn put_back_logs(&self, db: &DB) -> bool {
        let mut logs = lock(&self.logs);
        self.may_have_copies.store(true, Ordering::SeqCst);
        logs.put_back(db, self.room())
    }

    /// Puts lost logs back without waiting for the next round: around a flush, and before a failure closes the store.
    pub(crate) fn protect_logs(&self, db: &DB) {
        if matches!(self.look_at_logs(db), Err(Error::InDoubt(_))) {
            self.put_back_logs(db);
        }
    }

    /// Makes the next round read the logs from their beginning, and save them if they are damaged.
    pub(crate) fn check_logs_again(&self) {
        lock(&self.logs).rewind();
    }

    /// Call this after each sync, so that what it made durable is in the copies too.
    pub(crate) fn extend_copies(&self, dir: &Path) {
        if self.may_have_copies.load(Ordering::SeqCst) {
            lock(&self.logs).extend_copies(dir, self.room());
        }
    }

    fn record(&self, dir: &Path, files: Files) -> std::io::Result<()> {
        let have_changed = self.file().as_ref().is_some_and(|file| file.record().files != files);
        if have_changed {
            make_durable(dir, &files)?;
        }

        let mut file = self.file();
        let Some(file) = file.as_mut() else { return Ok(()) };
        if !file.is_in_place(dir)? {
            tracing::warn!("the store's mark was deleted or replaced: writing it anew");
            *file = MarkFile::create(dir, file.record().mark, files)?;
        } else if have_changed {
            file.set_files(files)?;
        }
        Ok(())
    }
}
