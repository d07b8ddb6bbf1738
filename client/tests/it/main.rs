//! The client against nodes that do exactly what a test tells them.
#![cfg(test)]

mod calls;
mod consume;
mod fake;
mod public_api;
mod replicas;
mod user_lists;
mod watch;
