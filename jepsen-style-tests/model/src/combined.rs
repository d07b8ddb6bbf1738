//! One order for several dates (P11), in every order of events.
//!
//! Owns: the messages of any number of servers, the bank, and what happens to the bookings meanwhile. Each date is a
//! shard with the inventory's own `State::apply`; only the calls of `Client::join_parts` and `settle_parts` are written
//! again here.
//!
//! A message that was sent once may arrive at any time, any number of times, or never. An attempt may be failed at any
//! time, and the bank may still charge it afterwards. Left out: sales at the desk, restores, and the provider's side of
//! refunds.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::{BookingId, BookingState, EventId};
use rowlock_types::money::combined::{CombinedOrder, OrderPayment, OrderShare};
use rowlock_types::money::{BookingRefund, DirectSale};
use rowlock_types::{BookingView, CommandKind, LifeCommand, MoneyCommand, SYSTEM, Tender};

use super::explore::Model;
use super::shard::{At, BUYER, PRICE, Shard};

pub const ALL: &str = "once the lead is sold for a charge, every part is sold or kept for it";
pub const NONE: &str = "a part is sold only for the charge that has paid its lead";
pub const SHARES: &str = "no date refunds more than its share";
pub const SOUND: &str = "every invariant of the inventory holds";
pub const SETTLED: &str = "in the end each charge is refunded whole, or its shares add up";
pub const PROMISES: &[&str] = &[ALL, NONE, SHARES, SOUND, SETTLED];

const START_MS: u64 = 1_000;
/// The holds have expired by then.
const LATE_MS: u64 = 2_000_000;
const LEAD: usize = 0;

/// The loss of one of the protocol's five invariants, which the model must find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// The intent is attached before all parts have joined.
    EarlyIntent,
    /// The late charge of a failed attempt sells the lead, as it would sell a single booking.
    FailureNotFinal,
    /// A part is sold because its lead is.
    StateFollowed,
    /// A settlement acts on whichever attempt the part has joined.
    AttemptUnmatched,
    /// A joined part can be failed like any abandoned payment.
    PartUnfenced,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Message {
    Join(usize),
    /// Prepares the order, and attaches the intent.
    Attach,
    Charge,
    Confirm,
    Settle {
        date: usize,
        is_sold: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    Begin,
    /// A message of an attempt arrives, and its server sends the next one.
    Arrive(u32, Message),
    /// A reconciler takes a booking for an abandoned payment.
    Fail(usize),
    /// A reconciler reads a part and its lead.
    Look(usize),
    SellLeadAlone,
    /// The organiser refunds a part of the price.
    Refund(usize),
    Cancel(usize),
    /// A leader does its timed work.
    Tend(usize),
    Expire(usize),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct State {
    shards: Vec<At>,
    sent: BTreeSet<(u32, Message)>,
    /// The attempts that were charged, and whether each was refunded whole.
    charges: BTreeMap<u32, bool>,
}

#[derive(Debug)]
pub struct Combined {
    attempts: u32,
    bug: Option<Bug>,
    shards: Vec<Shard>,
}

fn intent(attempt: u32) -> String {
    format!("pi_{attempt}")
}

fn order_of(booking: &BookingView) -> Option<&CombinedOrder> {
    booking.ledger.as_ref()?.combined.as_ref()
}

fn refunded(booking: &BookingView) -> u64 {
    booking.refunds.iter().map(|it| it.amount).sum()
}

impl Combined {
    pub fn new(dates: u128, attempts: u32, bug: Option<Bug>) -> Self {
        let shard = |date| {
            let event = EventId(u128::MAX / date);
            Shard::new(
                START_MS,
                (event, PRICE),
                BUYER,
                CommandKind::HoldSeats { event, seats: vec![0] },
            )
        };
        Self { attempts, bug, shards: (1..=dates).map(shard).collect() }
    }

    fn id(&self, date: usize) -> BookingId {
        self.shards[date].booking()
    }

    fn booking(&self, state: &State, date: usize) -> BookingView {
        self.shards[date].look(state.shards[date]).booking.clone()
    }

    fn bookings(&self, state: &State) -> Vec<BookingView> {
        (0..self.shards.len()).map(|date| self.booking(state, date)).collect()
    }

    /// Returns false if the command is refused. A shard's clock never goes back, so the stamp does not matter.
    fn apply(&self, state: &mut State, date: usize, key: u8, kind: CommandKind) -> bool {
        self.shards[date].apply(&mut state.shards[date], START_MS, SYSTEM, key, kind).is_ok()
    }

    fn money(&self, state: &mut State, date: usize, command: MoneyCommand) -> bool {
        self.apply(state, date, 0, CommandKind::Money(command))
    }

    fn joined_attempt(&self, state: &State, date: usize) -> Option<u32> {
        order_of(&self.booking(state, date)).filter(|it| it.payment.is_none()).map(|it| it.attempt)
    }

    /// Applies a message, and returns the one that follows from its answer.
    fn arrive(&self, state: &mut State, attempt: u32, message: Message) -> Option<Message> {
        let (lead, intent) = (self.id(LEAD), intent(attempt));
        match message {
            Message::Join(date) => {
                let join = MoneyCommand::JoinOrder {
                    booking: self.id(date),
                    lead,
                    attempt,
                    amount: PRICE,
                };
                let next = if date + 1 < self.shards.len() {
                    Message::Join(date + 1)
                } else {
                    Message::Attach
                };
                (self.money(state, date, join) || self.bug == Some(Bug::EarlyIntent))
                    .then_some(next)
            }
            Message::Attach => {
                self.money(state, LEAD, MoneyCommand::PrepareOrder { booking: lead, attempt });
                let attach = CommandKind::AttachIntent { booking: lead, attempt, intent };
                self.apply(state, LEAD, 0, attach).then_some(Message::Charge)
            }
            Message::Charge => {
                state.charges.entry(attempt).or_insert(false);
                Some(Message::Confirm)
            }
            Message::Confirm => {
                let (mut confirmed, now) = (attempt, self.booking(state, LEAD));
                if self.bug == Some(Bug::FailureNotFinal) && now.state == BookingState::Held {
                    confirmed = now.attempt + 1;
                    self.apply(
                        state,
                        LEAD,
                        u8::MAX,
                        CommandKind::BeginPayment { booking: lead, amount: PRICE },
                    );
                    self.apply(
                        state,
                        LEAD,
                        0,
                        CommandKind::AttachIntent {
                            booking: lead,
                            attempt: confirmed,
                            intent: intent.clone(),
                        },
                    );
                }
                if !self.apply(
                    state,
                    LEAD,
                    0,
                    CommandKind::ConfirmPayment { booking: lead, attempt: confirmed, intent },
                ) {
                    state.charges.insert(attempt, true);
                }
                None
            }
            Message::Settle { date, is_sold } => {
                let mut payment = Box::<OrderPayment>::default();
                payment.intent = intent;
                let unmatched = self
                    .joined_attempt(state, date)
                    .filter(|_| self.bug == Some(Bug::AttemptUnmatched));
                let (attempt, payment) = (unmatched.unwrap_or(attempt), is_sold.then_some(payment));
                self.money(
                    state,
                    date,
                    MoneyCommand::SettlePart { booking: self.id(date), lead, attempt, payment },
                );
                None
            }
        }
    }

    /// Returns the settlement of a joined part, once its lead has decided.
    fn look(&self, state: &State, date: usize) -> Option<(u32, Message)> {
        let (attempt, lead) = (self.joined_attempt(state, date)?, self.booking(state, LEAD));
        let is_sold = match order_of(&lead).filter(|it| it.attempt == attempt) {
            Some(order) => order.payment.as_ref().map(|_| true)?,
            None => self.bug == Some(Bug::StateFollowed) && lead.state.was_sold(),
        };
        Some((attempt, Message::Settle { date, is_sold }))
    }
}

impl Model for Combined {
    type State = State;
    type Action = Action;

    fn start(&self) -> State {
        let shards = self.shards.iter().map(|it| it.start).collect();
        State { shards, sent: BTreeSet::new(), charges: BTreeMap::new() }
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let messages =
            state.sent.iter().map(|&(attempt, message)| Action::Arrive(attempt, message));
        let of_dates =
            (0..self.shards.len()).flat_map(|date| [Action::Fail(date), Action::Look(date)]);
        // All parts are alike, so the last stands for the others.
        let troubles = [LEAD, self.shards.len() - 1].into_iter().flat_map(|date| {
            [Action::Refund, Action::Cancel, Action::Tend, Action::Expire]
                .map(|action| action(date))
        });
        messages
            .chain(of_dates)
            .chain(troubles)
            .chain([Action::Begin, Action::SellLeadAlone])
            .collect()
    }

    fn next(&self, before: &State, action: &Action) -> State {
        let mut after = before.clone();
        let (state, lead) = (&mut after, self.id(LEAD));
        match *action {
            Action::Begin => {
                let attempt = self.booking(before, LEAD).attempt + 1;
                let shares =
                    self.shards.iter().map(|it| OrderShare::new(it.booking(), PRICE)).collect();
                let begin = CommandKind::Money(MoneyCommand::BeginOrder { booking: lead, shares });
                if attempt <= self.attempts {
                    self.apply(state, LEAD, u8::try_from(attempt).unwrap_or(0), begin);
                }
                let begun = self.joined_attempt(state, LEAD);
                state.sent.extend(begun.map(|attempt| (attempt, Message::Join(1))));
            }
            Action::Arrive(attempt, message) => {
                let next = self.arrive(state, attempt, message);
                state.sent.extend(next.map(|next| (attempt, next)));
            }
            Action::Fail(date @ 1..) if self.bug == Some(Bug::PartUnfenced) => {
                let attempt = self.joined_attempt(before, date).unwrap_or(0);
                self.arrive(state, attempt, Message::Settle { date, is_sold: false });
            }
            Action::Fail(date) => {
                let (booking, attempt) = (self.id(date), self.booking(before, date).attempt);
                self.apply(
                    state,
                    date,
                    0,
                    CommandKind::FailPayment { booking, attempt, reason: String::new() },
                );
            }
            Action::Look(date) => state.sent.extend(self.look(before, date)),
            Action::SellLeadAlone => {
                let sale = DirectSale {
                    tender: Tender::Cash,
                    amount: PRICE,
                    reference: "till".to_owned(),
                    reason: String::new(),
                };
                self.money(
                    state,
                    LEAD,
                    MoneyCommand::ConfirmDirect { booking: lead, sale: Box::new(sale) },
                );
            }
            Action::Refund(date) => {
                let order =
                    Box::new(BookingRefund { amount: PRICE / 5, ..BookingRefund::default() });
                self.apply(
                    state,
                    date,
                    9,
                    CommandKind::Money(MoneyCommand::RefundBooking {
                        booking: self.id(date),
                        order,
                    }),
                );
            }
            Action::Cancel(date) => {
                self.apply(
                    state,
                    date,
                    0,
                    CommandKind::CancelEvent { event: self.booking(before, date).event },
                );
            }
            Action::Tend(date) => {
                _ = self.apply(state, date, 0, CommandKind::Life(LifeCommand::Tend { max: 8 }))
            }
            // Later on, the time would only multiply the states.
            Action::Expire(date)
                if matches!(
                    self.booking(before, date).state,
                    BookingState::Held | BookingState::Paying
                ) =>
            {
                self.shards[date].system(
                    &mut state.shards[date],
                    LATE_MS,
                    CommandKind::ExpireDue { max: 8 },
                );
            }
            Action::Expire(_) => {}
        }
        after
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let all = self.bookings(state);
        let (lead, parts) = (&all[LEAD], &all[1..]);
        let charge = Some(&lead.intent).filter(|it| lead.state.was_sold() && !it.is_empty());
        let is_kept = |part| order_of(part).map(|it| intent(it.attempt)).as_ref() == charge;
        let checks = [
            (ALL, charge.is_none() || parts.iter().all(is_kept)),
            (NONE, parts.iter().all(|it| !it.state.was_paid() || Some(&it.intent) == charge)),
            (
                SHARES,
                all.iter().all(|it| refunded(it) <= PRICE && it.state != BookingState::RefundDue),
            ),
            (
                SOUND,
                self.shards
                    .iter()
                    .zip(&state.shards)
                    .all(|(shard, &at)| shard.look(at).wrong.is_empty()),
            ),
        ];
        checks.into_iter().find(|(_, holds)| !holds).map(|(promise, _)| promise)
    }

    fn is_sure(&self, _: &State, action: &Action) -> bool {
        matches!(
            action,
            Action::Arrive(_, Message::Confirm | Message::Settle { .. })
                | Action::Fail(LEAD)
                | Action::Look(_)
                | Action::Tend(_)
        )
    }

    fn end(&self, state: &State) -> Result<&'static str, &'static str> {
        let all = self.bookings(state);
        let kept = state.charges.values().filter(|is_refunded| !**is_refunded).count();
        let has_cancelled = all.iter().any(|it| it.state == BookingState::Refunded);
        let is_open = |it: &BookingView| match it.state {
            BookingState::Refunded => refunded(it) != PRICE,
            state => state == BookingState::Paying,
        };
        if all.iter().any(|it| is_open(it) || it.charged != PRICE * kept as u64) {
            return Err(SETTLED);
        }
        Ok(match kept {
            0 if state.charges.is_empty() => "not charged",
            0 => "charged late, and refunded whole",
            _ if has_cancelled => "sold, and a cancelled date refunded",
            _ => "sold",
        })
    }
}
