//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod accounts;
mod analysis;
mod cases;
mod conservation;
mod coverage;
mod crowd;
mod deadline;
mod feed;
mod money;
mod queue;
mod seasons;
mod user_cache;
mod user_list;
mod waitlist;
mod witness;
