//! Fault injection against real clusters, and checkers for what they did.
//!
//! Owns: starting nodes as processes behind our own proxies, faults by a seeded schedule, a workload that records its
//! answers, and the checkers of that record; `sim`, whole clusters in one thread under virtual time; and `model`,
//! small systems that are explored exhaustively. Must not: reach into a process other than by its flags, signals,
//! network, disk and system calls; and no checker may share code with the inventory.
//!
//! ```text
//! schedule --> nemesis --> processes, proxies, packets, disks
//!                              |
//! workload --> clients --> proxies --> nodes
//!     |
//!     '--> history file --> checkers --> verdict
//! ```
//!
//! This crate is the command line, [`cli`]. The work is done by the crates in the folders beside `src`. From the bottom
//! up, they are `base` (file formats); `checker`; `report` and `workload`; then `sim`, `real`, `fuzz` and `model`, which
//! don't know one another.
//!
//! Invariants:
//! - A seed decides the schedule and the requests of clients. The timing of real processes still varies; in a
//!   simulation, the seed decides everything.
//! - A fault that can't be caused here is named in `not_run`, never skipped in silence.
//! - Failures of coverage and failures of safety are reported separately.

pub mod cli;
