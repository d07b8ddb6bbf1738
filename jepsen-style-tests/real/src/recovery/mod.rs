//! Recovery as faults: an operator's procedures under load, with `rowctl` killed at any step.
//!
//! Owns: the runs of `rowctl`, the locations of backups, and the clusters that they are restored into. Must not: judge
//! a history.

pub mod backup;
mod location;
mod markers;
pub mod restore;
mod sale;
pub mod tool;
pub mod turn;
