//! The records of all workloads besides the carts: requests and answers of callers, and the changes in the feed.
//!
//! Owns: the format of a line, and the path of a record. Must not: know what a workload is about.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rowlock_jepsen_base::history::{Outcome, Position};
use serde::{Deserialize, Serialize};

use super::deadline::Way;
use super::refusals::UNPAID;

/// Outcome of a call, as far as its caller knows.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum End<T> {
    Done(T),
    /// Contains the code of the refusal.
    Refused(String),
    /// Nothing was proposed.
    Undecided,
    /// May have happened, may still happen, may never happen.
    Unknown,
}

impl<T> End<T> {
    pub const fn done(&self) -> Option<&T> {
        match self {
            Self::Done(response) => Some(response),
            Self::Refused(_) | Self::Undecided | Self::Unknown => None,
        }
    }

    /// Converts the answer. One that `read` can't make sense of leaves the outcome unknown.
    pub fn and_then<U>(self, read: impl FnOnce(T) -> Option<U>) -> End<U> {
        match self {
            Self::Done(response) => read(response).map_or(End::Unknown, End::Done),
            Self::Refused(code) => End::Refused(code),
            Self::Undecided => End::Undecided,
            Self::Unknown => End::Unknown,
        }
    }

    pub const fn outcome(&self) -> Outcome {
        match self {
            Self::Done(_) => Outcome::Done,
            Self::Refused(_) => Outcome::Refused,
            Self::Undecided => Outcome::Undecided,
            Self::Unknown => Outcome::Unknown,
        }
    }

    /// Returns true if the call can have had an effect.
    pub const fn may_be_done(&self) -> bool {
        matches!(self, Self::Done(_) | Self::Unknown)
    }

    pub fn is_refused_as(&self, code: &str) -> bool {
        matches!(self, Self::Refused(refused) if refused == code)
    }

    /// Returns true if a request to pay has sold its booking, or still can.
    pub fn may_be_paid(&self) -> bool {
        match self {
            Self::Done(_) | Self::Unknown => true,
            Self::Refused(code) => !UNPAID.contains(&code.as_str()),
            Self::Undecided => false,
        }
    }
}

/// One call from beginning to end.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Call<A, T> {
    /// The event.
    pub of: String,
    pub ask: A,
    pub end: End<T>,
    pub start_ns: u64,
    pub end_ns: u64,
    /// Position in its shard's history at which the answer was made, if it said so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Position>,
    /// Target of the call: the cluster or an API server.
    #[serde(default, skip_serializing_if = "Way::is_cluster")]
    pub way: Way,
}

impl<A, T> Call<A, T> {
    /// Returns a call to the cluster, without times and without a position.
    pub fn new(of: impl std::fmt::Display, ask: A, end: End<T>) -> Self {
        Self { of: of.to_string(), ask, end, start_ns: 0, end_ns: 0, at: None, way: Way::Cluster }
    }
}

/// One change as in the feed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Seen<C> {
    /// The event.
    pub of: String,
    /// Index of the log entry that caused it.
    pub index: u64,
    /// The shard's clock at that entry.
    pub time_ms: u64,
    pub change: C,
}

/// One line of a record.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Line<A, T, C> {
    Call(Call<A, T>),
    Seen(Seen<C>),
}

/// Record of one event: calls by their ends, changes in the order of the log.
#[derive(Debug)]
pub struct Event<'a, A, T, C> {
    pub calls: Vec<&'a Call<A, T>>,
    pub seen: Vec<&'a Seen<C>>,
}

/// Lines by event.
pub fn by_event<A, T, C>(lines: &[Line<A, T, C>]) -> BTreeMap<&str, Event<'_, A, T, C>> {
    let mut events = BTreeMap::new();
    for line in lines {
        let of = match line {
            Line::Call(call) => &call.of,
            Line::Seen(seen) => &seen.of,
        };
        let event = events
            .entry(of.as_str())
            .or_insert_with(|| Event { calls: Vec::new(), seen: Vec::new() });
        match line {
            Line::Call(call) => event.calls.push(call),
            Line::Seen(seen) => event.seen.push(seen),
        }
    }
    events
}

/// Returns the path of the record `name` of a history, which lies beside it.
pub fn path_of(history: &Path, name: &str) -> PathBuf {
    history.with_extension(format!("{name}.jsonl"))
}
