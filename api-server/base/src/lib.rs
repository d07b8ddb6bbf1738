//! The building blocks that all crates of the API server share.
//!
//! Owns: problem documents ([`problem`]), [`money`], [`time`], translations ([`i18n`]), [`words`] and
//! [`phone`] numbers for searches, calls to other services
//! ([`outbound`], [`email`], [`sms`]), the current [`trace`], and the API's view of [`events`]. Must
//! not: know the server's state, or a route.

pub mod email;
pub mod events;
pub mod i18n;
pub mod invisible;
pub mod money;
pub mod outbound;
pub mod phone;
pub mod place_counts;
pub mod position;
pub mod problem;
pub mod query;
pub mod secret;
pub mod signing_keys;
pub mod sms;
pub mod ticket_days;
pub mod time;
pub mod trace;
pub mod words;
pub mod zone_table;

// The client defines these, since its own calls and loops use them too.
pub use rowlock_client::{fault_log, timing};
