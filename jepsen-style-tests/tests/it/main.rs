#![cfg(test)]
//! Tests of the fault suite itself: its checkers know wrong from right, and seeds replay.

mod bad_histories;
mod cli;
mod coverage;
mod delivery_histories;
mod engine_histories;
mod good_histories;
mod handover;
mod http_workloads;
mod office_histories;
mod plain_histories;
mod random_histories;
mod released_flags;
mod restore_histories;
mod scenarios;
mod script;
mod setup;
mod sim;
mod take_over_histories;
mod testers;
mod ticket_histories;
mod variants;
mod verdicts;

// These tests spend much of their time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
