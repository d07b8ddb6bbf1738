//! Load generators: measured workloads, users for sizing a node, and a crowd that goes through the waiting room.

pub mod crowd;
pub mod sizing;
pub mod workload;
