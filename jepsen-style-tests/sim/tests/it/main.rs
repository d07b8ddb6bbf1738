//! Tests of the crate, in the same folders as its source.
#![cfg(test)]

mod choice;
mod coverage;
mod false_alarms;
mod ledger;
mod liveness;
mod parts;
mod plan;
mod quorum;
mod staleness;
mod sweep;
