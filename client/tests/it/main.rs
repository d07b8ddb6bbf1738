//! The client against nodes that do exactly what a test tells them.
#![cfg(test)]

mod calls;
mod consume;
mod decoded_changes;
mod engine_documentation;
mod fake;
mod replicas;
mod season_records;
mod user_lists;
mod watch;
