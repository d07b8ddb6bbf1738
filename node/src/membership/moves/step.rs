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
pub(crate) struct View {
    /// The leader.
    pub(crate) here: ReplicaId,
    /// The voters. In a joint configuration, those of the new set.
    pub(crate) voters: BTreeMap<ReplicaId, NodeId>,
    pub(crate) learners: BTreeMap<ReplicaId, NodeId>,
    /// True in a joint configuration, where a majority of the old voters is needed too.
    pub(crate) is_joint: bool,
    /// Replicas that answer and are almost up to date.
    pub(crate) ready: BTreeSet<ReplicaId>,
    /// Members in stores that an operator has discarded.
    pub(crate) discarded: BTreeSet<ReplicaId>,
    /// Zones of the members' nodes, of those that have one.
    pub(crate) zones: BTreeMap<NodeId, String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Step {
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
pub(crate) fn next_step(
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A model of a shard that executes steps, on nodes that can fail.
    struct World {
        view: View,
        /// The open replica of each node, and whether the node is up.
        nodes: BTreeMap<NodeId, (Option<ReplicaId>, bool)>,
        /// Voters before the change that is under way.
        old: BTreeSet<ReplicaId>,
        next_id: u64,
    }

    impl World {
        fn new(nodes: u64, replicas: u64) -> Self {
            let of = |node| (ReplicaId(node), NodeId(node));
            let has = |node| (NodeId(node), ((node <= replicas).then_some(ReplicaId(node)), true));
            let view = View {
                here: ReplicaId(1),
                voters: (1..=replicas).map(of).collect(),
                learners: BTreeMap::new(),
                is_joint: false,
                ready: (1..=replicas).map(ReplicaId).collect(),
                discarded: BTreeSet::new(),
                zones: BTreeMap::new(),
            };
            Self { view, nodes: (1..=nodes).map(has).collect(), old: BTreeSet::new(), next_id: 100 }
        }

        fn is_up(&self, replica: ReplicaId) -> bool {
            self.nodes.values().any(|&(has, is_up)| is_up && has == Some(replica))
        }

        fn has_majority(&self, voters: &BTreeSet<ReplicaId>) -> bool {
            voters.iter().filter(|&&id| self.is_up(id)).count() * 2 > voters.len()
        }

        /// The leader is gone: elects another voter that is up and has all entries.
        fn elect(&mut self) {
            let old = self.old.iter().filter(|_| self.view.is_joint);
            let all: BTreeSet<ReplicaId> = old.chain(self.view.voters.keys()).copied().collect();
            let can = |id: &ReplicaId| self.is_up(*id) && self.view.ready.contains(id);
            self.view.here = all.into_iter().find(can).expect("somebody can lead");
        }

        /// Takes one step. With `dies`, its leader dies in the middle of a change.
        fn take_step(&mut self, wanted: &[NodeId], dies: bool) -> Step {
            let (nodes, mut open) = (self.nodes.clone(), BTreeMap::new());
            let is_up = |id| nodes.values().any(|&(has, is_up)| is_up && has == Some(id));
            self.view.ready.retain(|&id| is_up(id));
            let step = loop {
                match next_step(&self.view, wanted, &open) {
                    Step::Open(node) => {
                        let (has, is_up) = self.nodes[&node];
                        let is_member = |id: &ReplicaId| {
                            self.view.voters.contains_key(id) || self.view.learners.contains_key(id)
                        };
                        if is_up && !has.is_some_and(|id| is_member(&id)) {
                            self.next_id += 1;
                            self.nodes.insert(node, (Some(ReplicaId(self.next_id)), true));
                        }
                        open.insert(node, self.nodes[&node].0.filter(|_| is_up));
                    }
                    step => break step,
                }
            };
            let view = &mut self.view;
            match step.clone() {
                Step::Open(_) => unreachable!("it is answered above"),
                Step::Done => {}
                // Replicas that are up catch up.
                Step::Wait => {
                    let all: Vec<_> =
                        view.learners.keys().chain(view.voters.keys()).copied().collect();
                    let up = all.into_iter().filter(|&id| self.is_up(id)).collect::<Vec<_>>();
                    self.view.ready.extend(up);
                }
                Step::AddLearner(replica, node) => {
                    view.learners.insert(replica, node);
                }
                Step::TransferLeader(to) => {
                    assert!(view.voters.contains_key(&to) && view.ready.contains(&to));
                    view.here = to;
                }
                Step::LeaveJoint => {
                    assert!(view.is_joint && view.voters.contains_key(&view.here));
                    view.is_joint = false;
                }
                Step::RemoveLearners(learners) => {
                    view.learners.retain(|id, _| !learners.contains(id))
                }
                Step::SetVoters(voters) => {
                    let before: BTreeSet<ReplicaId> = view.voters.keys().copied().collect();
                    assert!(voters.contains(&view.here), "a leader does not write itself out");
                    assert!(
                        voters.symmetric_difference(&before).count() <= 2,
                        "one comes, one goes"
                    );
                    let mut come = voters.difference(&before);
                    assert!(come.all(|id| view.ready.contains(id)), "{voters:?}");
                    let all: BTreeMap<_, _> = view
                        .voters
                        .iter()
                        .chain(&view.learners)
                        .map(|(&id, &node)| (id, node))
                        .collect();
                    view.learners.retain(|id, _| !voters.contains(id));
                    view.voters = voters.iter().map(|&id| (id, all[&id])).collect();
                    view.is_joint = dies;
                    self.old = before;
                    assert!(self.has_majority(&voters) && self.has_majority(&self.old));
                }
            }
            if dies {
                self.elect();
            }
            step
        }

        /// Takes steps until nothing is left to do. Returns their number.
        fn converge(&mut self, wanted: &[u64], dies: bool) -> usize {
            let wanted: Vec<NodeId> = wanted.iter().copied().map(NodeId).collect();
            let mut steps = 0;
            while self.take_step(&wanted, dies && steps % 2 == 0) != Step::Done {
                steps += 1;
                assert!(steps < 100, "{:?}", self.view);
            }
            let there: BTreeSet<NodeId> = self.view.voters.values().copied().collect();
            assert_eq!(there, wanted.into_iter().collect());
            assert!(self.view.learners.is_empty() && !self.view.is_joint);
            steps
        }
    }

    #[test]
    fn p10_replica_in_a_discarded_store_goes_only_if_the_others_are_a_majority() {
        let wanted = [1, 2, 3].map(NodeId);
        let step = |old: u64, ready: &[u64]| {
            let view = View {
                discarded: BTreeSet::from([ReplicaId(old)]),
                ready: ready.iter().copied().map(ReplicaId).collect(),
                ..World::new(3, 3).view
            };
            next_step(&view, &wanted, &BTreeMap::new())
        };
        assert_eq!(step(3, &[1, 2]), Step::SetVoters([1, 2].map(ReplicaId).into()));
        assert_eq!(step(3, &[1, 3]), Step::Wait);
        assert_eq!(step(1, &[1, 3]), Step::TransferLeader(ReplicaId(3)));
    }

    #[test]
    fn p10_placement_converges_even_if_leaders_die() {
        for dies in [false, true] {
            let mut world = World::new(5, 3);
            assert_eq!(world.converge(&[1, 2, 3], dies), 0);
            world.converge(&[4, 2, 3], dies);
            world.converge(&[3, 4, 5], dies);
            world.converge(&[1, 2, 5], dies);
            // More and fewer replicas than before.
            world.converge(&[1, 2, 3, 4, 5], dies);
            world.converge(&[5], dies);
            world.converge(&[2], dies);
        }
    }

    #[test]
    fn p10_voter_is_removed_only_once_its_replacement_is_up() {
        let mut world = World::new(5, 3);
        world.nodes.insert(NodeId(3), (None, false));
        world.converge(&[1, 2, 4], true);
        // The next node that is to get a replica is not started yet.
        world.nodes.insert(NodeId(5), (None, false));
        let wanted = [1, 2, 5].map(NodeId);
        let before = world.view.voters.clone();
        for _ in 0..5 {
            assert_eq!(world.take_step(&wanted, false), Step::Wait);
        }
        assert_eq!(world.view.voters, before);
        world.nodes.insert(NodeId(5), (None, true));
        world.converge(&[1, 2, 5], true);
    }

    #[test]
    fn p10_failed_voter_is_removed_before_a_healthy_one() {
        let mut world = World::new(5, 3);
        world.nodes.insert(NodeId(3), (None, false));
        let wanted = [1, 4, 5].map(NodeId);
        let first = loop {
            if let Step::SetVoters(voters) = world.take_step(&wanted, false) {
                break voters;
            }
        };
        assert!(first.contains(&ReplicaId(2)) && !first.contains(&ReplicaId(3)), "{first:?}");
        world.converge(&[1, 4, 5], true);
    }

    #[test]
    fn voters_stay_in_different_zones_while_all_of_them_move() {
        for wanted in [[4, 5, 6], [6, 5, 4], [5, 4, 3]] {
            let mut world = World::new(6, 3);
            world.view.zones = (1..).map(NodeId).zip("abcabc".chars().map(String::from)).collect();
            let is_done = (0..30).any(|_| {
                let step = world.take_step(&wanted.map(NodeId), false);
                let zones = world.view.voters.values().map(|node| &world.view.zones[node]);
                assert_eq!(zones.collect::<BTreeSet<_>>().len(), 3, "{:?}", world.view);
                step == Step::Done
            });
            assert!(is_done);
        }
    }

    #[test]
    fn learner_that_loses_its_disk_is_removed_and_added_again() {
        let mut world = World::new(4, 3);
        let wanted = [1, 2, 4].map(NodeId);
        assert!(matches!(world.take_step(&wanted, false), Step::AddLearner(..)));
        let lost: BTreeSet<ReplicaId> = world.view.learners.keys().copied().collect();
        world.nodes.insert(NodeId(4), (None, true));
        assert_eq!(world.take_step(&wanted, false), Step::RemoveLearners(lost));
        world.converge(&[1, 2, 4], false);
    }

    /// Otherwise a shard gets stuck if its placement changes faster than its replicas move.
    #[test]
    fn p10_outgoing_leader_transfers_even_to_an_unwanted_node() {
        let mut world = World::new(6, 3);
        world.view.is_joint = true;
        world.old = world.view.voters.keys().copied().collect();
        world.nodes.insert(NodeId(4), (Some(ReplicaId(4)), true));
        world.view.voters = [2, 3, 4].map(|id| (ReplicaId(id), NodeId(id))).into();
        world.view.ready.insert(ReplicaId(4));
        assert!(matches!(world.take_step(&[1, 5, 6].map(NodeId), false), Step::TransferLeader(_)));
        world.converge(&[1, 5, 6], false);
    }

    #[test]
    fn unwanted_learner_is_removed() {
        let mut world = World::new(4, 3);
        assert!(matches!(world.take_step(&[1, 2, 4].map(NodeId), false), Step::AddLearner(..)));
        assert!(matches!(world.take_step(&[1, 2, 3].map(NodeId), false), Step::RemoveLearners(_)));
        world.converge(&[1, 2, 3], false);
    }
}
