#![cfg(test)]
//! Black-box tests of the inventory.
//!
//! - `script`: transcripts that can be read without knowing Rust
//! - `promises`: Rowlock's promises, each by its number
//! - `best_available`: many parties that ask for the best seats at once
//! - `mass_expiry`: thousands of holds that expire in the same second
//! - `money`: several taxes, cash rounding, and refunds of an amount
//! - `documents`: seat maps, venues and users
//! - `plan_changes`: a new seat map for an event that has sold seats
//! - `imports`: orders that were sold in another system
//! - `receipts`: receipts and their sequential numbers
//! - `attributes`: descriptive data that no rule reads
//! - `directory`: daily budgets, expired sessions and links, operations, and shifts at the desk
//! - `risk`: fraud review of orders
//! - `restored_codes`: the versions of tickets after a restore
//! - `rows`: users on disk, behind a bounded cache
//! - `waiting_room`: admission, and the draw recomputed from the feed alone
//! - `waitlist`: large waitlists of a sold-out event
//! - `season_records`: seasons, subscriptions, and the query of a season's bookings
//! - `terms`: the largest terms that an event may have
//! - `user_bookings`: a user's bookings over the events in memory
//! - `recorded`: recorded logs, and the state that they lead to
//! - `goldens`: the stored bytes of commands, changes and records, which never change

mod attributes;
mod best_available;
mod command_codes;
mod directory;
mod documents;
mod fixture;
mod goldens;
mod imports;
mod mass_expiry;
mod money;
mod plan_changes;
mod promises;
mod receipts;
mod recorded;
mod requests;
mod restored_codes;
mod risk;
mod rows;
mod script;
mod season_records;
mod seasons;
mod terms;
mod user_bookings;
mod waiting_room;
mod waitlist;
