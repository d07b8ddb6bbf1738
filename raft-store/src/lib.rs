//! The seat inventory state machine and its Raft storage on RocksDB.
//!
//! openraft decides which entries are committed, and `rowlock-core` decides what their commands do. This crate connects
//! the two and makes both durable. It must not know the network: the node carries entries and snapshots to its peers.
//!
//! # One store, many groups
//!
//! Each shard is a Raft *group*, and a node has replicas of many groups. They share one `Store` with one RocksDB, in
//! which every key of a group starts with the group's number. A group has three kinds of data:
//!
//! - The *log* has Raft's entries. An ordinary entry is a batch of commands with the leader's stamp.
//! - The *state* is the result of applying the log. The current copy is in memory, and an older one is on disk.
//! - The *feed* has the changes that the commands made, for readers that follow the shard.
//!
//! The design rests on one property of the engine: a batch is written whole or not at all, and the batches that survive
//! a crash are a prefix of those written. A write that only has to come before another one therefore needs no sync.
//!
//! # The path of a write
//!
//! ```text
//! append   GroupLog queues the entry, and a callback
//! sync     the log writer writes and syncs once for all groups, and runs their callbacks
//! commit   openraft sees that a majority has synced the entry
//! apply    StateMachine runs the commands in memory; the leader answers
//! flush    later, the write-behind thread writes the changed records
//! ```
//!
//! A sync is the slow step, so all groups share it. While one sync runs, the appends for the next one queue up. More
//! load thus puts more entries into each sync, and an idle node syncs without delay.
//!
//! A reply never waits for the periodic flush, since the log alone makes a command durable (P3). A flush runs about
//! once a second by default, and writes each changed record once, however many commands changed it. The same batch has
//! the *applied record*, which names the last entry that the records include. The state on disk is therefore always the
//! exact result of a prefix of the log.
//!
//! # Example: a crash after a reply
//!
//! The table shows the last entry in each part of one replica. Entry 101 has a hold.
//!
//! ```text
//!                                synced log   state in memory   state on disk
//! after a flush                  100          100               100
//! the entry is appended, synced  101          100               100
//! it is committed and answered   101          101               100
//! the power fails                101          -                 100
//! the group is opened            101          100               100
//! the entry is applied again     101          101               100
//! after the next flush           101          101               101
//! ```
//!
//! Opening a group reads the applied record, checks the end of the log, and loads the state. Raft applies the later
//! entries once it knows that they are committed. The core is deterministic and takes its time from the entry, so the
//! replay creates the same booking, with the same ID and deadline, that the buyer was given before the crash.
//!
//! # Snapshots
//!
//! Raft purges old entries, so a new replica, or one that is far behind, needs a copy of the state. There is no
//! snapshot file: building a snapshot is a flush and a consistent view of the engine, whose rows are sent in chunks.
//!
//! The receiver must keep its old state until the new one is complete. Keys of the state and the feed therefore include
//! a *generation*, and the applied record names the current one:
//!
//! 1. The chunks are written under a new generation, which no reader uses yet.
//! 2. The new state is loaded from those rows, which also checks it. If memory is short, the old one is freed first.
//! 3. One synced batch switches the applied record, purges the log, and deletes the old generation.
//! 4. The new state replaces the one in memory.
//!
//! A crash before step 3 leaves the old state, and the next opening deletes the unused rows. A crash after it leaves
//! the new state.
//!
//! # Failures
//!
//! A failed write or sync is a `Fault`, and stops the node. A retry would be unsafe: the kernel may have dropped the
//! dirty pages, and a second sync could succeed without them.
//!
//! A panic in apply *halts* only its group. The state in memory may be half changed, so it is neither read nor flushed
//! again. The log and the last flush stay intact for a repair, and the other groups go on.
//!
//! A store that has lost synced writes must not vote, because Raft assumes that a replica keeps what it acknowledged. A
//! *mark* beside the store records how much was synced, and a store with less refuses to open (`engine/mark/`).
//!
//! # Reading order
//!
//! 1. `engine/mod.rs` and `engine/keys.rs`: the engine's contract, and every key.
//! 2. `log/mod.rs` and `log/log_writer.rs`: appends and the shared sync.
//! 3. `state_machine.rs`: from a committed entry to its answers.
//! 4. `state/group.rs` and `state/write_behind.rs`: opening and flushing. `state/residency.rs` loads and evicts events.
//! 5. `snapshot/mod.rs`, `snapshot/receive.rs` and `snapshot/install.rs`: the transfer of a state.
//! 6. `store.rs`: the interface for the node.
//!
//! # Layers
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
//! # Invariants
//!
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
pub use self::state::{collection, deferral, pressure, repair, residency, row_cache, stored_rows};
