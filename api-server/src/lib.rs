//! The stateless HTTP server: search, booking, payment, tickets, pages.
//!
//! Owns: the configuration ([`config`]), the [`router`] with its middleware, and the start and stop of the server
//! ([`run`]) and of its [`background`] loops. Everything else is in the crates beside this one. Must not: keep anything that another server would need;
//! the cluster and the payment provider are the only memory.
//!
//! Invariants:
//! - Every status of 400 and above carries an RFC 9457 problem document (pages: an error page).
//! - A request body is never logged, and a card number in it is refused before anything reads it.
//! - The cluster is reached by one `rowlock_client::Client`. Tests bring one over a transport of their own, with a
//!   node in memory behind it.
//! - Nothing starts before the [`version_gate`] is open, so no other code asks for an old cluster version.
//! - A crate uses only those below it:
//!
//! ```text
//!   this crate                    configuration, router, start and stop
//!   shop                          the shop's pages; pages that are rendered in the browser
//!   routes                        the HTTP API and its OpenAPI document
//!   app                           the shared state, and the work that is done with it
//!   payments, search, documents   providers and the saga; the index; tickets and PDF
//!   base                          problems, money, time, translations, email, SMS
//! ```

pub mod background;
pub mod config;
mod health;
mod middleware;
pub mod providers;
mod readiness;
mod registration;
mod router;
pub mod run;
pub mod signals;
pub mod version_gate;

pub use router::{declarations, monitoring_router, router};
