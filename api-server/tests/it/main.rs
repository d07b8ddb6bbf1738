//! The whole router, driven in this process over an inventory in memory.
#![cfg(test)]
#![recursion_limit = "256"]

#[macro_use]
extern crate api_testing;

mod seasons;
#[path = "../support/mod.rs"]
mod support;

mod access;
mod accounts;
mod events;
mod money;
mod notifications;
mod operations;
mod order_life;
mod orders;
mod organisations;
mod own_shops;
mod payments;
mod protocol;
mod reference;
mod revocation;
mod schemas;
mod shop;
mod tickets;
mod transcript;
mod unit;
mod waiting;

use api_testing::stripe_double as psp;

use self::support::{cluster, crash_points, harness, http, mime, pdf, route_cases, world};
