//! The node's part in backups and restores.
//!
//! Owns: the subcommands that `rowctl` runs on a backup's files, reading a surviving replica, and the files that record
//! backups, log archives and restores. Must not: serve calls, or change a running replica.

pub mod audit;
#[cfg(feature = "program")]
pub mod divide;
pub mod last_backup;
pub mod log_archive;
pub mod replay;
pub mod restored_from;
pub mod survivor;
