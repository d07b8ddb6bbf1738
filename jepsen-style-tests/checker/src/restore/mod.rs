//! A restore is a prefix of each shard's history.
//!
//! Owns: the record of restores (`history.restores.jsonl`), the bounds of each shard's last revision, and in `contents`
//! the state at that revision. Must not: use code of the restore. The history comes from the old cluster's answers and
//! change feed, and the restored state from ordinary reads.
//!
//! | restored | has at least | has at most |
//! |---|---|---|
//! | a backup | all that was acknowledged before it began | all that was begun before it ended |
//! | the archive's end | all that was acknowledged before `archive --once` began, and all stored entries | all that was begun before the archive ended |
//! | a time | all that was acknowledged, or is stamped, by then | all that was begun, and is stamped, by then |

mod contents;
pub mod sales;

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::{Function, Operation, Outcome, Value};
use serde::{Deserialize, Serialize};

use super::Violation;
use super::cases::Cases;
use super::feed::{self, Evidence};

pub const CHECK: &str = "restore";
/// Name of the record.
pub const RECORD: &str = "restores";
/// Allowance between a leader's clock and ours. The manual tells operators to leave this much.
pub const CLOCK_ERROR_NS: u64 = 1_000_000_000;

/// One shard of the old cluster in one restore. Times in nanoseconds are those of the history.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Line {
    /// Describes the restore.
    pub restore: String,
    pub shard: u32,
    /// The last revision of the old shard that the new cluster claims to have.
    pub revision: u64,
    pub bounds: Bounds,
    /// The time up to which `rowctl` said that nothing is lost.
    pub promised_ns: Option<u64>,
    /// Writes that were made next to the bounds.
    pub markers: Vec<Answer>,
    /// The restored bookings of some events of the carts.
    pub bookings: BTreeMap<String, Vec<Value>>,
    /// Events of any workload, as the old cluster showed them, and as the new one does.
    pub samples: Vec<(Sample, Option<Sample>)>,
}

/// The limits of a shard's restored history.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Bounds {
    /// Everything that was acknowledged before this time is kept.
    pub kept_before_ns: u64,
    /// Nothing that was begun after this time is kept.
    pub absent_after_ns: u64,
    /// The location had the log up to this index.
    pub archived_index: u64,
    /// The time that was asked for, by the log's clock.
    pub at_ms: Option<u64>,
}

/// An answer of the old cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Answer {
    /// Start of the request, if it made a change.
    pub begun_ns: Option<u64>,
    pub end_ns: u64,
    pub revision: u64,
}

/// An event at one revision of its shard.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Sample {
    pub event: String,
    pub revision: u64,
    /// Length of its audit chain.
    pub changes: u64,
    /// Hash of that chain's head, and of its sold bookings with their tickets and refunds. `None` if it changed
    /// while it was read.
    pub digest: Option<String>,
}

/// Returns the first fault of each restored shard.
pub fn check(
    lines: &[Line],
    operations: &[Operation],
    feed: &[feed::Line],
    cases: &mut Cases,
) -> Vec<Violation> {
    let (evidence, events) = (Evidence::of(feed), super::by_key(operations));
    cases.count(CHECK, "shards", lines.len());
    let judge = |line: &Line| {
        let Line { restore, shard, revision, bounds, .. } = line;
        let fault = by_answers(line, operations)
            .or_else(|| by_feed(line, feed))
            .or_else(|| contents::of_samples(line));
        let undecided = fault.is_none() && !evidence.knows(*shard, *revision);
        let fault = fault
            .or_else(|| undecided.then(|| "the feed does not reach that revision".to_owned()))
            .or_else(|| contents::of_carts(line, &events, &evidence))?;
        let what = format!("{restore}: shard {shard} ends at revision {revision}, but {fault}");
        let found = Violation { undecided, ..Violation::new(CHECK, what) };
        Some(found.at(bounds.kept_before_ns).with_state([("bounds", format!("{bounds:?}"))]))
    };
    lines.iter().filter_map(judge).collect()
}

/// Checks the bounds in real time, which rely on no clock of the cluster.
fn by_answers(line: &Line, operations: &[Operation]) -> Option<String> {
    let promised_ns = line.promised_ns.unwrap_or(0).saturating_sub(CLOCK_ERROR_NS);
    let kept_before_ns = line.bounds.kept_before_ns.max(promised_ns);
    let of_carts = operations.iter().filter_map(|it| {
        let at = it.at.filter(|at| at.shard == line.shard)?;
        // Only the answer to a hold tells a change from the repetition of an earlier one.
        let is_change =
            (it.f, it.outcome, it.value.first_index) == (Function::Hold, Outcome::Done, None);
        let begun_ns = is_change.then_some(it.invoke_ns);
        Some(Answer { begun_ns, end_ns: it.return_ns?, revision: at.revision })
    });
    of_carts.chain(line.markers.iter().copied()).find_map(
        |Answer { begun_ns, end_ns, revision }| {
            if revision > line.revision {
                let early_ms = kept_before_ns.checked_sub(end_ns)? / 1_000_000;
                Some(format!(
                    "revision {revision} was acknowledged {early_ms} ms before the restored moment"
                ))
            } else {
                let late_ms = begun_ns?.checked_sub(line.bounds.absent_after_ns)? / 1_000_000;
                Some(format!(
                    "revision {revision} was requested {late_ms} ms after the restored moment"
                ))
            }
        },
    )
}

/// Checks the last change that is kept, and the first that is not.
fn by_feed(line: &Line, feed: &[feed::Line]) -> Option<String> {
    let find = |revision| feed.iter().find(|it| (it.shard, it.revision) == (line.shard, revision));
    let (last, Bounds { archived_index, at_ms, .. }) = (find(line.revision)?, line.bounds);
    if at_ms.is_some_and(|at_ms| last.time_ms > at_ms) {
        return Some(format!("that change is stamped {}, after the time", last.time_ms));
    }
    let next = find(line.revision + 1)?;
    if next.index == last.index {
        Some(format!("that is the middle of entry {}", last.index))
    } else if next.index <= archived_index {
        Some(format!("entries {} to {archived_index} were archived too", next.index))
    } else {
        (Some(next.time_ms) <= at_ms)
            .then(|| format!("the next change is stamped {}, within the time", next.time_ms))
    }
}
