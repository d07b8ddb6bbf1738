//! One group's state: the live copy in memory, and the copy on disk.
//!
//! Owns: the lock around the core's state and its flushes (`group`, `write_behind`), what is read from disk on demand
//! (`residency`, `row_cache`, `index`), and the handle for readers.
//! Must not: apply entries, or know how a snapshot travels.

pub(crate) mod applied;
pub(crate) mod backlog;
pub mod collection;
pub(crate) mod cut;
pub mod deferral;
pub(crate) mod group;
pub(crate) mod handle;
pub(crate) mod index;
pub mod pressure;
pub mod repair;
pub mod residency;
pub mod row_cache;
pub mod stored_rows;
pub(crate) mod unapplied;
pub(crate) mod write_behind;
