//! The facts that API servers and `rowctl` share, and that the cluster does not interpret.
//!
//! Owns: the names, types and encodings of [`attributes`].
//! Must not: check rights, cache, or know HTTP.

pub mod attributes;
