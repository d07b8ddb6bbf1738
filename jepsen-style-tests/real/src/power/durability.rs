//! Reports of a replica on itself, checked against those from before its power was cut.
//! Owns: the lines from the writing process to the checker, and the check. The checker keeps what it was told
//! outside the disk that loses power.
//!
//! Invariants:
//! - A replica says [`ReplicaReport::Kept`] after its entries are durable and before it applies them. So a
//!   state is never ahead of what the checker knows.
//! - Entries that were reported as kept are there at every later opening: the same entries, of the same leaders.

use std::collections::BTreeMap;

use rowlock_proto::ShardId;
use serde::{Deserialize, Serialize};

use super::story::{self, Model};

/// One line of a replica's process.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "said", rename_all = "kebab-case")]
pub enum ReplicaReport {
    /// Log of a shard as it was found: its vote, entries from `first` up to, not including, `next`, and the index from
    /// which each term begins.
    Found { shard: u32, vote: u64, first: u64, next: u64, terms: Vec<(u64, u64)> },
    /// State of the shard after the entries before `next`.
    State { shard: u32, next: u64, digest: String },
    /// All shards are open.
    Ready,
    /// The vote is durable.
    Voted { shard: u32, term: u64 },
    /// The entries from `from` up to, not including, `next` are durable.
    Kept { shard: u32, from: u64, next: u64, term: u64 },
    /// The store does not open.
    Refused { why: String },
    /// The store opened with data that was never written.
    Wrong { what: String },
}

/// Promises of one shard.
#[derive(Clone, Debug)]
struct Acknowledged {
    vote: u64,
    next: u64,
    /// Index from which each term begins.
    terms: BTreeMap<u64, u64>,
    model: Model,
}

/// Promises of the replicas of one store.
#[derive(Clone, Debug)]
pub struct DurabilityChecker {
    shards: Vec<Acknowledged>,
}

fn term_at(terms: &BTreeMap<u64, u64>, index: u64) -> Option<u64> {
    terms.range(..=index).next_back().map(|(_, &term)| term)
}

impl Acknowledged {
    fn found(
        &self,
        vote: u64,
        first: u64,
        next: u64,
        terms: &BTreeMap<u64, u64>,
    ) -> Option<String> {
        if vote < self.vote {
            return Some(format!(
                "voted in term {}, but recovered a vote of term {vote}",
                self.vote
            ));
        }
        if next < self.next {
            return Some(format!("acknowledged {} entries, but recovered {next}", self.next));
        }
        let other = (first..self.next)
            .find(|&index| term_at(terms, index) != term_at(&self.terms, index))?;
        let (was, is) = (term_at(&self.terms, other), term_at(terms, other));
        Some(format!("entry {other} changed its term from {was:?} to {is:?}"))
    }
}

impl Default for DurabilityChecker {
    fn default() -> Self {
        let acknowledged = |shard| Acknowledged {
            vote: 0,
            next: 0,
            terms: BTreeMap::new(),
            model: Model::new(ShardId(shard)),
        };
        Self { shards: (0..story::SHARDS).map(acknowledged).collect() }
    }
}

impl DurabilityChecker {
    /// Returns the number of durable entries of each shard.
    pub fn kept(&self) -> Vec<u64> {
        self.shards.iter().map(|acknowledged| acknowledged.next).collect()
    }

    /// Returns the promises of each shard, as names and values.
    pub(super) fn state(&self) -> Vec<(String, String)> {
        let describe = |(shard, it): (usize, &Acknowledged)| {
            let Acknowledged { vote, next, terms, .. } = it;
            let promises = format!("{next} entries, vote {vote}, terms by first index {terms:?}");
            (format!("shard {shard}"), promises)
        };
        self.shards.iter().enumerate().map(describe).collect()
    }

    /// Takes in a line. Returns what is wrong with it, if anything is.
    pub fn record(&mut self, report: &ReplicaReport) -> Option<String> {
        let wrong = match report {
            ReplicaReport::Ready | ReplicaReport::Refused { .. } => return None,
            ReplicaReport::Wrong { what } => return Some(what.clone()),
            ReplicaReport::Found { shard, .. }
            | ReplicaReport::State { shard, .. }
            | ReplicaReport::Voted { shard, .. }
            | ReplicaReport::Kept { shard, .. } => {
                let Some(acknowledged) = self.shards.get_mut(*shard as usize) else {
                    return Some(format!("there is no shard {shard}"));
                };
                acknowledged.record(report)
            }
        };
        wrong.map(|(shard, what)| format!("shard {shard} {what}"))
    }
}

impl Acknowledged {
    fn record(&mut self, report: &ReplicaReport) -> Option<(u32, String)> {
        match report {
            ReplicaReport::Found { shard, vote, first, next, terms } => {
                let terms = terms.iter().copied().collect();
                self.found(*vote, *first, *next, &terms).map(|what| (*shard, what))
            }
            ReplicaReport::State { shard, next, digest } => {
                let what = if *next < self.next {
                    format!(
                        "recovered a state of {next} entries, but had acknowledged {}",
                        self.next
                    )
                } else if *digest != self.model.digest(*next) {
                    format!("has a state that does not match its {next} entries")
                } else {
                    return None;
                };
                Some((*shard, what))
            }
            ReplicaReport::Voted { term, .. } => {
                self.vote = self.vote.max(*term);
                None
            }
            ReplicaReport::Kept { from, next, term, .. } => {
                self.terms.retain(|at, _| at < from);
                if term_at(&self.terms, *from) != Some(*term) {
                    self.terms.insert(*from, *term);
                }
                self.next = *next;
                None
            }
            ReplicaReport::Ready | ReplicaReport::Refused { .. } | ReplicaReport::Wrong { .. } => {
                None
            }
        }
    }
}
