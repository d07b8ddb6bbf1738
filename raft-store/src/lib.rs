//! The seat inventory state machine and its Raft storage on RocksDB.
//!
//! A module imports only from those below it:
//!
//! ```text
//! store, types, manual_driver    what a node opens and runs; Raft's calls without Raft
//! state_machine                  applies committed entries with rowlock-core
//! snapshot                       a whole state in transit: to a replica, a backup or more shards
//! state                          a group's state in memory and on disk: flushes, eviction, the index
//! log, feed                      Raft's log, with one sync for all groups; changes and audit chains
//! engine, raft                   RocksDB or memory, keys and faults; openraft's types and their bytes
//! ```
//!
//! Invariants:
//! - `rowlock-core` is pure: what it does depends on the log alone.
//! - A reply leaves only after its entry was synced by a majority and applied here.
//! - The log is never purged past the last entry that the state on disk includes.
//! - A failed write or sync is final: every later one fails too and the process must stop.

pub mod engine;
pub mod feed;
pub mod log;
pub mod manual_driver;
mod raft;
pub mod snapshot;
mod state;
pub mod state_machine;
pub mod store;
pub mod types;

pub use self::engine::{checksum, failpoint, fault, keys, reserve};
pub use self::feed::audit;
pub use self::log::log_writer;
pub use self::raft::{raft_bytes, runtime, watch};
pub use self::state::{collection, deferral, repair, residency, row_cache, stored_rows};
