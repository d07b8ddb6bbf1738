#![cfg(test)]
//! Tests of the fault suite itself: its checkers know wrong from right, its processes run, and the
//! repository keeps its own rules.

mod bad_histories;
mod brute;
mod by_stateright;
mod good_histories;
mod handover;
mod injected_bugs;
mod layers;
mod machine;
mod models;
mod office_histories;
mod plain_histories;
mod random_histories;
mod scenarios;
mod script;
mod sim;
mod smoke;
mod storage;
mod tidy;
