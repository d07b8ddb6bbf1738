//! Layout of the cluster: its nodes, and where each shard's replicas live.
//!
//! Owns: the first placement, the cluster map, the saved cluster record, and this node's identity on disk. Must not:
//! know Raft or gRPC services.
//!
//! ```text
//!   flags ──> Map::at_bootstrap            until the cluster is reconfigured
//!   shard 0 ──> record, by epoch ──┐
//!   leaders ──> members, by index ─┴──> Map::learn ──> clients, peers, moves
//! ```
//!
//! The map is a cache. Only the shard's own log defines which replicas it has, and which of them may vote.
//!
//! Invariants:
//! - Replica ids are never used twice: a new placement of a group on a node takes a new id.
//! - A data directory belongs to one node of one cluster for ever.

pub mod checked_file;
pub mod identity;
pub mod map;
mod marker;
mod record_file;

use std::sync::Arc;

use tokio::sync::watch;

pub(crate) use checked_file::{read_checked, write_checked};
pub use identity::claim;
pub(crate) use identity::{
    IdentityFile, RememberedIdentity, stored_layout, stored_shards, write_synced,
};
pub use map::{Layout, Map};
pub(crate) use map::{Replica, Shard};
pub(crate) use marker::Marker;
pub(crate) use record_file::{load_record, record_age, save_record};

/// Receiver of the current map.
pub(crate) type CurrentMap = watch::Receiver<Arc<Map>>;
