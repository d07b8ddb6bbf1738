//! Moves replicas to the nodes that the cluster record assigns them to.
//!
//! Each node reconciles the shards that it leads, one step at a time ([`step`]). There is no coordinator and no list of
//! moves: if a leader dies, its successor finds the same state in the shard's log.
//!
//! ```text
//!   record: shard 5 on 1, 2, 4         leader of shard 5: members are on 1, 2, 3
//!     open a replica on 4 ──> learner ──> snapshot and log ──> joint entry ──> voters on 1, 2, 4
//!     node 3 learns that its replica was removed, and deletes it
//! ```
//!
//! Owns: the steps, and the creation and deletion of this node's replicas. Must not: decide where replicas should be.
//!
//! Invariants:
//! - A leader catches up one new replica at a time, so that moves barely slow down sales.
//! - It first removes the members in discarded stores from all its shards. A message to one of them closes the
//!   connection that all shards share, so no new replica on that node could catch up.
//! - Each change names the members that it is based on, and fails if they have changed since.
//! - A leader changes no members before it has committed an entry of its own.
//! - A replica is deleted only once a committed entry has removed it, and its id is never reused.
//! - Its log is deleted only while a member of the shard is connected, since their handshake has compared both
//!   histories. A node that was removed from the cluster gets no handshake, and so keeps its replicas.
//! - A replica is also kept while a leader with an outdated record could still promote it: it would be
//!   a voter without data.

pub mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver as _;
use openraft::raft::Precondition;
use rowlock_proto::{NodeId, ReplicaId, ShardId, v1};
use rowlock_raft_store::store;
use rowlock_raft_store::types::{Incarnation, LogId, ReplicaLocation, Snapshot, TypeConfig};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::base::meta::{CurrentMap, Map};
use crate::group::{Group, Groups};
use crate::membership::host::Opener;
use crate::net::Peers;
pub(crate) use step::Step;
use step::{View, next_step};

pub(crate) const INTERVAL: Duration = Duration::from_millis(250);
/// Timeout for another node to open a replica.
const OPEN_WAIT_MAX: Duration = Duration::from_secs(2);
/// Timeout of a membership change, which needs a majority. Afterwards the shard is examined again.
const CHANGE_WAIT_MAX: Duration = Duration::from_secs(5);
const DRAIN_WAIT_MAX: Duration = Duration::from_secs(3);
/// Delay before unwanted replicas are deleted. By then every leader that can reach this node has the same record, and
/// has finished any step based on an older one.
const CLEANUP_DELAY: Duration = Duration::from_secs(10);

/// Returns a group's committed membership, or `None` if this node does not lead it or a change is in progress.
pub(crate) fn committed_members(group: &Group) -> Option<v1::ShardMembers> {
    if !group.is_leader() {
        return None;
    }

    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    let members = &metrics.membership_config;
    let is_settled = members.log_id() == metrics.committed_membership_config.log_id()
        && members.get_joint_config().len() == 1;
    let matched = metrics.replication.as_ref().filter(|_| is_settled)?;

    let last = metrics.last_log_index.unwrap_or(0);
    let voters: BTreeSet<u64> = members.voter_ids().collect();
    let member = |(&replica, location): (&u64, &ReplicaLocation)| {
        let matched_index =
            matched.get(&replica).and_then(Option::as_ref).map_or(0, |id: &LogId| id.index);
        let missing =
            if replica == group.replica().0 { 0 } else { last.saturating_sub(matched_index) };
        let node = location.node;
        let incarnation = location.incarnation.0;
        v1::ShardMember { replica, node, votes: voters.contains(&replica), missing, incarnation }
    };

    Some(v1::ShardMembers {
        shard: group.shard().0,
        index: members.log_id().as_ref()?.index,
        members: members.nodes().map(member).collect(),
    })
}

/// Creates, rebuilds and deletes replicas on this node, one at a time.
#[derive(Debug)]
pub struct Replicas {
    opener: Opener,
    busy: tokio::sync::Mutex<()>,
}

impl Replicas {
    pub fn new(opener: Opener) -> Self {
        Self { opener, busy: tokio::sync::Mutex::new(()) }
    }

    /// Creates a replica of a shard whose membership at `index` is `members`, for its `leader`. If the local replica was
    /// removed from the group, deletes it first.
    pub async fn open(
        &self,
        shard: ShardId,
        members: &[u64],
        index: u64,
        leader: NodeId,
    ) -> anyhow::Result<(ReplicaId, Incarnation)> {
        let _guard = self.busy.lock().await;

        let group = self.opener.groups.get(shard);
        // A stored replica that is not open was closed earlier, but could not be deleted then.
        let is_removed = group.is_none_or(|group| {
            // A node on an emptied disk begins with its founding ids again, and those must not come back.
            let was_founder =
                store::is_founder(group.replica()) && !members.contains(&group.replica().0);
            was_founder || has_left(&group, members, index) == Some(true)
        });
        if is_removed {
            self.close(shard, &[leader]).await?;
        }

        let group = self.opener.join(shard).await?;
        Ok((group.replica(), self.opener.store.incarnation()))
    }

    /// Deletes the replicas that are neither members nor wanted here. Does nothing if the record has changed since
    /// `epoch`.
    pub async fn delete_unwanted(&self, map: &CurrentMap, epoch: u64) {
        let _guard = self.busy.lock().await;

        // Read the map under the lock: a newer record may want a replica that was just opened and has no log yet.
        let map = Arc::clone(&map.borrow());
        if map.record.epoch != epoch {
            return;
        }

        let here = self.opener.here.0;
        for (shard, replica) in self.opener.store.identity().replicas {
            let known = usize::try_from(shard.0).ok().and_then(|index| map.shards.get(index));
            let Some(known) = known.filter(|_| !map.wanted(shard).contains(&here)) else {
                continue;
            };

            let members: Vec<u64> = known.replicas.iter().map(|replica| replica.id.0).collect();
            let group = self.opener.groups.get(shard);
            let is_removed = match (&group, known.index) {
                // A replica without a log was to join, and is not wanted any more.
                (Some(group), Some(index)) => has_left(group, &members, index) != Some(false),
                (Some(_), None) => false,
                // The replica was closed before, but something was still reading from it.
                (None, _) => true,
            };

            // The store can't delete a replica that is still in use, and this handle would count as a use.
            drop(group);
            let nodes: Vec<NodeId> = known.replicas.iter().map(|replica| replica.node).collect();
            if is_removed && let Err(error) = self.close(shard, &nodes).await {
                tracing::debug!(%shard, %replica, %error, "failed to delete a replica; will retry");
            }
        }
    }

    /// Deletes a replica, unless it may have sales that the shard's current `members` lack.
    async fn close(&self, shard: ShardId, members: &[NodeId]) -> anyhow::Result<()> {
        let has_log = self.opener.groups.get(shard).is_some_and(|group| {
            group.raft().server_metrics().borrow_watched().membership_config.log_id().is_some()
        });
        let is_connected =
            |&node: &NodeId| self.opener.transports.get(node).is_some_and(|to| to.is_up());
        anyhow::ensure!(
            !has_log || members.iter().any(is_connected),
            "the old replica has not been compared with a member of its shard"
        );

        if let Some(group) = self.opener.groups.remove(shard) {
            tracing::info!(%shard, replica = %group.replica(), "deleting a replica that was removed from its shard");
            stop(&group).await;
        }
        Ok(self.opener.store.delete_replica(shard)?)
    }

    /// Gives a halted replica the state that it has received from another, and starts it again under the same id.
    pub(crate) async fn rebuild(
        &self,
        group: &Arc<Group>,
        snapshot: Snapshot,
    ) -> anyhow::Result<()> {
        let _guard = self.busy.lock().await;
        let shard = group.shard();

        let is_current =
            self.opener.groups.get(shard).is_some_and(|current| Arc::ptr_eq(&current, group));
        anyhow::ensure!(is_current, "the replica was rebuilt or removed meanwhile");

        let member = snapshot.meta.last_membership.get_node(&group.replica().0);
        anyhow::ensure!(
            member.is_some_and(|location| location.incarnation == self.opener.store.incarnation()),
            "the state is of a shard that this replica is no member of"
        );

        stop(group).await;
        let stored = store::Group::rebuild(group.state(), snapshot).await?;
        self.opener.group(shard, stored).await?.set_condition(group.condition());
        tracing::warn!(%shard, "an operator rebuilt a halted replica");
        Ok(())
    }
}

async fn stop(group: &Group) {
    group.shutdown().cancel();
    group.drained(DRAIN_WAIT_MAX).await;
    if let Err(error) = group.raft().shutdown().await {
        tracing::warn!(shard = %group.shard(), %error, "Raft did not shut down cleanly");
    }
}

/// Returns true if the committed membership at `index` has removed the replica. Returns `None` if it has no log.
fn has_left(group: &Group, members: &[u64], index: u64) -> Option<bool> {
    if members.contains(&group.replica().0) {
        return Some(false);
    }

    let watch = group.raft().server_metrics();
    let metrics = watch.borrow_watched();
    // The replica's own membership may be newer than the one passed in.
    metrics.membership_config.log_id().as_ref().map(|own| own.index <= index)
}

/// Returns true if the shard's leader reports the local replica as removed, and the record does not want it here.
fn is_obsolete(group: &Group, map: &Map, here: NodeId) -> bool {
    let known = usize::try_from(group.shard().0).ok().and_then(|index| map.shards.get(index));
    let Some((known, index)) = known.and_then(|shard| Some((shard, shard.index?))) else {
        return false;
    };

    let members: Vec<u64> = known.replicas.iter().map(|replica| replica.id.0).collect();
    !map.wanted(known.id).contains(&here.0) && has_left(group, &members, index) == Some(true)
}

/// The loop that reconciles the shards that this node leads.
pub(crate) struct Mover {
    pub(crate) here: NodeId,
    pub(crate) groups: Arc<Groups>,
    pub(crate) replicas: Arc<Replicas>,
    pub(crate) map: CurrentMap,
    pub(crate) peers: Arc<Peers>,
}

fn nodes(map: &Map, shard: ShardId) -> Vec<NodeId> {
    map.wanted(shard).iter().copied().map(NodeId).collect()
}

/// The state on which a leader bases its next step.
struct StepInput {
    view: View,
    /// The entry that names the members.
    at: Option<LogId>,
    /// The last committed entry.
    committed: LogId,
}

impl Mover {
    pub(crate) async fn run(&self, shutdown: CancellationToken) {
        let mut epoch = 0;
        let mut epoch_since = Instant::now();

        loop {
            tokio::select! {
                biased;
                () = tokio::time::sleep(INTERVAL) => {}
                () = shutdown.cancelled() => return,
            }

            // At epoch 0 the cluster was never reconfigured, so there is nothing to move.
            let map = Arc::clone(&self.map.borrow());
            if map.record.epoch == 0 {
                continue;
            }
            if epoch != map.record.epoch {
                epoch = map.record.epoch;
                epoch_since = Instant::now();
            }

            // A removed replica gets no more entries, so it stops serving clients before it is deleted.
            for group in self.groups.iter() {
                group.set_left(is_obsolete(&group, &map, self.here));
            }

            // Shards with members in discarded stores go first, since `false` sorts before `true`.
            let mut led: Vec<_> = self.groups.iter().filter(|group| group.is_leader()).collect();
            led.sort_by_cached_key(|group| {
                step_input(group, self).is_none_or(|input| input.view.discarded.is_empty())
            });
            for group in led {
                match advance(&group, &nodes(&map, group.shard()), self).await {
                    Some(Step::Done) | None => {}
                    // One step at a time: the other shards wait for their turn.
                    Some(_) => break,
                }
            }

            if epoch_since.elapsed() >= CLEANUP_DELAY {
                self.replicas.delete_unwanted(&self.map, epoch).await;
            }
        }
    }
}

impl ReplicaHosts for Mover {
    async fn open(
        &self,
        node: NodeId,
        shard: ShardId,
        members: Vec<u64>,
        index: u64,
    ) -> Option<(ReplicaId, Incarnation)> {
        if node == self.here {
            return self.replicas.open(shard, &members, index, node).await.ok();
        }

        let from = Some(self.peers.hello(node));
        let request = v1::OpenReplicaRequest { from, shard: shard.0, members, index };
        let mut client = self.peers.members(node)?;
        let response = tokio::time::timeout(OPEN_WAIT_MAX, client.open_replica(request)).await;
        let opened = response.ok()?.ok()?.into_inner();
        Some((ReplicaId(opened.replica), Incarnation(opened.incarnation)))
    }

    fn addr(&self, node: NodeId) -> String {
        self.map.borrow().addr(node).unwrap_or_default().to_owned()
    }

    fn zone(&self, node: NodeId) -> Option<String> {
        self.map.borrow().zone(node).map(str::to_owned)
    }

    fn is_discarded(&self, node: NodeId, store: Incarnation) -> bool {
        self.map.borrow().discarded_stores(node).contains(&store.0)
    }
}

/// Requests of a leader to other nodes.
pub(crate) trait ReplicaHosts: Sync {
    /// Asks a node for its replica of a shard, which the node creates if necessary. `members` is the membership at
    /// `index`. Returns `None` if the node does not answer or can't create a replica now.
    fn open(
        &self,
        node: NodeId,
        shard: ShardId,
        members: Vec<u64>,
        index: u64,
    ) -> impl Future<Output = Option<(ReplicaId, Incarnation)>> + Send;

    fn addr(&self, node: NodeId) -> String;

    fn zone(&self, _node: NodeId) -> Option<String> {
        None
    }

    /// Returns true if an operator has discarded this store of a node.
    fn is_discarded(&self, _node: NodeId, _store: Incarnation) -> bool {
        false
    }
}

/// Takes the next step towards replicas on the `wanted` nodes, for a shard that this node leads, and returns it.
/// `None`: no step can be taken now.
pub(crate) async fn advance(
    group: &Group,
    wanted: &[NodeId],
    hosts: &impl ReplicaHosts,
) -> Option<Step> {
    let shard = group.shard();
    let StepInput { view, at, committed } = step_input(group, hosts)?;

    // `next_step` is pure. It asks for a node's replica with `Step::Open`, and is called again with the answer.
    let mut open = BTreeMap::new();
    let mut incarnations = BTreeMap::new();
    let step = loop {
        let step = next_step(&view, wanted, &open);
        let Step::Open(node) = step else { break step };
        let members = view.voters.keys().chain(view.learners.keys()).map(|id| id.0).collect();
        let opened = hosts.open(node, shard, members, at.as_ref()?.index).await;
        let opened = opened.filter(|&(_, store)| !hosts.is_discarded(node, store));
        incarnations.extend(opened.map(|(_, incarnation)| (node, incarnation)));
        open.insert(node, opened.map(|(replica, _)| replica));
    };

    let change = match &step {
        Step::Done | Step::Open(_) => return Some(step),
        // An unresponsive node must not block the moves of other shards.
        Step::Wait => {
            let followers = group.followers();
            let answers = |node: NodeId| {
                followers.iter().any(|follower| follower.node == node.0 && follower.answers)
            };
            let mut open = open.iter().filter_map(|(&node, &replica)| Some((node, replica?)));
            let is_catching_up =
                open.any(|(node, replica)| view.learners.contains_key(&replica) && answers(node));
            return is_catching_up.then_some(step);
        }
        Step::TransferLeader(to) => {
            transfer_leadership(group, *to).await;
            return Some(step);
        }
        Step::AddLearner(replica, node) => {
            let incarnation = incarnations.get(node).copied().unwrap_or_default();
            let location = ReplicaLocation { node: node.0, incarnation, addr: hosts.addr(*node) };
            ChangeMembers::AddNodes(BTreeMap::from([(replica.0, location)]))
        }
        Step::LeaveJoint => ChangeMembers::AddVoterIds(BTreeSet::new()),
        Step::SetVoters(voters) => {
            ChangeMembers::ReplaceAllVoters(voters.iter().map(|id| id.0).collect())
        }
        Step::RemoveLearners(learners) => {
            ChangeMembers::RemoveNodes(learners.iter().map(|id| id.0).collect())
        }
    };

    tracing::info!(%shard, ?step, "changing the members of a shard");
    let changed = group.raft().change_membership_if(change, false, preconditions(at, committed));
    match tokio::time::timeout(CHANGE_WAIT_MAX, changed).await {
        Ok(Ok(_)) => return Some(step),
        Ok(Err(error)) => tracing::info!(%shard, %error, "failed to change the members of a shard"),
        Err(_) => tracing::warn!(%shard, "a membership change timed out waiting for a majority"),
    }

    // The step failed, so other shards have their turn.
    None
}

/// Returns the conditions of a change: the members are still those of the entry `at`, and the `committed` entry is the
/// current leader's. So a step is never carried out in another term than the one in which it was planned.
pub fn preconditions(at: Option<LogId>, committed: LogId) -> [Precondition<TypeConfig>; 2] {
    [
        Precondition::LastMembershipLogId { last_membership_log_id: at },
        Precondition::CommittedLeaderId { committed_leader_id: committed.leader_id },
    ]
}

async fn transfer_leadership(group: &Group, to: ReplicaId) {
    let shard = group.shard();
    tracing::info!(%shard, %to, "transferring leadership");
    if let Err(error) = group.raft().trigger().transfer_leader(to.0).await {
        tracing::warn!(%shard, %error, "failed to transfer leadership");
    }
}

/// Returns the group as its leader sees it. `None`: the last change of members is not committed yet.
fn step_input(group: &Group, hosts: &impl ReplicaHosts) -> Option<StepInput> {
    let ready = group.ready();
    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    let members = &metrics.membership_config;
    if members.log_id() != metrics.committed_membership_config.log_id() {
        return None;
    }

    // In a joint configuration the last set is the new one. A voter of only the old set is not a learner.
    let sets = members.get_joint_config();
    let voters = sets.last()?;
    let all_voters = members.voter_ids().collect::<BTreeSet<u64>>();

    let location =
        |(&id, location): (&u64, &ReplicaLocation)| (ReplicaId(id), NodeId(location.node));
    let discarded = members
        .nodes()
        .filter(|(_, member)| hosts.is_discarded(NodeId(member.node), member.incarnation));
    let nodes = members.nodes().map(|(_, member)| NodeId(member.node));
    let view = View {
        here: group.replica(),
        voters: members.nodes().filter(|(id, _)| voters.contains(id)).map(location).collect(),
        learners: members
            .nodes()
            .filter(|(id, _)| !all_voters.contains(id))
            .map(location)
            .collect(),
        is_joint: sets.len() > 1,
        ready,
        discarded: discarded.map(|(&id, _)| ReplicaId(id)).collect(),
        zones: nodes.filter_map(|node| Some((node, hosts.zone(node)?))).collect(),
    };

    Some(StepInput { view, at: *members.log_id(), committed: metrics.local_committed? })
}
