//! Matches the machines with the nodes of the cluster: which node each has, and which join and leave.
//!
//! Invariant: a node leaves only if the folder knows its machine, and the file has dropped that machine or its node.

use std::collections::BTreeMap;

use super::refusal::Refusal;
use crate::cluster::Cluster;
use crate::facts::{Facts, Machine};

/// The greatest id that a node can have.
const NODE_MAX: u64 = 999;

#[derive(Clone, Debug, Default)]
pub struct Members {
    /// The node of each machine that runs one. That of a joiner is the id that the cluster is expected to give it.
    pub ids: BTreeMap<String, u64>,
    /// The machines with new nodes, in the order in which they join.
    pub joiners: Vec<Joiner>,
    /// The nodes that leave without a successor, with their machines.
    pub leaving: BTreeMap<u64, String>,
}

/// A machine whose node is not in the cluster's record yet.
#[derive(Clone, Debug)]
pub struct Joiner {
    pub machine: String,
    pub endpoint: String,
    /// The lost node whose place it takes.
    pub replaces: Option<u64>,
}

impl Joiner {
    fn new(machine: &Machine, replaces: Option<u64>) -> Self {
        let endpoint = machine.endpoint.clone().unwrap_or_default();
        Self { machine: machine.name.clone(), endpoint, replaces }
    }
}

impl Members {
    pub fn replaces(&self, node: u64) -> bool {
        self.joiners.iter().any(|it| it.replaces == Some(node))
    }

    pub fn joins(&self, machine: &str) -> bool {
        self.joiners.iter().any(|it| it.machine == machine)
    }

    /// Returns true if no machine has a node of the cluster, or has had it.
    pub fn is_unknown(&self, node: u64) -> bool {
        !self.ids.values().any(|it| *it == node)
            && !self.leaving.contains_key(&node)
            && !self.replaces(node)
    }
}

pub(super) fn assign(facts: &Facts) -> Result<Members, Refusal> {
    let Some(cluster) = &facts.cluster else { return Ok(without_cluster(facts)) };
    let mut members = Members::default();

    let mut new = Vec::new();
    for machine in facts.machines.iter().filter(|it| it.runs_node()) {
        match find_member(facts, cluster, machine)? {
            Some(id) => {
                members.ids.insert(machine.name.clone(), id);
            }
            None => new.push(machine),
        }
    }
    if members.ids.is_empty() {
        return Err(Refusal::NoNodeStays);
    }

    for machine in facts.machines.iter().filter(|it| !it.runs_node()) {
        if let Some(id) =
            machine.node.filter(|id| cluster.nodes.contains_key(id) && members.is_unknown(*id))
        {
            members.leaving.insert(id, machine.name.clone());
        }
    }

    add_joiners(&mut members, facts, cluster, &new)?;
    check_enough_nodes(&members, facts, cluster)?;
    Ok(members)
}

/// Gives new nodes ids that only serve to render the other machines' files. The folder is not written with them.
fn without_cluster(facts: &Facts) -> Members {
    let mut members = Members::default();
    for machine in facts.machines.iter().filter(|it| it.runs_node()) {
        let known = machine.node.filter(|_| facts.replacement(&machine.name).is_none());
        let unused = NODE_MAX.saturating_sub(members.joiners.len() as u64);

        members.ids.insert(machine.name.clone(), known.unwrap_or(unused));
        members.joiners.extend(known.is_none().then(|| Joiner::new(machine, None)));
    }
    members
}

/// Returns a machine's node, or `None` if it needs a new one.
fn find_member(
    facts: &Facts,
    cluster: &Cluster,
    machine: &Machine,
) -> Result<Option<u64>, Refusal> {
    let replacement = facts.replacement(&machine.name);
    if let Some(id) = machine.node.filter(|id| cluster.nodes.contains_key(id)) {
        let is_replaced = replacement.is_some_and(|it| it.node == Some(id));
        return Ok((!is_replaced).then_some(id));
    }

    // An earlier run has added this node, and ended before it wrote the folder.
    let at_address = machine.endpoint.as_deref().and_then(|it| cluster.node_at(it));
    if let Some(id) = at_address.filter(|id| facts.machines.iter().all(|it| it.node != Some(*id))) {
        let is_replaced = replacement.is_some_and(|it| it.node == Some(id));
        return Ok((!is_replaced).then_some(id));
    }

    match machine.node {
        Some(node) if node <= cluster.last_node && replacement.is_none() => {
            Err(Refusal::NotMember { machine: machine.name.clone(), node })
        }
        Some(_) | None => Ok(None),
    }
}

fn add_joiners(
    members: &mut Members,
    facts: &Facts,
    cluster: &Cluster,
    new: &[&Machine],
) -> Result<(), Refusal> {
    for machine in new {
        let replaces = predecessor(members, facts, cluster, machine)?;
        members.leaving.retain(|id, _| Some(*id) != replaces);
        members.joiners.push(Joiner::new(machine, replaces));
    }

    // A replacement also works while the lost node's shards can't spare another replica, and as a cluster's first change.
    for joiner in members.joiners.iter_mut().filter(|it| it.replaces.is_none()) {
        joiner.replaces = members.leaving.keys().copied().find(|id| !cluster.is_working(*id));
        members.leaving.retain(|id, _| Some(*id) != joiner.replaces);
    }
    members.joiners.sort_by_key(|it| it.replaces.is_none());

    for (id, joiner) in (cluster.last_node + 1..).zip(&members.joiners) {
        let given = facts.machine(&joiner.machine).and_then(|it| it.node);
        if let Some(node) = given.filter(|it| *it > cluster.last_node && *it != id) {
            return Err(Refusal::UnknownNode { machine: joiner.machine.clone(), node });
        }
        members.ids.insert(joiner.machine.clone(), id);
    }
    Ok(())
}

/// Returns the node that a machine must replace, because that has its name or its address.
fn predecessor(
    members: &Members,
    facts: &Facts,
    cluster: &Cluster,
    machine: &Machine,
) -> Result<Option<u64>, Refusal> {
    let name = || machine.name.clone();
    let own = facts.replacement(&machine.name).and_then(|it| it.node);
    let own = own.filter(|id| cluster.nodes.contains_key(id));
    if let Some(node) = own.filter(|id| cluster.is_working(*id)) {
        return Err(Refusal::NodeWorks { machine: name(), node });
    }

    let is_lost = |node: u64| members.leaving.contains_key(&node) && !cluster.is_working(node);
    match machine.endpoint.as_deref().and_then(|it| cluster.node_at(it)) {
        Some(node) if own == Some(node) || (own.is_none() && is_lost(node)) => Ok(Some(node)),
        Some(node) => Err(Refusal::AddressTaken { machine: name(), node }),
        None => Ok(own),
    }
}

fn check_enough_nodes(members: &Members, facts: &Facts, cluster: &Cluster) -> Result<(), Refusal> {
    let unknown =
        cluster.nodes.iter().filter(|(id, it)| members.is_unknown(**id) && !it.is_draining);
    let nodes = members.ids.len() + unknown.count();

    if !members.leaving.is_empty() && nodes < facts.replicas {
        return Err(Refusal::TooFewNodes { replicas: facts.replicas, nodes });
    }
    Ok(())
}
