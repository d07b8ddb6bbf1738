//! Answers queries, with one read-index round for all queued ones.
//!
//! P9: a round begins after its queries came in. It ends when a majority has confirmed the leader, and this replica
//! has applied everything that was committed at its beginning. Leases are not used: a restart forgets them. A follower
//! asks the leader for the commit index, so its answers are as up to date as the leader's.
//!
//! All shards share one thread. So queries that scan an event wait in a queue of their own, and other tasks run
//! between any two of them.
//!
//! Equal scans that wait together are answered from one. P9 holds for each: a query enters that queue only once the
//! state is current enough for it, and the shared scan begins after that.

use std::sync::Arc;
use std::time::Duration;

use openraft::ReadPolicy;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{LinearizableReadError, RaftError};
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::{ErrorCode, NodeId, ReplicaId, ShardId};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::Raft;
use rowlock_types::Refusal;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::cold_queue::ColdQueue;
use super::leadership::Leadership;
use super::query::{Found, Read, SharedFound, Source};
use super::queue::{Receiver, Sender};
use super::staleness::Staleness;
use super::{Answer, Body, Call, NO_LEADER_RETRY_MS, Position, Query, Retry};
use crate::group::metrics::GroupMetrics;
use crate::net::{Transports, read_index as read_index_of};

/// Maximum number of queries in one round.
const ROUND_QUERIES_MAX: usize = 1024;
/// Number of waiting scans that are searched for equal ones.
const SHARED_SCANS_MAX: usize = 1024;
/// A leader that hears nothing from its followers for this long does not know whether it leads.
const ROUND_WAIT_MAX: Duration = Duration::from_secs(1);

/// The reader of one group.
#[derive(Debug)]
pub(super) struct Reader {
    pub(super) raft: Raft,
    pub(super) state: StateHandle,
    pub(super) cold_queue: ColdQueue<Query>,
    /// Scans that may be answered from the state as it is now, or later.
    pub(super) scans: Sender<Query>,
    pub(super) shard: ShardId,
    pub(super) leadership: Arc<Leadership>,
    pub(super) replica: ReplicaId,
    pub(super) others: Arc<Transports>,
    pub(super) staleness: Arc<Staleness>,
    pub(super) metrics: GroupMetrics,
}

impl Reader {
    /// Runs until `shutdown` and the queue is empty.
    pub(super) async fn run(
        self: Arc<Self>,
        mut queue: Receiver<Query>,
        shutdown: CancellationToken,
    ) {
        let panics = &self.metrics.panics;
        while panics.catch("reader", self.run_loop(&mut queue, &shutdown)).await {}
    }

    async fn run_loop(&self, queue: &mut Receiver<Query>, shutdown: &CancellationToken) {
        let mut waiting = Vec::new();
        while take(queue, &mut waiting, ROUND_QUERIES_MAX, shutdown).await {
            self.round(&mut waiting).await;
        }
    }

    /// Answers scans one at a time, until `shutdown` and the queue is empty.
    pub(super) async fn scan(
        self: Arc<Self>,
        mut queue: Receiver<Query>,
        shutdown: CancellationToken,
    ) {
        let panics = &self.metrics.panics;
        // These outlive a panic, which concerns only the scan that caused it.
        let mut waiting = Vec::new();
        while panics.catch("scanner", self.scan_loop(&mut queue, &mut waiting, &shutdown)).await {}
    }

    async fn scan_loop(
        &self,
        queue: &mut Receiver<Query>,
        waiting: &mut Vec<Call<Query>>,
        shutdown: &CancellationToken,
    ) {
        while !waiting.is_empty() || take(queue, waiting, SHARED_SCANS_MAX, shutdown).await {
            let room = SHARED_SCANS_MAX - waiting.len();
            queue.take_ready(waiting, room);

            let mut equal = take_first_and_equal(waiting);
            self.drop_expired(&mut equal);
            // Their event may have been evicted while they waited.
            self.cold_queue.divert(&mut equal);
            if let Some(last) = equal.pop() {
                self.answer_together(equal, last);
                tokio::task::yield_now().await;
            }
        }
    }

    /// Runs the query of `last`, which `others` have too.
    fn answer_together(&self, others: Vec<Call<Query>>, last: Call<Query>) {
        if others.is_empty() {
            return answer(&self.state, self.shard, &self.staleness, last);
        }
        self.metrics.shared_scans.inc_by(others.len() as u64);

        let read = run_query(&self.state, self.shard, &self.staleness, last.body.clone());
        let read = read.map(|(at, found)| (at, found.map(SharedFound::new)));
        for call in others.into_iter().chain([last]) {
            let copy = read.as_ref().map(|(at, found)| {
                (*at, found.as_ref().map(SharedFound::share).map_err(|&code| code))
            });
            call.answer_to.send(answer_of(call.id, copy));
        }
    }

    fn drop_expired(&self, waiting: &mut Vec<Call<Query>>) {
        let now = Instant::now();
        let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
        for call in waiting.extract_if(.., |call| call.deadline <= now) {
            self.metrics.query_retries.count(retry, 1);
            call.retry(retry);
        }
    }

    /// Answers queries from the applied state of this replica. Scans, and those that need the disk, are answered a
    /// little later.
    pub(super) fn answer_all(&self, calls: &mut Vec<Call<Query>>) {
        self.cold_queue.divert(calls);
        for call in calls.drain(..) {
            match call.body.source() {
                Source::Flush => self.cold_queue.put(call),
                Source::Index => self.cold_queue.put_quick(call),
                Source::Scan(_) => {
                    if let Err(retry) = self.scans.put(call) {
                        self.metrics.query_retries.count(retry, 1);
                    }
                }
                Source::Memory
                | Source::Summary(_)
                | Source::Event(_)
                | Source::Booking(_)
                | Source::Rows(_) => answer(&self.state, self.shard, &self.staleness, call),
            }
        }
    }

    async fn round(&self, waiting: &mut Vec<Call<Query>>) {
        self.drop_expired(waiting);
        if waiting.is_empty() {
            return;
        }
        match self.refresh().await {
            Ok(()) => {
                self.metrics.queries.inc_by(waiting.len() as u64);
                self.answer_all(waiting);
            }
            Err(retry) => {
                self.metrics.query_retries.count(retry, waiting.len() as u64);
                for call in waiting.drain(..) {
                    call.retry(retry);
                }
            }
        }
    }

    /// Runs a read-index round, and records that this replica was up to date when it began.
    pub(super) async fn refresh(&self) -> Result<(), Retry> {
        let began = Instant::now();
        self.confirm().await?;
        self.staleness.renew(began);
        Ok(())
    }

    /// Waits until this replica has applied everything that was committed when the call began.
    async fn confirm(&self) -> Result<(), Retry> {
        match self.leadership.retry_unless_leader() {
            None => {}
            Some(Retry::NotLeader { leader }) => {
                let followed =
                    tokio::time::timeout(ROUND_WAIT_MAX, self.catch_up_with(leader)).await;
                return followed.ok().flatten().ok_or(Retry::NotLeader { leader });
            }
            Some(retry) => return Err(retry),
        }
        if is_injected(Bug::ReadUnconfirmed) {
            return Ok(());
        }
        let unavailable = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
        let round = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        match tokio::time::timeout(ROUND_WAIT_MAX, round).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
                let leader = forward.leader_node.map(|location| NodeId(location.node));
                Err(leader.map_or(unavailable, |leader| Retry::NotLeader { leader }))
            }
            // A query has no effect, so it is always safe to retry.
            Ok(Err(_)) | Err(_) => Err(unavailable),
        }
    }

    /// Waits until this replica has applied the leader's commit index. Returns `None` if the leader did not answer.
    async fn catch_up_with(&self, leader: NodeId) -> Option<()> {
        let (to, location) = {
            let watch = self.raft.server_metrics();
            let metrics = watch.borrow_watched();
            let mut members = metrics.membership_config.membership().nodes();
            members
                .find(|(_, location)| location.node == leader.0)
                .map(|(id, location)| (*id, location.clone()))?
        };
        let (transport, from) = (self.others.get(leader)?, (self.shard, self.replica));
        let index = read_index_of(&*transport, from, (to, &location), ROUND_WAIT_MAX).await?;
        self.state.await_applied(index).await;
        Some(())
    }
}

/// Returns the commit index, once a majority has confirmed that this replica leads. `None`: it does not.
pub(super) async fn read_index(raft: &Raft) -> Option<u64> {
    let round = raft.get_read_linearizer(ReadPolicy::ReadIndex);
    let round = tokio::time::timeout(ROUND_WAIT_MAX, round).await;
    Some(round.ok()?.ok()?.read_log_id().index())
}

/// Waits for up to `max` calls. Returns false once the queue is empty after `shutdown`.
async fn take(
    queue: &mut Receiver<Query>,
    into: &mut Vec<Call<Query>>,
    max: usize,
    shutdown: &CancellationToken,
) -> bool {
    loop {
        tokio::select! {
            biased;
            count = queue.take(into, max) => return count > 0,
            () = shutdown.cancelled(), if !queue.is_closed() => queue.close(),
        }
    }
}

/// Takes the call that has waited longest, and all calls with the same query.
fn take_first_and_equal(waiting: &mut Vec<Call<Query>>) -> Vec<Call<Query>> {
    let Some(query) = waiting.first().map(|call| call.body.clone()) else { return Vec::new() };
    waiting.extract_if(.., |call| call.body == query).collect()
}

/// Answers one query, even if its event or its rows have to be read from disk.
pub(super) fn answer(
    handle: &StateHandle,
    shard: ShardId,
    staleness: &Staleness,
    call: Call<Query>,
) {
    let Call { id, body: query, answer_to, .. } = call;
    answer_to.send(answer_of(id, run_query(handle, shard, staleness, query)));
}

/// The result of a query, and the position at which it was read. `None`: the group has halted.
type Outcome = Option<(Position, Result<Found, ErrorCode>)>;

fn run_query(handle: &StateHandle, shard: ShardId, staleness: &Staleness, query: Query) -> Outcome {
    let age = staleness.age().map(|age| u32::try_from(age.as_millis()).unwrap_or(u32::MAX));
    // Taken before the state is read: the answer may be newer than its position says, but never older.
    let index = handle.applied_index().unwrap_or(0);
    let Read { revision, log_time_ms, found } = query.run(handle).ok()?;

    let at = Position {
        shard,
        term: 0,
        index,
        offset: 0,
        revision,
        log_time_ms,
        first_index: 0,
        queued_us: 0,
        applied_us: 0,
        age_ms: age,
    };
    Some((at, found))
}

fn answer_of(id: u64, outcome: Outcome) -> Answer {
    let (at, body) = match outcome {
        Some((at, Ok(found))) => (Some(at), Body::Found(found)),
        Some((at, Err(code))) => (Some(at), Body::Refusal(Refusal::of(code))),
        // A halted group does not recover by itself, but other replicas may serve the shard.
        None => (None, Body::Retry(Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS })),
    };
    Answer { id, at, body }
}
