//! Events: their details, lifecycle, seats and prices, and the search for them.

pub(crate) mod batch;
pub mod clashes;
pub mod code_dates;
pub mod details;
pub(crate) mod drafts;
pub(crate) mod edit;
pub mod imports;
pub(crate) mod late_sales;
pub mod lifecycle;
pub mod live;
pub mod managed;
pub mod minimum_grace;
pub mod prices;
pub mod refund_rule;
pub(crate) mod run_times;
pub(crate) mod sale_end;
pub mod search;
pub(crate) mod season_rules;
pub mod seats;
pub mod taxes;
