//! P10: a shard's replica moves to another machine, and every machine may be lost meanwhile.
//!
//! Owns: the design of the move, as [`next_step`] and the conditions that each [`Step`] must check where it is carried
//! out. The product's own steps are in `node/src/membership/moves`. Decision 0019 describes the design in words.
//!
//! Two drivers work at the same move, each at any speed: this also covers a driver that died and one that took over.
//! Between the decision for a step and the step itself anything may happen.
//!
//! A machine is lost for good only while there is a leader that has committed an entry of its own. An earlier loss may
//! leave a group that waits for the machine's return: the replica that could be elected lacks the entries that the
//! learner had from the lost leader, and the learner, whose own log gives it no vote yet, does not stand for election.

use super::explore::Model;
use super::group::Group;
pub use super::group::{Members, Set};

const DRIVERS_MAX: usize = 2;
/// The first replicas.
const VOTERS: &[usize] = &[0, 1, 2];

pub const ONE_LEADER: &str = "a term has one leader";
pub const KEPT: &str = "what was committed stays committed";
pub const MEET: &str = "any two quorums overlap";
pub const GOES_ON: &str = "any one machine may be lost, and the others go on at once";
pub const MOVED: &str = "in the end there are three voters, and they are where they should be";

/// Promises that are checked.
pub const PROMISES: &[&str] = &[ONE_LEADER, KEPT, MEET, GOES_ON, MOVED];

/// A bug in the design, injected by a test.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// One replica comes and another goes in a single entry, without a joint one.
    AtOnce,
    /// The new replica gets its vote before it has a snapshot.
    Hasty,
    /// The old replica is deleted as soon as the change has begun.
    DeletedEarly,
    /// A machine that lost its disk answers for its old replica.
    IdReused,
    /// A change is made without a check of the current members.
    Unconditional,
    /// The old replica leads the change that removes it.
    LedByTheOld,
}

/// Move that the cluster map asks for: the new replica takes the place of the old one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ReplicaMove {
    pub from: usize,
    /// An id that no replica ever had.
    pub to: usize,
}

/// One step of a move. Each may be repeated, and may come late.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// The new machine opens an empty replica, but not under an id that it had before, nor if the machine was replaced
    /// by another.
    Open { replica: usize },
    /// The old replica leads, and transfers its leadership to another.
    TransferLeader { replica: usize },
    /// The leader changes the members, unless that would remove itself, if the last change is committed and is at
    /// `place` in the log.
    Change { place: usize, members: Members },
    /// The old machine deletes its replica.
    Delete { replica: usize },
    /// The map drops this plan, if it is still the current one.
    Close { plan: ReplicaMove },
}

/// Facts that a driver reads before it decides: from the shard's leader, the last members, which are committed, and
/// their place in the log; from the two machines, the state of their replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct View {
    pub place: usize,
    pub members: Members,
    pub is_open: bool,
    pub has_snapshot: bool,
    pub old_is_there: bool,
    pub old_leads: bool,
}

/// Returns the next step of the plan. `None`: the driver has to wait.
pub fn next_step(plan: ReplicaMove, view: View) -> Option<Step> {
    let View { place, members: Members { old, new }, .. } = view;
    let change = if old.is_some() {
        // Another driver began the change, and may be gone.
        Members { old: None, new }
    } else if !new.has(plan.from) {
        return Some(if view.old_is_there {
            Step::Delete { replica: plan.from }
        } else if view.is_open && !new.has(plan.to) {
            // Another replica took the place, by a change that came late.
            Step::Delete { replica: plan.to }
        } else {
            Step::Close { plan }
        });
    } else if !view.is_open {
        return Some(Step::Open { replica: plan.to });
    } else if !view.has_snapshot {
        return None;
    } else {
        Members { old: Some(new), new: new.without(plan.from).with(plan.to) }
    };
    // A leader that writes an entry that leaves it no vote can't be elected again, and nobody else can be before the
    // entry is committed.
    let transfers_leadership = view.old_leads && !change.new.has(plan.from);
    Some(if transfers_leadership {
        Step::TransferLeader { replica: plan.from }
    } else {
        Step::Change { place, members: change }
    })
}

/// See [`Model`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct State {
    group: Group,
    plan: Option<ReplicaMove>,
    /// The next id that no replica had.
    fresh: usize,
    /// Replicas that were deleted, or lost with their machine's disk.
    gone: Set,
    drivers: [Option<Step>; DRIVERS_MAX],
    losses: u8,
    elections: u8,
    writes: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// The map gets a plan: to replace a lost member, or with another id if the new replica is lost.
    Plan,
    Decide {
        driver: usize,
    },
    /// The driver carries out its step. A change of members goes to this leader.
    Act {
        driver: usize,
        leader: usize,
    },
    /// The leader transfers its leadership, as the driver has decided.
    TransferLeader {
        driver: usize,
        to: usize,
        by: Set,
    },
    /// The driver drops a step that is no longer to be done.
    Drop {
        driver: usize,
    },
    Follow {
        leader: usize,
        follower: usize,
    },
    Elect {
        candidate: usize,
        by: Set,
    },
    Write {
        leader: usize,
    },
    /// A machine loses its disk.
    Lose {
        replica: usize,
    },
}

/// The model, and the limits of its exploration.
#[derive(Clone, Copy, Debug, Default)]
pub struct Moving {
    /// Drivers of the same move: two at most.
    pub drivers: usize,
    /// Machines that may be lost.
    pub losses: u8,
    /// Elections besides those that are needed.
    pub elections: u8,
    /// Writes besides those of the move.
    pub writes: u8,
    pub bug: Option<Bug>,
}

impl Moving {
    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Returns the step that a driver decides on, from what the shard's leader and the machines say.
    fn decide(&self, state: &State) -> Option<Step> {
        let (plan, leader) = (state.plan?, state.group.settled_leader()?);
        let (place, members) = state.group.replicas[leader].log.members();
        if Self::plan(state).is_some() {
            // The new machine can't have this replica, so the plan must get another one first.
            return None;
        }
        let to = &state.group.replicas[plan.to];
        let view = View {
            place,
            members,
            is_open: to.answers,
            has_snapshot: !to.log.is_empty() || self.has(Bug::Hasty),
            old_is_there: state.group.replicas[plan.from].answers,
            old_leads: leader == plan.from && !self.has(Bug::LedByTheOld),
        };
        let step = next_step(plan, view)?;
        Some(match step {
            Step::Change { place, members } if self.has(Bug::AtOnce) => {
                Step::Change { place, members: Members { old: None, ..members } }
            }
            Step::Change { members: Members { old: None, .. }, .. }
                if self.has(Bug::DeletedEarly) && view.old_is_there =>
            {
                Step::Delete { replica: plan.from }
            }
            step => step,
        })
    }

    /// Returns true if `leader` would carry out the change.
    fn takes(&self, state: &State, leader: usize, place: usize, members: Members) -> bool {
        let last = state.group.replicas[leader].log.members().0;
        state.group.is_settled(leader)
            && (last == place || self.has(Bug::Unconditional))
            && (members.new.has(leader) || self.has(Bug::LedByTheOld))
    }

    fn acts(&self, state: &State, driver: usize, actions: &mut Vec<Action>) {
        let group = &state.group;
        match state.drivers[driver] {
            None => actions.extend(self.decide(state).map(|_| Action::Decide { driver })),
            Some(Step::Change { place, members }) => {
                let takes = |&leader: &usize| self.takes(state, leader, place, members);
                let leaders = group.leaders().iter().filter(takes);
                actions.extend(leaders.map(|leader| Action::Act { driver, leader }));
                let refuses = group.settled_leader().is_some_and(|leader| !takes(&leader));
                actions.extend(refuses.then_some(Action::Drop { driver }));
            }
            Some(Step::TransferLeader { replica }) if group.leader() == Some(replica) => {
                let others = group.possible_elections().into_iter();
                let others = others.filter(|(candidate, _)| *candidate != replica);
                let transfer_leadership = |(to, by)| Action::TransferLeader { driver, to, by };
                actions.extend(others.map(transfer_leadership));
            }
            Some(Step::TransferLeader { .. }) => actions.push(Action::Drop { driver }),
            Some(Step::Open { .. } | Step::Delete { .. } | Step::Close { .. }) => {
                actions.push(Action::Act { driver, leader: 0 });
            }
        }
    }

    fn act(&self, state: &mut State, step: Step, leader: usize) {
        match step {
            Step::Open { replica } => {
                if !state.gone.has(replica) && !state.group.replicas[replica].answers {
                    state.group.open(replica);
                }
            }
            Step::Change { members, .. } => state.group.write(leader, Some(members)),
            // A separate action, which also chooses the next leader.
            Step::TransferLeader { .. } => {}
            Step::Delete { replica } => {
                state.group.lose(replica);
                state.gone = state.gone.with(replica);
            }
            Step::Close { plan } => {
                if state.plan == Some(plan) {
                    state.plan = None;
                }
            }
        }
    }

    /// Returns the plan that the map needs but does not have.
    fn plan(state: &State) -> Option<ReplicaMove> {
        let members = state.group.replicas[state.group.leader()?].log.members().1;
        let to = state.fresh;
        match state.plan {
            Some(plan) => {
                let is_wanted = members.all().has(plan.from) && !members.all().has(plan.to);
                let is_lost = is_wanted && state.gone.has(plan.to);
                is_lost.then_some(ReplicaMove { to, ..plan })
            }
            None => {
                members.all().both(state.gone).iter().next().map(|from| ReplicaMove { from, to })
            }
        }
    }
}

impl Model for Moving {
    type State = State;
    type Action = Action;

    fn start(&self) -> State {
        let to = VOTERS.len();
        State {
            group: Group::of(VOTERS),
            plan: Some(ReplicaMove { from: to - 1, to }),
            fresh: to + 1,
            gone: Set::default(),
            drivers: [None; DRIVERS_MAX],
            losses: self.losses,
            elections: self.elections,
            writes: self.writes,
        }
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        let group = &state.group;
        actions.extend(Self::plan(state).map(|_| Action::Plan));
        for driver in 0..self.drivers.min(DRIVERS_MAX) {
            self.acts(state, driver, &mut actions);
        }
        for leader in group.leaders().iter() {
            let members = group.replicas[leader].log.members().1.all();
            // The new replica learns before it has a vote.
            let to = state.plan.map_or(members, |plan| members.with(plan.to));
            let behind = to.iter().filter(|&follower| group.is_behind(leader, follower));
            actions.extend(behind.map(|follower| Action::Follow { leader, follower }));
            actions.extend((state.writes > 0).then_some(Action::Write { leader }));
        }
        if group.leader().is_none() || state.elections > 0 {
            let elections = group.possible_elections().into_iter();
            actions.extend(elections.map(|(candidate, by)| Action::Elect { candidate, by }));
        }
        if state.losses > 0 && group.settled_leader().is_some() {
            let there = Set::ALL.iter().filter(|&replica| group.replicas[replica].answers);
            actions.extend(there.map(|replica| Action::Lose { replica }));
        }
        actions
    }

    fn next(&self, before: &State, action: &Action) -> State {
        let mut state = before.clone();
        match *action {
            Action::Plan => {
                state.plan = Self::plan(before);
                state.fresh += 1;
            }
            Action::Decide { driver } => state.drivers[driver] = self.decide(before),
            Action::Act { driver, leader } => {
                if let Some(step) = state.drivers[driver].take() {
                    self.act(&mut state, step, leader);
                }
            }
            Action::TransferLeader { driver, to, by } => {
                state.drivers[driver] = None;
                state.group.elect(to, by);
            }
            Action::Drop { driver } => state.drivers[driver] = None,
            Action::Follow { leader, follower } => state.group.follow(leader, follower),
            Action::Elect { candidate, by } => {
                if before.group.leader().is_some() {
                    state.elections -= 1;
                }
                state.group.elect(candidate, by);
            }
            Action::Write { leader } => {
                state.writes -= 1;
                state.group.write(leader, None);
            }
            Action::Lose { replica } => {
                state.losses -= 1;
                state.group.lose(replica);
                if self.has(Bug::IdReused) {
                    state.group.open(replica);
                } else {
                    state.gone = state.gone.with(replica);
                }
            }
        }
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let group = &state.group;
        let there = |lost: usize| group.goes_on_with(Set::ALL.without(lost));
        // One fault at a time: another loss is considered only with a settled leader, and if no machine was lost
        // before.
        let goes_on = if state.losses == self.losses && group.settled_leader().is_some() {
            Set::ALL.iter().all(there)
        } else {
            group.goes_on_with(Set::ALL)
        };
        if group.two_lead() {
            Some(ONE_LEADER)
        } else if group.has_lost_something() {
            Some(KEPT)
        } else if group.has_disjoint_quorums() {
            Some(MEET)
        } else {
            (!goes_on).then_some(GOES_ON)
        }
    }

    fn is_sure(&self, state: &State, action: &Action) -> bool {
        match action {
            Action::Plan
            | Action::Decide { .. }
            | Action::Act { .. }
            | Action::TransferLeader { .. }
            | Action::Drop { .. }
            | Action::Follow { .. } => true,
            Action::Elect { .. } => state.group.leader().is_none(),
            Action::Write { .. } | Action::Lose { .. } => false,
        }
    }

    fn end(&self, state: &State) -> Result<&'static str, &'static str> {
        let leader = state.group.leader().ok_or(MOVED)?;
        let Members { old, new } = state.group.replicas[leader].log.members().1;
        let there = new.iter().all(|voter| state.group.replicas[voter].answers);
        let done = state.plan.is_none() && old.is_none() && there;
        if done && new.iter().count() == VOTERS.len() && !new.has(VOTERS.len() - 1) {
            Ok(if state.losses == self.losses {
                "moved"
            } else {
                "moved, and the lost replica replaced"
            })
        } else {
            Err(MOVED)
        }
    }
}
