//! Decides the next step after each attempt of a call. Pure: an outcome goes in, the next step comes out.
//!
//! The most important invariant here: [`Error::Unknown`] is returned for a command if and only if an attempt was sent
//! whose outcome no later attempt has settled.

use std::time::Duration;

use rowlock_proto::NodeId;

use crate::model::error::{Error, UnavailableCode};

/// First pause after an answer that asks for one; doubles up to the maximum.
const PAUSE_FIRST: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(400);
/// While it looks for a leader, a call pauses no longer than this at first: a failover may be over within 100 ms.
const FAILOVER_PAUSE_MAX: Duration = Duration::from_millis(25);
/// Sum of those short pauses.
const FAILOVER_WAIT: Duration = Duration::from_millis(500);
/// Longest pause that a node can ask for.
const HINT_MAX: Duration = Duration::from_secs(2);
/// Answers that a shard is down before a call may give up: its other replicas were asked in between.
const DOWN_MAX: u32 = 3;

/// Outcome of an attempt without an answer that decides the call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Another replica leads; it is named if known.
    NotLeader { leader: Option<NodeId> },
    /// The node has no replica of the shard.
    WrongNode,
    /// A queue is full. Nothing was proposed; the node says when to come back (zero: it doesn't).
    Overloaded { after: Duration },
    /// The node can't decide anything now. Nothing was proposed.
    Unavailable { after: Duration },
    /// The node has been unable to decide anything for seconds. Nothing was proposed.
    Down,
    /// The shard is short of disk space. Nothing was proposed.
    DiskLow,
    /// The shard is short of memory. Nothing was proposed.
    MemoryLow,
    /// The cluster hands over to a successor, or has done so. Nothing was proposed.
    Sealed,
    /// The node proposed the command and does not know what became of it.
    FateUnknown,
    /// The connection ended, or the attempt took too long.
    Lost { sent: bool },
    /// The attempt was given up without an answer, because another node has become the leader.
    Replaced { leader: NodeId },
}

/// Next step of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Ask this replica's node, after a pause.
    Leader { node: NodeId, pause: Duration },
    /// Ask the shard's next replica in turn, after a pause.
    NextReplica { pause: Duration },
    /// Ask the same node again, after a pause.
    Same { pause: Duration },
    /// Fetch the map, then ask the leader that it names.
    Refetch { pause: Duration },
    /// No replica can decide anything, and none will soon.
    GiveUp,
}

/// State of one call across its attempts.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    command: bool,
    /// True if an attempt was sent whose outcome is unknown.
    doubt: bool,
    attempts: u32,
    /// The next pause, without its jitter and its limit.
    backoff: Duration,
    /// Sum of the pauses so far.
    paused: Duration,
    /// Counts the replicas' answers that the shard is down.
    down: u32,
    /// The node that was last named as the leader.
    hint: Option<NodeId>,
    /// Nodes that can't lead, although their followers may still name them.
    failed: Vec<NodeId>,
    reason: &'static str,
    /// The node whose outcome gave that reason.
    reason_from: Option<NodeId>,
}

impl Route {
    pub(crate) fn of_command() -> Self {
        Self {
            command: true,
            doubt: false,
            attempts: 0,
            backoff: PAUSE_FIRST,
            paused: Duration::ZERO,
            down: 0,
            hint: None,
            failed: Vec::new(),
            reason: "no node answered",
            reason_from: None,
        }
    }

    pub(crate) fn of_query() -> Self {
        Self { command: false, ..Self::of_command() }
    }

    /// `jitter` is random, 0 to 255, so that callers that were refused together don't retry together.
    pub(crate) fn next(&mut self, from: NodeId, outcome: &Outcome, jitter: u8) -> Step {
        self.attempts = self.attempts.saturating_add(1);
        let pause = self.pause(outcome, jitter);

        // Only a node's latest outcome decides whether it counts as failed.
        self.failed.retain(|&node| node != from);
        // A node that knows no leader may be about to win an election. If it was named already, it has lost its lead.
        let is_deposed = self.hint == Some(from)
            && matches!(outcome, Outcome::Unavailable { .. } | Outcome::NotLeader { leader: None });
        if is_deposed || matches!(outcome, Outcome::Down | Outcome::Lost { sent: false }) {
            self.failed.push(from);
        }

        match outcome {
            // A hint at a failed node is ignored. Otherwise the call would bounce between a leader and a follower that
            // are cut off together.
            Outcome::NotLeader { leader: Some(node) } if self.failed.contains(node) => {
                Step::NextReplica { pause }
            }
            // Leader hints that prove wrong again and again are followed only after a pause.
            Outcome::NotLeader { leader: Some(node) } => {
                self.blame(from, "the shard's leader can't be found");
                self.hint = Some(*node);
                let pause = if self.attempts <= 2 { Duration::ZERO } else { pause };
                Step::Leader { node: *node, pause }
            }
            Outcome::NotLeader { leader: None } => {
                self.blame(from, "the shard has no leader");
                Step::NextReplica { pause }
            }
            Outcome::WrongNode => {
                self.blame(from, "the shard can't be found");
                let pause = if self.attempts <= 1 { Duration::ZERO } else { pause };
                Step::Refetch { pause }
            }
            Outcome::Overloaded { after } => {
                self.blame(from, UnavailableCode::Overloaded.reason());
                Step::Same { pause: pause.max((*after).min(HINT_MAX)) }
            }
            Outcome::Unavailable { after } => {
                self.blame(from, "the shard is temporarily unable to process requests");
                Step::NextReplica { pause: pause.max((*after).min(HINT_MAX)) }
            }
            Outcome::Down => {
                self.blame(from, "the shard has no majority, or its clocks are wrong");
                self.down += 1;
                // While the outcome of an attempt is unknown, the rest of the time is worth using: another attempt may
                // settle it.
                if self.down < DOWN_MAX || self.doubt {
                    Step::NextReplica { pause }
                } else {
                    Step::GiveUp
                }
            }
            // The leader speaks for the shard, and space does not come back within a call.
            Outcome::DiskLow => {
                self.blame(from, UnavailableCode::DiskLow.reason());
                Step::GiveUp
            }
            Outcome::MemoryLow => {
                self.blame(from, UnavailableCode::MemoryLow.reason());
                Step::GiveUp
            }
            Outcome::Sealed => {
                self.blame(from, UnavailableCode::Sealed.reason());
                Step::GiveUp
            }
            Outcome::FateUnknown => {
                self.doubt = true;
                Step::NextReplica { pause }
            }
            Outcome::Lost { sent } => {
                self.doubt |= *sent;
                self.blame(from, "the connection was lost");
                let pause = if self.attempts <= 1 { Duration::ZERO } else { pause };
                Step::NextReplica { pause }
            }
            Outcome::Replaced { leader } => {
                self.doubt = true;
                self.blame(from, "the shard's leader has changed");
                self.hint = Some(*leader);
                Step::Leader { node: *leader, pause: Duration::ZERO }
            }
        }
    }

    fn blame(&mut self, node: NodeId, reason: &'static str) {
        self.reason = reason;
        self.reason_from = Some(node);
    }

    /// Returns the node that the error of [`Self::end`] is about.
    pub(crate) const fn blamed_node(&self) -> Option<NodeId> {
        self.reason_from
    }

    /// Returns true if an earlier attempt may have changed something, or may still do so.
    pub(crate) const fn is_in_doubt(&self) -> bool {
        self.command && self.doubt
    }

    /// Returns the error at the deadline. `sent` is true if the attempt that the deadline cut off had been sent.
    pub(crate) fn end(&self, sent: bool) -> Error {
        if self.command && (self.doubt || sent) {
            Error::Unknown
        } else {
            Error::unavailable(self.reason)
        }
    }

    /// Returns the error of a call whose certificate the nodes refuse. That settles no earlier attempt.
    pub(crate) fn end_denied(&self, cause: &str) -> Error {
        if self.is_in_doubt() { Error::Unknown } else { Error::denied(cause) }
    }

    fn pause(&mut self, outcome: &Outcome, jitter: u8) -> Duration {
        let is_failover =
            self.paused < FAILOVER_WAIT && !matches!(outcome, Outcome::Overloaded { .. });
        let full = self.backoff.min(if is_failover { FAILOVER_PAUSE_MAX } else { PAUSE_MAX });
        self.backoff = full * 2;

        // Between half of the full pause and all of it.
        let pause = full / 2 + full / 2 * u32::from(jitter) / 255;
        self.paused += pause;
        pause
    }
}

#[cfg(test)]
mod tests;
