//! The state of the process that every layer reads.
//!
//! Owns: the settings, the memory budget, the clock, the cluster map and versions, the identity of the data directory,
//! the encoding of changes, the log and the metrics. Must not: open a connection, or know a Raft group.

pub mod args;
pub mod change_bytes;
pub mod clock;
pub mod config;
pub mod cores;
pub mod log;
pub mod memory;
pub mod meta;
pub mod metrics;
pub mod open_files;
pub mod panics;
pub mod version;
