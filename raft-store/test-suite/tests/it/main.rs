#![cfg(test)]
//! Tests of logs, state and snapshots, on engines that lose power.

#[expect(dead_code, reason = "the tests of the core use the rest")]
#[path = "../../../core/tests/it/fixture.rs"]
mod fixture;
mod storage;
