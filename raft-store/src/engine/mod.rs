//! The storage interface: everything that this crate needs from a storage engine.
//!
//! Contract, for every engine:
//! - A [`Batch`] is written whole or not at all, is visible to reads at once, and after a crash the
//!   batches that are left are a *prefix* of those that were written.
//! - [`Engine::sync`] makes durable whatever was written before it was called. Writes go on during
//!   a sync.
//! - After an error nothing is guaranteed any more, and no operation is retried: see [`crate::engine::fault`].
//! - A [`View`] is consistent and does not hold up writers.

mod batch;
pub mod checksum;
pub mod doubt;
pub mod failpoint;
pub mod fault;
pub mod keys;
pub mod mark;
pub mod memory;
pub mod reserve;
#[cfg(feature = "rocksdb")]
pub mod rocks;
#[cfg(feature = "rocksdb")]
mod scrub;
pub mod wal;
mod write_queue;

use std::fmt::Debug;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

pub use batch::{Batch, Op};

use crate::engine::doubt::Doubt;
use crate::engine::keys::{KeyRange, Space};
use crate::engine::mark::{LostLog, Mark};

/// Default limit of the files that an engine keeps open.
pub const OPEN_FILES_MAX: u32 = 5_000;

/// Sizes of the engine's caches and buffers. A node derives them from its memory budget.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Memory {
    /// The cache for the state and its index. The log and the feed share another of a quarter of this size.
    pub block_cache_bytes: usize,
    /// The write buffer of each space.
    pub write_buffer_bytes: usize,
}

impl Default for Memory {
    fn default() -> Self {
        Self { block_cache_bytes: 128 << 20, write_buffer_bytes: 32 << 20 }
    }
}

/// Error of a storage engine. Every one is a fault.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[cfg(feature = "rocksdb")]
    #[error("storage engine")]
    Rocks(#[from] rocksdb::Error),
    #[error(transparent)]
    Log(#[from] wal::Error),
    #[error(transparent)]
    InDoubt(#[from] Doubt),
    #[error("read or write the store's mark")]
    Mark(#[source] std::io::Error),
    #[error("table {path} has {found} bytes instead of {expected}")]
    TableLength { path: PathBuf, found: u64, expected: u64 },
    #[error("a table or the manifest can't be opened")]
    TableSkipped,
    #[error("the compaction failed: the file LOG in the store's directory has the cause")]
    Compaction,
    #[error("start a thread to read a database snapshot")]
    Thread(#[source] std::io::Error),
    #[error("the thread that reads a database snapshot has stopped")]
    ViewGone,
    /// A test has crashed the simulated machine, or failed its disk.
    #[error("simulated {0}")]
    Simulated(&'static str),
}

impl Error {
    /// Returns true if stored data is wrong or missing. Other errors, such as a full disk, may pass.
    pub fn is_damage(&self) -> bool {
        match self {
            #[cfg(feature = "rocksdb")]
            Self::Rocks(error) => {
                let is_missing = error.as_ref().contains("No such file or directory");
                error.kind() == rocksdb::ErrorKind::Corruption || is_missing
            }
            Self::Log(error) => matches!(error, wal::Error::Damaged { .. }),
            Self::TableLength { .. } | Self::TableSkipped | Self::InDoubt(_) => true,
            Self::Compaction
            | Self::Mark(_)
            | Self::Thread(_)
            | Self::ViewGone
            | Self::Simulated(_) => false,
        }
    }

    /// Like [`Self::is_damage`], for an error of a read: there an I/O error means a bad sector.
    pub fn is_unreadable(&self) -> bool {
        let is_eio = match self {
            #[cfg(feature = "rocksdb")]
            Self::Rocks(error) => error.as_ref().contains("Input/output error"),
            Self::Log(wal::Error::Read { source, .. }) => {
                source.raw_os_error() == Some(nix::libc::EIO)
            }
            _ => false,
        };
        is_eio || self.is_damage()
    }
}

/// Callback of a long read, with the number of bytes since its last call. It may sleep, or end the read early.
pub type Pace<'a> = dyn FnMut(usize) -> ControlFlow<()> + 'a;

/// Keys and values in key order, and the key to continue from.
#[derive(Debug, Default)]
pub struct Rows {
    pub rows: Vec<(Vec<u8>, Vec<u8>)>,
    /// The first key that was not read; `None` at the end of the range.
    pub next: Option<Vec<u8>>,
}

/// Callback of a scan for each key and value, until it breaks.
pub type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// A store of ordered keys in four spaces. See the module.
pub trait Engine: Debug + Send + Sync + 'static {
    fn write(&self, batch: &Batch) -> Result<(), Error>;
    fn sync(&self) -> Result<(), Error>;
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Error>;
    /// Calls `visit` with the rows of `range`, in order, until it breaks.
    fn scan(&self, space: Space, range: &KeyRange, visit: &mut Visit<'_>) -> Result<(), Error>;
    /// Returns a view of all spaces as they are now.
    fn view(&self) -> Result<Box<dyn View>, Error>;
    /// Copies everything to `dir`, which must not exist yet. The copy can be opened as a store of its own.
    fn checkpoint(&self, dir: &Path) -> Result<(), Error>;
    /// Returns a number that grows with the writes, and is the same after a restart that finds all of them.
    fn sequence(&self) -> u64 {
        0
    }
    /// Returns the mark that the store must be compared with. A directory is compared before its engine opens.
    fn mark(&self) -> Option<Mark> {
        None
    }
    /// Raises the mark, without waiting for the disk. All that it names must be durable.
    fn write_mark(&self, _mark: Mark) -> Result<(), Error> {
        Ok(())
    }
    /// Confirms that the files which are being written still have their names, and syncs the mark.
    fn secure_mark(&self) -> Result<(), Error> {
        Ok(())
    }
    /// Returns the log that [`Self::secure_mark`] found lost, for as long as there is no room to save it.
    fn lost_log(&self) -> Option<LostLog> {
        None
    }
    /// Reads the engine's files past all caches, and verifies their checksums. Does not hold up writers. An error here
    /// does not affect other operations.
    fn check_files(&self, _pace: &mut Pace<'_>) -> Result<(), Error> {
        Ok(())
    }
    /// Rewrites the engine's files without deleted and overwritten rows. Writes go on meanwhile.
    fn compact(&self) -> Result<(), Error> {
        Ok(())
    }
    /// Abandons all compactions for good. Call it only after the last write.
    fn stop_compactions(&self) {}
    /// Returns the size of the files with a space's rows, without the write-ahead log.
    fn space_bytes(&self, _space: Space) -> u64 {
        0
    }
}

/// Consistent view of everything at one moment.
pub trait View: Debug + Send {
    fn get(&mut self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Error>;
    /// Returns rows of `range` until their size reaches `bytes_max`, but at least one if there is any.
    fn rows(&mut self, space: Space, range: &KeyRange, bytes_max: usize) -> Result<Rows, Error>;
}
