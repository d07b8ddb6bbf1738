//! rowctl: playground, administration, import and load generation.
//!
//! Each layer imports only from those below it:
//!
//! ```text
//!   cmd                      parses the command line, and prints results
//!   load                     load generators
//!   playground   init        a cluster of processes on this machine; the files of one on many
//!   backup                   backups, the log archive, restores
//!   admin   feeds   import   nodes and replicas; change feeds; venues, events and orders from files
//!   context                  which cluster is meant, and how to connect to it
//!   error  process  reporter  signals  socket  table  version
//! ```
//!
//! Must not: link a storage engine.
//!
//! Invariants:
//! - Only [`cmd`] uses the terminal. The layers return typed results, and report progress through a [`reporter`].
//! - [`cmd`] opens no connection and no file. An operation with many settings declares them as flags in its layer, so
//!   that they exist once.
//! - Exit 0: done; 1: failed or not clean; 2: wrong usage.
//! - With `--output json`, standard output carries JSON only.

pub mod admin;
pub mod backup;
pub mod cmd;
pub mod context;
mod error;
pub mod feeds;
pub mod import;
mod init;
pub mod load;
pub mod playground;
pub mod process;
pub mod reporter;
mod signals;
pub mod socket;
mod table;
pub mod version;
