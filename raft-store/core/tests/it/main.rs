#![cfg(test)]
//! Black-box tests of the inventory.
//!
//! - `script`: transcripts that can be read without knowing Rust
//! - `promises`: Rowlock's promises, each by its number
//! - `best_available`: many parties that ask for the best seats at once
//! - `mass_expiry`: thousands of holds that expire in the same second
//! - `documents`: seat maps, venues and users
//! - `receipts`: receipts and their sequential numbers
//! - `risk`: fraud review of orders
//! - `shifts`: tills and shifts at the desk
//! - `waiting_room`: admission, and the draw recomputed from the feed alone
//! - `waitlist`: large waitlists of a sold-out event
//! - `terms`: the largest terms that an event may have
//! - `recorded`: recorded logs, and the state that they lead to
//! - `goldens*`: the stored bytes of commands, changes and records, which never change

mod best_available;
mod documents;
mod fixture;
mod goldens;
mod goldens_accounts;
mod goldens_blocked;
mod goldens_buyers;
mod goldens_capacities;
mod goldens_changes;
mod goldens_cluster;
mod goldens_commands;
mod goldens_consumers;
mod goldens_corrected;
mod goldens_desk;
mod goldens_doors;
mod goldens_exchange;
mod goldens_file;
mod goldens_languages;
mod goldens_life;
mod goldens_money;
mod goldens_named;
mod goldens_organisations;
mod goldens_papers;
mod goldens_queue;
mod goldens_requests;
mod goldens_retention;
mod goldens_returns;
mod goldens_risk;
mod goldens_samples;
mod goldens_stored;
mod goldens_terms;
mod goldens_texts;
mod goldens_types;
mod goldens_update;
mod goldens_user_lists;
mod goldens_waitlist;
mod goldens_webhooks;
mod goldens_zones;
mod mass_expiry;
mod promises;
mod receipts;
mod recorded;
mod risk;
mod script;
mod shifts;
mod terms;
mod waiting_room;
mod waitlist;
