//! The work of door staff: admissions, scans that were made offline, and the list of visitors.

pub mod admission;
mod cards;
pub mod list;
mod lost_tickets;
pub mod names;
pub mod offline;
mod old_barcodes;
