//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod accept_loss;
mod certs;
mod chargebacks;
mod fixture;
mod log;
mod lost_sales;
mod machine_certs;
mod maintenance;
mod majority;
mod members;
mod node_departure;
mod nodes;
mod purchases;
mod rebalance;
mod renewals;
mod repair;
mod shards;
mod shares;
mod status;
mod token;
mod upgrade;
mod verify;
