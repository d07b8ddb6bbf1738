//! Keeps disk space in reserve, so that the store can go on writing after something has filled its disk.
//!
//! RocksDB can't recover from a failed write to its log, so no write may meet a full disk. The reserve has two parts:
//! space that is preallocated beyond the end of the write-ahead log and of the manifest, and a ballast file from which
//! that space is replenished. A thread checks both every `INTERVAL`, and reports a [`Level`]. Must not: refuse writes.
//!
//! The code handles these failures:
//! - Another program fills the disk between two checks: the log's next writes go to its preallocated space.
//! - That program takes all space that is freed: ballast is released in small pieces, each just before it is allocated.
//! - A memtable is full, and its flush would need a table file and a new log: RocksDB's own limits are raised, and this
//!   module starts flushes, only when there is room. A compaction that runs out of space stops no writes.
//! - The disk fills during a flush: that is a storage fault, and the store has to be opened again.
//! - A log is deleted, and there is no room to save it (`mark/keeper.rs`): the level is exhausted, and no flush starts.
//! - A log is cut short, which frees its preallocated space too: that space is allocated again.
//! - The store is opened on a full disk: the last of the ballast is kept for that, and the logs are not flushed.
//! - Released ballast looks like free space: the level returns to normal only when the whole reserve fits again.
//! - The ballast is deleted, or was copied as a sparse file: it is measured by its blocks, and allocated again.

#[cfg(feature = "rocksdb")]
pub(crate) mod monitor;

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;

use nix::sys::statvfs::statvfs;

const MIB: u64 = 1 << 20;
/// Space that RocksDB needs for its options file and info log when it opens, not counting the new manifest.
pub const OPEN_BYTES: u64 = MIB / 2;

/// Settings of the reserve. `None` chooses a value by the size of the disk and of the store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Limits {
    /// Size of the ballast file.
    pub ballast_bytes: Option<u64>,
    /// The level is low when less space than this is free.
    pub free_bytes_min: Option<u64>,
}

/// Shortage of disk space.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Level {
    #[default]
    Normal,
    /// Only writes that matter more than the reserve should be made.
    Low,
    /// The reserve is almost used up: only votes and the like still fit.
    Exhausted,
}

/// Result of the last check.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Usage {
    pub level: Level,
    pub free_bytes: u64,
    pub total_bytes: u64,
    /// Ballast and preallocated space that are left.
    pub reserve_bytes: u64,
    /// Space that writes may take before the next check: free space, and that preallocated in the log.
    pub writable_bytes: u64,
    /// Space that must be freed for the level to return to normal.
    pub missing_bytes: u64,
    /// Space that can be used before the level becomes low.
    pub spare_bytes: u64,
    /// The level is exhausted because a lost write-ahead log waits for room.
    pub is_log_lost: bool,
}

/// Size and free space of a file system.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Volume {
    pub free_bytes: u64,
    /// Further free space, which the file system keeps for privileged users.
    pub privileged_bytes: u64,
    pub total_bytes: u64,
}

impl Volume {
    pub fn of(path: &Path) -> io::Result<Self> {
        let stats = statvfs(path)?;
        let privileged_blocks = stats.blocks_free().saturating_sub(stats.blocks_available());
        Ok(Self {
            privileged_bytes: blocks_to_bytes(privileged_blocks, stats.fragment_size()),
            free_bytes: blocks_to_bytes(stats.blocks_available(), stats.fragment_size()),
            total_bytes: blocks_to_bytes(stats.blocks(), stats.fragment_size()),
        })
    }
}

/// The width of both numbers depends on the system: macOS counts blocks in 32 bits.
fn blocks_to_bytes(blocks: impl Into<u64>, block_bytes: impl Into<u64>) -> u64 {
    u64::saturating_mul(blocks.into(), block_bytes.into())
}

/// RocksDB reports the system's error only as text.
fn has_cause(error: &(dyn std::error::Error + 'static), text: &str) -> bool {
    let mut causes = std::iter::successors(Some(error), |error| error.source());
    causes.any(|cause| cause.to_string().contains(text))
}

/// Returns true if a full disk caused the error.
pub fn is_no_space(error: &(dyn std::error::Error + 'static)) -> bool {
    has_cause(error, "No space left on device")
}

/// Returns true if the process lacked space, descriptors, memory, threads or rights. That says nothing about a store.
pub fn is_lack_of_resources(error: &(dyn std::error::Error + 'static)) -> bool {
    let others = [
        "Disk quota exceeded",
        "Too many open files",
        "Cannot allocate memory",
        "Resource temporarily unavailable",
        "Permission denied",
        "Read-only file system",
    ];
    is_no_space(error) || others.iter().any(|text| has_cause(error, text))
}

/// The thread that keeps the reserve. Dropping this ends it; the reserve stays on disk.
#[derive(Debug)]
pub(crate) struct Reserve {
    usage: Arc<Mutex<Usage>>,
    /// Dropping the sender ends the thread.
    stop: Option<mpsc::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Reserve {
    pub(crate) fn usage(&self) -> Usage {
        *self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Reserve {
    fn drop(&mut self) {
        self.stop = None;
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}
