//! The move of a paid booking to another date, in every order of events.
//!
//! Owns: the messages of any number of servers, and what happens to the two bookings meanwhile. Both shards are the
//! inventory's own `State::apply`; only the order of the calls of `Client::finish_move` is written again here.
//!
//! A message that was sent once may arrive at any time, any number of times, or never. That covers servers that die or
//! pause, and answers that are lost. Only the work of a reconciler, which begins with the hold's stored plan, is sure to
//! happen. Left out: bookings of several places, restores, and the provider's side of refunds.

use std::collections::BTreeSet;

use rowlock_proto::{BookingState, EventId, UserId};
use rowlock_types::money::{ChargebackOrder, DirectSale};
use rowlock_types::moves::{Handover, Move, MovePlan, MoveState};
use rowlock_types::{
    BookingView, Cart, CommandKind, LifeCommand, MoneyCommand, SYSTEM, Tender, TermsCommand,
};

use super::explore::Model;
use super::shard::{At, BUYER, PRICE, Shard};

pub const ONCE: &str = "the buyer never has tickets for both dates";
pub const KEPT: &str = "once the old places are gone, the new ones are kept for the buyer";
pub const OWNER: &str = "the new booking has the old one's owner and charge";
pub const SHARES: &str = "refunds and chargebacks never exceed the charge";
pub const SOUND: &str = "every invariant of the inventory holds";
pub const SETTLED: &str = "in the end no move is pending, and the shares add up";
pub const PROMISES: &[&str] = &[ONCE, KEPT, OWNER, SHARES, SOUND, SETTLED];

const CLERK: UserId = UserId(3);
const INTENT: &str = "pi_1";
const ATTEMPTS: u32 = 2;
const START_MS: u64 = 1_000;
/// The hold has expired by then.
const LATE_MS: u64 = 2_000_000;
const OLD: usize = 0;
const NEW: usize = 1;

/// A mistake of the servers, which the model must find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// A refused `MoveOut` is taken for the decision.
    RefusalIsFinal,
    /// The answer to `AbandonMove` is not read.
    AbandonAssumed,
    /// The old places are given up before the hold has the plan.
    Unprepared,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Message {
    Begin,
    Out,
    Abandon,
    Sell,
    Resume,
    /// A reconciler takes the hold for an abandoned payment.
    Fail,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// A message of an attempt arrives, and its server sends the next one.
    Arrive(u32, Message),
    /// A server reads the hold.
    Look,
    Dispute,
    WinDispute,
    Refund(usize),
    Cancel(usize),
    /// A leader does its timed work.
    Tend(usize),
    Release,
    Pass,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct State {
    shards: [At; 2],
    sent: BTreeSet<(u32, Message)>,
    /// The new shard's time.
    now_ms: u64,
}

#[derive(Debug)]
pub struct DateChange {
    price: u64,
    bug: Option<Bug>,
    shards: [Shard; 2],
}

fn moves(booking: &BookingView) -> impl Iterator<Item = &Move> {
    booking.ledger.iter().flat_map(|ledger| &ledger.moves)
}

fn done(booking: &BookingView) -> Option<&Move> {
    moves(booking).find(|it| it.state == MoveState::Done)
}

/// Returns what the provider pays back or has lost for the booking.
fn taken_back(booking: &BookingView) -> u64 {
    let money = booking.money.as_deref().cloned().unwrap_or_default();
    let refunds =
        (0..).zip(&booking.refunds).filter(|(number, _)| !money.desk_refunds.contains(number));
    let disputes = money.chargebacks.iter().filter(|it| it.reversed_ms.is_none());
    refunds.map(|(_, it)| it.amount).chain(disputes.map(|it| it.amount)).sum()
}

impl DateChange {
    /// The old seat costs 25.00, and the new one `price`.
    pub fn new(price: u64, bug: Option<Bug>) -> Self {
        let (event, cart) =
            (EventId(u128::MAX), Box::new(Cart { seats: vec![0], ..Cart::default() }));
        let hold = TermsCommand::HoldAtDesk { event, seller: CLERK, cart, code: String::new() };
        let new = Shard::new(START_MS, (event, price), SYSTEM, CommandKind::Terms(hold));
        Self { price, bug, shards: [Shard::with_a_hold(START_MS), new] }
    }

    fn booking(&self, state: &State, side: usize) -> BookingView {
        self.shards[side].look(state.shards[side]).booking.clone()
    }

    /// Returns false if the command is refused.
    fn apply(&self, state: &mut State, side: usize, key: u8, kind: CommandKind) -> bool {
        let now_ms = if side == NEW { state.now_ms } else { START_MS };
        self.shards[side].apply(&mut state.shards[side], now_ms, SYSTEM, key, kind).is_ok()
    }

    fn plan(&self, attempt: u32) -> Box<MovePlan> {
        let mut plan =
            MovePlan::new(self.shards[OLD].booking(), self.shards[NEW].booking(), attempt, CLERK);
        (plan.value, plan.carried) = (PRICE, PRICE.min(self.price));
        let (amount, reference) = (self.price - plan.carried, "till".to_owned());
        plan.sale = (amount > 0).then_some(DirectSale {
            tender: Tender::Cash,
            amount,
            reference,
            reason: String::new(),
        });
        Box::new(plan)
    }

    /// Applies a message, and returns the one that follows from its answer.
    fn arrive(&self, state: &mut State, attempt: u32, message: Message) -> Option<Message> {
        let (plan, before) = (self.plan(attempt), self.booking(state, OLD));
        let (old, booking) = (plan.old, plan.new);
        let committed = done(&before).filter(|it| it.plan.attempt == attempt);
        let (side, command) = match message {
            Message::Begin => (NEW, MoneyCommand::BeginMove { booking, plan }),
            Message::Out => (OLD, MoneyCommand::MoveOut { booking: old, plan }),
            Message::Abandon => (OLD, MoneyCommand::AbandonMove { booking: old, plan }),
            Message::Resume => (NEW, MoneyCommand::SettleMove { booking, attempt, handover: None }),
            Message::Sell => {
                let mut handover = Box::<Handover>::default();
                (handover.funds, handover.intent) = (committed?.funds, before.intent.clone());
                (handover.charged_for, handover.owner) = (Some(old), Some(before.user));
                (NEW, MoneyCommand::SettleMove { booking, attempt, handover: Some(handover) })
            }
            Message::Fail => {
                self.apply(
                    state,
                    NEW,
                    0,
                    CommandKind::FailPayment { booking, attempt, reason: String::new() },
                );
                return None;
            }
        };
        let is_done = self.apply(state, side, 2, CommandKind::Money(command));
        match message {
            Message::Out if is_done => Some(Message::Sell),
            Message::Out if self.bug == Some(Bug::RefusalIsFinal) => Some(Message::Resume),
            Message::Out => Some(Message::Abandon),
            Message::Abandon if committed.is_some() && self.bug != Some(Bug::AbandonAssumed) => {
                Some(Message::Sell)
            }
            Message::Abandon => Some(Message::Resume),
            Message::Begin | Message::Sell | Message::Resume | Message::Fail => None,
        }
    }

    fn pending(&self, state: &State) -> Option<u32> {
        moves(&self.booking(state, NEW))
            .find(|it| it.state == MoveState::Pending)
            .map(|it| it.plan.attempt)
    }
}

impl Model for DateChange {
    type State = State;
    type Action = Action;

    fn start(&self) -> State {
        let mut sent: BTreeSet<_> =
            (1..=ATTEMPTS).flat_map(|it| [(it, Message::Begin), (it, Message::Fail)]).collect();
        sent.extend((self.bug == Some(Bug::Unprepared)).then_some((1, Message::Out)));
        let mut state =
            State { shards: self.shards.each_ref().map(|it| it.start), sent, now_ms: START_MS };
        let (booking, intent) = (self.shards[OLD].booking(), || INTENT.to_owned());
        for kind in [
            CommandKind::BeginPayment { booking, amount: PRICE },
            CommandKind::AttachIntent { booking, attempt: 1, intent: intent() },
            CommandKind::ConfirmPayment { booking, attempt: 1, intent: intent() },
        ] {
            assert!(self.apply(&mut state, OLD, 1, kind), "the shards are made ready");
        }
        state
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let messages =
            state.sent.iter().map(|&(attempt, message)| Action::Arrive(attempt, message));
        let sides = [OLD, NEW]
            .into_iter()
            .flat_map(|it| [Action::Refund(it), Action::Cancel(it), Action::Tend(it)]);
        messages
            .chain(sides)
            .chain([
                Action::Look,
                Action::Dispute,
                Action::WinDispute,
                Action::Release,
                Action::Pass,
            ])
            .collect()
    }

    fn next(&self, before: &State, action: &Action) -> State {
        let mut state = before.clone();
        let (id, reference) = (|side: usize| self.shards[side].booking(), "dp_1".to_owned());
        let (side, key, kind) = match *action {
            Action::Arrive(attempt, message) => {
                let next = self.arrive(&mut state, attempt, message);
                state.sent.extend(next.map(|next| (attempt, next)));
                return state;
            }
            Action::Look => {
                state.sent.extend(self.pending(before).map(|attempt| (attempt, Message::Out)));
                return state;
            }
            Action::Dispute => {
                let order = Box::new(ChargebackOrder {
                    reference,
                    amount: PRICE,
                    reason: String::new(),
                    void: true,
                });
                (
                    OLD,
                    0,
                    CommandKind::Money(MoneyCommand::MarkChargeback { booking: id(OLD), order }),
                )
            }
            Action::WinDispute => (
                OLD,
                0,
                CommandKind::Money(MoneyCommand::ReverseChargeback { booking: id(OLD), reference }),
            ),
            Action::Refund(side) => (
                side,
                3,
                CommandKind::Money(MoneyCommand::RefundBooking {
                    booking: id(side),
                    order: Box::default(),
                }),
            ),
            Action::Cancel(side) => {
                (side, 0, CommandKind::CancelEvent { event: self.booking(before, side).event })
            }
            Action::Tend(side) => (side, 0, CommandKind::Life(LifeCommand::Tend { max: 8 })),
            Action::Release => (NEW, 0, CommandKind::ReleaseHold { booking: id(NEW) }),
            Action::Pass => {
                state.now_ms = LATE_MS;
                (NEW, 0, CommandKind::ExpireDue { max: 8 })
            }
        };
        self.apply(&mut state, side, key, kind);
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let looks = [OLD, NEW].map(|side| self.shards[side].look(state.shards[side]));
        let (old, new) = (&looks[OLD].booking, &looks[NEW].booking);
        let is_sold = new.state.was_sold();
        let is_reserved = |it: &Move| {
            it.plan.attempt == new.attempt && (is_sold || new.state == BookingState::Paying)
        };
        let checks = [
            (ONCE, !is_sold || (done(old).is_some() && old.state == BookingState::Refunded)),
            (KEPT, done(old).is_none_or(is_reserved)),
            (OWNER, !is_sold || (new.user == BUYER && !new.desk && new.intent == INTENT)),
            (SHARES, taken_back(old) + taken_back(new) <= PRICE),
            (SOUND, looks.iter().all(|it| it.wrong.is_empty())),
        ];
        checks.into_iter().find(|(_, holds)| !holds).map(|(promise, _)| promise)
    }

    fn is_sure(&self, state: &State, action: &Action) -> bool {
        if let Action::Arrive(attempt, message) = *action {
            return message != Message::Fail && self.pending(state) == Some(attempt);
        }
        matches!(action, Action::Look | Action::Tend(_))
    }

    fn end(&self, state: &State) -> Result<&'static str, &'static str> {
        let (old, new) = (self.booking(state, OLD), self.booking(state, NEW));
        let given = done(&old).map_or(0, |it| it.funds.provider);
        if self.pending(state).is_some() || given != new.charged {
            return Err(SETTLED);
        }
        let back = taken_back(&old) + taken_back(&new);
        match (old.state, new.state) {
            (BookingState::Confirmed, _) => Ok("not moved"),
            (_, BookingState::Confirmed) if back + given == PRICE => Ok("moved"),
            (_, BookingState::Refunded) if back == PRICE => Ok("moved, and refunded to the card"),
            _ if back == PRICE && given == 0 => Ok("not moved, and refunded to the card"),
            _ => Err(SETTLED),
        }
    }
}
