//! One shard's replica on this node: Raft, its state, and the queues in front of them.
//!
//! Owns: the queues in front of Raft, and the answers when Raft gives none. Must not: know wire messages or
//! connections to clients.
//!
//! ```text
//!   propose ──> queue ──> proposer.rs ──> one entry ──> Raft ──> answers, fanned out
//!   query   ──> queue ──> reads.rs ──> one read-index round ──> state      followers too: staleness.rs
//!   consumers/lease_filter.rs: requests for a taken lease are refused without an entry
//!   gather.rs: how many commands an entry waits for      proposals.rs: entries of different shards begin together
//!   cold_queue.rs: calls about an event or a user on disk wait there until it is loaded
//!   admission.rs, seal.rs: which writes this node accepts       failover.rs: elects at once if the leader is gone
//!   sweeper.rs: proposes what is due on leaders       feed.rs: changes after a revision
//! ```
//!
//! Invariants:
//! - Nothing here waits on a full queue: past the bound the answer is `Overloaded`, at once.
//! - Load on one event can't starve the calls for other events (`queue.rs`).
//! - Every call gets exactly one answer.
//! - A command that was handed to Raft and got no answer is *unknown*, never *unavailable*.
//! - Calls are checked and queued on the Raft thread. Only feeds run on client threads too.

mod admission;
pub mod busiest;
pub mod call;
pub mod cold_queue;
mod collector;
mod condition;
mod consumers;
pub mod failover;
pub mod feed;
mod followers;
pub mod gather;
pub mod leader_transfer;
pub mod leadership;
pub mod limits;
mod members;
pub mod metrics;
pub mod proposals;
pub mod proposer;
mod query;
pub mod queue;
mod reads;
pub mod seal;
pub mod staleness;
mod sweeper;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ReplicaId, RequestKey, ShardId};
use rowlock_raft_store::runtime::on_this_machine;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::{Incarnation, Raft, TypeConfig};
use rowlock_types::{Command, CommandKind, SYSTEM};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::base::clock::Clock;
use crate::group::metrics::GroupMetrics;
use crate::net::Transports;
use crate::net::handshake::Memberships;
pub use admission::Admission;
pub(crate) use busiest::Busiest;
pub use call::{Answer, AnswerTo, Body, Call, Position, Retry};
pub(crate) use call::{Answers, Connection, Trace, connection};
use cold_queue::cold_queue;
pub(crate) use collector::Collector;
pub(crate) use condition::Condition;
pub(crate) use consumers::ConsumerLag;
use consumers::LeaseFilter;
use failover::Failover;
pub use feed::Batch as FeedBatch;
pub(crate) use feed::{Feed, FeedThread};
pub(crate) use followers::Follower;
use leadership::Leadership;
pub use limits::Limits;
use proposals::Proposals;
pub(crate) use query::Found;
pub use query::Query;
pub(crate) use staleness::Consistency;
use staleness::Staleness;
pub(crate) use sweeper::Sweeper;

/// Pause before a client tries again at a full queue.
pub const OVERLOADED_RETRY_MS: u32 = 20;
/// Pause before a client tries again if no leader is known: a failover may be over within 100 ms.
pub(crate) const NO_LEADER_RETRY_MS: u32 = 25;

/// Everything that is needed to start a [`Group`].
pub(crate) struct Parts {
    pub(crate) shard: ShardId,
    pub(crate) here: NodeId,
    pub(crate) replica: ReplicaId,
    pub(crate) raft: Raft,
    pub(crate) others: Arc<Transports>,
    pub(crate) state: StateHandle,
    pub(crate) clock: Arc<Clock>,
    pub(crate) admission: Arc<dyn Admission>,
    pub(crate) metrics: GroupMetrics,
    pub(crate) limits: Limits,
    pub(crate) proposals: Arc<Proposals>,
}

/// A shard's replica on this node.
#[derive(Debug)]
pub struct Group {
    shard: ShardId,
    replica: ReplicaId,
    raft: Raft,
    state: StateHandle,
    leadership: Arc<Leadership>,
    failover: Arc<Failover>,
    commands: queue::Sender<Command>,
    lease_filter: Arc<LeaseFilter>,
    queries: queue::Sender<Query>,
    reader: Arc<reads::Reader>,
    staleness: Arc<Staleness>,
    /// True if this replica was removed from the group, and so gets no new entries.
    has_left: AtomicBool,
    /// Term in which this replica transferred its leadership on request; 0 if it did not.
    transferred_term: AtomicU64,
    /// True if leaders are kept together, and this shard's belongs on another node.
    gathers_elsewhere: AtomicBool,
    admission: Arc<dyn Admission>,
    conditions: Mutex<condition::Conditions>,
    /// Number of open feeds.
    watchers: AtomicU32,
    metrics: GroupMetrics,
    shutdown: CancellationToken,
    // No task holds the group, so that all of them end with it.
    tasks: Mutex<JoinSet<()>>,
}

impl Group {
    /// Starts the group's tasks on the runtime that this is called on. They end some time after
    /// `shutdown`, when their queues are empty.
    pub(crate) fn start(parts: Parts, shutdown: CancellationToken) -> Arc<Self> {
        let Parts { shard, here, replica, raft, others, state, clock, admission, .. } = parts;
        let Parts { metrics, limits, proposals, .. } = parts;
        let mut tasks = JoinSet::new();
        let leadership = Arc::new(Leadership::new(here));
        let staleness = Arc::new(Staleness::default());
        let transports = Arc::clone(&others);

        let following = (Arc::clone(&leadership), raft.clone(), shutdown.clone());
        let panics = metrics.panics.clone();
        tasks.spawn(on_this_machine(async move {
            let (leadership, raft, shutdown) = &following;
            let follow = || leadership::follow(leadership, raft, shard, &others, shutdown);
            while panics.catch("leadership", follow()).await {}
        }));

        let failover = Arc::new(Failover::new(
            raft.clone(),
            shard,
            replica,
            Arc::clone(&transports),
            Arc::clone(&admission),
        ));
        let campaigner = Arc::clone(&failover);
        let panics = metrics.panics.clone();
        let stop = shutdown.clone();
        tasks.spawn(on_this_machine(async move {
            let run = async { while panics.catch("failover", campaigner.run()).await {} };
            stop.run_until_cancelled(run).await;
        }));

        // A command whose event or user is on disk waits in the cold queue, and is queued again once that is loaded.
        let (commands, waiting) = queue::queue(limits.queued_calls, proposer::subject_of);
        let (cold, loader) = cold_queue(&state, limits.queued_calls, &metrics.retries);
        let requeue = commands.clone();
        let retries = metrics.retries.clone();
        let propose = move |call| {
            if let Err(retry) = requeue.put(call) {
                retries.count(retry, 1);
            }
        };
        tasks.spawn(on_this_machine(loader.run(shutdown.clone(), propose)));

        let (requests, lease_requests) = queue::queue(limits.queued_calls, proposer::subject_of);
        let lease_filter = Arc::new(LeaseFilter {
            raft: raft.clone(),
            state: state.clone(),
            leadership: Arc::clone(&leadership),
            clock: Arc::clone(&clock),
            seal: Arc::clone(admission.seal()),
            requests,
            commands: commands.clone(),
            metrics: metrics.clone(),
        });
        let filtering = Arc::clone(&lease_filter).run(lease_requests, shutdown.clone());
        tasks.spawn(on_this_machine(filtering));

        let proposer = proposer::Proposer {
            raft: raft.clone(),
            state: state.clone(),
            cold_queue: cold,
            shard,
            leadership: Arc::clone(&leadership),
            clock,
            seal: Arc::clone(admission.seal()),
            batch_commands_max: limits.batch_commands,
            proposals,
            metrics: metrics.clone(),
        };
        tasks.spawn(on_this_machine(proposer.run(waiting, shutdown.clone())));

        let (queries, asked) = queue::queue(limits.queued_calls, Query::subject);
        let (cold, loader) = cold_queue(&state, limits.queued_calls, &metrics.query_retries);
        let loader_state = state.clone();
        let loader_staleness = Arc::clone(&staleness);
        let answer = move |call| reads::answer(&loader_state, shard, &loader_staleness, call);
        tasks.spawn(on_this_machine(loader.run(shutdown.clone(), answer)));

        let (scans, waiting_scans) = queue::queue(limits.queued_calls, Query::subject);
        let reader = Arc::new(reads::Reader {
            raft: raft.clone(),
            state: state.clone(),
            cold_queue: cold,
            scans,
            shard,
            leadership: Arc::clone(&leadership),
            replica,
            others: transports,
            staleness: Arc::clone(&staleness),
            metrics: metrics.clone(),
        });
        tasks.spawn(on_this_machine(Arc::clone(&reader).run(asked, shutdown.clone())));
        tasks.spawn(on_this_machine(Arc::clone(&reader).scan(waiting_scans, shutdown.clone())));

        Arc::new(Self {
            shard,
            replica,
            raft,
            state,
            leadership,
            failover,
            commands,
            lease_filter,
            queries,
            reader,
            staleness,
            has_left: AtomicBool::new(false),
            transferred_term: AtomicU64::new(0),
            gathers_elsewhere: AtomicBool::new(false),
            admission,
            conditions: Mutex::default(),
            watchers: AtomicU32::new(0),
            metrics,
            shutdown,
            tasks: Mutex::new(tasks),
        })
    }

    pub(crate) fn shard(&self) -> ShardId {
        self.shard
    }

    pub fn replica(&self) -> ReplicaId {
        self.replica
    }

    pub fn raft(&self) -> &Raft {
        &self.raft
    }

    pub(crate) fn state(&self) -> &StateHandle {
        &self.state
    }

    /// Returns the store incarnation that the membership records for `node`, or `None` if it is not a known member.
    pub(crate) fn incarnation_of(&self, node: NodeId) -> Option<Incarnation> {
        let watch = self.raft.server_metrics();
        let metrics = watch.borrow_watched();
        let mut members = metrics.membership_config.membership().nodes();
        members
            .find(|(_, location)| location.node == node.0)
            .map(|(_, location)| location.incarnation)
    }

    /// Returns the nodes of all voters, as far as is known here.
    pub(crate) fn nodes(&self) -> BTreeSet<NodeId> {
        members::nodes(&self.raft)
    }

    /// Returns the node of a replica, or `None` if it is not a known member.
    pub(crate) fn node_of(&self, replica: ReplicaId) -> Option<NodeId> {
        members::node_of(&self.raft, replica)
    }

    /// Returns the voter on a node.
    pub(crate) fn voter_on(&self, node: NodeId) -> Option<ReplicaId> {
        members::voter_on(&self.raft, node)
    }

    /// Returns true if this replica was removed from the group. It stays open for a while, but must not serve clients.
    pub(crate) fn has_left(&self) -> bool {
        self.has_left.load(Ordering::Relaxed)
    }

    pub(crate) fn set_left(&self, has_left: bool) {
        self.has_left.store(has_left, Ordering::Relaxed);
    }

    /// Returns the term in which this replica transferred its leadership on request, if that still stands.
    pub(crate) fn transferred_term(&self) -> Option<u64> {
        Some(self.transferred_term.load(Ordering::Relaxed)).filter(|&term| term > 0)
    }

    /// A transfer that only gathers the leaders is not kept: if they gather here a moment later, this node must be free to
    /// ask for the shard again.
    pub(crate) fn set_transferred_term(&self, term: Option<u64>) {
        let term = term.filter(|_| !self.gathers_elsewhere.load(Ordering::Relaxed));
        self.transferred_term.store(term.unwrap_or(0), Ordering::Relaxed);
    }

    pub(crate) fn set_gathers_elsewhere(&self, gathers_elsewhere: bool) {
        self.gathers_elsewhere.store(gathers_elsewhere, Ordering::Relaxed);
    }

    pub(crate) fn admission(&self) -> &dyn Admission {
        &*self.admission
    }

    /// Returns a token that is cancelled when the group or the node stops.
    pub(crate) fn shutdown(&self) -> &CancellationToken {
        &self.shutdown
    }

    /// Waits until the queues are empty after `shutdown`. Returns false if that takes longer than `within`.
    pub(crate) async fn drained(&self, within: Duration) -> bool {
        let mut tasks =
            std::mem::take(&mut *self.tasks.lock().unwrap_or_else(PoisonError::into_inner));
        let drained = async { while tasks.join_next().await.is_some() {} };
        tokio::time::timeout(within, drained).await.is_ok()
    }

    /// The node that leads the group, as far as is known here.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.leadership.leader()
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.leadership.is_here()
    }

    pub(crate) fn last_log_index(&self) -> Option<u64> {
        self.raft.metrics().borrow_watched().last_log_index
    }

    /// Returns the number of log entries that are not purged yet.
    pub(crate) fn log_entries(&self) -> u64 {
        let watch = self.raft.metrics();
        let metrics = watch.borrow_watched();
        let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
        let purged = metrics.purged.as_ref().map(|purged| purged.index);
        next(metrics.last_log_index).saturating_sub(next(purged))
    }

    /// Returns the number of open feeds.
    pub(crate) fn feed_streams(&self) -> u32 {
        self.watchers.load(Ordering::Relaxed)
    }

    /// Returns the number of queued commands.
    pub(crate) fn queue_len(&self) -> usize {
        self.commands.len()
    }

    /// Queues a command. Never waits.
    pub(crate) fn propose(&self, call: Call<Command>) {
        if let Some(retry) = self.leadership.retry_unless_leader() {
            self.metrics.retries.count(retry, 1);
            return call.retry(retry);
        }

        if let Some(retry) = self.admission.refusal(call.since, &call.body.kind, &|| self.nodes()) {
            self.metrics.retries.count(retry, 1);
            return call.retry(retry);
        }

        if self.lease_filter.refusal(&call.body.kind).is_some() {
            return self.lease_filter.put(call);
        }

        if let Err(retry) = self.commands.put(call) {
            self.metrics.retries.count(retry, 1);
        }
    }

    /// Queues a command of the cluster itself, which counts as `bytes` in its entry. The answer need not be awaited.
    pub(crate) fn propose_own(
        &self,
        kind: CommandKind,
        bytes: usize,
        timeout: Duration,
    ) -> oneshot::Receiver<Answer> {
        let (sender, answer) = oneshot::channel();
        let since = Instant::now();
        self.propose(Call {
            id: 0,
            bytes,
            body: Command { principal: SYSTEM, by: None, key: RequestKey(0), kind },
            since,
            deadline: since + timeout,
            is_loaded: false,
            answer_to: AnswerTo::One(sender),
            trace: None,
        });
        answer
    }

    /// Counts a command that was refused before it came here, because it could not be decoded.
    pub(crate) fn count_unreadable(&self) {
        self.metrics.refused.inc();
    }

    pub(crate) async fn pre_vote(
        &self,
        request: VoteRequest<TypeConfig>,
    ) -> Result<VoteResponse<TypeConfig>, RaftError<TypeConfig>> {
        self.failover.pre_vote(request).await
    }

    /// Returns the commit index, if this replica leads.
    pub(crate) async fn read_index(&self) -> Option<u64> {
        reads::read_index(&self.raft).await
    }

    /// Returns true if this replica has had everything that was committed, at some time since it was opened. Unless
    /// that is known, it asks the leader.
    pub(crate) async fn has_caught_up(&self, timeout: Duration) -> bool {
        tokio::time::timeout(timeout, self.is_current(Duration::MAX)).await.unwrap_or(false)
    }

    /// Returns true if this replica was up to date less than `age_max` ago, or a majority confirms that it is now.
    async fn is_current(&self, age_max: Duration) -> bool {
        let reader = Arc::clone(&self.reader);
        self.staleness.is_within(age_max, async move { reader.refresh().await.is_ok() }).await
    }

    /// Queues a query, or answers it at once if this replica is current enough. Never waits.
    pub(crate) fn query(&self, call: Call<Query>, consistency: Consistency) {
        if self.admission.seal().refuses_query(&call.body) {
            self.metrics.query_retries.count(Retry::Sealed, 1);
            return call.retry(Retry::Sealed);
        }

        // A replica that has applied nothing may have lost its disk, so it must not answer "not found".
        if consistency.allows(self.staleness.age()) && self.state.applied_index().is_some() {
            self.metrics.queries.inc();
            return self.reader.answer_all(&mut vec![call]);
        }

        if consistency == Consistency::Leader
            && let Some(retry) = self.leadership.retry_unless_leader()
        {
            self.metrics.query_retries.count(retry, 1);
            return call.retry(retry);
        }

        if let Err(retry) = self.queries.put(call) {
            self.metrics.query_retries.count(retry, 1);
        }
    }
}

/// The groups of this node, by shard. Replicas come and go.
#[derive(Debug, Default)]
pub struct Groups {
    by_shard: RwLock<BTreeMap<ShardId, Arc<Group>>>,
    pub(crate) proposals: Arc<Proposals>,
}

impl Groups {
    pub(crate) fn insert(&self, group: Arc<Group>) {
        let mut groups = self.by_shard.write().unwrap_or_else(PoisonError::into_inner);
        groups.insert(group.shard, group);
    }

    pub(crate) fn remove(&self, shard: ShardId) -> Option<Arc<Group>> {
        self.by_shard.write().unwrap_or_else(PoisonError::into_inner).remove(&shard)
    }

    pub fn get(&self, shard: ShardId) -> Option<Arc<Group>> {
        self.read().get(&shard).cloned()
    }

    /// Returns the groups that are there now.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Arc<Group>> + use<> {
        self.read().values().cloned().collect::<Vec<_>>().into_iter()
    }

    /// Returns the distinct sets of voter nodes of the shards in which `here` votes.
    pub(crate) fn voter_sets(&self, here: NodeId) -> BTreeSet<BTreeSet<NodeId>> {
        self.iter().map(|group| group.nodes()).filter(|nodes| nodes.contains(&here)).collect()
    }

    /// Returns the cluster versions of the replicas that have applied anything.
    pub(crate) fn versions(&self) -> BTreeSet<ClusterVersion> {
        let begun = self.iter().filter(|group| group.state().applied_index().is_some());
        begun.map(|group| group.state().version()).collect()
    }

    fn read(&self) -> RwLockReadGuard<'_, BTreeMap<ShardId, Arc<Group>>> {
        self.by_shard.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Memberships for Groups {
    fn incarnations_of(&self, node: NodeId) -> Vec<Incarnation> {
        self.iter().filter_map(|group| group.incarnation_of(node)).collect()
    }

    fn let_catch_up(&self, node: NodeId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            for group in self.iter() {
                if let Some(replica) = group.voter_on(node) {
                    // Raft refuses this unless the replica leads, and a later leader has nothing to forget.
                    drop(group.raft().trigger().allow_next_revert(&replica.0, true).await);
                }
            }
        })
    }
}
