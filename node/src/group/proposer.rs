//! Batches the queued commands into one log entry, proposes it, and sends each caller its answer.
//!
//! One entry is in flight at a time: while it is replicated and synced, the next batch forms. The cost of consensus is
//! paid per entry, so load makes bigger batches instead of queues. With two entries in flight, each would get half of
//! the commands, and they would share a sync: nothing is gained.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use openraft::ReadPolicy;
use openraft::errors::{ClientWriteError, ForwardReason, RaftError};
use rowlock_core::codec;
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::{BatchAnswers, EntryPayload, Raft};
use rowlock_types::{Batch, Command, Subject};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::cold_queue::ColdQueue;
use super::leadership::Leadership;
use super::queue::Receiver;
use super::{Answer, AnswerTo, Body, Call, NO_LEADER_RETRY_MS, Position, Retry, Trace, members};
use crate::clock::Clock;
use crate::metrics::GroupMetrics;

/// Maximum number of commands in one entry.
const BATCH_COMMANDS_MAX: usize = 2048;
/// Most bytes of one entry, counted by the messages that its commands came in. A single command may exceed it. An
/// entry that is too large for a message to a follower would never be replicated, nor anything after it.
const BATCH_BYTES_MAX: usize = 4 << 20;
/// Times that the proposer yields before a batch closes, so that clients that are ready can add to it.
const YIELDS: u32 = 2;
/// An entry costs as much as some thirty commands. So the next batch waits this long for the callers that were just
/// answered to send again.
const GATHER_MAX: Duration = Duration::from_millis(1);
/// A batch of this many commands does not wait for more.
const GATHERED_ENOUGH: usize = 32;
/// A batch does not wait if the last one had fewer callers than this.
const GATHERED_MIN: usize = 4;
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
    /// Queue for commands about events on disk, which come back when their event is in memory.
    pub(super) cold_queue: ColdQueue<Command>,
    pub(super) shard: ShardId,
    pub(super) leadership: Arc<Leadership>,
    pub(super) clock: Arc<Clock>,
    pub(super) metrics: GroupMetrics,
}

type Calls = VecDeque<Call<Command>>;

/// Waits briefly until most of the last batch's `callers` have sent another command.
async fn gather(queue: &mut Receiver<Command>, fresh: &mut Vec<Call<Command>>, callers: usize) {
    let enough = (callers - callers / 10).min(GATHERED_ENOUGH);
    if enough < GATHERED_MIN {
        return;
    }
    let until = Instant::now() + GATHER_MAX;
    while fresh.len() < enough {
        let more = queue.take(fresh, BATCH_COMMANDS_MAX);
        // The time is over, or the queue is closed.
        if !matches!(tokio::time::timeout_at(until, more).await, Ok(1..)) {
            return;
        }
    }
}

/// Returns the event that a command concerns.
pub(super) fn subject_of(command: &Command) -> Option<Subject> {
    command.kind.subject()
}

impl Proposer {
    /// Runs until `shutdown` and the queue is empty.
    pub(super) async fn run(self, mut queue: Receiver<Command>, shutdown: CancellationToken) {
        let panics = &self.metrics.panics;
        while panics.catch("proposer", self.run_loop(&mut queue, &shutdown)).await {}
    }

    async fn run_loop(&self, queue: &mut Receiver<Command>, shutdown: &CancellationToken) {
        let mut fresh = Vec::with_capacity(BATCH_COMMANDS_MAX);
        let mut waiting = Calls::new();
        let mut callers = 0;
        loop {
            if waiting.is_empty() {
                let count = tokio::select! {
                    biased;
                    count = queue.take(&mut fresh, BATCH_COMMANDS_MAX) => count,
                    () = shutdown.cancelled(), if !queue.is_closed() => {
                        // Queued calls are still proposed; later ones are not taken.
                        queue.close();
                        continue;
                    }
                };
                if count == 0 {
                    return;
                }
                for _ in 0..YIELDS {
                    tokio::task::yield_now().await;
                }
                gather(queue, &mut fresh, callers).await;
            }
            let room = BATCH_COMMANDS_MAX.saturating_sub(fresh.len() + waiting.len());
            queue.take_ready(&mut fresh, room);
            self.cold_queue.divert(&mut fresh);
            self.refuse_too_new(&mut fresh).await;
            waiting.extend(fresh.drain(..));
            let asked = waiting.len();
            self.round(&mut waiting).await;
            callers = asked + queue.len();
        }
    }

    /// Answers the calls that need a later cluster version than the one in force: a replica with an earlier program
    /// would halt at them. The version never goes back, so the calls that remain are safe to propose at any time.
    async fn refuse_too_new(&self, calls: &mut Vec<Call<Command>>) {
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
    async fn round(&self, waiting: &mut Calls) {
        let mut entry = Entry::take(waiting);
        let nodes = members::nodes(&self.raft);
        let began = Instant::now();
        loop {
            let now = Instant::now();
            self.drop_expired(&mut entry, now);
            if entry.callers.is_empty() {
                return;
            }
            if let Some(retry) = self.leadership.retry_unless_leader() {
                return self.retry_all(entry, retry);
            }
            let Some(stamp_ms) = self.clock.stamp_ms(self.clock.now(), &nodes) else {
                let has_jumped = self.clock.reading(self.clock.now()).jump_us > 0;
                let unavailable = Retry::Unavailable { after_ms: CLOCK_RETRY_MS };
                let retry = if has_jumped { Retry::Down } else { unavailable };
                return self.retry_all(entry, retry);
            };
            entry.batch.stamp_ms = stamp_ms;
            match self.propose(&entry.batch).await {
                Proposed::Answers(answers) => {
                    self.metrics.entry_seconds.observe(now.elapsed().as_secs_f64());
                    if let Some(first) = entry.callers.iter().map(|caller| caller.since).min() {
                        let waited = now.duration_since(first);
                        self.metrics.queue_wait_seconds.observe(waited.as_secs_f64());
                        self.metrics.waited_seconds.inc_by(waited.as_secs_f64());
                    }
                    self.metrics.entries.inc();
                    tracing::debug!(
                        shard = %self.shard,
                        index = answers.index,
                        commands = entry.callers.len(),
                        took_ms = now.elapsed().as_secs_f64() * 1e3,
                        "an entry was replicated and applied"
                    );
                    self.metrics.busiest.record(entry.batch.commands.iter().map(subject_of), now);
                    return self.fan_out(entry.callers, answers, now);
                }
                Proposed::Nothing(retry) => return self.retry_all(entry, retry),
                Proposed::NotYet if began.elapsed() < LEASE_WAIT_MAX => {
                    tokio::time::sleep(LEASE_RETRY_PAUSE).await;
                }
                Proposed::NotYet => {
                    let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
                    return self.retry_all(entry, retry);
                }
                Proposed::Unknown => return self.retry_all(entry, Retry::UnknownOutcome),
            }
        }
    }

    async fn propose(&self, batch: &Batch) -> Proposed {
        let bytes = codec::encode_batch(batch.stamp_ms, batch.commands.iter());
        let count = u32::try_from(batch.commands.len()).expect("a batch is bounded");
        self.metrics.batch_commands.observe(f64::from(count));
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
                tracing::warn!(shard = %self.shard, %error, commands = count, "outcome unknown");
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
    fn drop_expired(&self, entry: &mut Entry, now: Instant) {
        if entry.callers.iter().all(|caller| caller.deadline > now) {
            return;
        }
        let expired: Vec<bool> =
            entry.callers.iter().map(|caller| caller.deadline <= now).collect();
        let mut flags = expired.iter();
        entry.batch.commands.retain(|_| flags.next() == Some(&false));
        let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
        for caller in entry.callers.extract_if(.., |caller| caller.deadline <= now) {
            self.metrics.retries.count(retry, 1);
            caller.answer(None, Body::Retry(retry));
        }
    }

    fn retry_all(&self, entry: Entry, retry: Retry) {
        self.metrics.retries.count(retry, entry.callers.len() as u64);
        for caller in entry.callers {
            caller.answer(None, Body::Retry(retry));
        }
    }

    fn fan_out(&self, callers: Vec<Caller>, answers: BatchAnswers, proposed: Instant) {
        // Only a bug in the state machine could give fewer or more answers than commands.
        assert_eq!(callers.len(), answers.answers.len(), "one answer a command");
        let BatchAnswers { term, index, log_time_ms, .. } = answers;
        let mut refused = 0;
        let total = callers.len() as u64;
        for ((caller, applied), offset) in callers.into_iter().zip(answers.answers).zip(0_u32..) {
            let (queued_us, applied_us) = caller.timings_us(proposed);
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
            caller.answer(Some(at), body);
        }
        self.metrics.refused.inc_by(refused);
        self.metrics.done.inc_by(total - refused);
    }
}

/// Commands that go into the log together, and the callers that wait for them: one for each, in order.
struct Entry {
    batch: Batch,
    callers: Vec<Caller>,
}

struct Caller {
    id: u64,
    since: Instant,
    deadline: Instant,
    answer_to: AnswerTo,
    trace: Option<Box<Trace>>,
}

impl Caller {
    /// Returns the microseconds until the command was proposed, and from then until now. Both are 0 without a trace.
    fn timings_us(&self, proposed: Instant) -> (u64, u64) {
        let us = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        match &self.trace {
            None => (0, 0),
            Some(_) => (us(proposed.duration_since(self.since)), us(proposed.elapsed())),
        }
    }

    fn answer(self, at: Option<Position>, body: Body) {
        if let Some(trace) = &self.trace {
            let Trace { parent, request } = &**trace;
            let retry = if let Body::Retry(retry) = &body { Some(retry) } else { None };
            tracing::debug!(trace = parent, request, ?at, ?retry, "answers a command");
        }
        self.answer_to.send(Answer { id: self.id, at, body });
    }
}

impl Entry {
    /// Takes the first calls that fit one entry together.
    fn take(waiting: &mut Calls) -> Self {
        let mut bytes = 0;
        let fits = |call: &&Call<Command>| {
            bytes += call.bytes;
            bytes <= BATCH_BYTES_MAX
        };
        let count = waiting.iter().take(BATCH_COMMANDS_MAX).take_while(fits).count().max(1);
        let (commands, callers) = waiting
            .drain(..count.min(waiting.len()))
            .map(|Call { id, body, since, deadline, answer_to, trace, .. }| {
                (body, Caller { id, since, deadline, answer_to, trace })
            })
            .unzip();
        Self { batch: Batch { stamp_ms: 0, commands }, callers }
    }
}

enum Proposed {
    Answers(BatchAnswers),
    /// Nothing was proposed. The caller has to try again, here or at another node.
    Nothing(Retry),
    /// Nothing was proposed, but it may work here in a moment.
    NotYet,
    Unknown,
}

#[cfg(test)]
mod tests {
    use rowlock_proto::RequestKey;
    use rowlock_types::{CommandKind, SYSTEM};

    use super::*;
    use crate::group::queue::{Sender, queue};

    fn call(bytes: usize) -> Call<Command> {
        let (since, kind) = (Instant::now(), CommandKind::Checksum { nonce: 0 });
        let body = Command { principal: SYSTEM, by: None, key: RequestKey(0), kind };
        let answer_to = AnswerTo::Nobody;
        let event_loaded = false;
        Call { id: 0, bytes, body, since, deadline: since, event_loaded, answer_to, trace: None }
    }

    #[tokio::test(start_paused = true)]
    async fn batch_waits_briefly_for_the_previous_callers() {
        // Each case: callers of the last entry, calls already queued, calls that arrive at once, expected batch size.
        for (callers, waiting, soon, gathered) in
            [(20, 5, 13, 18), (20, 5, 0, 5), (200, 31, 169, 200), (3, 1, 2, 1)]
        {
            let (sender, mut receiver) = queue(BATCH_COMMANDS_MAX, subject_of);
            let ask = |to: &Sender<Command>, count: usize| {
                (0..count).for_each(|_| to.put(call(0)).expect("there is room"));
            };
            ask(&sender, waiting);
            let mut fresh = Vec::new();
            receiver.take(&mut fresh, BATCH_COMMANDS_MAX).await;
            let again = sender.clone();
            tokio::spawn(async move { ask(&again, soon) });
            let began = Instant::now();
            gather(&mut receiver, &mut fresh, callers).await;
            assert_eq!(fresh.len(), gathered, "of {callers}");
            assert!(began.elapsed() <= 2 * GATHER_MAX, "timers have steps of a millisecond");
        }
        let (sender, mut receiver) = queue(BATCH_COMMANDS_MAX, subject_of);
        drop(sender);
        let mut fresh = vec![call(0)];
        gather(&mut receiver, &mut fresh, 20).await;
        assert_eq!(fresh.len(), 1, "a node that stops proposes what there is");
    }

    #[test]
    fn batches_are_split_at_the_size_limit() {
        let entries = |bytes: &[usize]| {
            let mut waiting: Calls = bytes.iter().map(|&bytes| call(bytes)).collect();
            let mut sizes = Vec::new();
            while !waiting.is_empty() {
                sizes.push(Entry::take(&mut waiting).callers.len());
            }
            sizes
        };
        assert_eq!(entries(&[100; BATCH_COMMANDS_MAX]), [BATCH_COMMANDS_MAX]);
        // Large commands, such as the offline scans that many doors upload when their network returns.
        assert_eq!(entries(&[BATCH_BYTES_MAX / 10; 25]), [10, 10, 5]);
        assert_eq!(entries(&[100, 2 * BATCH_BYTES_MAX, 100]), [1, 1, 1]);
    }
}
