//! What Rowlock's long-running processes have in common.
//!
//! Owns: the `process_*` metrics ([`metrics`]), the log with a filter that can change at run time ([`log`]), a standard
//! error that never blocks ([`stderr`]), the limit of [`open_files`], SIGHUP ([`hangup`]), and the message to
//! [`systemd`] that a service has started. Must not: decide who may read the metrics or change the filter.

pub mod hangup;
pub mod log;
pub mod metrics;
pub mod open_files;
pub mod stderr;
pub mod systemd;
