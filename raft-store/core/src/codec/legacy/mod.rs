//! Frozen layouts: those that a derive on today's types would not write.
//!
//! Logs, backups and archived events keep these bytes for ever, and stored request fingerprints hash them. So no edit
//! here may change what is written or accepted, even where the layout looks like an accident.
//!
//! - [`v1`]: types that have more fields than their first layout, or store one in another way
//! - [`commands`]: commands whose later fields have variants of their own
//! - [`records`]: records whose later fields are appended, as [`appended`] describes
//!
//! A type moves here on the day that its fields change, not before.

mod appended;
pub(super) mod commands;
pub(super) mod records;
mod v1;
