//! Admission control: the questions that a group asks before it accepts a write. `health/` answers them.

use std::collections::BTreeSet;
use std::sync::Arc;

use rowlock_proto::NodeId;
use rowlock_raft_store::reserve::Level;
use rowlock_types::CommandKind;
use tokio::time::Instant;

use crate::group::Retry;
use crate::group::seal::Seal;

/// Decides which writes this node accepts.
pub trait Admission: std::fmt::Debug + Send + Sync {
    fn seal(&self) -> &Arc<Seal>;

    /// Returns true if all shards should choose the same successor for a leader.
    fn keeps_leaders_together(&self) -> bool;

    /// Returns true if a peer reports that its leaders are drained.
    fn is_peer_drained(&self, node: NodeId) -> bool;

    /// Returns this node's shortage of space. It takes no lock unless there is one.
    fn level(&self) -> Level;

    /// Returns true if this node, as a follower, has room for an entry with this many bytes of commands.
    fn has_room_for(&self, bytes: usize) -> bool;

    /// Returns the answer to a command that this leader must not propose for lack of space or memory. `voters` returns
    /// the nodes of the shard. Sales go on while the leader and a majority have room.
    fn refusal(
        &self,
        now: Instant,
        command: &CommandKind,
        voters: &dyn Fn() -> BTreeSet<NodeId>,
    ) -> Option<Retry>;
}
