//! P6: the payment of one booking, in every order of events.
//!
//! Owns: two API servers that may die at any step, a provider and a cluster whose answers may get lost, a customer, a
//! rival for the seat, and time. Must not: decide anything that the product decides. The shard is the inventory's own
//! `State::apply`, and `api_payments::saga` decides which step follows which; only the loops around them are written again
//! here, without their retries and pauses.
//!
//! ```text
//! customer --pay--> server: saga --steps--> shard (State::apply)
//!                     |   ^   '---steps--> bank --answers, or asks--> customer
//!                     x   '-- looks for what another left behind
//! ```
//!
//! A call that is given up may have been done, may be done at any later time, or never. A server may look at another
//! one's work at any time, since nobody knows how slow the other one is.

mod server;

use api_payments::saga::{Step, StepResult};
use rowlock_proto::BookingState;
use rowlock_types::CommandKind;

pub use self::server::Bug;
use self::server::{Work, is_command};
pub use super::bank::Word;
use super::bank::{ATTEMPTS_MAX, IntentRecord, Ledger, Money};
use super::explore::Model;
use super::shard::{At, Shard};

const SERVERS: usize = 2;

pub const KNOWN: &str = "nothing is charged that the log does not know";
pub const ONCE: &str = "nothing is charged twice";
pub const KEPT: &str = "seats stay while an intent lives that could still be charged";
pub const PAID: &str = "no seats without a charge";
pub const COMMITTED: &str = "nothing is captured before its seats are committed";
pub const SOUND: &str = "every invariant of the inventory holds";
pub const SEATED: &str = "in the end no charge is without seats";
pub const SETTLED: &str = "in the end nothing is left in payment";

/// Promises that are checked.
pub const PROMISES: &[&str] = &[KNOWN, ONCE, KEPT, PAID, COMMITTED, SOUND, SEATED, SETTLED];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Hour {
    /// The hold lasts.
    First,
    /// It is over.
    Second,
    /// The time to pay is over as well.
    Third,
}

impl Hour {
    const fn now_ms(self) -> u64 {
        match self {
            Self::First => 1_000,
            Self::Second => 700_000,
            Self::Third => 1_000_000,
        }
    }
}

/// A call that was given up or sent twice, and is still on its way.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Late {
    Begin { key: u8 },
    Step(Work),
}

/// See [`Model`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct State {
    shard: At,
    ledger: Ledger,
    servers: [Option<Work>; SERVERS],
    late: Vec<Late>,
    hour: Hour,
    /// Requests to pay so far.
    asked: u8,
    /// Faults that may still happen.
    faults: u8,
}

/// Fault in a server's next step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    NotDone,
    DoneUnanswered,
    DoneLater,
    /// The step is answered, and arrives a second time.
    Twice,
    /// The server dies before the step.
    Death,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// The customer sends a request to pay.
    Pay {
        server: usize,
    },
    /// The server dies, and its request begins a payment later.
    PayLate,
    /// A server looks for a payment that another left behind, and continues it.
    Look {
        server: usize,
    },
    Step {
        server: usize,
        word: Word,
    },
    Break {
        server: usize,
        word: Word,
        fault: Fault,
    },
    Arrive {
        late: usize,
        word: Word,
    },
    /// The bank, or its customer, has decided.
    Decide {
        attempt: u32,
        word: Word,
    },
    /// The customer gives the seat back.
    Release,
    /// Somebody else takes the seat.
    Rival,
    Sweep,
    Pass,
}

/// The model, and the limits of its exploration.
#[derive(Debug)]
pub struct Payment {
    /// Money is authorised first, and captured later.
    pub apart: bool,
    /// Possible answers of the bank to a charge.
    pub words: &'static [Word],
    /// Requests to pay.
    pub payments: u8,
    pub faults: u8,
    pub bug: Option<Bug>,
    shard: Shard,
}

impl Payment {
    /// Panics if more payments are requested than the ledger has room for.
    pub fn new(apart: bool, words: &'static [Word], payments: u8, faults: u8) -> Self {
        assert!(usize::from(payments) <= ATTEMPTS_MAX, "{payments} payments");
        let shard = Shard::with_a_hold(Hour::First.now_ms());
        Self { apart, words, payments, faults, bug: None, shard }
    }

    fn faults_of(&self, server: usize, work: &Work, actions: &mut Vec<Action>) {
        let mut add = |word, fault| actions.push(Action::Break { server, word, fault });
        for fault in [Fault::NotDone, Fault::DoneLater, Fault::Death] {
            add(Word::Pays, fault);
        }
        for &word in self.words(&work.step) {
            add(word, Fault::DoneUnanswered);
            if is_command(&work.step) {
                add(word, Fault::Twice);
            }
        }
    }

    fn break_at(&self, state: &mut State, server: usize, word: Word, fault: Fault) {
        let Some(work) = state.servers[server].take() else { return };
        state.faults -= 1;
        let silence =
            if is_command(&work.step) { StepResult::NoCluster } else { StepResult::NoProvider };
        let seen = match fault {
            Fault::Death => return,
            Fault::NotDone => silence,
            Fault::DoneUnanswered => {
                self.carry_out(state, &work, word);
                silence
            }
            Fault::DoneLater => {
                state.late.push(Late::Step(work.clone()));
                silence
            }
            Fault::Twice => {
                state.late.push(Late::Step(work.clone()));
                self.carry_out(state, &work, word)
            }
        };
        self.go_on(state, server, work, seen);
    }
}

impl Model for Payment {
    type State = State;
    type Action = Action;

    fn start(&self) -> State {
        State {
            shard: self.shard.start,
            ledger: Ledger::default(),
            servers: [const { None }; SERVERS],
            late: Vec::new(),
            hour: Hour::First,
            asked: 0,
            faults: self.faults,
        }
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        let asks = state.asked < self.payments;
        let left_behind = self.look(state).is_some();
        for (server, work) in state.servers.iter().enumerate() {
            let Some(work) = work else {
                actions.extend(asks.then_some(Action::Pay { server }));
                actions.extend(left_behind.then_some(Action::Look { server }));
                continue;
            };
            let words = self.words(&work.step).iter();
            actions.extend(words.map(|&word| Action::Step { server, word }));
            if state.faults > 0 {
                self.faults_of(server, work, &mut actions);
            }
        }
        actions.extend((asks && state.faults > 0).then_some(Action::PayLate));
        for (late, call) in state.late.iter().enumerate() {
            let words: &[Word] = match call {
                Late::Begin { .. } => &[Word::Pays],
                Late::Step(work) => self.words(&work.step),
            };
            actions.extend(words.iter().map(|&word| Action::Arrive { late, word }));
        }
        for (attempt, record) in state.ledger.records() {
            if matches!(record.money, Money::Asking | Money::Thinking) {
                let words = [Word::Pays, Word::Refuses];
                actions.extend(words.map(|word| Action::Decide { attempt, word }));
            }
        }
        let look = self.shard.look(state.shard);
        match look.booking.state {
            BookingState::Held => actions.push(Action::Release),
            BookingState::Released | BookingState::Expired | BookingState::RefundDue => {
                actions.push(Action::Rival);
            }
            BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed
            | BookingState::Refunded => {}
        }
        actions.extend(look.due.then_some(Action::Sweep));
        actions.extend((state.hour < Hour::Third).then_some(Action::Pass));
        actions
    }

    fn next(&self, before: &State, action: &Action) -> State {
        let mut state = before.clone();
        let now_ms = state.hour.now_ms();
        let asked = state.asked + 1;
        match *action {
            Action::Pay { server } => {
                if let Some(attempt) = self.begin(&mut state, asked) {
                    state.asked = asked;
                    state.servers[server] = Some(Work { attempt, step: Step::Create });
                }
            }
            Action::PayLate => {
                (state.asked, state.faults) = (asked, state.faults - 1);
                state.late.push(Late::Begin { key: asked });
            }
            Action::Look { server } => state.servers[server] = self.look(&state),
            Action::Step { server, word } => {
                if let Some(work) = state.servers[server].take() {
                    let seen = self.carry_out(&mut state, &work, word);
                    self.go_on(&mut state, server, work, seen);
                }
            }
            Action::Break { server, word, fault } => {
                self.break_at(&mut state, server, word, fault);
            }
            Action::Arrive { late, word } => match state.late.remove(late) {
                Late::Begin { key } => {
                    self.begin(&mut state, key);
                }
                Late::Step(work) => {
                    self.carry_out(&mut state, &work, word);
                }
            },
            Action::Decide { attempt, word } => {
                state.ledger.answer(&Ledger::name(attempt), word, self.apart);
            }
            Action::Release => {
                let booking = self.shard.booking();
                self.ask(&mut state, 0, CommandKind::ReleaseHold { booking });
            }
            Action::Rival => {
                self.shard.rival(&mut state.shard, now_ms);
            }
            Action::Sweep => {
                let sweep = CommandKind::ExpireDue { max: 1 };
                self.shard.system(&mut state.shard, now_ms, sweep);
            }
            Action::Pass => {
                state.hour = if state.hour == Hour::First { Hour::Second } else { Hour::Third };
                // The shard's clock advances only with commands, and this one does nothing else.
                let tick = CommandKind::Checksum { nonce: 0 };
                self.shard.system(&mut state.shard, state.hour.now_ms(), tick);
            }
        }
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let look = self.shard.look(state.shard);
        let booking = &look.booking;
        let owns = matches!(booking.state, BookingState::Paying | BookingState::Capturing);
        let records = || state.ledger.records();
        let moved = |money| !matches!(money, Money::Unconfirmed | Money::Canceled);
        let charged = records().filter(|(_, record)| record.money == Money::Charged).count();
        if records().any(|(_, record)| moved(record.money) && !record.logged) {
            return Some(KNOWN);
        }
        if charged > 1 {
            return Some(ONCE);
        }
        let lives = |(attempt, record): (u32, IntentRecord)| {
            record.logged && record.money.lives() && !(owns && attempt == booking.attempt)
        };
        if records().any(lives) {
            return Some(KEPT);
        }
        let paid = state.ledger.money(&booking.intent) == Some(Money::Charged);
        if booking.state == BookingState::Confirmed && !paid {
            return Some(PAID);
        }
        if self.apart && charged > 0 && booking.state == BookingState::Paying {
            return Some(COMMITTED);
        }
        (!look.wrong.is_empty()).then_some(SOUND)
    }

    fn is_sure(&self, state: &State, action: &Action) -> bool {
        match *action {
            Action::Look { .. }
            | Action::Step { .. }
            | Action::Arrive { .. }
            | Action::Sweep
            | Action::Pass => true,
            // Banks are sure to answer, customers are not.
            Action::Decide { attempt, .. } => {
                state.ledger.money(&Ledger::name(attempt)) == Some(Money::Thinking)
            }
            Action::Pay { .. }
            | Action::PayLate
            | Action::Break { .. }
            | Action::Release
            | Action::Rival => false,
        }
    }

    fn end(&self, state: &State) -> Result<&'static str, &'static str> {
        let look = self.shard.look(state.shard);
        let charged = state.ledger.records().any(|(_, record)| record.money == Money::Charged);
        let given_back = state.ledger.records().any(|(_, record)| record.money == Money::GivenBack);
        match look.booking.state {
            BookingState::Paying | BookingState::Capturing => Err(SETTLED),
            BookingState::Confirmed => Ok("sold, and charged once"),
            BookingState::Held
            | BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue
            | BookingState::Refunded => match (charged, given_back) {
                (true, _) => Err(SEATED),
                (false, true) => Ok("charged too late, and given back"),
                (false, false) => Ok("not sold, and not charged"),
            },
        }
    }

    fn tell(&self, state: &State, action: &Action) -> String {
        let of = |server: usize| state.servers[server].as_ref();
        match *action {
            Action::Step { server, .. } | Action::Break { server, .. } => {
                format!("{action:?}: {:?}", of(server).map(|work| &work.step))
            }
            Action::Arrive { late, .. } => format!("{action:?}: {:?}", state.late.get(late)),
            _ => format!("{action:?}"),
        }
    }
}
