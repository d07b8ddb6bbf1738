//! Events: their details, lifecycle, seats and prices, and the search for them.

pub mod clashes;
pub mod code_dates;
pub mod details;
pub mod imports;
pub(crate) mod late_sales;
pub mod lifecycle;
pub mod live;
pub mod managed;
pub(crate) mod open_renewals;
pub mod prices;
pub mod refund_rule;
mod reschedule;
pub(crate) mod run_times;
pub mod search;
pub(crate) mod season_attributes;
pub mod seats;
pub mod taxes;
