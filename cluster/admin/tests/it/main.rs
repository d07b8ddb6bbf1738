//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod accept_loss;
mod certs;
mod fixture;
mod log;
mod lost_sales;
mod maintenance;
mod majority;
mod members;
mod nodes;
mod purchases;
mod rebalance;
mod repair;
mod shards;
mod shares;
mod status;
mod token;
mod upgrade;
mod verify;
