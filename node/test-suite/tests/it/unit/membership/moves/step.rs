//! Tests of `src/membership/moves/step.rs`.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_node::membership::moves::step::{Step, View, next_step};
use rowlock_proto::{NodeId, ReplicaId};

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
                let all: Vec<_> = view.learners.keys().chain(view.voters.keys()).copied().collect();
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
            Step::RemoveLearners(learners) => view.learners.retain(|id, _| !learners.contains(id)),
            Step::SetVoters(voters) => {
                let before: BTreeSet<ReplicaId> = view.voters.keys().copied().collect();
                assert!(voters.contains(&view.here), "a leader does not write itself out");
                assert!(voters.symmetric_difference(&before).count() <= 2, "one comes, one goes");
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
