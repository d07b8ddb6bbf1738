//! Seasons: their sale, their cards, their renewals, and how they meet the other operations.

mod cancelled_dates;
mod cards;
mod chargebacks;
pub(crate) mod concessions;
mod ended_sales;
mod hall_changes;
mod incomplete_renewals;
mod interruptions;
mod long_lists;
mod new_codes;
mod operations;
mod other_buyers;
mod pages;
mod pending_changes;
mod records;
mod remaining_dates;
mod renewal_changes;
mod renewal_holders;
mod renewals;
mod sales;
mod second_offers;
mod shared_seats;
mod subscriptions;
mod substitutes;
mod terms;
