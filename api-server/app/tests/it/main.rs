//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod app;
mod auth;
mod brand;
mod broadcasters;
mod caches;
mod delivery;
mod doors;
mod events;
mod identity;
mod indexer;
mod limits;
mod money;
mod notify;
mod organisations;
mod request;
mod risk;
mod seasons;
mod telemetry;
mod terms;
mod tokens;
