//! The facts that API servers and `rowctl` share, and that the cluster does not interpret.
//!
//! Owns: the names, types and encodings of [`attributes`], and the [`assumed_length`] of an event without an end.
//! Must not: check rights, cache, or know HTTP.

pub mod assumed_length;
pub mod attributes;
