//! Orders from the hold to the return, and their buyers.

pub mod buyer_details;
pub mod buyers;
pub mod checkout;
pub mod corrections;
pub mod desk;
pub mod details;
pub mod exchanges;
pub mod fraud;
pub mod holds;
pub mod imports;
mod linked_buyers;
pub mod moves;
pub mod own;
pub mod personal_data;
pub mod quotes;
pub mod renewals;
pub mod search;
pub mod season_sales;
pub mod seat_history;
pub mod user_lists;
