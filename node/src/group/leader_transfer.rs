//! Transfers a node's leaderships to other nodes: before it stops, or because of an alarm or a drain.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::{NodeId, ReplicaId};

use crate::group::{Group, Groups};

const WAIT_MAX: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A replica that lags by at most this many entries can take over without a noticeable pause.
const MISSING_ENTRIES_MAX: u64 = 100;
/// A node that has not answered a heartbeat for longer may be gone.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// Transfers every shard that this node leads, and waits a bounded time for the transfers to finish.
pub(crate) async fn transfer_all(groups: &Groups) {
    let mut leads = leaderships(groups);
    for group in groups.iter().filter(|group| group.is_leader()) {
        transfer(&group, &mut leads, |_, _| true).await;
    }

    // A group on a single node has no successor to wait for.
    let all_moved = async {
        while groups.iter().any(|group| group.is_leader() && group.nodes().len() > 1) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    if tokio::time::timeout(WAIT_MAX, all_moved).await.is_err() {
        tracing::warn!(
            "leadership transfer timed out: the remaining shards will elect new leaders"
        );
    }
}

/// Returns the number of shards that each node leads.
pub(crate) fn leaderships(groups: &Groups) -> BTreeMap<NodeId, usize> {
    let mut leads = BTreeMap::new();
    for leader in groups.iter().filter_map(|group| group.leader()) {
        *leads.entry(leader).or_default() += 1;
    }
    leads
}

/// Starts a transfer to the best of the voters that are fit, and counts it in `leads`. Returns that voter's node.
pub(crate) async fn transfer(
    group: &Group,
    leads: &mut BTreeMap<NodeId, usize>,
    is_fit: impl Fn(NodeId, ReplicaId) -> bool,
) -> Option<NodeId> {
    let mut candidates = candidates(group);
    candidates.retain(|candidate| is_fit(candidate.node, candidate.replica));
    let (node, to) = successor(&candidates, leads, group.admission().keeps_leaders_together())?;

    if let Err(error) = group.raft().trigger().transfer_leader(to.0).await {
        tracing::warn!(shard = %group.shard(), %error, "failed to transfer leadership");
        return None;
    }

    // The transfer counts before it completes, so that the next shards take it into account.
    *leads.entry(node).or_default() += 1;
    Some(node)
}

/// Another voter that responds, and its last log index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Candidate {
    pub node: NodeId,
    pub replica: ReplicaId,
    pub last: Option<u64>,
    pub is_drained: bool,
}

fn candidates(group: &Group) -> Vec<Candidate> {
    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    let (Some(matched), Some(heard)) = (&metrics.replication, &metrics.heartbeat) else {
        return Vec::new();
    };

    let others = metrics.membership_config.voter_ids().filter(|&id| id != group.replica().0);
    let is_responsive = |id: &u64| {
        heard.get(id).and_then(Option::as_ref).is_some_and(|heard| heard.elapsed() <= SILENCE_MAX)
    };

    others
        .filter(is_responsive)
        .filter_map(|id| {
            let replica = ReplicaId(id);
            let node = group.node_of(replica)?;
            let last = matched.get(&id).and_then(Option::as_ref).map(|last| last.index);
            let is_drained = group.admission().is_peer_drained(node);
            (!group.is_damaged_on(node)).then_some(Candidate { node, replica, last, is_drained })
        })
        .collect()
}

/// Returns the candidate that leads the fewest shards, of those that are almost as up to date as the best. If
/// leaders are kept together, it is the one that leads the most. A drained node is the last choice.
pub fn successor(
    candidates: &[Candidate],
    leads: &BTreeMap<NodeId, usize>,
    keeps_together: bool,
) -> Option<(NodeId, ReplicaId)> {
    let furthest = candidates.iter().filter_map(|candidate| candidate.last).max();
    let enough = furthest.map(|last| last.saturating_sub(MISSING_ENTRIES_MAX));

    candidates
        .iter()
        .filter(|candidate| candidate.last >= enough)
        .min_by_key(|candidate| {
            let led = leads.get(&candidate.node).copied().unwrap_or(0);
            let rank = if keeps_together { usize::MAX - led } else { led };
            (candidate.is_drained, rank)
        })
        .map(|candidate| (candidate.node, candidate.replica))
}
