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

#[path = "../admin/src/lib.rs"]
pub mod admin;
#[path = "../backup/src/lib.rs"]
pub mod backup;
pub mod cmd;
#[path = "../base/src/context/mod.rs"]
pub mod context;
#[path = "../base/src/error.rs"]
mod error;
#[path = "../feeds/src/lib.rs"]
pub mod feeds;
#[path = "../import/src/lib.rs"]
pub mod import;
#[path = "../init/src/lib.rs"]
mod init;
#[path = "../load/src/lib.rs"]
pub mod load;
#[path = "../playground/src/lib.rs"]
pub mod playground;
#[path = "../base/src/process.rs"]
pub mod process;
#[path = "../base/src/reporter.rs"]
pub mod reporter;
#[path = "../base/src/signals.rs"]
mod signals;
#[path = "../base/src/socket.rs"]
pub mod socket;
#[path = "../base/src/table.rs"]
mod table;
#[path = "../base/src/version.rs"]
pub mod version;
