//! Elects a new leader as soon as the old one's process is gone, instead of waiting for the timers.
//!
//! A follower refuses to vote for as long as its leader's lease lasts. If the leader's port is closed, it gives up that
//! lease, and the followers ask for pre-votes in turn. The rules of voting don't change: a majority must have seen the
//! closed port, so one broken link deposes nobody. Reads use no lease.
//!
//! Raft can't renew a lease that was given up in the same term. So after a false alarm, this module refuses pre-votes
//! in its place. Otherwise links that break one after the other would add up to a majority.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use rowlock_proto::{NodeId, ReplicaId, ShardId};
use rowlock_raft_store::types::{Raft, TypeConfig, Vote};

use super::{Admission, members};
use crate::net::Transports;

/// Time between the turns of two followers. An election takes less, unless the disk or the network is slow.
pub const TURN: Duration = Duration::from_millis(30);
/// Turns of each follower. After them, Raft's own timer is about to start an election anyway.
const TURNS_MAX: u32 = 6;

/// The leader that a replica follows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Followed {
    vote: Vote,
    replica: ReplicaId,
    node: NodeId,
}

/// One replica's part in a failover.
#[derive(Debug)]
pub(super) struct Failover {
    raft: Raft,
    shard: ShardId,
    replica: ReplicaId,
    others: Arc<Transports>,
    admission: Arc<dyn Admission>,
    /// The last leader whose lease was given up.
    suspected: Mutex<Option<Followed>>,
}

impl Failover {
    pub(super) fn new(
        raft: Raft,
        shard: ShardId,
        replica: ReplicaId,
        others: Arc<Transports>,
        admission: Arc<dyn Admission>,
    ) -> Self {
        Self { raft, shard, replica, others, admission, suspected: Mutex::default() }
    }

    /// Campaigns whenever the leader's port closes. Never ends.
    pub(super) async fn run(&self) {
        loop {
            // Subscribe before the check, so that a port that closes during a campaign is not missed.
            let port_closed = self.others.next_closed_port();
            if let Some(leader) =
                self.followed().filter(|leader| self.others.is_port_closed(leader.node))
            {
                self.campaign(leader).await;
            }
            port_closed.await;
        }
    }

    fn followed(&self) -> Option<Followed> {
        let (vote, leader) = {
            let watch = self.raft.server_metrics();
            let metrics = watch.borrow_watched();
            (metrics.vote, metrics.current_leader)
        };

        let replica = leader.map(ReplicaId).filter(|&leader| leader != self.replica)?;
        Some(Followed { vote, replica, node: members::node_of(&self.raft, replica)? })
    }

    /// Gives up the leader's lease, and asks for pre-votes until the leader changes or its port opens again. Returns
    /// `None` if this replica has no vote, or Raft has stopped.
    async fn campaign(&self, leader: Followed) -> Option<()> {
        let mut voters = members::voters(&self.raft);
        voters.retain(|&voter| voter != leader.replica);

        // If leaders are kept together, the nodes take their turns in the same order in all shards.
        let mut order_of = self.shard;
        if self.admission.keeps_leaders_together() {
            voters.sort_by_key(|&voter| members::node_of(&self.raft, voter));
            order_of = ShardId(0);
        }
        let (until_first_turn, between_turns) = turns(&voters, self.replica, order_of)?;

        tracing::info!(shard = %self.shard, node = %leader.node, "the leader's port is closed");
        *self.suspected.lock().unwrap_or_else(PoisonError::into_inner) = Some(leader);

        // A transfer to the leader itself only ends its lease here. One to this replica would skip the pre-vote.
        let end_lease = TransferLeaderRequest::new(leader.vote, leader.replica.0, None);
        self.raft.handle_transfer_leader(end_lease).await.ok()?.ok()?;

        // Followers take turns, since simultaneous candidates could split the vote.
        tokio::time::sleep(until_first_turn).await;
        for _ in 0..TURNS_MAX {
            if self.followed() != Some(leader) || !self.others.is_port_closed(leader.node) {
                break;
            }
            self.raft.trigger().elect(true).await.ok()?;
            tokio::time::sleep(between_turns).await;
        }

        Some(())
    }

    /// Answers a pre-vote as Raft does, but honours the lease of a leader that was suspected wrongly.
    pub(super) async fn pre_vote(
        &self,
        request: VoteRequest<TypeConfig>,
    ) -> Result<VoteResponse<TypeConfig>, RaftError<TypeConfig>> {
        let suspected = *self.suspected.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(leader) = suspected.filter(|leader| !self.others.is_port_closed(leader.node)) {
            let (vote, heard) = self
                .raft
                .with_raft_state(|state| (*state.vote_ref(), state.vote_last_modified()))
                .await?;
            let lease = Duration::from_millis(self.raft.config().election_timeout_max);
            if vote == leader.vote && heard.is_some_and(|heard| heard.elapsed() <= lease) {
                return Ok(VoteResponse::new(vote, None, false));
            }
        }

        self.raft.pre_vote(request).await
    }
}

/// Returns the time until the first turn of `replica`, and between two of its turns. The order differs by shard, so
/// that the shards of one leader get different successors.
pub fn turns(
    followers: &[ReplicaId],
    replica: ReplicaId,
    shard: ShardId,
) -> Option<(Duration, Duration)> {
    let count = u32::try_from(followers.len()).ok()?;
    let (position, _) = (0..count).zip(followers).find(|(_, follower)| **follower == replica)?;
    Some((TURN * ((position + shard.0 % count) % count), TURN * count))
}
