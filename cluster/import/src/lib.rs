//! Venues, events and orders from files.
//!
//! Owns: the rules by which an operator fills in what a schedule lacks ([`currency`], [`sale`], [`venue_rule`],
//! [`hall`]), the resulting drafts ([`draft`], [`schedule`]), and loading drafts into a cluster ([`load`]). Files are
//! read by [`text`], and seasons and plans of seats by `rowlock_client::plan`.
//!
//! Must not: print. Progress goes to a progress bar.
//!
//! Invariants:
//! - Ids are made from content, so an import that is repeated, or that was cut off and is run again,
//!   makes nothing twice.
//! - A change of several records is stored as an operation first, so that an API server can finish it.
//! - Nothing is written before every input has been read and found right.

pub mod clashes;
pub mod currency;
pub mod draft;
pub mod events;
pub mod hall;
pub mod hall_plans;
pub mod load;
mod operations;
pub mod orders;
pub mod plan_changes;
mod plan_file;
pub(crate) mod preview;
pub mod sale;
pub mod sample;
pub mod schedule;
pub mod spreadsheet;
pub mod text;
pub mod venue_rule;
pub mod venues;

/// A part of a file that can't be imported, and the reason.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {reason}")]
pub struct Refused {
    pub what: String,
    pub reason: String,
}
