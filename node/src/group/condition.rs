//! The result of the checks of a replica's data (`integrity`), and of its peers' data.

use std::collections::BTreeSet;
use std::sync::{MutexGuard, PoisonError};

use rowlock_proto::NodeId;

use super::Group;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Condition {
    #[default]
    Sound,
    /// The replicas differ, and no majority says which is right. All go on as before.
    Disputed,
    /// A file of the store is damaged. The state in memory is right, and a read of a damaged block fails.
    DamagedFiles,
    /// The state differs from that of a majority.
    Diverged,
    /// The store is being replaced, so the replica may stop getting entries at any time.
    Discarded,
}

impl Condition {
    /// Returns true if the replica must not lead, nor be backed up.
    pub(crate) const fn is_damaged(self) -> bool {
        matches!(self, Self::DamagedFiles | Self::Diverged | Self::Discarded)
    }

    pub(crate) const fn serves_clients(self) -> bool {
        !matches!(self, Self::Diverged | Self::Discarded)
    }
}

#[derive(Debug, Default)]
pub(super) struct Conditions {
    own: Condition,
    damaged_peers: BTreeSet<NodeId>,
}

impl Group {
    fn conditions(&self) -> MutexGuard<'_, Conditions> {
        self.conditions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn condition(&self) -> Condition {
        self.conditions().own
    }

    pub(crate) fn set_condition(&self, condition: Condition) {
        let before = std::mem::replace(&mut self.conditions().own, condition);
        if before != condition {
            self.raft.runtime_config().elect(!condition.is_damaged());
            self.state.set_diverged(condition == Condition::Diverged);
        }
    }

    /// Returns true if `node` reports its replica of this shard as damaged.
    pub(crate) fn is_damaged_on(&self, node: NodeId) -> bool {
        self.conditions().damaged_peers.contains(&node)
    }

    pub(crate) fn set_damaged_peers(&self, nodes: BTreeSet<NodeId>) {
        self.conditions().damaged_peers = nodes;
    }
}
