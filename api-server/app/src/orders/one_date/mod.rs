//! Changes to the tickets of one date of a purchase: exchanges, refunds and transfers.
//!
//! Each first finishes a pending change of the buyer or the codes that its booking lacks (`pending_changes`).

mod exchange_types;
pub mod exchanges;
pub mod quotes;
pub mod refunds;
pub mod transfers;
