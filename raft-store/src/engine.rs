//! The storage interface: everything that this crate needs from a storage engine.
//!
//! Contract, for every engine:
//! - A [`Batch`] is written whole or not at all, is visible to reads at once, and after a crash the
//!   batches that are left are a *prefix* of those that were written.
//! - [`Engine::sync`] makes durable whatever was written before it was called. Writes go on during
//!   a sync.
//! - After an error nothing is guaranteed any more, and no operation is retried: see [`crate::fault`].
//! - A [`View`] is consistent and does not hold up writers.

mod batch;
pub mod memory;
pub mod rocks;
pub mod wal;

use std::fmt::Debug;
use std::ops::ControlFlow;
use std::path::Path;

pub use batch::{Batch, Op};

use crate::keys::{KeyRange, Space};

/// Error of a storage engine. Every one is a fault, so no caller branches on the variant.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("storage engine")]
    Rocks(#[from] rocksdb::Error),
    #[error(transparent)]
    Log(#[from] wal::Error),
    #[error("start a thread for a view")]
    Thread(#[source] std::io::Error),
    #[error("the view's thread is gone")]
    ViewGone,
    /// A test has crashed the simulated machine, or failed its disk.
    #[error("simulated {0}")]
    Simulated(&'static str),
}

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
}

/// Consistent view of everything at one moment.
pub trait View: Debug + Send {
    fn get(&mut self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Error>;
    /// Returns rows of `range` until their size reaches `bytes_max`, but at least one if there is any.
    fn rows(&mut self, space: Space, range: &KeyRange, bytes_max: usize) -> Result<Rows, Error>;
}
