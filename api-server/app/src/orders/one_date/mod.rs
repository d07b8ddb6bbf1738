//! Changes to the tickets of one date of a purchase: exchanges, refunds and transfers.

pub mod exchanges;
pub mod refunds;
pub mod transfers;
