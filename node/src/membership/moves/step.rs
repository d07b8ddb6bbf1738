//! Decides the next step that moves a shard's replicas towards their desired placement. Pure.
//!
//! The shard's leader carries it out and keeps no state: the next leader decides from the shard's log again. So a
//! leader may die after any step, and any step may be repeated.
//!
//! The code handles these risks (P10; decisions 0019 and 0036):
//! - Disjoint majorities: openraft uses joint consensus wherever they are possible, and each change adds and removes at
//!   most one voter.
//! - An empty voter, so that one more failure stops the shard: a replica joins as a learner, and is promoted once it
//!   has caught up.
//! - A leader that removes itself and then restarts, after which nobody could be elected: it transfers leadership
//!   first.
//! - A leader that dies in a joint configuration: its successor completes that change before it starts another.
//! - A voter removed before its replacement is promoted: no voter is removed while a wanted node has none.
//! - A healthy voter removed before a failed one, so that one more failure stops the shard: the failed one goes first.
//! - Two voters in one zone halfway through several moves: each new voter replaces one of the fullest zone.
//! - A new set of voters without a responsive majority, which could commit nothing: that change is not proposed.
//! - A learner that loses its disk, and whose node the others then refuse: its old replica is removed first.
//! - An unresponsive node: it is skipped, and the existing replicas stay.
//! - A replica in a discarded store: it is removed before anything else, so that its node can replace the store. This
//!   is the one voter that goes before its replacement is there, and the remaining ones need a responsive majority.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::{NodeId, ReplicaId};

/// A shard as its leader sees it, once the last change of members is committed.
#[derive(Clone, Debug)]
pub struct View {
    /// The leader.
    pub here: ReplicaId,
    /// The voters. In a joint configuration, those of the new set.
    pub voters: BTreeMap<ReplicaId, NodeId>,
    pub learners: BTreeMap<ReplicaId, NodeId>,
    /// True in a joint configuration, where a majority of the old voters is needed too.
    pub is_joint: bool,
    /// Replicas that answer and are almost up to date.
    pub ready: BTreeSet<ReplicaId>,
    /// Members in stores that an operator has discarded.
    pub discarded: BTreeSet<ReplicaId>,
    /// Zones of the members' nodes, of those that have one.
    pub zones: BTreeMap<NodeId, String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// All replicas are where they should be.
    Done,
    /// A replica has to catch up, or a node to come back.
    Wait,
    /// Ask the node which replica it has.
    Open(NodeId),
    /// Add a replica as a learner.
    AddLearner(ReplicaId, NodeId),
    TransferLeader(ReplicaId),
    /// Leave the joint configuration.
    LeaveJoint,
    /// Make these replicas the voters.
    SetVoters(BTreeSet<ReplicaId>),
    /// Remove these learners.
    RemoveLearners(BTreeSet<ReplicaId>),
}

impl View {
    fn has_voter_on(&self, node: NodeId) -> bool {
        self.voters.values().any(|&voter_node| voter_node == node)
    }

    /// Returns the next leader: the ready voter whose node comes first in `wanted`. In a joint configuration it may be
    /// on an unwanted node.
    fn successor(&self, wanted: &[NodeId]) -> Option<ReplicaId> {
        let others = self.voters.iter().filter(|(id, _)| **id != self.here);
        let rank =
            |node: &NodeId| wanted.iter().position(|other| other == node).unwrap_or(usize::MAX);
        let ready = others.filter(|(id, _)| self.ready.contains(id));
        ready.min_by_key(|(_, node)| rank(node)).map(|(&id, _)| id)
    }

    /// Returns the voter to remove next: failed ones first, then one of the fullest zone, and the leader last.
    fn next_to_remove(&self, wanted: &[NodeId], incoming: Option<NodeId>) -> Option<ReplicaId> {
        let others_in_zone = |node: &NodeId| {
            let all = self.voters.values().chain(&incoming);
            let zone = self.zones.get(node);
            all.filter(|&other| other != node && zone.is_some() && self.zones.get(other) == zone)
                .count()
        };

        let unwanted = self.voters.iter().filter(|(_, node)| !wanted.contains(node));
        let next = unwanted.min_by_key(|&(id, node)| {
            (self.ready.contains(id), Reverse(others_in_zone(node)), *id == self.here)
        });
        next.map(|(&id, _)| id)
    }

    /// Makes these replicas the voters, if a majority of them is ready.
    fn set_voters(&self, voters: impl Iterator<Item = ReplicaId>) -> Step {
        let voters: BTreeSet<ReplicaId> = voters.collect();
        let ready = voters.intersection(&self.ready).count();
        if ready * 2 > voters.len() { Step::SetVoters(voters) } else { Step::Wait }
    }

    fn transfer_leadership(&self, wanted: &[NodeId]) -> Step {
        self.successor(wanted).map_or(Step::Wait, Step::TransferLeader)
    }
}

/// Returns the next step towards replicas on the `wanted` nodes. `open` has the replica of each node that was asked,
/// and `None` for a node that does not answer.
pub fn next_step(
    view: &View,
    wanted: &[NodeId],
    open: &BTreeMap<NodeId, Option<ReplicaId>>,
) -> Step {
    let votes = |id: &ReplicaId| view.voters.contains_key(id);

    // An unfinished change is completed first, by a leader that keeps its vote.
    if view.is_joint {
        return if votes(&view.here) { Step::LeaveJoint } else { view.transfer_leadership(wanted) };
    }

    // A node can replace a discarded store only after its replicas were removed.
    let voters = || view.voters.keys().copied();
    match view.discarded.first() {
        Some(_) if view.discarded.contains(&view.here) => return view.transfer_leadership(wanted),
        Some(old) if votes(old) => return view.set_voters(voters().filter(|id| id != old)),
        Some(&old) => return Step::RemoveLearners(BTreeSet::from([old])),
        None => {}
    }

    // Each wanted node gets a voter, one node at a time. A node that does not answer is skipped.
    let missing: Vec<NodeId> =
        wanted.iter().copied().filter(|&node| !view.has_voter_on(node)).collect();
    for &node in &missing {
        let replica = match open.get(&node) {
            None => return Step::Open(node),
            Some(None) => continue,
            Some(&Some(replica)) => replica,
        };

        // A node has one replica of a shard, so a learner there under another id no longer exists.
        let outdated = view.learners.iter().filter(|&(&id, &at)| at == node && id != replica);
        let outdated: BTreeSet<ReplicaId> = outdated.map(|(&id, _)| id).collect();
        if !outdated.is_empty() {
            return Step::RemoveLearners(outdated);
        }

        // The replica catches up as a learner: with an empty voter, one more failure could stop the shard.
        if !view.learners.contains_key(&replica) {
            return Step::AddLearner(replica, node);
        }
        if !view.ready.contains(&replica) {
            return Step::Wait;
        }

        return match view.next_to_remove(wanted, Some(node)) {
            // A sole voter has nobody to transfer leadership to until the new replica is promoted.
            Some(outgoing) if outgoing == view.here && view.voters.len() > 1 => {
                view.transfer_leadership(wanted)
            }
            Some(outgoing) if outgoing != view.here => {
                view.set_voters(voters().filter(|&id| id != outgoing).chain([replica]))
            }
            Some(_) | None => view.set_voters(voters().chain([replica])),
        };
    }

    // Only unresponsive nodes still lack a voter. The old voters stay until those nodes are back.
    if !missing.is_empty() {
        return Step::Wait;
    }

    // Every wanted node has a voter, so the surplus can go: voters first, then learners.
    match view.next_to_remove(wanted, None) {
        Some(outgoing) if outgoing == view.here => return view.transfer_leadership(wanted),
        Some(outgoing) => return view.set_voters(voters().filter(|&id| id != outgoing)),
        None => {}
    }
    if view.learners.is_empty() {
        Step::Done
    } else {
        Step::RemoveLearners(view.learners.keys().copied().collect())
    }
}
