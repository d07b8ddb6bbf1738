//! Decides when the replicas of a node that stays dead are rebuilt elsewhere (`--rebuild-after-seconds`). Pure.
//!
//! A rebuild only marks the node as dead in the cluster record, and places its replicas on other nodes. They move as in
//! a drain (`moves/step.rs`), so a wrong decision costs a copy, and never a write. The code handles these cases:
//! - A partition hides a live node from the record's leader: a node is silent only if no node that answers reaches it.
//!   If it is cut off from all, each shard's own majority replaces it, and its old replicas can elect nobody.
//! - The record's leader changes, or was frozen: the time starts again, since nobody has watched meanwhile.
//! - The node returns before the time is over: the time starts again at its next silence.
//! - The node returns during the moves or after them: the mark is cleared, and it gets its share (`record::observe`).
//! - It returns with an empty disk and `--bootstrap`: it learns that the cluster has a record, and begins no shard
//!   (`host.rs`).
//! - A whole zone is down: no shard gets more replicas in one zone than it has, so with three zones nothing moves.
//! - No other node is up and free: nothing changes.
//! - A shard has no majority without the node: nothing changes, since its disk may have the only copy of a write.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_proto::NodeId;
use rowlock_proto::placement::{is_leaving, most_in_one_zone, plan};
use rowlock_proto::v1::ClusterRecord;
use tokio::time::Instant;

use crate::base::meta::Map;

/// After a longer pause between two looks, a node may have answered unnoticed.
const GAP_MAX: Duration = Duration::from_secs(10);

/// The times since which nodes are silent, as the record's leader has watched them.
#[derive(Debug, Default)]
pub struct Silences {
    since: BTreeMap<u64, Instant>,
    /// The leader's term at the last look, and the time of that look.
    last: Option<(u64, Instant)>,
}

impl Silences {
    /// Takes a look, and returns the nodes with replicas that were silent for `after`.
    pub fn overdue(&mut self, map: &Map, (term, now): (u64, Instant), after: Duration) -> Vec<u64> {
        let last = self.last.replace((term, now));
        let has_watched = last.is_some_and(|(was, at)| was == term && now - at <= GAP_MAX);
        let mut silent = map.down();
        silent.retain(|node| !map.reached.contains(node));
        self.since.retain(|node, _| has_watched && silent.contains(node));
        let has_replicas = |node| map.record.placements.iter().any(|it| it.nodes.contains(&node));
        let watched = map.record.nodes.iter().filter(|it| !is_leaving(it) && !it.awaited);
        let watched = watched.map(|it| it.node).filter(|&it| silent.contains(&it));
        watched
            .filter(|&node| now - *self.since.entry(node).or_insert(now) >= after)
            .filter(|&node| has_replicas(node))
            .collect()
    }
}

/// Reason why the replicas of a dead node stay where they are.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Obstacle {
    #[error("shard {0} has no majority without it")]
    NoMajority(usize),
    #[error("no other node is up that could take its replica of shard {0}")]
    NoNode(usize),
    #[error("shard {0} would have more replicas in one zone")]
    Zone(usize),
}

/// Returns the record in which `node` is dead, and has no replicas.
pub fn rebuild(map: &Map, node: u64) -> Result<ClusterRecord, Obstacle> {
    let down: BTreeSet<u64> = map.down();
    for (number, shard) in map.shards.iter().enumerate() {
        let up = shard.replicas.iter().filter(|it| !down.contains(&it.node.0)).count();
        let is_affected = shard.replica_on(NodeId(node)).is_some();
        // Without an index, no leader has reported the shard's members since this node started.
        if shard.index.is_none() || (is_affected && 2 * up <= shard.replicas.len()) {
            return Err(Obstacle::NoMajority(number));
        }
    }
    let mut next = map.record.clone();
    next.nodes.iter_mut().filter(|it| it.node == node).for_each(|it| it.dead = true);
    next.placements = plan(&next, &down);
    for (shard, (was, is)) in map.record.placements.iter().zip(&next.placements).enumerate() {
        let is_unfit = |it: &u64| *it == node || (down.contains(it) && !was.nodes.contains(it));
        if is.nodes.iter().any(is_unfit) {
            return Err(Obstacle::NoNode(shard));
        }
        if most_in_one_zone(&next, &is.nodes) > most_in_one_zone(&next, &was.nodes) {
            return Err(Obstacle::Zone(shard));
        }
    }
    Ok(next)
}
