//! The calls about bookings.
//!
//! Owns: holds, payments, refunds, exchanges, tickets and imported orders, and waiting rooms and waitlists.

mod bookings;
pub mod buyers;
pub mod chargebacks;
pub mod combined;
pub mod doors;
pub mod exchange;
mod fence;
mod if_held;
#[cfg(feature = "plan")]
pub mod imports;
pub mod ledger;
pub mod money;
pub mod moves;
mod operation_subjects;
pub(crate) mod places;
#[cfg(feature = "plan")]
pub mod plan_changes;
#[cfg(feature = "plan")]
mod plan_refusals;
pub mod purchases;
pub mod queue;
pub mod refunds;
pub mod reservations;
pub mod returns;
pub mod risk;
pub mod seasons;
pub mod seat_history;
pub mod waitlist;

/// The change feed needs this name even where `imports` is left out.
pub(crate) const IMPORT_COMMAND: &str = "import-orders";
