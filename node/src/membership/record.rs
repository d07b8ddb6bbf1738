//! Changes to the cluster record, and the placement of replicas that follows from them.
//!
//! Pure: takes a record and a requested change, and returns the next record or the reason against it. The record only
//! says where replicas *should* be; `moves` moves them.
//!
//! Invariants:
//! - No node id is used twice.
//! - A shard's number of replicas never changes, and they are all on different nodes.
//! - Every placement but an operator's own comes from the planner (`rowlock_proto::placement`).

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::NodeId;
use rowlock_proto::placement::{is_leaving, plan};
use rowlock_proto::v1::{ClusterNode, ClusterRecord, PlaceShard};

use crate::base::config::NODES_MAX;

/// Reason why a change is refused, for the caller.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refused {
    #[error("there is no node {0}")]
    NoNode(u64),
    #[error("there is no shard {0}")]
    NoShard(u32),
    #[error("{0:?} is not HOST:PORT, with a port from 1 to 65535")]
    Addr(String),
    #[error("node {0} already uses that address")]
    AddrTaken(u64),
    #[error("no node ids are left: all {NODES_MAX} have been used, and ids can't be reused")]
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
    #[error("node {0} is marked as dead: start it, or choose another node")]
    Dead(u64),
    #[error("the placement of shard {0} has changed meanwhile")]
    Changed(u32),
    #[error("shard {shard} needs {replicas} different nodes")]
    Replicas { shard: u32, replicas: usize },
}

pub fn node(record: &mut ClusterRecord, id: u64) -> Result<&mut ClusterNode, Refused> {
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

/// Adds a node, which is taken to be in `zone` until it reports its own.
fn add_at(record: &mut ClusterRecord, addr: &str, zone: String) -> Result<u64, Refused> {
    if record.last_node >= NODES_MAX {
        return Err(Refused::NoIdsLeft);
    }

    record.last_node += 1;
    let node = record.last_node;
    let awaited = has_zones(record);
    let addr = addr.to_owned();
    record.nodes.push(ClusterNode { node, addr, zone, awaited, ..ClusterNode::default() });
    Ok(record.last_node)
}

/// Adds a node at an address, unless there is one already. Returns its id. In a cluster with zones, the node gets
/// replicas only once its own zone is known.
pub fn add(record: &mut ClusterRecord, addr: &str) -> Result<u64, Refused> {
    check_addr(addr)?;
    if let Some(node) = node_at(record, addr) {
        return Ok(node);
    }

    let node = add_at(record, addr, String::new())?;
    if !has_zones(record) {
        rebalance(record);
    }
    Ok(node)
}

/// Returns the replication factor.
fn replicas(record: &ClusterRecord) -> usize {
    record.placements.iter().map(|placement| placement.nodes.len()).max().unwrap_or(0)
}

fn check_enough_nodes(record: &ClusterRecord, without: u64) -> Result<(), Refused> {
    let left = record.nodes.iter().filter(|node| !is_leaving(node) && node.node != without).count();
    let replicas = replicas(record);
    if left < replicas {
        return Err(Refused::TooFewNodes { node: without, left, replicas });
    }
    Ok(())
}

/// Marks a node as draining and moves its replicas away. With `undo`, clears the mark.
pub fn drain(record: &mut ClusterRecord, id: u64, undo: bool) -> Result<(), Refused> {
    node(record, id)?;
    if !undo {
        check_enough_nodes(record, id)?;
    }

    node(record, id)?.draining = !undo;
    rebalance(record);
    Ok(())
}

/// Removes a node, unless the record still places replicas on it, or it actually still has `shards` replicas.
pub fn remove(record: &mut ClusterRecord, id: u64, shards: usize) -> Result<(), Refused> {
    // Ids are never reused, so a node that had one and is missing was removed before. The repeat succeeds.
    if id > 0 && id <= record.last_node && node(record, id).is_err() {
        return Ok(());
    }

    let wanted = record.placements.iter().filter(|placement| placement.nodes.contains(&id)).count();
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
pub fn remove_unused(record: &mut ClusterRecord, id: u64) -> Result<(), Refused> {
    if record.placements.iter().any(|placement| placement.nodes.contains(&id)) {
        drain(record, id, false)?;
    }
    remove(record, id, 0)
}

/// Replaces a lost node with a new one in all placements. Returns the id of the new node.
pub fn replace(record: &mut ClusterRecord, lost: u64, addr: &str) -> Result<u64, Refused> {
    check_addr(addr)?;

    // A repeat of the request finds the lost node gone, and returns the node that has the address.
    if node(record, lost).is_err() {
        let is_done = lost > 0 && lost <= record.last_node;
        return node_at(record, addr).filter(|_| is_done).ok_or(Refused::NoNode(lost));
    }
    if let Some(other) = node_at(record, addr).filter(|&other| other != lost) {
        return Err(Refused::AddrTaken(other));
    }

    let zone = node(record, lost)?.zone.clone();
    let new_id = add_at(record, addr, zone)?;
    record.nodes.retain(|node| node.node != lost);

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

pub fn move_replica(
    record: &mut ClusterRecord,
    shard: u32,
    from: u64,
    to: u64,
) -> Result<(), Refused> {
    check_target(record, to)?;
    let placement = usize::try_from(shard).ok().and_then(|index| record.placements.get_mut(index));
    let nodes = &mut placement.ok_or(Refused::NoShard(shard))?.nodes;

    match (nodes.iter().position(|&node| node == from), nodes.contains(&to)) {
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

/// Gives a shard the placement `after`, unless it has changed since the caller saw it as `before`.
pub fn place(record: &mut ClusterRecord, change: &PlaceShard) -> Result<(), Refused> {
    let PlaceShard { shard, before, after } = change;
    let position = usize::try_from(*shard).ok().filter(|&index| index < record.placements.len());
    let position = position.ok_or(Refused::NoShard(*shard))?;

    let current = &record.placements[position].nodes;
    if current == after {
        return Ok(());
    }
    if current != before {
        return Err(Refused::Changed(*shard));
    }

    if after.len() != before.len() || after.iter().collect::<BTreeSet<_>>().len() != before.len() {
        return Err(Refused::Replicas { shard: *shard, replicas: before.len() });
    }
    for &to in after.iter().filter(|node| !before.contains(node)) {
        check_target(record, to)?;
    }

    record.placements[position].nodes.clone_from(after);
    Ok(())
}

fn check_target(record: &mut ClusterRecord, id: u64) -> Result<(), Refused> {
    match node(record, id)? {
        ClusterNode { draining: true, .. } => Err(Refused::Draining(id)),
        ClusterNode { dead: true, .. } => Err(Refused::Dead(id)),
        ClusterNode { .. } => Ok(()),
    }
}

/// Returns true if [`observe`] would change a node.
pub fn is_outdated(record: &ClusterRecord, zones: &BTreeMap<NodeId, String>) -> bool {
    record.nodes.iter().any(|node| {
        let reported = zones.get(&NodeId(node.node));
        reported.is_some_and(|zone| *zone != node.zone || node.awaited || node.dead)
    })
}

/// Records the `zones` of the nodes that answer. Replicas move if the cluster is new, or if a node answers that was
/// awaited or dead. A changed zone alone moves nothing: an operator may be halfway through renaming them.
pub fn observe(record: &mut ClusterRecord, zones: &BTreeMap<NodeId, String>) {
    let mut down = BTreeSet::new();
    let mut has_arrived = false;
    for node in &mut record.nodes {
        let Some(zone) = zones.get(&NodeId(node.node)) else {
            down.insert(node.node);
            continue;
        };

        has_arrived |= node.awaited || node.dead;
        node.zone = zone.clone();
        node.awaited = false;
        node.dead = false;
    }

    let is_new = record.epoch == 0 && down.is_empty() && has_zones(record);
    if is_new || has_arrived {
        record.placements = plan(record, &down);
    }
}

fn has_zones(record: &ClusterRecord) -> bool {
    record.nodes.iter().any(|node| !node.zone.is_empty())
}

/// Plans as if all nodes were up: one that was just added may not be started yet.
fn rebalance(record: &mut ClusterRecord) {
    record.placements = plan(record, &BTreeSet::new());
}
