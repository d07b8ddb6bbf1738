//! One server process of a Rowlock cluster.
//!
//! Owns: the hosting of many Raft groups over shared connections, one log writer and one store;
//! the services that clients, other nodes and administrators call; this node's clock. Must not:
//! decide what a command does (that is the state machine's), or keep anything durable of its own
//! beside the identity of its data directory.
//!
//! ```text
//!  clients ══ Inventory ══> grpc/ ──> group/ ──> Raft ──> raft-store (log, state machine)
//!  nodes   ══ Raft ══════> net/ ─────────────────^ │
//!  nodes   <═ Raft ═══════ net/ <──────────────────'
//!  rowctl  ══ Cluster ═══> grpc/        Prometheus ══ http.rs
//! ```
//!
//! Invariants:
//! - All of Raft, proposers, transport and client streams runs on one thread: a command is handed over between threads
//!   only for the log writer.
//! - Every queue has a bound; a call that does not fit is answered at once with a retry.
//! - A node that can't trust its disk stops; it never answers.

mod access;
pub mod backup_audit;
pub mod backup_divide;
pub mod backup_replay;
pub mod clock;
pub mod config;
pub mod fuzz;
mod group;
mod grpc;
mod health;
pub mod host;
mod http;
mod integrity;
pub mod join;
mod last_backup;
mod leader_rebalance;
mod leader_transfer;
pub mod log;
mod log_archive;
mod map_sync;
mod meta;
mod metrics;
mod moves;
mod net;
mod open_files;
mod panics;
mod record_keeper;
mod restored_from;
pub mod run;
pub mod simulated;
pub mod survivor;
pub mod version;

/// The version and commit of this program.
pub const BUILD: rowlock_proto::build::Build = rowlock_proto::this_build!();
