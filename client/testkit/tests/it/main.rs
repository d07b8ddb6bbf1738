//! The test kit as its users meet it.
#![cfg(test)]

mod cluster;
mod engine;
mod leases;
mod node;
mod provider_check;
