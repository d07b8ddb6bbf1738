//! The code that all parts of `rowctl` share: which cluster is meant, child processes, progress, signals and tables.
//!
//! Must not: use the terminal. Long work reports its progress through a [`reporter::Reporter`].

pub mod context;
pub mod error;
pub mod hall_clock;
pub mod process;
pub mod reporter;
pub mod signals;
pub mod socket;
pub mod table;
pub mod units;
