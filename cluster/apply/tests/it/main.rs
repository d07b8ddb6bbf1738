//! Tests of the parts that need no machine. `cluster/tests/system/deployment/apply.rs` runs the whole command.
#![cfg(test)]

mod cluster;
mod difference;
mod fixture;
mod members;
mod minimum_version;
mod package;
mod refusals;
mod restarts;
mod succession;
mod waiting_changes;
