//! The facts that API servers and `rowctl` share, and that the cluster does not interpret.
//!
//! Owns: the names, types and encodings of [`attributes`], the [`assumed_length`] of an event without an end, the record of
//! [`hall_changes`], the steps of the [`hall_operation`], the [`plan_operation`] and the [`import_operation`], the marks of
//! a [`dates_change`], the rules for [`hall_renames`] and
//! [`incomplete_renewals`], and the names of [`job_consumers`].
//! Must not: check rights, cache, or know HTTP.

pub mod assumed_length;
pub mod attributes;
pub mod dates_change;
pub mod hall_changes;
pub mod hall_operation;
pub mod hall_renames;
pub mod import_operation;
pub mod incomplete_renewals;
pub mod job_consumers;
pub mod plan_operation;
