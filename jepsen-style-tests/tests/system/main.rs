#![cfg(test)]
//! System tests of the fault suite: seeds, model checking, injected bugs, power cuts, and faults on real processes.

mod injected_bugs;
mod machine;
mod models;
mod restores;
mod runbooks;
mod sim;
mod smoke;
mod storage;

// These tests spend much of their time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
