//! The seat inventory state machine and its Raft storage on RocksDB.
//!
//! ```text
//!              openraft (one task set per group)
//!        append, vote |                  | apply, snapshot
//!                  log.rs            state_machine.rs --- rowlock-core (pure)
//!                     |                  |      \
//!               log_writer.rs        write_behind.rs  snapshot.rs
//!         (one sync for all groups)      |              |
//!                     '------ engine (RocksDB or memory), keys.rs
//! ```
//!
//! Invariants:
//! - `rowlock-core` is pure: what it does depends on the log alone.
//! - A reply leaves only after its entry was synced by a majority and applied here.
//! - The log is never purged past the last entry that the state on disk includes.
//! - A failed write or sync is final: every later one fails too and the process must stop.

mod applied;
pub mod audit;
mod backlog;
pub mod checksum;
pub mod collection;
mod cut;
pub mod deferral;
pub mod engine;
pub mod failpoint;
pub mod fault;
pub mod feed;
mod group;
mod index;
pub mod keys;
pub mod log;
pub mod log_writer;
pub mod manual_driver;
pub mod raft_bytes;
pub mod repair;
pub mod reserve;
pub mod residency;
pub mod row_cache;
pub mod runtime;
pub mod snapshot;
pub mod state_machine;
pub mod store;
pub mod stored_rows;
pub mod types;
mod write_behind;
