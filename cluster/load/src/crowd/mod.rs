//! A crowd that goes through a waiting room: 100,000 people at ten o'clock.
//!
//! ```text
//! rowctl crowd ── opens the room, makes the draw, measures the servers, checks what everybody saw
//!   '── rowctl crowd --part … ── some thousand people each ([`person`]),
//!                                since a process may have so many connections
//! ```
//!
//! Owns: the behaviour of people, their observations ([`Seen`]), and the checks of these ([`check`]). The order of the
//! draw is computed from what the API publishes ([`order`]), not by the cluster's code.

pub mod check;
pub mod http;
pub mod order;
pub mod person;
pub mod run;

use serde::{Deserialize, Serialize};

/// Task of one process and its people. Times are milliseconds since 1970.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Part {
    pub event: String,
    /// Number of the first person, and how many there are.
    pub first: u32,
    pub count: u32,
    /// People arrive evenly from `from_ms` on, within `within_ms`.
    pub from_ms: u64,
    pub within_ms: u64,
    /// People who were not admitted by then go home.
    pub until_ms: u64,
    /// Time that one has for buying.
    pub pass_ms: u64,
    /// `host:port` of API servers.
    pub apis: Vec<String>,
}

/// Outcome for one person.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum End {
    /// Could not even enter.
    #[default]
    Outside,
    /// Still waited when it was over.
    Waiting,
    Bought,
    /// Held seats, and gave them back.
    GaveBack,
    /// Had a turn, and gave it to the next.
    GaveUp,
    /// Found too few seats, and waits for returns.
    OnWaitlist,
    /// Was admitted, and a request failed again and again.
    Failed,
}

/// A person's observations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    pub number: u32,
    pub entry: Option<u32>,
    /// Time from the request to enter until its answer.
    pub enter_ms: u64,
    /// By the cluster's clock.
    pub admitted_ms: Option<u64>,
    /// Time from admission until this person's page knew of it.
    pub heard_ms: Option<u64>,
    /// Number of places in the queue that the stream reported.
    pub places: u32,
    /// Tried to buy before its turn, and got seats.
    pub jumped: bool,
    /// Tried to buy before its turn, and was refused.
    pub stopped: bool,
    pub end: End,
}

/// The name that a person signs in with.
pub fn subject(number: u32) -> String {
    format!("crowd-{number}")
}

pub(crate) fn now_ms() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0)
}
