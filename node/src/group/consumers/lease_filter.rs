//! Refuses requests for a lease that another holder has, without a log entry. Processes that wait for a lease would
//! otherwise fill the log with refusals.
//!
//! Such a refusal changes nothing, so it is answered like a query: after a read-index round. The code handles these
//! cases:
//! - The leader is deposed, or has not applied all that is committed: its state may lack the caller's own lease, and a
//!   refusal would stop the caller's work. The round fails, or brings the state up to date.
//! - An entry that frees the lease is in flight: it is not acknowledged yet, so the refusal is ordered before it.
//! - The shard is idle, so its replicated clock stands still: the lease is compared with the stamp that the command
//!   would get.
//! - The lease ends during the round, or the node has no stamp: the command goes to the proposer.

use std::sync::Arc;
use std::time::Duration;

use openraft::ReadPolicy;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::Raft;
use rowlock_types::{Command, CommandKind, ConsumerCommand, Refusal};
use tokio_util::sync::CancellationToken;

use crate::base::clock::Clock;
use crate::group::leadership::Leadership;
use crate::group::metrics::GroupMetrics;
use crate::group::queue::{Receiver, Sender};
use crate::group::seal::Seal;
use crate::group::{Answer, Body, Call, NO_LEADER_RETRY_MS, Retry, members};

/// Maximum number of requests that share one round.
const ROUND_REQUESTS_MAX: usize = 1_024;
/// A leader that hears nothing from its followers for this long does not know whether it leads.
const ROUND_WAIT_MAX: Duration = Duration::from_secs(1);

/// The filter of one group. Its rounds have a task of their own, so that sales never wait for one.
#[derive(Debug)]
pub(in crate::group) struct LeaseFilter {
    pub(in crate::group) raft: Raft,
    pub(in crate::group) state: StateHandle,
    pub(in crate::group) leadership: Arc<Leadership>,
    pub(in crate::group) clock: Arc<Clock>,
    pub(in crate::group) seal: Arc<Seal>,
    /// Requests that wait for the next round.
    pub(in crate::group) requests: Sender<Command>,
    /// The proposer's queue.
    pub(in crate::group) commands: Sender<Command>,
    pub(in crate::group) metrics: GroupMetrics,
}

impl LeaseFilter {
    /// Returns the refusal that a request for a lease would get from the applied state, if it was proposed now.
    pub(in crate::group) fn refusal(&self, command: &CommandKind) -> Option<Refusal> {
        let CommandKind::Consumer(ConsumerCommand::Lease { name, holder, .. }) = command else {
            return None;
        };
        if self.seal.refuses(command) {
            return None;
        }

        let stamp_ms = self.clock.stamp_ms(self.clock.now(), &members::nodes(&self.raft))?;
        self.state.read(|state| state.lease_refusal(stamp_ms, name, holder)).ok().flatten()
    }

    /// Queues a request that has a [`Self::refusal`]. Never waits.
    pub(in crate::group) fn put(&self, call: Call<Command>) {
        if let Err(retry) = self.requests.put(call) {
            self.metrics.retries.count(retry, 1);
        }
    }

    /// Runs until `shutdown` and the queue is empty.
    pub(in crate::group) async fn run(
        self: Arc<Self>,
        mut queue: Receiver<Command>,
        shutdown: CancellationToken,
    ) {
        let panics = &self.metrics.panics;
        while panics.catch("lease-filter", self.run_loop(&mut queue, &shutdown)).await {}
    }

    async fn run_loop(&self, queue: &mut Receiver<Command>, shutdown: &CancellationToken) {
        let mut waiting = Vec::new();
        loop {
            tokio::select! {
                biased;
                () = queue.wait_for(1) => {}
                () = shutdown.cancelled() => queue.close(),
            }
            queue.take_ready(&mut waiting, ROUND_REQUESTS_MAX);
            if waiting.is_empty() {
                return;
            }

            let round = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
            let is_current = matches!(tokio::time::timeout(ROUND_WAIT_MAX, round).await, Ok(Ok(_)));
            for call in waiting.drain(..) {
                if is_current { self.refuse_or_propose(call) } else { self.retry(call) }
            }
        }
    }

    fn refuse_or_propose(&self, call: Call<Command>) {
        if let Some(refusal) = self.refusal(&call.body.kind) {
            self.metrics.refused.inc();
            call.answer_to.send(Answer { id: call.id, at: None, body: Body::Refusal(refusal) });
        } else if let Err(retry) = self.commands.put(call) {
            self.metrics.retries.count(retry, 1);
        }
    }

    fn retry(&self, call: Call<Command>) {
        let unavailable = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
        let retry = self.leadership.retry_unless_leader().unwrap_or(unavailable);
        self.metrics.retries.count(retry, 1);
        call.retry(retry);
    }
}
