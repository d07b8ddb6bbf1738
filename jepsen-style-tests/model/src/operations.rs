//! Two operations that give one purchase other seats on two dates, under crashes and take-overs.
//!
//! The table of operations is the product's own. The dates are abstract, and lie in other shards, so no token protects
//! them: a runner that has lost its lease goes on sending commands until its next write to the table is refused.
//!
//! ```text
//!   Reserving ──> Applying ──> finished
//!       └───────> Releasing ──> refused
//! ```
//!
//! Limits: one crash, two take-overs from a runner that is still alive, and one rival who wants a seat.

use rowlock_proto::{OperationId, RequestKey, Slot};
use rowlock_types::operations::{Operation, OperationCommand, Standing};
use rowlock_types::{CommandKind, SYSTEM};

use crate::explore::Model;
use crate::shard::{At, Shard};

pub const WHOLE: &str = "a change reaches all dates and is announced, or reaches none";
pub const ORDERED: &str = "all dates see the changes in one order";
pub const RELEASED: &str = "no seat stays reserved";
pub const PROMISES: &[&str] = &[WHOLE, ORDERED, RELEASED];

const NOW_MS: u64 = 1_000;
const SUBJECT: u128 = 7;
const DATES: usize = 2;
const OPERATIONS: usize = 2;
/// Each operation's request has a runner, and the last is a server's background loop.
const RUNNERS: usize = OPERATIONS + 1;
const BACKGROUND: usize = OPERATIONS;

/// A mistake in the protocol, which the search must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A runner goes on after the table has refused its write.
    IgnoresFence,
    /// A runner releases seats before it has stored that the operation is given up.
    ReleasesUndecided,
    /// A date takes a reservation that arrives after its release.
    ReservesLate,
    NotExclusive,
}

#[derive(Debug)]
pub struct Operations {
    table: Shard,
    bug: Option<Bug>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    table: At,
    dates: [Date; DATES],
    runners: [Option<Runner>; RUNNERS],
    is_announced: [bool; OPERATIONS],
    has_rival_come: bool,
    crashes_left: u8,
    take_overs_left: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Date {
    /// The seat that each operation wants.
    seats: [Seat; OPERATIONS],
    /// True once an operation has given up its reservation, whether or not it had one.
    is_released: [bool; OPERATIONS],
    /// The operations that have changed this date, in their order.
    changes: Vec<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Seat {
    #[default]
    Free,
    Reserved,
    Rivals,
    Owned,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Runner {
    operation: usize,
    /// The token of its last write.
    token: u64,
    phase: Phase,
    /// The number of this phase's commands that it has sent.
    sent: usize,
    has_met_taken_seat: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Reserving,
    Applying,
    Releasing,
}

const PHASES: [Phase; 3] = [Phase::Reserving, Phase::Applying, Phase::Releasing];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Begin { operation: usize },
    Step { runner: usize },
    Crash { runner: usize },
    TakeOver { operation: usize },
    RivalTakesSeat,
    RivalsHoldExpires,
}

impl Operations {
    pub fn new(bug: Option<Bug>) -> Self {
        Self { table: Shard::with_a_hold(NOW_MS), bug }
    }

    fn stored(&self, state: &State, operation: usize) -> Option<Operation> {
        self.table.operation(state.table, id_of(operation))
    }

    fn open(&self, state: &State, operation: usize) -> Option<Standing> {
        self.stored(state, operation).filter(Operation::is_open).map(|open| open.standing)
    }

    /// True if an open operation's last write is that of a runner which still works on it.
    fn is_attended(&self, state: &State, operation: usize) -> bool {
        let token = self.open(state, operation).map(|standing| standing.token);
        let mut runners = state.runners.iter().flatten();
        runners.any(|runner| runner.operation == operation && Some(runner.token) == token)
    }

    fn write(&self, state: &mut State, command: OperationCommand) -> bool {
        self.table.system(&mut state.table, NOW_MS, CommandKind::Operation(command)).is_ok()
    }

    fn begin(&self, state: &mut State, operation: usize) {
        let runner = Runner::new(operation, next_token(0, operation), Phase::Reserving);
        let new = Box::new(Operation {
            id: id_of(operation),
            subject: SUBJECT,
            key: RequestKey(operation as u128),
            nonce: 1,
            kind: "reseat".to_owned(),
            is_exclusive: self.bug != Some(Bug::NotExclusive),
            by: SYSTEM,
            organisation: None,
            language: String::new(),
            fingerprint: 0,
            begun_ms: NOW_MS,
            finished_ms: 0,
            goal: Vec::new(),
            standing: runner.standing(),
        });

        if self.write(state, OperationCommand::Begin { operation: new }) {
            state.runners[operation] = Some(runner);
        }
    }

    fn take_over(&self, state: &mut State, operation: usize) {
        let Some(found) = self.open(state, operation) else { return };
        if self.is_attended(state, operation) {
            state.take_overs_left -= 1;
        }

        let phase = PHASES[usize::from(found.state[0])];
        self.save(state, BACKGROUND, Runner::new(operation, found.token, phase), false);
    }

    /// Stores a runner's phase, or the operation's end. The runner stops if that is refused.
    fn save(&self, state: &mut State, number: usize, runner: Runner, is_finished: bool) {
        let after = Runner::new(runner.operation, next_token(runner.token, number), runner.phase);
        let is_refused = is_finished && runner.phase == Phase::Releasing;
        let standing = Box::new(Standing { is_finished, is_refused, ..after.standing() });

        let id = id_of(runner.operation);
        let is_stored =
            self.write(state, OperationCommand::Save { id, expected: runner.token, standing });
        let goes_on = !is_finished && (is_stored || self.bug == Some(Bug::IgnoresFence));
        state.runners[number] = goes_on.then_some(after);
    }

    fn step(&self, state: &mut State, number: usize) {
        let Some(mut runner) = state.runners[number] else { return };
        match (runner.phase, state.dates.get_mut(runner.sent)) {
            (_, Some(date)) => self.send(&mut runner, date),
            (Phase::Applying, None) if runner.sent == DATES => {
                state.is_announced[runner.operation] = true;
            }
            (Phase::Applying | Phase::Releasing, None) => {
                return self.save(state, number, runner, true);
            }
            (Phase::Reserving, None) => {
                let phase =
                    if runner.has_met_taken_seat { Phase::Releasing } else { Phase::Applying };
                let decided = Runner::new(runner.operation, runner.token, phase);
                if phase == Phase::Releasing && self.bug == Some(Bug::ReleasesUndecided) {
                    state.runners[number] = Some(decided);
                    return;
                }
                return self.save(state, number, decided, false);
            }
        }
        state.runners[number] = Some(Runner { sent: runner.sent + 1, ..runner });
    }

    /// Applies the command of a runner's phase to one date.
    fn send(&self, runner: &mut Runner, date: &mut Date) {
        let seat = &mut date.seats[runner.operation];
        let is_released = &mut date.is_released[runner.operation];
        let is_closed = *is_released && self.bug != Some(Bug::ReservesLate);

        match runner.phase {
            Phase::Reserving if is_closed || *seat == Seat::Rivals => {
                runner.has_met_taken_seat = true;
            }
            Phase::Reserving if *seat == Seat::Free => *seat = Seat::Reserved,
            Phase::Applying if *seat == Seat::Reserved => {
                *seat = Seat::Owned;
                date.changes.push(runner.operation);
            }
            Phase::Releasing => {
                *is_released = true;
                if *seat == Seat::Reserved {
                    *seat = Seat::Free;
                }
            }
            Phase::Reserving | Phase::Applying => {}
        }
    }
}

impl Model for Operations {
    type State = State;
    type Action = Action;

    fn start(&self) -> State {
        State {
            table: self.table.start,
            dates: Default::default(),
            runners: [None; RUNNERS],
            is_announced: [false; OPERATIONS],
            has_rival_come: false,
            crashes_left: 1,
            take_overs_left: 2,
        }
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        for operation in 0..OPERATIONS {
            let may_take_over = state.runners[BACKGROUND].is_none()
                && (state.take_overs_left > 0 || !self.is_attended(state, operation));
            match self.stored(state, operation) {
                None => actions.push(Action::Begin { operation }),
                Some(stored) if stored.is_open() && may_take_over => {
                    actions.push(Action::TakeOver { operation });
                }
                Some(_) => {}
            }
        }

        for runner in (0..RUNNERS).filter(|&runner| state.runners[runner].is_some()) {
            actions.push(Action::Step { runner });
            if state.crashes_left > 0 {
                actions.push(Action::Crash { runner });
            }
        }

        // The rival's hold expires, so two runners can get different answers for one seat.
        match state.dates[1].seats[0] {
            Seat::Free if !state.has_rival_come => actions.push(Action::RivalTakesSeat),
            Seat::Rivals => actions.push(Action::RivalsHoldExpires),
            Seat::Free | Seat::Reserved | Seat::Owned => {}
        }
        actions
    }

    fn next(&self, state: &State, action: &Action) -> State {
        let mut state = state.clone();
        match *action {
            Action::Begin { operation } => self.begin(&mut state, operation),
            Action::Step { runner } => self.step(&mut state, runner),
            Action::TakeOver { operation } => self.take_over(&mut state, operation),
            Action::Crash { runner } => {
                state.runners[runner] = None;
                state.crashes_left -= 1;
            }
            Action::RivalTakesSeat => {
                state.dates[1].seats[0] = Seat::Rivals;
                state.has_rival_come = true;
            }
            Action::RivalsHoldExpires => state.dates[1].seats[0] = Seat::Free,
        }
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let [first, second] = &state.dates;
        let have_both = state.dates.iter().all(|date| date.changes.len() == OPERATIONS);
        (have_both && first.changes != second.changes).then_some(ORDERED)
    }

    fn is_sure(&self, state: &State, action: &Action) -> bool {
        match *action {
            Action::Step { .. } => true,
            Action::TakeOver { operation } => !self.is_attended(state, operation),
            Action::Begin { .. }
            | Action::Crash { .. }
            | Action::RivalTakesSeat
            | Action::RivalsHoldExpires => false,
        }
    }

    fn end(&self, state: &State) -> Result<&'static str, &'static str> {
        let mut changed = 0;
        for operation in 0..OPERATIONS {
            let stored = self.stored(state, operation);
            let is_done = stored.is_some_and(|stored| !stored.standing.is_refused);

            let has_change = |date: &Date| date.changes.contains(&operation);
            if state.dates.iter().any(|date| has_change(date) != is_done)
                || state.is_announced[operation] != is_done
            {
                return Err(WHOLE);
            }
            changed += usize::from(is_done);
        }

        if state.dates.iter().any(|date| date.seats.contains(&Seat::Reserved)) {
            return Err(RELEASED);
        }
        Ok(["unchanged", "changed once", "changed twice"][changed])
    }
}

impl Runner {
    const fn new(operation: usize, token: u64, phase: Phase) -> Self {
        Self { operation, token, phase, sent: 0, has_met_taken_seat: false }
    }

    fn standing(self) -> Standing {
        Standing { token: self.token, state: vec![self.phase as u8], ..Standing::default() }
    }
}

fn id_of(operation: usize) -> OperationId {
    OperationId::new(Slot::of(&[]), SUBJECT, RequestKey(operation as u128))
}

/// Stands for a random token: it differs from every earlier one, and from that of any other runner.
const fn next_token(token: u64, runner: usize) -> u64 {
    (token / 4 + 1) * 4 + runner as u64
}
