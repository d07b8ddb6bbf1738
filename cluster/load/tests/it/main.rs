//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod crowd;
mod workload;
