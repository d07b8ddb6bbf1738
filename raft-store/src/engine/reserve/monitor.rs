//! The thread that keeps the reserve beside RocksDB's files.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, PosixFadviseAdvice, fallocate, posix_fadvise};

use super::{Level, Limits, MIB, OPEN_BYTES, Reserve, Usage, Volume};
use crate::engine::keys::Space;
use crate::engine::mark::LostLog;
use crate::engine::mark::logs::Room;
use crate::engine::rocks::{RocksEngine, Setup};
use crate::engine::{Engine as _, wal};

/// Reason why the engine can't be opened with a reserve.
#[derive(Debug)]
pub(crate) enum Error {
    Engine(crate::engine::Error),
    Reserve(io::Error),
    Thread(io::Error),
}

const INTERVAL: Duration = Duration::from_millis(50);
/// A flush begins a new log, which has no preallocated space until the next check. So during a flush the thread looks
/// for a new log this often.
const FLUSHING_INTERVAL: Duration = Duration::from_millis(5);
/// Checks between two listings of the store's files, and between two releases of ballast for other files.
const ROUNDS_PER_SECOND: u64 = 20;
/// By default, the ballast and the minimum free space are each at most the size of the disk divided by this.
const DISK_PARTS: u64 = 16;
const DEFAULT_BYTES_MAX: u64 = 1 << 30;
/// Default ballast of an empty store. It grows with the store, as does the cost of refunding everything in it.
const BALLAST_BYTES_MIN: u64 = 8 * MIB;
/// The ballast grows by at most this much in one check.
const BALLAST_STEP_BYTES: u64 = 64 * MIB;
const RUNWAY_BYTES_MAX: u64 = 16 * MIB;
/// Preallocation blocks writes to the file, on tmpfs for as long as it takes to write zeros.
const RUNWAY_STEP_BYTES: u64 = MIB;
/// Upper limit of the ballast that is kept for opening the store.
const KEPT_BYTES_MAX: u64 = 16 * MIB;
/// With less free space, small files such as the node's log can't be written.
const SMALL_FILES_BYTES: u64 = 64 << 10;

/// Sizes that the reserve should have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Targets {
    ballast: u64,
    /// Space that is preallocated beyond the end of the write-ahead log.
    runway: u64,
    free: u64,
}

impl Targets {
    fn new(limits: Limits, total_bytes: u64, store_bytes: u64) -> Self {
        let part = (total_bytes / DISK_PARTS).min(DEFAULT_BYTES_MAX);
        let by_size = part.min(BALLAST_BYTES_MIN + store_bytes / MIB * MIB);
        let ballast = limits.ballast_bytes.unwrap_or(by_size);
        let free = limits.free_bytes_min.unwrap_or(part);
        Self { ballast, runway: (ballast / 2).min(RUNWAY_BYTES_MAX), free }
    }

    /// Returns the ballast that is kept for opening the store again.
    fn kept(self) -> u64 {
        (self.ballast / 4).min(KEPT_BYTES_MAX)
    }

    /// Computes the usage and its level, with hysteresis: a shortage ends at a higher threshold than it begins at, so
    /// that the level doesn't flap.
    fn usage(self, before: Level, volume: Volume, ballast: u64, runway: u64) -> Usage {
        let Volume { free_bytes, total_bytes, .. } = volume;

        // Released ballast looks like free space, so both thresholds rise by the amount that the reserve lacks.
        let deficit = self.ballast.saturating_sub(ballast) + self.runway.saturating_sub(runway);
        let low_below = self.free + deficit;
        let normal_from = self.free + self.free / 2 + deficit;

        let usable = free_bytes + ballast.saturating_sub(self.kept()) + runway;
        let usable_min = if before == Level::Exhausted { self.runway } else { self.runway / 2 };
        let free_min = if before == Level::Normal { low_below } else { normal_from };
        let level = if usable < usable_min {
            Level::Exhausted
        } else if free_bytes < free_min {
            Level::Low
        } else {
            Level::Normal
        };

        let missing_bytes =
            if level == Level::Normal { 0 } else { normal_from.saturating_sub(free_bytes) };
        let reserve_bytes = ballast + runway;
        let writable_bytes = free_bytes + runway;
        let spare_bytes = free_bytes.saturating_sub(low_below);
        Usage {
            level,
            free_bytes,
            total_bytes,
            reserve_bytes,
            writable_bytes,
            missing_bytes,
            spare_bytes,
            is_log_lost: false,
        }
    }
}

/// Returns the usage while a lost log waits for room. Further writes would go to a file that can't be preallocated.
fn with_lost_log(usage: Usage, lost: LostLog) -> Usage {
    let missing_for_flush = lost.needed_bytes.saturating_sub(usage.free_bytes);
    Usage {
        level: Level::Exhausted,
        missing_bytes: usage.missing_bytes.max(missing_for_flush),
        spare_bytes: 0,
        is_log_lost: true,
        ..usage
    }
}

fn allocate(file: &File, flags: FallocateFlags, from: u64, bytes: u64) -> io::Result<()> {
    let offset = |bytes| i64::try_from(bytes).map_err(io::Error::other);
    Ok(fallocate(file, flags, offset(from)?, offset(bytes)?)?)
}

fn length(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |metadata| metadata.len())
}

/// The ballast file. It is never kept open, so that deleting it frees its space.
#[derive(Debug)]
struct Ballast(PathBuf);

impl Ballast {
    fn beside(store: &Path) -> Self {
        Self(store.with_extension("reserve"))
    }

    fn bytes(&self) -> u64 {
        // A sparse copy has the full length but reserves nothing, so only allocated blocks count.
        fs::metadata(&self.0).map_or(0, |metadata| metadata.len().min(metadata.blocks() * 512))
    }

    fn grow_to(&self, bytes: u64) -> io::Result<()> {
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&self.0)?;
        allocate(&file, FallocateFlags::empty(), 0, bytes)
    }

    /// Frees up to `bytes`, but keeps `kept`. Returns the bytes that were freed.
    fn release(&self, bytes: u64, kept: u64) -> io::Result<u64> {
        let held = self.bytes();
        let bytes = bytes.min(held.saturating_sub(kept));
        if bytes > 0 {
            OpenOptions::new().write(true).open(&self.0)?.set_len(held - bytes)?;
        }
        Ok(bytes)
    }
}

/// A file that RocksDB appends to, and the space that is preallocated beyond its end.
#[derive(Debug, Default)]
struct Runway {
    path: PathBuf,
    allocated_to: u64,
    /// Greatest length that was seen. RocksDB goes on from there, even if the file is cut short.
    written: u64,
    /// Blocks that the file had when it was last seen.
    blocks: u64,
}

impl Runway {
    fn follow(&mut self, path: Option<&PathBuf>) {
        if let Some(path) = path.filter(|&path| *path != self.path) {
            *self = Self { path: path.clone(), ..Self::default() };
        }
    }

    /// Notices if the file was emptied or replaced, and has so lost its preallocated space.
    fn look(&mut self) {
        let Ok(found) = fs::metadata(&self.path) else { return };

        // A file system may free a few blocks of its own at any time.
        if found.blocks() < self.blocks / 2 {
            self.allocated_to = 0;
        }
        self.blocks = found.blocks();
        self.written = self.written.max(found.len());
    }

    fn bytes(&self) -> u64 {
        self.allocated_to.saturating_sub(length(&self.path).max(self.written))
    }

    /// Preallocates `bytes` more. The file's length and content stay as they are.
    fn extend(&mut self, bytes: u64) -> io::Result<()> {
        let file = OpenOptions::new().write(true).open(&self.path)?;
        self.allocated_to = self.allocated_to.max(self.written).max(file.metadata()?.len());

        let end = self.allocated_to + bytes;
        while self.allocated_to < end {
            let step = (end - self.allocated_to).min(RUNWAY_STEP_BYTES);
            allocate(&file, FallocateFlags::FALLOC_FL_KEEP_SIZE, self.allocated_to, step)?;
            self.allocated_to += step;
        }
        self.blocks = file.metadata()?.blocks();
        Ok(())
    }
}

/// Write-ahead logs and manifests of a store, each oldest first.
#[derive(Debug, Default)]
struct Files {
    logs: Vec<PathBuf>,
    manifests: Vec<PathBuf>,
}

impl Files {
    fn list(dir: &Path) -> io::Result<Self> {
        let mut files = Self::default();
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            if wal::is_log(&path) {
                files.logs.push(path);
            } else if wal::is_manifest(&path) {
                files.manifests.push(path);
            }
        }

        for paths in [&mut files.logs, &mut files.manifests] {
            // File numbers are padded to six digits only, so a longer name is a newer file.
            paths.sort_by_key(|path| (path.as_os_str().len(), path.clone()));
        }
        Ok(files)
    }

    fn log_bytes(&self) -> u64 {
        self.logs.iter().map(|log| length(log)).sum()
    }
}

/// Measures the file system of a path. Tests replace it.
type Measure = Arc<dyn Fn(&Path) -> io::Result<Volume> + Send + Sync>;

/// The free space and the ballast, as room for the copy of a lost log.
struct RoomWithBallast {
    limits: Limits,
    measure: Measure,
}

impl fmt::Debug for RoomWithBallast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RoomWithBallast").field(&self.limits).finish()
    }
}

impl Room for RoomWithBallast {
    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        Ok((self.measure)(dir)?.free_bytes)
    }

    fn make(&self, dir: &Path, bytes: u64) -> io::Result<bool> {
        let Volume { free_bytes, total_bytes, .. } = (self.measure)(dir)?;
        let missing = bytes.saturating_sub(free_bytes);
        let kept = Targets::new(self.limits, total_bytes, 0).kept();

        // Ballast that is not enough would only go to the program that fills the disk.
        let ballast = Ballast::beside(dir);
        let is_enough = ballast.bytes().saturating_sub(kept) >= missing;
        if is_enough {
            ballast.release(missing, kept)?;
        }
        Ok(is_enough)
    }
}

/// State of the reserve's thread.
struct Monitor {
    dir: PathBuf,
    limits: Limits,
    measure: Measure,
    engine: Arc<RocksEngine>,
    ballast: Ballast,
    files: Files,
    /// Logs whose content is flushed. They may exist for a while longer, as when a check of the files reads them.
    flushed_logs: Vec<PathBuf>,
    log: Runway,
    manifest: Runway,
    table_bytes: u64,
    usage: Usage,
    flush: Option<JoinHandle<()>>,
    rounds: u64,
    /// Round from which ballast may be released for other files again.
    share_from: u64,
    has_warned: bool,
}

impl Monitor {
    /// Opens the engine, also on a full disk.
    fn open(dir: &Path, setup: Setup, limits: Limits, measure: Measure) -> Result<Self, Error> {
        let ballast = Ballast::beside(dir);
        let files = Files::list(dir).map_err(Error::Reserve)?;
        let free_bytes = measure(dir).map_err(Error::Reserve)?.free_bytes;
        let needed = OPEN_BYTES + files.manifests.last().map_or(0, |manifest| length(manifest));

        // RocksDB normally flushes its logs to table files when it opens. Without room for that, it keeps the logs,
        // and may use even the last of the ballast.
        let keeps_logs = free_bytes < needed + 2 * files.log_bytes();
        if keeps_logs {
            files.logs.iter().try_for_each(|log| sync_and_evict(log)).map_err(Error::Reserve)?;
            ballast.release(needed.saturating_sub(free_bytes), 0).map_err(Error::Reserve)?;
        }

        let setup = Setup { caller_flushes: true, keeps_logs, ..setup };
        let engine = RocksEngine::open_as(dir, setup).map_err(Error::Engine)?;
        engine.use_reserve(Box::new(RoomWithBallast { limits, measure: Arc::clone(&measure) }));

        Ok(Self {
            dir: dir.to_owned(),
            limits,
            measure,
            engine: Arc::new(engine),
            ballast,
            files,
            flushed_logs: Vec::new(),
            log: Runway::default(),
            manifest: Runway::default(),
            table_bytes: 0,
            usage: Usage::default(),
            flush: None,
            rounds: 0,
            share_from: 0,
            has_warned: false,
        })
    }

    fn round(&mut self) -> Usage {
        let checked = self.check();
        self.report(checked);
        self.rounds += 1;
        self.usage
    }

    /// Returns true if RocksDB has begun a log since the files were listed.
    fn has_new_log(&self) -> bool {
        Files::list(&self.dir).is_ok_and(|files| files.logs.last() != self.files.logs.last())
    }

    /// Logs the first unexpected error. A full disk is expected, and so is a file that RocksDB has just deleted.
    fn report(&mut self, result: io::Result<()>) {
        if let Err(error) = result
            && error.kind() != io::ErrorKind::NotFound
            && error.raw_os_error() != Some(Errno::ENOSPC as i32)
            && !std::mem::replace(&mut self.has_warned, true)
        {
            tracing::warn!(%error, "can't reserve disk space: a full disk may stop this node");
        }
    }

    fn free_bytes(&self) -> io::Result<u64> {
        Ok((self.measure)(&self.dir)?.free_bytes)
    }

    fn check(&mut self) -> io::Result<()> {
        if self.flush.is_some() || self.rounds.is_multiple_of(ROUNDS_PER_SECOND) {
            if let Some(flush) = self.flush.take_if(|flush| flush.is_finished()) {
                flush.join().ok();
            }
            self.files = Files::list(&self.dir)?;
            self.log.follow(self.files.logs.last());
            self.manifest.follow(self.files.manifests.last());
            self.table_bytes = self.engine.table_bytes();
        }

        let total_bytes = (self.measure)(&self.dir)?.total_bytes;
        let log_bytes = self.files.log_bytes();
        let targets = Targets::new(self.limits, total_bytes, self.table_bytes + log_bytes);
        self.log.look();
        let extended = self.extend_runways(targets);
        self.report(extended);

        // Measure again: extending the runways may have used free space and ballast.
        let volume = (self.measure)(&self.dir)?;
        let ballast = self.ballast.bytes();
        self.usage = targets.usage(self.usage.level, volume, ballast, self.log.bytes());
        if let Some(lost) = self.engine.lost_log() {
            self.usage = with_lost_log(self.usage, lost);
        }

        let resized = self.resize_ballast(targets, ballast);
        self.report(resized);
        self.flush_if_due(targets)
    }

    /// Releases ballast until `bytes` are free, except the part kept for opening the store. Returns the free space,
    /// capped at `bytes`.
    fn make_room(&self, bytes: u64, targets: Targets) -> io::Result<u64> {
        let free = self.free_bytes()?.min(bytes);
        Ok(free + self.ballast.release(bytes - free, targets.kept())?)
    }

    fn extend_runways(&mut self, targets: Targets) -> io::Result<()> {
        // A runway is extended only when it lacks more than an eighth of its target, not after every write.
        let missing = |runway: &Runway, target: u64| {
            Some(target.saturating_sub(runway.bytes())).filter(|&missing| missing > target / 8)
        };

        let Volume { free_bytes, privileged_bytes, .. } = (self.measure)(&self.dir)?;
        if free_bytes < targets.runway && privileged_bytes > 0 {
            // Space that is freed on a very full ext4 goes to its reserved blocks. The only way to learn whether this
            // process may use them is to try.
            let both = [(&mut self.manifest, targets.runway / 16), (&mut self.log, targets.runway)];
            for (runway, target) in both {
                if let Some(bytes) = missing(runway, target) {
                    runway.extend(bytes).ok();
                }
            }
        }

        if let Some(bytes) = missing(&self.manifest, targets.runway / 16) {
            let bytes = self.make_room(bytes, targets)?;
            let extended = self.manifest.extend(bytes);
            self.report(extended);
        }

        if let Some(bytes) = missing(&self.log, targets.runway) {
            let bytes = self.make_room(bytes, targets)?;
            self.log.extend(bytes)?;
        }
        Ok(())
    }

    fn resize_ballast(&mut self, targets: Targets, held: u64) -> io::Result<()> {
        if held > 2 * targets.ballast {
            self.ballast.release(held, targets.ballast)?;
        } else if self.usage.level == Level::Normal && held < targets.ballast {
            self.ballast.grow_to(targets.ballast.min(held + BALLAST_STEP_BYTES))?;
        } else if self.usage.free_bytes < SMALL_FILES_BYTES && self.rounds >= self.share_from {
            // Anybody can take this space, so half of the ballast is never released in this way.
            self.share_from = self.rounds + ROUNDS_PER_SECOND;
            self.ballast.release(targets.ballast / 8, targets.ballast / 2)?;
        }
        Ok(())
    }

    fn flush_if_due(&mut self, targets: Targets) -> io::Result<()> {
        // The flush of a lost log must take all column families, and is started by the keeper of the mark.
        if self.flush.is_some() || self.usage.is_log_lost {
            return Ok(());
        }

        let logs = self.files.logs.iter().filter(|log| !self.flushed_logs.contains(log));
        let log_bytes = logs.map(|log| length(log)).sum();
        let Some(due) = self.engine.flush_due(log_bytes) else { return Ok(()) };

        // Require twice the size, since a compaction or another node may write to the same disk meanwhile.
        let needed = 2 * due.bytes + targets.runway;
        let mut room = self.free_bytes()?;
        if due.is_urgent {
            room += self.ballast.bytes().saturating_sub(targets.kept());
        }
        if room < needed {
            return Ok(());
        }
        self.make_room(needed, targets)?;

        // All column families share the logs, so only a flush of them all is sure to make the logs obsolete.
        if due.spaces.len() == Space::ALL.len() {
            self.flushed_logs.clone_from(&self.files.logs);
        }

        let engine = Arc::clone(&self.engine);
        // RocksDB may delay a flush for a long time, so it gets its own thread and the checks go on.
        let flush = std::thread::Builder::new().name("flush".to_owned()).spawn(move || {
            // After an I/O error RocksDB fails the next write, which raises the fault.
            if let Err(error) = engine.flush(&due.spaces) {
                tracing::warn!(?error, "flush the memtables");
            }
        });
        self.flush = Some(flush?);
        Ok(())
    }
}

impl Drop for Monitor {
    /// Waits for the flush, whose thread keeps the database open.
    fn drop(&mut self) {
        if let Some(flush) = self.flush.take() {
            flush.join().ok();
        }
    }
}

/// Makes a log durable, and drops it from the page cache. Its content counts as durable once the store is open, and
/// after a failed sync the cache may have pages that the disk lacks.
fn sync_and_evict(log: &Path) -> io::Result<()> {
    let file = File::open(log)?;
    file.sync_all()?;
    Ok(posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)?)
}

impl Reserve {
    /// Only measures the disk of the closed store in `dir`, and changes no file.
    pub(crate) fn of_closed(dir: &Path, limits: Limits) -> Result<Self, Error> {
        let ballast = Ballast::beside(dir);
        // The store's own directory may be missing.
        let data = dir.parent().unwrap_or(dir).to_owned();
        let measure = move |before: Usage| {
            let Ok(volume) = Volume::of(&data) else { return before };
            let targets = Targets::new(limits, volume.total_bytes, 0);

            // A closed store does not replenish its reserve, so what that lacks is no shortage.
            let usage = targets.usage(before.level, volume, targets.ballast, targets.runway);
            Usage { reserve_bytes: ballast.bytes(), ..usage }
        };

        let mut last = measure(Usage::default());
        let usage = Arc::new(Mutex::new(last));
        let (stop, stopped) = mpsc::channel();
        let published = Arc::clone(&usage);
        let run = move || {
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                last = measure(last);
                *published.lock().unwrap_or_else(PoisonError::into_inner) = last;
            }
        };

        let thread = std::thread::Builder::new().name("reserve".to_owned()).spawn(run);
        Ok(Self { usage, stop: Some(stop), thread: Some(thread.map_err(Error::Thread)?) })
    }

    /// Opens the engine in `dir`, with a reserve.
    pub(crate) fn open(
        dir: &Path,
        setup: Setup,
        limits: Limits,
    ) -> Result<(Arc<RocksEngine>, Self), Error> {
        let mut monitor = Monitor::open(dir, setup, limits, Arc::new(Volume::of))?;
        let engine = Arc::clone(&monitor.engine);

        // The first check runs before the engine is returned, so that space is preallocated for the first write.
        let usage = Arc::new(Mutex::new(monitor.round()));

        let (stop, stopped) = mpsc::channel();
        let published = Arc::clone(&usage);
        let mut waited = Duration::ZERO;
        let run = move || loop {
            let pause = if monitor.flush.is_some() { FLUSHING_INTERVAL } else { INTERVAL };
            if stopped.recv_timeout(pause) != Err(RecvTimeoutError::Timeout) {
                return;
            }

            waited += pause;
            if waited < INTERVAL && !monitor.has_new_log() {
                continue;
            }

            waited = Duration::ZERO;
            let usage = monitor.round();
            *published.lock().unwrap_or_else(PoisonError::into_inner) = usage;
        };

        let thread = std::thread::Builder::new().name("reserve".to_owned()).spawn(run);
        Ok((engine, Self { usage, stop: Some(stop), thread: Some(thread.map_err(Error::Thread)?) }))
    }
}

#[cfg(test)]
mod tests;
