//! rowctl: playground, administration, import and load generation.
//!
//! This crate is the command line. The work is done by the crates in the folders beside `src`, each of which uses only
//! those below it:
//!
//! ```text
//!   cmd                      parses the command line, and prints results
//!   load   apply             load generators; changes to a running cluster and its machines
//!   playground   init        a cluster of processes on this machine; the files of one on many
//!   backup                   backups, the log archive, restores
//!   admin   feeds   import   nodes and replicas; change feeds; venues, events and orders from files
//!   base                     which cluster is meant and how to connect to it; processes, progress, tables
//! ```
//!
//! Must not: link a storage engine.
//!
//! Invariants:
//! - Only [`cmd`] uses the terminal. The layers return typed results, and report progress through a `Reporter`.
//! - [`cmd`] opens no connection and no file. An operation with many settings declares them as flags in its layer, so
//!   that they exist once.
//! - Exit 0: done; 1: failed or not clean; 2: wrong usage.
//! - With `--output json`, standard output carries JSON only.

pub mod cmd;
