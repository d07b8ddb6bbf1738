//! Counts the commands and rare branches that simulations reach while a fault is active.
//!
//! Owns: the counts, and the zeros that `not_covered.txt` excuses. Must not: draw a random number or wait, which would
//! change the run.
//!
//! A client's command is counted when a node answers it from the log, even if the answer is lost afterwards. Nobody
//! sees the answers to a leader's own commands, so they count as done when the observer finds them applied.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rowlock_core::codec::decode_batch;
use rowlock_jepsen_base::named::named_enum;
use rowlock_jepsen_checker::Violation;
use rowlock_node::simulated::{Reply, Request};
use rowlock_proto::v1::answer::Body;
use rowlock_proto::{ErrorCode, NodeId, RequestKey, ShardId, v1};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::{checksum, raft_bytes};
use rowlock_types::{CommandCode, CommandKind, field};

use super::quorum::VERSION;

/// A sweep of this many whole plans must reach everything that is not excused.
pub const FULL_SWEEP_SEEDS: u64 = 1_000;
/// The zeros that don't fail a full sweep, for [`listed`].
pub const NOT_COVERED: &str = include_str!("not_covered.txt");

pub const DONE: &str = "done";
pub const REFUSED: &str = "refused";
/// A command was applied again under its key, whatever the answer.
pub const REPEATED: &str = "repeated";
const REACHED: &str = "reached";

named_enum! {
    /// A rare branch of the product.
    pub enum Probe {
        ColdEventLoaded = "cold-event-loaded",
        EventEvicted = "event-evicted",
        UserRowLoaded = "user-row-loaded",
        UserRowEvicted = "user-row-evicted",
        SnapshotInstalled = "snapshot-installed",
        StoredAnswerReplayed = "stored-answer-replayed",
        /// A node proposed a command, and could not tell its outcome.
        OutcomeUnknown = "outcome-unknown",
        ApplyDeferred = "apply-deferred",
        /// The session of a user who never came back has left a disk.
        SessionCollected = "session-collected",
        /// A request was taken as new, since its key was more than a day old.
        KeyLapsed = "key-lapsed",
        EventArchived = "event-archived",
        /// A node turned a command away, since its queue was full.
        QueueFull = "queue-full",
    }
}

/// Counts by command or probe, and then by outcome. Zeros are included.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Coverage(pub BTreeMap<&'static str, BTreeMap<&'static str, u64>>);

impl Default for Coverage {
    fn default() -> Self {
        let command =
            |it: &CommandCode| (it.name(), [(DONE, 0), (REFUSED, 0), (REPEATED, 0)].into());
        let probes = Probe::ALL.iter().map(|it| (it.as_str(), [(REACHED, 0)].into()));
        Self(CommandCode::ALL.iter().map(command).chain(probes).collect())
    }
}

impl Coverage {
    fn count(&mut self, name: &'static str, outcome: &'static str, times: u64) {
        *self.0.entry(name).or_default().entry(outcome).or_default() += times;
    }

    /// Returns each count, after its name and outcome.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, &'static str, u64)> {
        self.0
            .iter()
            .flat_map(|(&name, its)| its.iter().map(move |(&it, &times)| (name, it, times)))
    }

    pub fn add(&mut self, other: &Self) {
        other.counts().for_each(|(name, outcome, times)| self.count(name, outcome, times));
    }

    /// Returns the name and outcome of each zero that has no reason in [`NOT_COVERED`].
    pub fn missing(&self) -> Vec<(&'static str, &'static str)> {
        let excused: BTreeSet<&str> = listed(NOT_COVERED).map(|(_, entry)| entry).collect();
        let zeros = self.counts().filter(|&(name, outcome, times)| {
            times == 0
                && !excused.contains(name)
                && !excused.contains(&*format!("{name}:{outcome}"))
        });
        zeros.map(|(name, outcome, _)| (name, outcome)).collect()
    }

    /// Checks the counts of a full sweep.
    pub fn check(&self) -> Vec<Violation> {
        let advice =
            "extend a workload, or give the reason in jepsen-style-tests/sim/src/not_covered.txt";
        let what = |(name, outcome)| format!("{name} was never {outcome} during a fault: {advice}");
        self.missing().into_iter().map(|zero| Violation::new("coverage", what(zero))).collect()
    }
}

/// Returns each indented word of a list, after the heading above it.
pub fn listed(list: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut heading = "";
    list.lines().flat_map(move |line| {
        let entries = line.strip_prefix(' ').unwrap_or_else(|| {
            heading = line;
            ""
        });
        entries.split_whitespace().map(move |entry| (heading, entry))
    })
}

/// Identifies a client's command. Its copies and retries are equal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CommandId {
    pub code: CommandCode,
    pub slot: u32,
    pub principal: Bytes,
    pub key: Bytes,
}

impl CommandId {
    pub(super) fn of(request: &Request) -> Option<Self> {
        let Request::Call(call) = request else { return None };
        let Some(v1::call::Body::Command(command)) = &call.body else { return None };
        let v1::Command { principal, key, kind, .. } = command.clone();
        let kind: CommandKind = field("kind", kind).ok()?;
        Some(Self { code: kind.code(), slot: call.slot, principal, key })
    }
}

/// Collects the coverage of one run.
#[derive(Debug, Default)]
pub struct Meter {
    pub is_fault_active: bool,
    pub coverage: Coverage,
    /// Includes the commands between faults, whose repeats may meet one.
    answered: BTreeSet<CommandId>,
    /// Last value of each counter of a replica, by the start number of its process.
    counters: BTreeMap<(NodeId, u64, ShardId, Probe), u64>,
}

impl Meter {
    pub(super) fn count(&mut self, name: &'static str, outcome: &'static str, times: u64) {
        if self.is_fault_active {
            self.coverage.count(name, outcome, times);
        }
    }

    pub(super) fn reach(&mut self, probe: Probe, times: u64) {
        self.count(probe.as_str(), REACHED, times);
    }

    /// Counts a node's reply to any request.
    pub fn reply(&mut self, command: Option<CommandId>, reply: &Reply) {
        if let Reply::Installed(_) = reply {
            self.reach(Probe::SnapshotInstalled, 1);
        }
        let (Some(command), Reply::Answer(answer)) = (command, reply) else { return };
        let outcome = match &answer.body {
            Some(Body::Reply(_)) => DONE,
            Some(Body::Refusal(_)) => REFUSED,
            Some(Body::Retry(retry)) if retry.kind() == v1::retry::Kind::UnknownOutcome => {
                return self.reach(Probe::OutcomeUnknown, 1);
            }
            Some(Body::Retry(retry)) if retry.kind() == v1::retry::Kind::Overloaded => {
                return self.reach(Probe::QueueFull, 1);
            }
            Some(Body::Retry(_) | Body::Result(_)) | None => return,
        };
        // A command that was refused before the log has met no rule.
        let Some(at) = answer.at.as_ref().filter(|at| at.index > 0) else { return };
        let (name, is_replayed) = (command.code.name(), at.first_index > 0);
        // A key that is reused with other content belongs to another request.
        let reused = u32::from(ErrorCode::IdempotencyKeyReused.number());
        let is_reused = matches!(&answer.body, Some(Body::Refusal(it)) if it.code == reused);
        let is_first = is_reused || self.answered.insert(command) && !is_replayed;
        self.count(name, if is_first { outcome } else { REPEATED }, 1);
        self.reach(Probe::StoredAnswerReplayed, is_replayed.into());
    }

    /// Counts the leader's own commands in the row of an applied entry.
    pub(super) fn applied(&mut self, row: &[u8]) {
        let Ok(entry) = checksum::verify(VERSION, row) else { return };
        let Ok(entry) = raft_bytes::decode_entry(&Bytes::copy_from_slice(entry)) else { return };
        let Ok(batch) = decode_batch(raft_bytes::put_entry_head(&entry, &mut Vec::new())) else {
            return;
        };
        for command in batch.commands.iter().filter(|it| it.key == RequestKey(0)) {
            // Their workload sees the answers to these, and counts them.
            if !matches!(
                command.kind,
                CommandKind::SetClusterRecord { .. } | CommandKind::Checksum { .. }
            ) {
                self.count(command.kind.code().name(), DONE, 1);
            }
        }
    }

    /// Counts the work of a replica's caches, and its deferred applies, since the last call.
    pub(super) fn caches(&mut self, id: NodeId, start: u64, shard: ShardId, state: &StateHandle) {
        let (events, users) = (state.residency(), state.user_cache());
        for (probe, now) in [
            (Probe::ColdEventLoaded, events.loads),
            (Probe::EventEvicted, events.evictions),
            (Probe::UserRowLoaded, users.loads),
            (Probe::UserRowEvicted, users.evictions),
            (Probe::ApplyDeferred, state.deferred_applies()),
        ] {
            let before = self.counters.insert((id, start, shard, probe), now).unwrap_or(0);
            self.reach(probe, now.saturating_sub(before));
        }
    }
}
