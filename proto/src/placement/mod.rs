//! The planner: decides on which nodes each shard's replicas should be, and which of them should lead.
//!
//! Owns: the one rule for all placements, and the names of zones. Must not: depend on anything but its arguments, since
//! nodes and `rowctl` must come to the same plan.
//!
//! Each aim gives way to those before it:
//! 1. Replicas leave nodes that are draining or dead. A node that is down gets none, and its shards stay as they are.
//! 2. Each shard's replicas are spread over the zones as evenly as possible. A node without a zone is a zone of its own.
//! 3. All nodes have as nearly the same number of replicas as possible.
//! 4. As few replicas move as possible, and those of preferred leaders last.
//!
//! Then the preferred leaders are spread evenly, with as few changes as possible. Both steps are solved exactly, as
//! minimum-cost flows: `source -> shard -> (shard, zone) -> node -> sink`. Each further unit through a zone or a node
//! costs more than the one before, so the cheapest flow is the most even.
//!
//! A cluster that keeps its leaders together has the same placements, but [`gather`] chooses its leaders.
//!
//! Invariant: a shard's number of replicas never changes, and they are all on different nodes.

mod flow;
#[cfg(test)]
mod tests;
mod together;

use std::collections::{BTreeMap, BTreeSet};

use flow::{Cost, Network, SINK, SOURCE};
pub use together::gather;

use crate::v1::{ClusterNode, ClusterRecord, Placement};

// Each weight exceeds all that the lower ones can add up to, with 4,096 shards of seven replicas.
const UNFIT: Cost = 1 << 96;
const ZONE: Cost = 1 << 64;
const LOAD: Cost = 1 << 32;
const MOVE: Cost = 1 << 13;
const LEADER_MOVE: Cost = 1;

/// The limit of a label's value in Kubernetes.
const ZONE_BYTES_MAX: usize = 63;

/// Checks the name of a zone. The empty name stands for no zone.
pub fn parse_zone(name: &str) -> Result<String, String> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
    let begins_well = name.chars().next().is_none_or(|it| it.is_ascii_alphanumeric());
    if name.len() <= ZONE_BYTES_MAX && begins_well && name.chars().all(is_allowed) {
        return Ok(name.to_owned());
    }
    Err(format!(
        "a zone must be one name of at most {ZONE_BYTES_MAX} letters, digits, '-', '_' and '.' that begins with a letter or \
         digit, such as eu-west-1a"
    ))
}

/// Returns the zone of a node, if it has one.
pub fn zone_of(record: &ClusterRecord, node: u64) -> Option<&str> {
    let known = record.nodes.iter().find(|known| known.node == node)?;
    Some(known.zone.as_str()).filter(|zone| !zone.is_empty())
}

/// Returns the largest number of `nodes` that one zone has.
pub fn most_in_one_zone(record: &ClusterRecord, nodes: &[u64]) -> usize {
    fullest_zone(record, nodes).map_or(1, |(_, count)| count)
}

/// Returns the zone that has several of `nodes`, and without which the others are no majority.
pub fn majority_zone<'a>(record: &'a ClusterRecord, nodes: &[u64]) -> Option<&'a str> {
    let (zone, count) = fullest_zone(record, nodes)?;
    (count > 1 && 2 * count >= nodes.len()).then_some(zone)
}

/// Returns the zone with the most of `nodes`, and their number.
pub fn fullest_zone<'a>(record: &'a ClusterRecord, nodes: &[u64]) -> Option<(&'a str, usize)> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for zone in nodes.iter().filter_map(|&node| zone_of(record, node)) {
        *counts.entry(zone).or_default() += 1;
    }
    counts.into_iter().max_by_key(|&(_, count)| count)
}

/// Returns true if a node should have no replicas.
pub const fn is_leaving(node: &ClusterNode) -> bool {
    node.draining || node.dead
}

/// Returns the moves, as pairs of nodes, that turn one placement of a shard into another. Where it can, a replica is
/// paired with one in the same zone.
pub fn moves(record: &ClusterRecord, before: &[u64], after: &[u64]) -> Vec<(u64, u64)> {
    let mut incoming: Vec<u64> = after.iter().copied().filter(|it| !before.contains(it)).collect();
    let mut outgoing: Vec<u64> = before.iter().copied().filter(|it| !after.contains(it)).collect();
    let mut pairs = Vec::new();
    outgoing.retain(|&from| {
        let same = incoming.iter().position(|&to| zone_of(record, to) == zone_of(record, from));
        pairs.extend(same.map(|position| (from, incoming.remove(position))));
        same.is_none()
    });
    pairs.extend(outgoing.into_iter().zip(incoming));
    pairs
}

/// Returns the best placement of each shard. Nodes in `down` don't answer now, and awaited nodes count among them.
pub fn plan(record: &ClusterRecord, down: &BTreeSet<u64>) -> Vec<Placement> {
    let state = |node: &ClusterNode| match node.awaited || down.contains(&node.node) {
        _ if is_leaving(node) => State::Leaving,
        true => State::Down,
        false => State::Up,
    };
    let nodes = record.nodes.iter().map(|node| (node.node, (state(node), node.zone.as_str())));
    let nodes = Nodes(nodes.collect());
    let before = || record.placements.iter().map(|placement| placement.nodes.as_slice());
    let replicas = assign(before().map(|before| nodes.for_replicas(before)).collect());
    let leaders = before().zip(&replicas).map(|(before, after)| nodes.for_leader(before, after));
    let leaders = assign(leaders.collect());
    let arrange = |((before, after), leader): ((&[u64], &Vec<u64>), Vec<u64>)| {
        let moved: BTreeMap<u64, u64> = moves(record, before, after).into_iter().collect();
        let mut nodes: Vec<u64> = before.iter().map(|it| *moved.get(it).unwrap_or(it)).collect();
        if let Some(position) = nodes.iter().position(|node| leader.contains(node)) {
            nodes.swap(0, position);
        }
        Placement { nodes }
    };
    before().zip(&replicas).zip(leaders).map(arrange).collect()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Up,
    Down,
    Leaving,
}

/// The state and zone of each node.
struct Nodes<'a>(BTreeMap<u64, (State, &'a str)>);

/// A shard's demand for `count` nodes, and the nodes that may meet it, with their zones and costs.
struct Demand<'a> {
    count: usize,
    candidates: Vec<(u64, &'a str, Cost)>,
}

impl<'a> Nodes<'a> {
    /// A node that is not in the record was removed.
    fn state(&self, node: u64) -> State {
        self.0.get(&node).map_or(State::Leaving, |&(state, _)| state)
    }

    fn for_replicas(&self, before: &[u64]) -> Demand<'a> {
        let is_weakened = before.iter().any(|&node| self.state(node) == State::Down);
        let all: BTreeSet<u64> = self.0.keys().chain(before).copied().collect();
        let candidates = all.into_iter().filter_map(|node| {
            let cost = match (before.contains(&node), self.state(node)) {
                // The replica stays only if there is no other node at all.
                (true, State::Leaving) => 2 * UNFIT,
                (true, State::Up | State::Down) if is_weakened => -UNFIT,
                (true, State::Up | State::Down) if before.first() == Some(&node) => -LEADER_MOVE,
                (true, State::Up | State::Down) => 0,
                (false, State::Up) => MOVE,
                (false, State::Down) => UNFIT + MOVE,
                (false, State::Leaving) => return None,
            };
            Some((node, self.0.get(&node).map_or("", |&(_, zone)| zone), cost))
        });
        Demand { count: before.len(), candidates: candidates.collect() }
    }

    fn for_leader(&self, before: &[u64], after: &[u64]) -> Demand<'a> {
        let cost = |node: u64| match (before.first() == Some(&node), self.state(node)) {
            // The node leads its share again when it is back.
            (true, State::Down) => -UNFIT,
            (true, State::Up) => 0,
            (false, State::Up) => MOVE,
            (false, State::Down) | (_, State::Leaving) => UNFIT,
        };
        Demand { count: 1, candidates: after.iter().map(|&node| (node, "", cost(node))).collect() }
    }
}

/// Returns the nodes that meet each demand, at the least cost of all together.
fn assign(demands: Vec<Demand<'_>>) -> Vec<Vec<u64>> {
    let mut network = Network::new();
    // The vertex of each node, and the number of demands that it may meet.
    let mut nodes = BTreeMap::<u64, (usize, Cost)>::new();
    let mut choices = Vec::new();
    for Demand { count, candidates } in demands {
        let shard = network.vertex();
        for _ in 0..count {
            network.edge(SOURCE, shard, 0);
        }
        let mut zones = BTreeMap::<&str, (usize, Cost)>::new();
        let mut edges = Vec::new();
        for (node, zone, cost) in candidates {
            let mut from = shard;
            if !zone.is_empty() {
                let (vertex, before) = zones.entry(zone).or_insert_with(|| (network.vertex(), 0));
                network.edge(shard, *vertex, *before * ZONE);
                *before += 1;
                from = *vertex;
            }
            let (vertex, before) = nodes.entry(node).or_insert_with(|| (network.vertex(), 0));
            network.edge(*vertex, SINK, *before * LOAD);
            *before += 1;
            edges.push((node, network.edge(from, *vertex, cost)));
        }
        choices.push(edges);
    }
    network.solve();
    let chosen = |edges: Vec<(u64, usize)>| -> Vec<u64> {
        edges.into_iter().filter(|&(_, edge)| network.is_used(edge)).map(|(node, _)| node).collect()
    };
    choices.into_iter().map(chosen).collect()
}
