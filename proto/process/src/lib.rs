//! Process metrics and the log level, which nodes and API servers have in common.
//!
//! Owns: the `process_*` metrics ([`metrics`]), and the log with a filter that can change at run time ([`log`]). Must
//! not: decide who may read the metrics or change the filter.

pub mod log;
pub mod metrics;
