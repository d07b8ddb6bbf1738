//! An event's terms of sale: ticket types, fees, taxes, promotions, channels and their codes.

pub mod allocation;
pub mod codes;
pub(crate) mod limits;
pub mod pricing;
pub mod reading;
