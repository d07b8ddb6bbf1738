//! Batches the queued commands into one log entry, proposes it, and sends each caller its answer.
//!
//! One entry is in flight at a time: while it is replicated and synced, the next batch forms. The cost of consensus is
//! paid per entry, so load makes bigger batches instead of queues. With two entries in flight, each would get half of
//! the commands, which gains at most 5 % (decision 0093). `gather.rs` decides how long a batch waits for more.

use std::sync::Arc;
use std::time::Duration;
use std::vec::Drain;

use openraft::ReadPolicy;
use openraft::errors::{ClientWriteError, ForwardReason, RaftError};
use rowlock_core::codec;
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::{BatchAnswers, EntryPayload, Raft};
use rowlock_types::{Command, Subject};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::cold_queue::ColdQueue;
use super::gather::{Gather, Round, Wait};
use super::leadership::Leadership;
use super::proposals::Proposals;
use super::queue::Receiver;
use super::{Answer, Body, Call, NO_LEADER_RETRY_MS, Position, Retry, Trace, members};
use crate::base::clock::Clock;
use crate::group::metrics::GroupMetrics;
use crate::group::seal::Seal;

/// Size limit of one entry, measured by the messages that its commands came in. A single command may exceed it. An
/// entry that is too large for a message to a follower would never be replicated, nor anything after it.
pub const BATCH_BYTES_MAX: usize = 4 << 20;
/// Times that the proposer yields before a batch closes, so that clients that are ready can add to it.
const YIELDS: u32 = 2;
/// A leader that was just elected, or lost touch with its followers for a moment, refuses writes. The proposer tries
/// again for this long, since no other node leads.
const LEASE_WAIT_MAX: Duration = Duration::from_millis(400);
const LEASE_RETRY_PAUSE: Duration = Duration::from_millis(3);
/// Timeout of an entry. After it, its outcome counts as unknown, and the next entry is tried.
const ENTRY_WAIT_MAX: Duration = Duration::from_secs(5);
/// Time for a leader to confirm that its state is current, before it refuses a command as too new.
const CONFIRM_WAIT_MAX: Duration = Duration::from_secs(1);
/// Pause before a client tries again at a leader that does not know the time.
const CLOCK_RETRY_MS: u32 = 200;

/// The proposer of one group.
pub(super) struct Proposer {
    pub(super) raft: Raft,
    pub(super) state: StateHandle,
    /// Queue for commands whose event or user is on disk. They come back when it is in memory.
    pub(super) cold_queue: ColdQueue<Command>,
    pub(super) shard: ShardId,
    pub(super) leadership: Arc<Leadership>,
    pub(super) clock: Arc<Clock>,
    pub(super) seal: Arc<Seal>,
    pub(super) batch_commands_max: usize,
    pub(super) proposals: Arc<Proposals>,
    pub(super) metrics: GroupMetrics,
}

/// Calls stay in one vector from the queue until they are answered, since they are too large to move often.
pub type Calls = Vec<Call<Command>>;

/// Waits for more commands in `queue`, if `gather` expects them soon. Within the same time, waits for a moment at which
/// the entry can begin together with those of the node's other shards.
pub async fn wait_for_more(
    gather: &mut Gather,
    queue: &mut Receiver<Command>,
    proposals: &Proposals,
) {
    let Some(Wait { commands, until }) = gather.wait(queue.len(), Instant::now()) else { return };

    let has_enough = async {
        queue.wait_for(commands).await;
        proposals.until_all_have_ended().await;
    };
    let is_due = async {
        tokio::select! {
            biased;
            () = proposals.until_one_begins() => {}
            () = has_enough => {}
        }
    };
    tokio::time::timeout_at(until, is_due).await.ok();
    gather.record_wait(queue.len(), Instant::now());
}

/// Returns the event that a command concerns.
pub fn subject_of(command: &Command) -> Option<Subject> {
    command.kind.subject()
}

impl Proposer {
    /// Runs until `shutdown` and the queue is empty.
    pub(super) async fn run(self, mut queue: Receiver<Command>, shutdown: CancellationToken) {
        let panics = &self.metrics.panics;
        while panics.catch("proposer", self.run_loop(&mut queue, &shutdown)).await {}
    }

    async fn run_loop(&self, queue: &mut Receiver<Command>, shutdown: &CancellationToken) {
        let mut waiting = Calls::new();
        let mut gather = Gather::default();

        loop {
            // Calls that did not fit the last entry are proposed without waiting for more.
            if waiting.is_empty() {
                tokio::select! {
                    biased;
                    () = queue.wait_for(1) => {}
                    () = shutdown.cancelled() => {
                        // Queued calls are still proposed; later ones are not taken.
                        queue.close();
                    }
                }
                if queue.len() == 0 {
                    return;
                }

                for _ in 0..YIELDS {
                    tokio::task::yield_now().await;
                }
                wait_for_more(&mut gather, queue, &self.proposals).await;
            }

            let room = self.batch_commands_max - waiting.len();
            queue.take_ready(&mut waiting, room);
            self.cold_queue.divert(&mut waiting);
            self.refuse_too_new(&mut waiting).await;

            let taken = waiting.len();
            let began = Instant::now();
            self.round(&mut waiting, began).await;

            let answered = taken - waiting.len();
            gather.record_round(Round {
                began,
                ended: Instant::now(),
                answered,
                queued: queue.len(),
            });
        }
    }

    /// Answers the calls that need a later cluster version than the one in force: a replica with an earlier program
    /// would halt at them. The version never goes back, so the calls that remain are safe to propose at any time.
    async fn refuse_too_new(&self, calls: &mut Calls) {
        let version = self.state.version();
        if calls.iter().all(|call| call.body.kind.since() <= version)
            || is_injected(Bug::GateForgotten)
        {
            return;
        }

        // A refusal is final. A new or deposed leader may not have applied the entry that raised the version, and the
        // command may be the retry of one that took effect after it.
        let confirm = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        let is_current = matches!(tokio::time::timeout(CONFIRM_WAIT_MAX, confirm).await, Ok(Ok(_)));

        // An entry that raises the version may have been applied during the confirmation.
        let version = self.state.version();
        for call in std::mem::take(calls) {
            match call.body.kind.check_version(version) {
                Ok(()) => calls.push(call),
                Err(refusal) if is_current => {
                    self.metrics.refused.inc();
                    call.answer_to.send(Answer {
                        id: call.id,
                        at: None,
                        body: Body::Refusal(refusal),
                    });
                }
                Err(_) => {
                    let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
                    self.metrics.retries.count(retry, 1);
                    call.retry(retry);
                }
            }
        }
    }

    /// Proposes the first calls that fit one entry, and answers them.
    async fn round(&self, waiting: &mut Calls, began: Instant) {
        let nodes = members::nodes(&self.raft);
        loop {
            // The guard is held until the answers are sent, so that sealing can wait for an entry that passed this
            // check.
            let _proposing = self.seal.proposing().await;
            if self.seal.is_set() {
                self.refuse_sealed(waiting);
            }

            let now = Instant::now();
            self.drop_expired(waiting, now);
            let count = count_fitting(waiting);
            if count == 0 {
                return;
            }

            // The leader may have changed while the calls were queued.
            if let Some(retry) = self.leadership.retry_unless_leader() {
                return self.retry_all(waiting.drain(..count), retry);
            }

            // P5: the replicated clock never goes back, so one stamp from a wrong clock could end holds early. There is
            // no stamp unless this node's clock was checked recently.
            let Some(stamp_ms) = self.clock.stamp_ms(self.clock.now(), &nodes) else {
                let has_jumped = self.clock.reading(self.clock.now()).jump_us > 0;
                let unavailable = Retry::Unavailable { after_ms: CLOCK_RETRY_MS };
                let retry = if has_jumped { Retry::Down } else { unavailable };
                return self.retry_all(waiting.drain(..count), retry);
            };

            let retry = match self.propose(stamp_ms, &waiting[..count]).await {
                Proposed::Answers(answers) => {
                    self.record_entry(&waiting[..count], answers.index, now);
                    return self.fan_out(waiting.drain(..count), answers, now);
                }
                Proposed::Nothing(retry) => retry,
                Proposed::NotYet if began.elapsed() < LEASE_WAIT_MAX => {
                    tokio::time::sleep(LEASE_RETRY_PAUSE).await;
                    continue;
                }
                Proposed::NotYet => Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS },
                Proposed::Unknown => Retry::UnknownOutcome,
            };
            return self.retry_all(waiting.drain(..count), retry);
        }
    }

    /// Counts an entry that was applied.
    fn record_entry(&self, calls: &[Call<Command>], index: u64, proposed: Instant) {
        let took = proposed.elapsed().as_secs_f64();
        self.metrics.entry_seconds.observe(took);
        if let Some(first) = calls.iter().map(|call| call.since).min() {
            let waited = proposed.duration_since(first).as_secs_f64();
            self.metrics.queue_wait_seconds.observe(waited);
            self.metrics.waited_seconds.inc_by(waited);
        }
        self.metrics.entries.inc();

        tracing::debug!(
            shard = %self.shard,
            index,
            commands = calls.len(),
            took_ms = took * 1e3,
            "an entry was replicated and applied"
        );
        self.metrics.busiest.record(calls.iter().map(|call| subject_of(&call.body)), proposed);
    }

    /// Hands the calls to Raft as one entry, and waits until a majority has synced it and this replica has applied it.
    async fn propose(&self, stamp_ms: u64, calls: &[Call<Command>]) -> Proposed {
        let bytes = codec::encode_batch(stamp_ms, calls.iter().map(|call| &call.body));
        let count = u32::try_from(calls.len()).expect("a batch is bounded");
        self.metrics.batch_commands.observe(f64::from(count));

        let _in_flight = self.proposals.begin();
        let write = self.raft.client_write(EntryPayload::new(count, bytes));
        match tokio::time::timeout(ENTRY_WAIT_MAX, write).await {
            Ok(Ok(written)) => Proposed::Answers(written.data),
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward)))) => {
                let leader = forward.leader_node.map(|location| NodeId(location.node));
                match (forward.reason, leader) {
                    (
                        ForwardReason::NotLeader | ForwardReason::LeadershipTransfer,
                        Some(leader),
                    ) => Proposed::Nothing(Retry::NotLeader { leader }),
                    (ForwardReason::NotLeader, None) => {
                        Proposed::Nothing(Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS })
                    }
                    (ForwardReason::LeaseExpired, _)
                    | (ForwardReason::LeadershipTransfer, None) => Proposed::NotYet,
                }
            }
            // After any other error, the entry may be in the log.
            Ok(Err(error)) => {
                tracing::warn!(shard = %self.shard, %error, commands = count, "a proposal failed; outcome unknown");
                Proposed::Unknown
            }
            Err(_) => {
                tracing::warn!(
                    shard = %self.shard,
                    commands = count,
                    "no quorum in time; outcome unknown"
                );
                Proposed::Unknown
            }
        }
    }

    /// Removes calls that are past their deadline, and answers that they were not proposed.
    fn drop_expired(&self, calls: &mut Calls, now: Instant) {
        let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
        for call in calls.extract_if(.., |call| call.deadline <= now) {
            self.metrics.retries.count(retry, 1);
            answer(call, None, Body::Retry(retry));
        }
    }

    /// Removes the calls that the seal refuses, and answers that they were not proposed.
    fn refuse_sealed(&self, calls: &mut Calls) {
        for call in calls.extract_if(.., |call| self.seal.refuses(&call.body.kind)) {
            self.metrics.retries.count(Retry::Sealed, 1);
            answer(call, None, Body::Retry(Retry::Sealed));
        }
    }

    fn retry_all(&self, calls: Drain<'_, Call<Command>>, retry: Retry) {
        self.metrics.retries.count(retry, calls.len() as u64);
        for call in calls {
            answer(call, None, Body::Retry(retry));
        }
    }

    /// Sends each caller the answer to its command, with the command's position in the log.
    fn fan_out(&self, calls: Drain<'_, Call<Command>>, answers: BatchAnswers, proposed: Instant) {
        // Only a bug in the state machine could give fewer or more answers than commands.
        assert_eq!(calls.len(), answers.answers.len(), "one answer a command");
        let BatchAnswers { term, index, log_time_ms, .. } = answers;

        let mut refused = 0;
        let total = calls.len() as u64;
        for ((call, applied), offset) in calls.zip(answers.answers).zip(0_u32..) {
            let (queued_us, applied_us) = timings_us(&call, proposed);
            let at = Position {
                shard: self.shard,
                term,
                index,
                offset,
                revision: applied.revision,
                log_time_ms,
                first_index: applied.first_index,
                queued_us,
                applied_us,
                age_ms: None,
            };

            let body = match applied.answer {
                Ok(reply) => Body::Reply(reply),
                Err(refusal) => {
                    refused += 1;
                    Body::Refusal(refusal)
                }
            };
            answer(call, Some(at), body);
        }

        self.metrics.refused.inc_by(refused);
        self.metrics.done.inc_by(total - refused);
    }
}

/// Returns the microseconds until the command was proposed, and from then until now. Both are 0 without a trace.
fn timings_us(call: &Call<Command>, proposed: Instant) -> (u64, u64) {
    let us = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
    match &call.trace {
        None => (0, 0),
        Some(_) => (us(proposed.duration_since(call.since)), us(proposed.elapsed())),
    }
}

fn answer(call: Call<Command>, at: Option<Position>, body: Body) {
    if let Some(trace) = &call.trace {
        let Trace { parent, request } = &**trace;
        let retry = if let Body::Retry(retry) = &body { Some(retry) } else { None };
        tracing::debug!(trace = parent, request, ?at, ?retry, "command answered");
    }

    call.answer_to.send(Answer { id: call.id, at, body });
}

/// Returns how many of the first calls fit one entry together. The first always fits.
pub fn count_fitting(calls: &[Call<Command>]) -> usize {
    let mut bytes = 0;
    let fits = |call: &&Call<Command>| {
        bytes += call.bytes;
        bytes <= BATCH_BYTES_MAX
    };
    calls.iter().take_while(fits).count().max(1).min(calls.len())
}

/// Outcome of handing one entry to Raft.
enum Proposed {
    /// The entry was committed, and applied here.
    Answers(BatchAnswers),
    /// Nothing was proposed. The caller has to try again, here or at another node.
    Nothing(Retry),
    /// Nothing was proposed, but it may work here in a moment.
    NotYet,
    /// The entry may be in the log, and may still be committed.
    Unknown,
}
