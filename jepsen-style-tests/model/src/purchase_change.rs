//! Two competing changes of a season ticket, of which one date is being moved, in every order of events.
//!
//! Owns: the reads and commands of any number of servers. The three shards are the inventory's own `State::apply`; only
//! the order of the API servers' calls is written again here.
//!
//! Somebody asks for new codes with the link of the second date, and a manager corrects the address. Each booking is
//! read in a step of its own. A command that a server could have sent may arrive at any time, any number of times, or
//! never. That covers servers that die or pause, and answers that are lost. Only the work of a reconciler, which begins
//! with a pending change or move, is sure to happen.
//!
//! Left out: bookings of other buyers, moves that fail, a second move, and restores.

use std::collections::BTreeSet;
use std::sync::Arc;

use rowlock_proto::{BookingId, BookingState, EventId, RequestKey, UserId};
use rowlock_types::money::combined::{OrderPayment, OrderShare};
use rowlock_types::money::seasons::{SeasonDate, SeasonHold};
use rowlock_types::moves::{Handover, MovePlan};
use rowlock_types::purchases::{ChangeAction, Departure, NewCard, PendingChange, PurchaseCommand};
use rowlock_types::terms::Channel;
use rowlock_types::{BookingView, Buyer, Cart, CommandKind, MoneyCommand, SYSTEM, TermsCommand};

use super::explore::Model;
use super::shard::{At, BUYER, Look, PRICE, Shard};

pub const LINK: &str = "a caller whose link has ended begins no change";
pub const REACHED: &str = "a change that was answered with success has reached every booking";
pub const CARD: &str = "a replaced card never admits again";
pub const SOUND: &str = "every invariant of the inventory holds";
pub const AGREED: &str =
    "in the end nothing is pending, and all bookings have the last buyer and card";
pub const PROMISES: &[&str] = &[LINK, REACHED, CARD, SOUND, AGREED];

const CLERK: UserId = UserId(3);
const CHANNEL: &str = "Sundays";
const INTENT: &str = "pi_1";
const WRONG_ADDRESS: &str = "wrong@example.org";
const RIGHT_ADDRESS: &str = "right@example.org";
const NOW_MS: u64 = 1_000;

/// A mistake of the servers, which the model must find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// A change is finished once the bookings that it lists have followed.
    NoSecondReading,
    /// A change begins whatever the root's epoch has become.
    EpochNotCompared,
    /// The caller's link is checked against a booking that is behind the root.
    StaleReadingAccepted,
    /// A move carries the card that was read before `MoveOut`.
    CardReadEarly,
    /// A move does not carry a card that was issued after `MoveOut`.
    LaterCardLeftBehind,
    /// A move takes its buyer from a later reading than its card.
    BuyerReadLate,
}

/// A booking of the purchase. Each has a shard of its own.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Date {
    Root,
    /// The date that both requests name, and that is moved.
    Part,
    Moved,
}

const DATES: [Date; 3] = [Date::Root, Date::Part, Date::Moved];

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Request {
    /// It comes with the link that the sale has issued.
    NewCodes,
    Correction,
}

const REQUESTS: [Request; 2] = [Request::NewCodes, Request::Correction];

impl Request {
    const fn key(self) -> RequestKey {
        RequestKey(self as u128 + 1)
    }
}

/// What a server has read of the named booking.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Reading {
    epoch: u32,
    has_link: bool,
    is_moved: bool,
}

/// How far the server of a request has got with its decision.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Stage {
    /// `previous` is the root's epoch in the last reading, if there was one.
    ReadsNamed {
        previous: Option<u32>,
    },
    ReadsRoot {
        previous: Option<u32>,
        named: Reading,
    },
    /// It has met a pending change, which must be finished first.
    Waits {
        epoch: u32,
    },
    /// `BeginChange` is on its way, or arrives again.
    Begins {
        seen: u32,
        lists_moved: bool,
    },
    Refused,
}

/// A change that the root has accepted.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Change {
    request: Request,
    epoch: u32,
    lists_moved: bool,
    /// The booking that the last reading has yet to show as changed. After the last, the caller may get an answer.
    unread: Option<Date>,
}

/// A step of a server that finishes the move. It gives the hold the address that `MoveOut` has answered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum MoveStep {
    Out,
    ReadCard { is_corrected: bool },
    Carry { is_corrected: bool, version: u32 },
    Settle { is_corrected: bool },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// The server of a request takes its next step.
    Decide(Request),
    Follow(Request, Date),
    /// A server reads the next booking, to see whether it has followed.
    Read(Request),
    Finish(Request),
    Move(MoveStep),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct State {
    shards: [At; 3],
    stages: [Stage; 2],
    /// By request.
    changes: [Option<Change>; 2],
    move_steps: BTreeSet<MoveStep>,
}

impl State {
    fn changes(&self) -> impl Iterator<Item = &Change> + Clone {
        self.changes.iter().flatten()
    }
}

#[derive(Debug)]
pub struct PurchaseChange {
    bug: Option<Bug>,
    shards: [Shard; 3],
}

fn buyer(is_corrected: bool) -> Buyer {
    let email = if is_corrected { RIGHT_ADDRESS } else { WRONG_ADDRESS };
    Buyer { email: email.to_owned(), ..Buyer::default() }
}

fn card(version: u32) -> NewCard {
    NewCard::new(0, version, u128::from(version).to_be_bytes())
}

fn epoch_of(booking: &BookingView) -> u32 {
    booking.purchase.as_ref().map_or(0, |record| record.epoch)
}

fn departure_from(booking: &BookingView) -> Option<&Departure> {
    booking.purchase.as_ref()?.departures.first()
}

fn has_right_address(booking: &BookingView) -> bool {
    booking.buyer.as_ref().is_some_and(|buyer| buyer.email == RIGHT_ADDRESS)
}

/// Returns the versions of the card that have not ended in a booking.
fn valid_cards(booking: &BookingView) -> Vec<u32> {
    let recorded = booking.purchase.as_ref().map_or(&[][..], |record| &record.cards);
    let is_season = booking.ledger.as_ref().is_some_and(|ledger| ledger.season.is_some());
    if recorded.is_empty() && is_season {
        return vec![0];
    }
    recorded.iter().filter(|card| !card.ended).map(|card| card.version).collect()
}

fn season_date(event: EventId, lead: Option<BookingId>) -> Shard {
    let mut date = SeasonDate::default();
    CHANNEL.clone_into(&mut date.season);
    (date.lead, date.seats, date.cards) = (lead, vec![0], vec![card(0).hash]);
    let mut hold = Box::new(SeasonHold::new(BUYER, CHANNEL.to_owned(), vec![PRICE], date));
    hold.buyer = Some(buyer(false));

    let channel = Channel { name: CHANNEL.to_owned(), ..Channel::default() }.into();
    let preparations = vec![CommandKind::Terms(TermsCommand::PutChannel { event, channel })];
    let hold = CommandKind::HoldForSeason { event, hold };
    Shard::after(preparations, NOW_MS, (event, PRICE), SYSTEM, hold)
}

fn desk_hold(event: EventId) -> Shard {
    let cart = Box::new(Cart { seats: vec![0], ..Cart::default() });
    let hold = TermsCommand::HoldAtDesk { event, seller: CLERK, cart, code: String::new() };
    Shard::new(NOW_MS, (event, PRICE), SYSTEM, CommandKind::Terms(hold))
}

impl PurchaseChange {
    pub fn new(bug: Option<Bug>) -> Self {
        let root = season_date(EventId(1), None);
        let part = season_date(EventId(2), Some(root.booking()));
        Self { bug, shards: [root, part, desk_hold(EventId(3))] }
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn id(&self, date: Date) -> BookingId {
        self.shards[date as usize].booking()
    }

    fn look(&self, state: &State, date: Date) -> Arc<Look> {
        self.shards[date as usize].look(state.shards[date as usize])
    }

    /// Returns false if the command is refused. None of these commands needs a key to recognise a repeat.
    fn apply(&self, state: &mut State, date: Date, kind: CommandKind) -> bool {
        let at = &mut state.shards[date as usize];
        self.shards[date as usize].apply(at, NOW_MS, SYSTEM, 0, kind).is_ok()
    }

    fn plan(&self) -> Box<MovePlan> {
        let mut plan = MovePlan::new(self.id(Date::Part), self.id(Date::Moved), 1, CLERK);
        (plan.value, plan.carried) = (PRICE, PRICE);
        Box::new(plan)
    }

    /// Returns the commands that pay for the season ticket, and begin the move.
    fn opening(&self) -> [(Date, CommandKind); 8] {
        let [lead, part, hold] = DATES.map(|date| self.id(date));
        let (attempt, intent) = (1, || INTENT.to_owned());
        let shares = vec![OrderShare::new(lead, PRICE), OrderShare::new(part, PRICE)];
        let mut payment = Box::<OrderPayment>::default();
        payment.intent = intent();

        let money = CommandKind::Money;
        [
            (
                Date::Root,
                CommandKind::LinkSeason { booking: lead, parts: vec![part], cards: Vec::new() },
            ),
            (Date::Root, money(MoneyCommand::BeginOrder { booking: lead, shares })),
            (
                Date::Part,
                money(MoneyCommand::JoinOrder { booking: part, lead, attempt, amount: PRICE }),
            ),
            (Date::Root, money(MoneyCommand::PrepareOrder { booking: lead, attempt })),
            (Date::Root, CommandKind::AttachIntent { booking: lead, attempt, intent: intent() }),
            (Date::Root, CommandKind::ConfirmPayment { booking: lead, attempt, intent: intent() }),
            (
                Date::Part,
                money(MoneyCommand::SettlePart {
                    booking: part,
                    lead,
                    attempt,
                    payment: Some(payment),
                }),
            ),
            (Date::Moved, money(MoneyCommand::BeginMove { booking: hold, plan: self.plan() })),
        ]
    }
}

/// The server that decides a request.
impl PurchaseChange {
    fn decide(&self, state: &mut State, request: Request) -> Stage {
        let stage = state.stages[request as usize];
        match stage {
            Stage::ReadsNamed { previous } => {
                let part = &self.look(state, Date::Part).booking;
                let has_link = part.access.as_ref().is_none_or(|access| access.link_version == 0);
                let is_moved = departure_from(part).is_some();
                Stage::ReadsRoot {
                    previous,
                    named: Reading { epoch: epoch_of(part), has_link, is_moved },
                }
            }
            Stage::ReadsRoot { previous, named } => self.read_root(state, request, previous, named),
            Stage::Waits { epoch } => {
                let root = &self.look(state, Date::Root).booking;
                let is_pending =
                    root.pending_change.as_ref().is_some_and(|change| change.epoch == epoch);
                if is_pending { stage } else { Stage::ReadsNamed { previous: None } }
            }
            Stage::Begins { seen, lists_moved } => {
                let has_begun = self.begin(state, request, seen, lists_moved);
                if has_begun { stage } else { Stage::ReadsNamed { previous: None } }
            }
            Stage::Refused => stage,
        }
    }

    fn read_root(
        &self,
        state: &State,
        request: Request,
        previous: Option<u32>,
        named: Reading,
    ) -> Stage {
        let root = &self.look(state, Date::Root).booking;
        if let Some(pending) = &root.pending_change {
            return Stage::Waits { epoch: pending.epoch };
        }

        let seen = epoch_of(root);
        if named.epoch < seen && previous != Some(seen) && !self.has(Bug::StaleReadingAccepted) {
            return Stage::ReadsNamed { previous: Some(seen) };
        }
        if request == Request::NewCodes && !named.has_link {
            return Stage::Refused;
        }
        Stage::Begins { seen, lists_moved: named.is_moved }
    }

    fn begin(&self, state: &mut State, request: Request, mut seen: u32, lists_moved: bool) -> bool {
        if self.has(Bug::EpochNotCompared) {
            seen = epoch_of(&self.look(state, Date::Root).booking);
        }

        let (root, epoch) = (self.id(Date::Root), seen + 1);
        let change =
            Box::new(PendingChange::new(root, epoch, request.key(), self.id(Date::Part), CLERK));
        let begin = PurchaseCommand::BeginChange { booking: root, seen, change };
        let has_begun = self.apply(state, Date::Root, CommandKind::Purchase(begin));

        if has_begun {
            let change = Change { request, epoch, lists_moved, unread: Some(Date::Root) };
            state.changes[request as usize].get_or_insert(change);
        }
        has_begun
    }
}

/// The servers that finish a change.
impl PurchaseChange {
    /// Returns `None` if no server would send the booking a command yet.
    fn action_for(&self, state: &State, change: Change, date: Date) -> Option<ChangeAction> {
        let action = match change.request {
            Request::NewCodes => ChangeAction::NewCodes,
            Request::Correction => ChangeAction::SetBuyer,
        };
        if date != Date::Moved || change.lists_moved {
            return Some(action);
        }

        let (part, moved) = (self.look(state, Date::Part), self.look(state, Date::Moved));
        let departure = departure_from(&part.booking).filter(|_| moved.booking.state.was_sold())?;
        let has_other_buyer =
            change.request == Request::Correction && has_right_address(&moved.booking);
        Some(if departure.epoch >= change.epoch || has_other_buyer {
            ChangeAction::Skip
        } else {
            action
        })
    }

    fn follow(&self, state: &mut State, change: Change, date: Date) {
        let Some(action) = self.action_for(state, change, date) else { return };
        let follow = PurchaseCommand::FollowChange {
            booking: self.id(date),
            epoch: change.epoch,
            action,
            buyer: action.sets_buyer().then(|| Box::new(buyer(true))),
            cards: vec![card(change.epoch)],
        };
        self.apply(state, date, CommandKind::Purchase(follow));
    }

    /// Returns the booking that is unread after this step. A reading that finds one behind is repeated later.
    fn read(&self, state: &State, change: Change) -> Option<Date> {
        let date = change.unread?;
        let booking = &self.look(state, date).booking;
        if epoch_of(booking) < change.epoch {
            return Some(date);
        }

        match date {
            Date::Root => Some(Date::Part),
            Date::Part if self.has(Bug::NoSecondReading) => {
                change.lists_moved.then_some(Date::Moved)
            }
            Date::Part => departure_from(booking).map(|_| Date::Moved),
            Date::Moved => None,
        }
    }
}

/// The servers that finish the move.
impl PurchaseChange {
    /// Takes a step, and returns the one that follows from its answer.
    fn move_on(&self, state: &mut State, step: MoveStep) -> Option<MoveStep> {
        let (old, hold) = (self.id(Date::Part), self.id(Date::Moved));
        match step {
            MoveStep::Out => {
                let out = MoneyCommand::MoveOut { booking: old, plan: self.plan() };
                self.apply(state, Date::Part, CommandKind::Money(out));
                let is_corrected = has_right_address(&self.look(state, Date::Part).booking);
                Some(MoveStep::ReadCard { is_corrected })
            }
            MoveStep::ReadCard { is_corrected } => Some(match self.card_to_carry(state) {
                Some(version) => MoveStep::Carry { is_corrected, version },
                None => MoveStep::Settle { is_corrected },
            }),
            MoveStep::Carry { is_corrected, version } => {
                let carry =
                    PurchaseCommand::CarryCards { booking: hold, cards: vec![card(version)] };
                self.apply(state, Date::Moved, CommandKind::Purchase(carry));
                Some(MoveStep::Settle { is_corrected })
            }
            MoveStep::Settle { is_corrected } => {
                let mut handover = Box::<Handover>::default();
                (handover.funds.provider, handover.intent) = (PRICE, INTENT.to_owned());
                (handover.charged_for, handover.owner) = (Some(self.id(Date::Root)), Some(BUYER));
                handover.buyer = if self.has(Bug::BuyerReadLate) {
                    self.look(state, Date::Part).booking.buyer.as_deref().cloned()
                } else {
                    Some(buyer(is_corrected))
                };
                let settle = MoneyCommand::SettleMove {
                    booking: hold,
                    attempt: 1,
                    handover: Some(handover),
                };
                self.apply(state, Date::Moved, CommandKind::Money(settle));
                None
            }
        }
    }

    fn card_to_carry(&self, state: &State) -> Option<u32> {
        if self.has(Bug::CardReadEarly) {
            return Some(0);
        }

        let part = &self.look(state, Date::Part).booking;
        let departed_at = departure_from(part)?.epoch;
        let is_left_behind = |version| version > departed_at && self.has(Bug::LaterCardLeftBehind);
        valid_cards(part).pop().filter(|&version| !is_left_behind(version))
    }

    fn take_move_step(&self, state: &mut State, step: MoveStep) {
        let next = self.move_on(state, step);
        state.move_steps.extend(next);

        // Once the hold is sold, the most harmful late commands stand for all, which keeps the states few.
        if self.look(state, Date::Moved).booking.state.was_sold() {
            let is_corrected = false;
            state.move_steps =
                [MoveStep::Carry { is_corrected, version: 0 }, MoveStep::Settle { is_corrected }]
                    .into();
        }
    }
}

impl Model for PurchaseChange {
    type State = State;
    type Action = Action;

    fn start(&self) -> State {
        let mut state = State {
            shards: self.shards.each_ref().map(|shard| shard.start),
            stages: [Stage::ReadsNamed { previous: None }; 2],
            changes: [None; 2],
            move_steps: [MoveStep::Out].into(),
        };
        for (key, (date, kind)) in (2..).zip(self.opening()) {
            let at = &mut state.shards[date as usize];
            let answer = self.shards[date as usize].apply(at, NOW_MS, SYSTEM, key, kind);
            assert!(answer.is_ok(), "the shards are made ready: {answer:?}");
        }
        state
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::from(REQUESTS.map(Action::Decide));
        for &Change { request, unread, .. } in state.changes() {
            actions.extend(DATES.map(|date| Action::Follow(request, date)));
            actions.push(if unread.is_some() {
                Action::Read(request)
            } else {
                Action::Finish(request)
            });
        }
        actions.extend(state.move_steps.iter().copied().map(Action::Move));
        actions
    }

    fn next(&self, before: &State, action: &Action) -> State {
        let mut state = before.clone();
        let change_of = |request: Request| {
            before.changes[request as usize].expect("only a decided change has actions")
        };

        match *action {
            Action::Decide(request) => {
                let stage = self.decide(&mut state, request);
                state.stages[request as usize] = stage;
            }
            Action::Follow(request, date) => self.follow(&mut state, change_of(request), date),
            Action::Read(request) => {
                let unread = self.read(before, change_of(request));
                state.changes[request as usize] = Some(Change { unread, ..change_of(request) });
            }
            Action::Finish(request) => {
                let (booking, epoch) = (self.id(Date::Root), change_of(request).epoch);
                let finish = PurchaseCommand::FinishChange { booking, epoch };
                self.apply(&mut state, Date::Root, CommandKind::Purchase(finish));
            }
            Action::Move(step) => self.take_move_step(&mut state, step),
        }
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let looks = DATES.map(|date| self.look(state, date));
        let bookings = looks.iter().map(|look| &look.booking);
        let answered = state.changes().filter(|change| change.unread.is_none());
        let answered_epoch = answered.clone().map(|change| change.epoch).max().unwrap_or(0);

        // The correction ends the link.
        let keys =
            looks[Date::Root as usize].booking.purchase.as_ref().map(|record| &record.change_keys);
        let is_link_misused =
            keys.is_some_and(|keys| keys.get(1) == Some(&Request::NewCodes.key()));

        let is_corrected = answered.clone().any(|change| change.request == Request::Correction);
        let mut sold = bookings.clone().filter(|booking| booking.state.was_sold());
        let inherited =
            departure_from(&looks[Date::Part as usize].booking).map_or(0, |left| left.epoch);
        let has_reached = sold.all(|booking| {
            let inherited = if booking.booking == self.id(Date::Moved) { inherited } else { 0 };
            epoch_of(booking).max(inherited) >= answered_epoch
                && (!is_corrected || has_right_address(booking))
        });

        let mut admitting = bookings.filter(|booking| booking.state == BookingState::Confirmed);
        let admits_replaced_card = admitting.any(|booking| {
            let replaced_below = answered_epoch.max(epoch_of(booking));
            valid_cards(booking).iter().any(|&version| version < replaced_below)
        });

        let checks = [
            (LINK, !is_link_misused),
            (REACHED, has_reached),
            (CARD, !admits_replaced_card),
            (SOUND, looks.iter().all(|look| look.wrong.is_empty())),
        ];
        checks.into_iter().find(|(_, holds)| !holds).map(|(promise, _)| promise)
    }

    fn is_sure(&self, state: &State, action: &Action) -> bool {
        let request = match *action {
            Action::Decide(_) => return false,
            Action::Move(_) => return true,
            Action::Follow(request, _) | Action::Read(request) | Action::Finish(request) => request,
        };
        let root = &self.look(state, Date::Root).booking;
        root.pending_change.as_ref().is_some_and(|change| change.key == request.key())
    }

    fn end(&self, state: &State) -> Result<&'static str, &'static str> {
        let looks = DATES.map(|date| self.look(state, date));
        let [root, part, moved] = looks.each_ref().map(|look| &look.booking);
        let [has_new_codes, is_corrected] = state.changes.map(|change| change.is_some());
        let last_card = state.changes().map(|change| change.epoch).max().unwrap_or(0);

        let is_finished = root.pending_change.is_none() && moved.state == BookingState::Confirmed;
        let has_buyer = [root, part, moved]
            .into_iter()
            .all(|booking| has_right_address(booking) == is_corrected);
        let has_card = [root, moved].into_iter().all(|booking| valid_cards(booking) == [last_card]);
        if !(is_finished && has_buyer && has_card) {
            return Err(AGREED);
        }

        Ok(match (has_new_codes, is_corrected) {
            (false, false) => "unchanged",
            (true, false) => "new codes",
            (false, true) => "corrected",
            (true, true) => "new codes, and then corrected",
        })
    }
}
