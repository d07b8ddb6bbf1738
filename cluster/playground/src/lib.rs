//! A cluster of real processes on this machine.
//!
//! Owns: starting and ending processes ([`start`], [`stop`]), keys ([`secrets`]), certificates ([`certs`]).
//! Must not: touch a process that it did not start: every process id is checked against its command
//! line before it is signalled.

mod artwork;
pub mod certs;
mod inherit;
mod isolation;
pub mod ports;
pub mod secrets;
pub mod session;
pub mod showcase;
pub mod start;
pub mod stop;
