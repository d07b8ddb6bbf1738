//! The typed records of seasons: their migration, and their deletion.

mod migration;
mod removal;
mod subscriptions;
