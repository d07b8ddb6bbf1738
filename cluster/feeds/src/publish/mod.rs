//! Publishes the cluster's changes to message brokers.
//!
//! ```text
//!   change feed of a shard --> consumer `events-nats` --> CloudEvents --> broker
//!                                      ^                                     |
//!                                      '------ acknowledged once stored -----'
//! ```
//!
//! Owns: the events (`event`), the brokers ([`nats`], [`kafka`]), logins and TLS (`access`), the choice of a NATS
//! server (`failover`), following the feeds (`follow`), events that brokers refuse (`dead_letters`), and the metrics
//! (`metrics`). Must not: hold anything else up; while a broker is down, its events are kept in the feeds.
//!
//! Invariants:
//! - A change is acknowledged only when the broker has stored its events, or when they are among the dead letters.
//! - Events with the same subject are stored in the order of the feed. An event that is sent again has the same id.

mod access;
pub mod dead_letters;
mod event;
pub mod failover;
mod follow;
pub mod kafka;
mod metrics;
pub mod nats;
pub mod republish;
pub mod service;

use std::fmt::Debug;

use futures_util::future::BoxFuture;

pub use self::access::{Access, Login, Tls};
pub use self::dead_letters::{DeadLetter, DeadLetters};
pub use self::event::{Event, Writer};
pub use self::failover::{Failover, Protocol};
pub use self::follow::{PublishSettings, Published, publish};
pub use self::metrics::{Metrics, serve};
pub use self::nats::Nats;

/// A message broker, which stores events.
pub trait Broker: Debug + Send {
    /// Stores events, those with the same subject in order, and returns those that it refuses for good. After an
    /// error, it is unknown which were stored, so the caller passes all of them again.
    fn store<'a>(
        &'a mut self,
        events: &'a [Event],
    ) -> BoxFuture<'a, anyhow::Result<Vec<DeadLetter>>>;
}
