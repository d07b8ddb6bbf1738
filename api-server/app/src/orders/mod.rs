//! Orders from the hold to the return, and their buyers.

pub mod buyer_changes;
pub mod buyer_details;
pub mod buyers;
pub mod checkout;
pub mod corrections;
pub mod desk;
pub mod details;
pub mod fraud;
pub(crate) mod held_codes;
pub mod holds;
pub mod imports;
pub mod moves;
pub mod new_codes;
pub mod one_date;
pub mod own;
pub mod pending_changes;
pub mod personal_data;
pub mod purchase_overview;
pub mod quotes;
pub mod remaining_dates;
pub mod renewals;
pub mod search;
pub mod season_sales;
pub mod seat_history;
pub mod user_lists;
