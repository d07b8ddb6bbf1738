//! The harness for tests that run real processes.
//!
//! Owns: free [`ports`], waiting with a [`Deadline`], programs that [`run`] to their end, a [`Process`] in the
//! background, the third-party servers that several crates test against, and the [`slices`] of long tests. Must not: be
//! linked into a program.
//!
//! Invariant: a process ends with its test, even if the test panics.
#![expect(clippy::unwrap_used, reason = "a panic fails the test that uses the harness")]

pub mod localstripe;
pub mod ports;
mod process;
pub mod redis;
pub mod slices;
mod wait;

pub use nix::sys::signal::Signal;

pub use self::process::{Output, Process, run};
pub use self::wait::{Deadline, PATIENCE, eventually, logged, until};
