//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod admin;
mod availability;
mod credentials;
mod disk;
mod nemesis;
mod packets;
mod power;
mod proxy;
mod recovery;
mod run;
mod tools;
