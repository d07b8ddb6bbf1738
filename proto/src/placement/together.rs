//! Chooses leaders for a cluster that keeps them together, on few nodes.
//!
//! The node with replicas of the most shards leads all of those, and the rest are shared out in the same way. This is
//! the greedy algorithm for a set cover. Among equal nodes, the one that leads the lowest shard wins. So if every node
//! has every shard, all shards follow the leader of shard 0.
//!
//! The moves come to an end in any order. The first winner loses no shard, so another node can replace it only by
//! getting a lower one, and the same holds for each later winner once those before it are fixed.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::v1::Placement;

/// Returns the node that should lead each shard, given the current `leaders` by shard. It chooses only nodes in `up`,
/// and leaves out a shard that has no replica on them.
pub fn gather(
    placements: &[Placement],
    leaders: &BTreeMap<u32, u64>,
    up: &BTreeSet<u64>,
) -> BTreeMap<u32, u64> {
    let mut shards_by_node = BTreeMap::<u64, Vec<u32>>::new();
    let mut current = BTreeMap::new();
    for (shard, placement) in (0..).zip(placements) {
        for &node in placement.nodes.iter().filter(|node| up.contains(node)) {
            shards_by_node.entry(node).or_default().push(shard);
            if leaders.get(&shard) == Some(&node) {
                current.insert(shard, node);
            }
        }
    }

    let mut planned = BTreeMap::<u32, u64>::new();
    while let Some(winner) = best_node(&shards_by_node, &current) {
        let won = shards_by_node.remove(&winner).unwrap_or_default();
        planned.extend(won.into_iter().map(|shard| (shard, winner)));
        for shards in shards_by_node.values_mut() {
            shards.retain(|shard| !planned.contains_key(shard));
        }
    }

    // Each move interrupts a shard, so the leaders stay unless fewer nodes would lead.
    let all_have_leaders = current.len() == planned.len();
    if all_have_leaders && node_count(&current) <= node_count(&planned) { current } else { planned }
}

/// Returns the node that gets shards next, or `None` if no shard is left. Each node's shards are in ascending order.
fn best_node(
    shards_by_node: &BTreeMap<u64, Vec<u32>>,
    leaders: &BTreeMap<u32, u64>,
) -> Option<u64> {
    let candidates = shards_by_node.iter().filter(|(_, shards)| !shards.is_empty());
    let ranks = candidates.map(|(&node, shards)| {
        let lowest_led = shards.iter().copied().find(|shard| leaders.get(shard) == Some(&node));
        (Reverse(shards.len()), lowest_led.unwrap_or(u32::MAX), node)
    });
    ranks.min().map(|(_, _, node)| node)
}

fn node_count(leaders: &BTreeMap<u32, u64>) -> usize {
    leaders.values().collect::<BTreeSet<_>>().len()
}
