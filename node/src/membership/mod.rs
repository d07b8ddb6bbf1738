//! The nodes of the cluster, and the replicas on this node.
//!
//! Owns: opening and bootstrapping groups, joining a cluster, the cluster record, moves of replicas, and raising the
//! cluster version. Must not: serve calls, or assess the health of this node.

pub mod host;
pub mod join;
pub(crate) mod map_sync;
pub mod moves;
pub mod rebuild;
pub mod record;
pub(crate) mod record_keeper;
pub(crate) mod upgrade;
