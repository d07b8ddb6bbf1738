//! The purchase matrix: each operation on each kind of purchase, judged by `api_oracle`.
//!
//! ```text
//!   cell, outcome ──> plan ──> runner ──> scenario ──> server
//!                                │           └──> oracle
//!                                └──> report
//! ```
//!
//! The tests share one run of the cells, since coverage concerns all of them.
//! `docs/test/purchases.md` says how to select cells.
#![cfg(test)]
#![recursion_limit = "256"]

mod cell;
mod coverage;
mod interruption;
mod offline_door;
mod outcome;
mod plan;
mod report;
mod runner;
mod scenario;
mod server;

use std::sync::LazyLock;

use crate::report::Report;

// These tests spend much of their time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

static MATRIX: LazyLock<Vec<Report>> = LazyLock::new(|| runner::run(plan::matrix()));
static INTERRUPTED: LazyLock<Vec<Report>> = LazyLock::new(|| runner::run(plan::interrupted()));

#[test]
fn each_operation_on_each_kind_of_purchase_keeps_the_rules() {
    report::require_clean(&MATRIX);
}

#[test]
fn p4_change_that_is_interrupted_after_any_command_ends_whole() {
    report::require_clean(&INTERRUPTED);
}

#[test]
fn every_changing_route_is_called_or_has_a_reason() {
    if !plan::is_partial() {
        coverage::require_routes(&MATRIX);
    }
}

#[test]
fn selection_has_a_cell() {
    assert!(MATRIX.len() + INTERRUPTED.len() > 0, "CELLS selects no cell");
}
