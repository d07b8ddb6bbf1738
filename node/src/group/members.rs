//! Reads a group's membership from its own log, which is the only authority on it.

use std::collections::BTreeSet;

use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::{NodeId, ReplicaId};
use rowlock_raft_store::types::{Raft, StoredMembership};

fn read<T>(raft: &Raft, inspect: impl FnOnce(&StoredMembership) -> T) -> T {
    let watch = raft.server_metrics();
    let metrics = watch.borrow_watched();
    inspect(&metrics.membership_config)
}

pub(super) fn node_of(raft: &Raft, replica: ReplicaId) -> Option<NodeId> {
    read(raft, |members| members.get_node(&replica.0).map(|location| NodeId(location.node)))
}

pub(super) fn nodes(raft: &Raft) -> BTreeSet<NodeId> {
    read(raft, |members| {
        let voters = members.voter_ids().filter_map(|id| members.get_node(&id));
        voters.map(|location| NodeId(location.node)).collect()
    })
}

pub(super) fn voter_on(raft: &Raft, node: NodeId) -> Option<ReplicaId> {
    read(raft, |members| {
        let is_there =
            |id: &u64| members.get_node(id).is_some_and(|location| location.node == node.0);
        members.voter_ids().find(is_there).map(ReplicaId)
    })
}

pub(super) fn voters(raft: &Raft) -> Vec<ReplicaId> {
    read(raft, |members| members.voter_ids().map(ReplicaId).collect())
}
