//! `rowctl` as its users run it.
#![cfg(test)]

mod backup_defaults;
mod booking_lifecycle;
mod cmd;
mod contexts;
mod conventions;
mod diagnosis;
mod divided_changes;
mod events;
mod imports;
mod init;
mod install;
mod lost_sales;
mod playground;
mod reference;
#[path = "../support/mod.rs"]
mod support;
mod surroundings;
mod upgrade;
mod usage;
