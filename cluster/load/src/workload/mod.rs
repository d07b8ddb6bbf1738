//! Makes the kinds of load of the speed table, and counts violations.
//!
//! Owns: the events to load ([`setup`]), which seats are asked for next ([`seats`]), the two ways to
//! ask ([`path`]) and the sockets for HTTP ([`connections`]), the clients' loop ([`run`]), when requests of an open
//! loop are due ([`schedule`]), holds that end together meanwhile ([`ending`]), the worst second ([`worst`]), the
//! servers' CPU time ([`cpu`]) and verifying the bookings ([`audit`]). Whole purchases in the shop are in [`purchase`].
//!
//! Invariant: set-up and reading back lie outside the measured time.

pub mod audit;
mod builds;
pub mod connections;
pub mod cpu;
pub mod ending;
pub mod feed_readers;
pub mod measure;
pub mod path;
pub mod purchase;
pub mod run;
pub mod schedule;
pub mod seats;
pub mod setup;
pub mod worst;

use serde::Serialize;

use self::cpu::Cost;
use self::ending::Ending;
use self::feed_readers::RaftCost;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// One event of 20,000 seats, the next when it is sold out.
    Onsale,
    /// 1,000 events of 500 seats.
    Spread,
    /// 500 seats that all clients want; wins are confirmed.
    Hotseats,
    /// Best-available pairs on the on-sale event.
    Besta,
    /// Guests who buy in a playground's shop, from the event page to the door, with the cost of each step.
    Purchase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Via {
    Client,
    Http,
}

/// Result of a workload: the last line of its JSON output.
#[derive(Clone, Debug, Serialize)]
pub struct Summary {
    pub workload: Kind,
    pub via: Via,
    pub clients: usize,
    /// Measured duration, not the requested one: a workload that is sold out ends early.
    pub seconds: f64,
    pub holds_ok: u64,
    pub holds_refused: u64,
    pub unknown: u64,
    pub holds_per_s: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub p999_ms: f64,
    /// The 99th percentile of the worst second, and the longest call.
    pub worst_second_p99_ms: f64,
    pub max_ms: f64,
    pub double_sales: u64,
    #[serde(flatten)]
    pub ending: Option<Ending>,
    #[serde(flatten)]
    pub open: Option<Open>,
    #[serde(flatten)]
    pub cost: Option<Cost>,
    #[serde(flatten)]
    pub raft_cost: Option<RaftCost>,
}

/// Further results of an open loop. Every request that was due is in `holds_ok`, `holds_refused`, `unknown` (no answer
/// in time), `unavailable` or `not_sent`.
#[derive(Clone, Debug, Serialize)]
pub struct Open {
    /// Requests that were due each second.
    pub offered_per_s: u64,
    /// Requests that were sent more than 10 ms after they were due.
    pub late: u64,
    /// Requests that were given up because no client was free for a second.
    pub not_sent: u64,
    /// Requests that were refused without a decision, because the cluster was overloaded or had no leader.
    pub unavailable: u64,
    pub unavailable_p50_ms: f64,
    pub unavailable_p99_ms: f64,
}
