//! Faults on real processes.
//!
//! Owns: nodes and API servers as processes, their proxies and disks, the faults that hit them, and the commands that
//! use all this: [`run`], [`availability`] and [`power`]. Must not: use the simulation, or judge a history itself.

pub mod admin;
pub mod api_tier;
pub mod availability;
pub mod credentials;
pub mod disk;
pub mod namespaces;
pub mod nemesis;
pub mod overtaking;
pub mod packets;
pub mod power;
pub mod process;
pub mod proxy;
pub mod recovery;
pub mod run;
pub mod side_workloads;
pub mod supervisor;
pub mod tools;
