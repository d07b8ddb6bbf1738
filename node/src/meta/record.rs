//! Operators' changes to the cluster record, and the placement of replicas that follows from them.
//!
//! Pure: takes a record and a requested change, and returns the next record or the reason against it. The record only
//! says where replicas *should* be; `moves` moves them.
//!
//! Invariants:
//! - No node id is used twice.
//! - A shard's number of replicas never changes, and they are all on different nodes.
//! - Replicas and preferred leaders are spread evenly over the nodes that are not draining.

use std::collections::BTreeMap;

use rowlock_proto::v1::{ClusterNode, ClusterRecord};

use crate::config::NODES_MAX;

/// Reason why a change is refused, for the caller.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Refused {
    #[error("there is no node {0}")]
    NoNode(u64),
    #[error("there is no shard {0}")]
    NoShard(u32),
    #[error("{0:?} is not HOST:PORT, with a port from 1 to 65535")]
    Addr(String),
    #[error("node {0} is at that address")]
    AddrTaken(u64),
    #[error("{NODES_MAX} nodes were added to this cluster, and no id is used twice")]
    NoIdsLeft,
    #[error(
        "each shard has {replicas} replicas, and without node {node} there are {left} nodes for them: add one first \
         (rowctl node add)"
    )]
    TooFewNodes { node: u64, left: usize, replicas: usize },
    #[error(
        "node {node} still has replicas of {shards} shards: drain it first (rowctl node drain {node})"
    )]
    NotDrained { node: u64, shards: usize },
    #[error("shard {shard} has no replica on node {node}")]
    NotThere { shard: u32, node: u64 },
    #[error("shard {shard} has a replica on node {node} already")]
    IsThere { shard: u32, node: u64 },
    #[error("node {0} is being drained")]
    Draining(u64),
}

fn node(record: &mut ClusterRecord, id: u64) -> Result<&mut ClusterNode, Refused> {
    record.nodes.iter_mut().find(|node| node.node == id).ok_or(Refused::NoNode(id))
}

fn check_addr(addr: &str) -> Result<(), Refused> {
    let parts = addr.rsplit_once(':');
    let is_host = |host: &str| !host.is_empty() && !host.contains(['/', ' ', ',', '=', '@']);
    match parts {
        Some((host, port)) if is_host(host) && port.parse().is_ok_and(|port: u16| port > 0) => {
            Ok(())
        }
        Some(_) | None => Err(Refused::Addr(addr.to_owned())),
    }
}

/// Returns the node at this address.
fn node_at(record: &ClusterRecord, addr: &str) -> Option<u64> {
    record.nodes.iter().find(|node| node.addr == addr).map(|node| node.node)
}

fn add_at(record: &mut ClusterRecord, addr: &str) -> Result<u64, Refused> {
    if record.last_node >= NODES_MAX {
        return Err(Refused::NoIdsLeft);
    }
    record.last_node += 1;
    let node =
        ClusterNode { node: record.last_node, addr: addr.to_owned(), ..ClusterNode::default() };
    record.nodes.push(node);
    Ok(record.last_node)
}

/// Adds a node at an address, unless there is one already. Returns its id.
pub(crate) fn add(record: &mut ClusterRecord, addr: &str) -> Result<u64, Refused> {
    check_addr(addr)?;
    if let Some(node) = node_at(record, addr) {
        return Ok(node);
    }
    let node = add_at(record, addr)?;
    rebalance(record);
    Ok(node)
}

/// Returns the replication factor.
fn replicas(record: &ClusterRecord) -> usize {
    record.placements.iter().map(|placement| placement.nodes.len()).max().unwrap_or(0)
}

fn check_enough_nodes(record: &ClusterRecord, without: u64) -> Result<(), Refused> {
    let left = record.nodes.iter().filter(|node| !node.draining && node.node != without).count();
    let replicas = replicas(record);
    if left < replicas {
        return Err(Refused::TooFewNodes { node: without, left, replicas });
    }
    Ok(())
}

/// Marks a node as draining and moves its replicas away. With `undo`, clears the mark.
pub(crate) fn drain(record: &mut ClusterRecord, id: u64, undo: bool) -> Result<(), Refused> {
    node(record, id)?;
    if !undo {
        check_enough_nodes(record, id)?;
    }
    node(record, id)?.draining = !undo;
    rebalance(record);
    Ok(())
}

/// Removes a node, unless the record still places replicas on it, or it actually still has `shards` replicas.
pub(crate) fn remove(record: &mut ClusterRecord, id: u64, shards: usize) -> Result<(), Refused> {
    if id > 0 && id <= record.last_node && node(record, id).is_err() {
        return Ok(());
    }
    let wanted = record.placements.iter().filter(|it| it.nodes.contains(&id)).count();
    let shards = shards.max(wanted);
    if shards > 0 {
        return Err(Refused::NotDrained { node: id, shards });
    }
    node(record, id)?;
    record.nodes.retain(|node| node.node != id);
    Ok(())
}

/// Removes a node that is down and has no replica, such as one that never ran. Replicas that were to move there are
/// placed elsewhere.
pub(crate) fn remove_unused(record: &mut ClusterRecord, id: u64) -> Result<(), Refused> {
    if record.placements.iter().any(|placement| placement.nodes.contains(&id)) {
        drain(record, id, false)?;
    }
    remove(record, id, 0)
}

/// Replaces a lost node with a new one in all placements. Returns the id of the new node.
pub(crate) fn replace(record: &mut ClusterRecord, lost: u64, addr: &str) -> Result<u64, Refused> {
    check_addr(addr)?;
    if node(record, lost).is_err() {
        let is_done = lost > 0 && lost <= record.last_node;
        return node_at(record, addr).filter(|_| is_done).ok_or(Refused::NoNode(lost));
    }
    if let Some(other) = node_at(record, addr).filter(|&other| other != lost) {
        return Err(Refused::AddrTaken(other));
    }
    record.nodes.retain(|node| node.node != lost);
    let new_id = add_at(record, addr)?;
    for position in record.placements.iter_mut().flat_map(|placement| &mut placement.nodes) {
        if *position == lost {
            *position = new_id;
        }
    }
    rebalance(record);
    Ok(new_id)
}

/// Marks stores of a node as discarded. They stay listed, since a replica that lags may still name them.
pub(crate) fn discard(record: &mut ClusterRecord, id: u64, stores: &[u64]) -> Result<(), Refused> {
    let discarded = &mut node(record, id)?.discarded_stores;
    for store in stores {
        if !discarded.contains(store) {
            discarded.push(*store);
        }
    }
    Ok(())
}

pub(crate) fn move_replica(
    record: &mut ClusterRecord,
    shard: u32,
    from: u64,
    to: u64,
) -> Result<(), Refused> {
    if node(record, to)?.draining {
        return Err(Refused::Draining(to));
    }
    let placement = usize::try_from(shard).ok().and_then(|it| record.placements.get_mut(it));
    let nodes = &mut placement.ok_or(Refused::NoShard(shard))?.nodes;
    match (nodes.iter().position(|&it| it == from), nodes.contains(&to)) {
        // The same move was requested before.
        (None, true) => Ok(()),
        (None, false) => Err(Refused::NotThere { shard, node: from }),
        (Some(_), true) => Err(Refused::IsThere { shard, node: to }),
        (Some(position), false) => {
            nodes[position] = to;
            Ok(())
        }
    }
}

pub(crate) fn set_address(record: &mut ClusterRecord, id: u64, addr: &str) -> Result<(), Refused> {
    check_addr(addr)?;
    if let Some(other) = node_at(record, addr).filter(|&other| other != id) {
        return Err(Refused::AddrTaken(other));
    }
    addr.clone_into(&mut node(record, id)?.addr);
    Ok(())
}

/// Moves replicas off draining and removed nodes, and balances the load with as few moves as possible.
fn rebalance(record: &mut ClusterRecord) {
    let eligible = record.nodes.iter().filter(|node| !node.draining);
    let mut load: BTreeMap<u64, usize> = eligible.map(|node| (node.node, 0)).collect();
    for position in record.placements.iter().flat_map(|placement| &placement.nodes) {
        load.entry(*position).and_modify(|load| *load += 1);
    }
    for placement in &mut record.placements {
        for position in 0..placement.nodes.len() {
            if load.contains_key(&placement.nodes[position]) {
                continue;
            }
            let others = load.iter().filter(|(node, _)| !placement.nodes.contains(node));
            let Some(to) = others.min_by_key(|&(_, load)| *load).map(|(&node, _)| node) else {
                continue;
            };
            placement.nodes[position] = to;
            load.entry(to).and_modify(|load| *load += 1);
        }
    }
    let most_and_least_loaded = |load: &BTreeMap<u64, usize>| {
        let most = load.iter().max_by_key(|&(_, load)| *load)?;
        let least = load.iter().min_by_key(|&(_, load)| *load)?;
        (most.1 - least.1 > 1).then_some((*most.0, *least.0))
    };
    while let Some((most, least)) = most_and_least_loaded(&load) {
        // The most loaded node must have a shard that the least loaded one lacks.
        let mut all = record.placements.iter_mut().map(|placement| &mut placement.nodes);
        let one = all.find(|nodes| nodes.contains(&most) && !nodes.contains(&least));
        let Some(position) = one.and_then(|it| it.iter_mut().find(|node| **node == most)) else {
            break;
        };
        *position = least;
        load.entry(most).and_modify(|load| *load -= 1);
        load.entry(least).and_modify(|load| *load += 1);
    }
    rebalance_leaders(record);
}

/// Spreads the preferred leaders evenly over the nodes.
fn rebalance_leaders(record: &mut ClusterRecord) {
    let mut leads: BTreeMap<u64, usize> = BTreeMap::new();
    for first in record.placements.iter().filter_map(|placement| placement.nodes.first()) {
        *leads.entry(*first).or_default() += 1;
    }
    let count = |leads: &BTreeMap<u64, usize>, node| leads.get(&node).copied().unwrap_or(0);
    loop {
        let mut all = record.placements.iter_mut().map(|placement| &mut placement.nodes);
        let swapped = all.find_map(|nodes| {
            let first = *nodes.first()?;
            let fewer = |&node: &u64| count(&leads, node) + 1 < count(&leads, first);
            let position = nodes.iter().position(fewer)?;
            nodes.swap(0, position);
            Some((first, nodes[0]))
        });
        let Some((before, now)) = swapped else { return };
        leads.entry(before).and_modify(|leads| *leads -= 1);
        *leads.entry(now).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rowlock_proto::v1::Placement;

    use super::*;

    fn record(nodes: u64, shards: u64) -> ClusterRecord {
        let node =
            |node| ClusterNode { node, addr: format!("h{node}:1"), ..ClusterNode::default() };
        let position =
            |shard| Placement { nodes: (0..3).map(|i| (shard + i) % nodes + 1).collect() };
        ClusterRecord {
            epoch: 1,
            nodes: (1..=nodes).map(node).collect(),
            last_node: nodes,
            placements: (0..shards).map(position).collect(),
        }
    }

    /// Checks that each shard is on distinct nodes that are not draining, and that the load is balanced.
    fn check(record: &ClusterRecord) {
        let eligible: BTreeSet<u64> =
            record.nodes.iter().filter(|node| !node.draining).map(|node| node.node).collect();
        let mut load: BTreeMap<u64, [usize; 2]> =
            eligible.iter().map(|&node| (node, [0, 0])).collect();
        for Placement { nodes } in &record.placements {
            assert_eq!(nodes.iter().collect::<BTreeSet<_>>().len(), 3, "{record:?}");
            for (position, node) in nodes.iter().enumerate() {
                let load = load.get_mut(node).expect("a node that may have replicas");
                load[0] += 1;
                load[1] += usize::from(position == 0);
            }
        }
        for what in [0, 1] {
            let loads = load.values().map(|load| load[what]);
            let (most, least) = (loads.clone().max().unwrap(), loads.min().unwrap());
            assert!(most - least <= 1 + what, "{load:?}");
        }
    }

    fn moved(before: &ClusterRecord, after: &ClusterRecord) -> usize {
        let both = before.placements.iter().zip(&after.placements);
        both.map(|(was, is)| is.nodes.iter().filter(|node| !was.nodes.contains(node)).count()).sum()
    }

    #[test]
    fn rebalancing_makes_the_fewest_moves() {
        for shards in [3, 4, 16, 64] {
            let before = record(3, shards);
            let mut after = before.clone();
            assert_eq!(add(&mut after, "h4:1"), Ok(4));
            check(&after);
            let share = usize::try_from(shards).unwrap() * 3 / 4;
            assert!((share..=share + 1).contains(&moved(&before, &after)), "{shards}");
            let grown = after.clone();
            assert_eq!(add(&mut after, "h4:1"), Ok(4));
            assert_eq!(after, grown, "it is there");

            drain(&mut after, 1, false).unwrap();
            check(&after);
            let had = grown.placements.iter().filter(|it| it.nodes.contains(&1)).count();
            assert_eq!(moved(&grown, &after), had);
            remove(&mut after, 1, 0).unwrap();
            remove(&mut after, 1, 0).unwrap();
            check(&after);
            assert_eq!(add(&mut after, "h1:1"), Ok(5), "an id is not used twice");
            check(&after);
        }
    }

    #[test]
    fn node_that_never_ran_is_removed_without_a_drain() {
        let mut after = record(3, 4);
        add(&mut after, "h4:1").unwrap();
        remove_unused(&mut after, 4).unwrap();
        remove_unused(&mut after, 4).unwrap();
        check(&after);
        assert_eq!(moved(&record(3, 4), &after), 0);
        assert_eq!(replace(&mut after, 3, "h5:1"), Ok(5));
        let few = Refused::TooFewNodes { node: 5, left: 2, replicas: 3 };
        assert_eq!(remove_unused(&mut after, 5), Err(few));
    }

    #[test]
    fn replacement_takes_over_all_replicas_of_a_lost_node() {
        let before = record(3, 16);
        let mut after = before.clone();
        assert_eq!(replace(&mut after, 3, "h2:1"), Err(Refused::AddrTaken(2)));
        assert_eq!(replace(&mut after, 9, "h9:1"), Err(Refused::NoNode(9)));
        assert_eq!(after, before);
        assert_eq!(replace(&mut after, 3, "h3:1"), Ok(4), "on the same machine");
        check(&after);
        assert_eq!(moved(&before, &after), 16);
        let done = after.clone();
        assert_eq!(replace(&mut after, 3, "h3:1"), Ok(4));
        assert_eq!(after, done);
    }

    #[test]
    fn unsafe_or_invalid_change_is_refused_and_has_no_effect() {
        let before = record(3, 4);
        let mut after = before.clone();
        let few = Refused::TooFewNodes { node: 1, left: 2, replicas: 3 };
        assert_eq!(drain(&mut after, 1, false), Err(few));
        assert_eq!(remove(&mut after, 2, 0), Err(Refused::NotDrained { node: 2, shards: 4 }));
        assert_eq!(remove(&mut after, 7, 0), Err(Refused::NoNode(7)));
        assert_eq!(move_replica(&mut after, 0, 1, 2), Err(Refused::IsThere { shard: 0, node: 2 }));
        assert_eq!(move_replica(&mut after, 9, 1, 2), Err(Refused::NoShard(9)));
        for addr in ["", "h", "h:", "h:0", "h:70000", ":1", "http://h:1", "a b:1"] {
            assert_eq!(add(&mut after, addr), Err(Refused::Addr(addr.to_owned())));
        }
        assert_eq!(after, before);
        add(&mut after, "h4:1").unwrap();
        drain(&mut after, 1, false).unwrap();
        let wanted = Refused::NotDrained { node: 1, shards: 2 };
        assert_eq!(remove(&mut after, 1, 2), Err(wanted), "two moves are under way");
        assert_eq!(move_replica(&mut after, 0, 2, 1), Err(Refused::Draining(1)));
        drain(&mut after, 1, true).unwrap();
        check(&after);
    }
}
