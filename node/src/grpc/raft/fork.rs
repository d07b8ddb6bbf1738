//! Keeps a leader from overwriting entries that this replica knows to be committed.
//!
//! The handshake finds most forks. This check also covers those that begin while the two nodes are connected.

use rowlock_proto::NodeId;
use rowlock_raft_store::engine::doubt::Doubt;
use rowlock_raft_store::log::history::contradict;
use rowlock_raft_store::types::{LogId, Vote};

use crate::group::Group;

/// Returns true if a message that names these entries of the leader's log may reach Raft. Otherwise stops the store.
pub(super) fn admits(
    group: &Group,
    leader: NodeId,
    vote: &Vote,
    named: impl IntoIterator<Item = LogId>,
) -> bool {
    let Some(committed) = group.state().last_committed() else { return true };

    // A deposed leader may well lack later commits, and Raft rejects it.
    if vote.leader_id < committed.leader_id {
        return true;
    }
    let Some(other) = named.into_iter().find(|&id| contradict(id, committed)) else { return true };

    let index = other.index.min(committed.index);
    group.state().put_in_doubt(Doubt::Forked { shard: group.shard(), index, other: leader });
    false
}
