//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod analytics;
mod archive;
mod audit;
mod publish;
