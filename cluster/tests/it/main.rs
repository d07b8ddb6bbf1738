//! `rowctl` as its users run it.
#![cfg(test)]

mod booking_lifecycle;
mod conventions;
mod imports;
mod playground;
mod reference;
#[path = "../support/mod.rs"]
mod support;
mod upgrade;
mod usage;

use self::support::{beside, http_client, node, ports, require_servers, rowctl, shop};
