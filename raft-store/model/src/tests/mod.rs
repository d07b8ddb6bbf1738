//! Sends random commands to both the inventory and the model, and compares everything observable.
//!
//! The inventory is also flushed and reloaded along the way, as in a restart.

mod accounts;
mod consumers;
mod coverage;
mod division;
mod doors;
mod email_queue;
mod eviction;
mod exchanges;
mod grace_periods;
mod hall;
mod histories;
mod idempotency;
mod injected_bugs;
mod moves;
mod normalise;
mod ops;
mod orders;
mod organisations;
mod payments;
mod plan_changes;
mod purchases;
mod retention;
mod terms;
mod user_lists;
mod waiting_rooms;
mod waitlists;
mod webhooks;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{RngSeed, TestRunner};
use rowlock_core::events::requests::REQUESTS_MAX;
use rowlock_core::{Config, RecordKey, State, codec, seat_state};
use rowlock_proto::BookingState as RealBookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, SeatMapHash, UserId, VenueId};
use rowlock_proto::seat_map::REMOVED_REASON;
use rowlock_types::{
    Answer, Batch, BookingView, Cart as RealCart, Change, Command, CommandKind, EventPatch,
    EventSpec, EventState as RealEventState, LifeCommand, RefundOrder, Reply, SYSTEM,
    Tender as RealTender, TermsCommand, Ticket as RealTicket, Together, Wanted,
};
use sha2::{Digest as _, Sha256};

use self::eviction::EvictingReplica;
use self::hall::{FOCUS_MM, LAWN, SEATS, map};
use self::histories::runner;
use self::normalise::{from_answer, from_view, is_side_effect, normalise, normalise_response};
use self::ops::{Actor, BookingAction, Op, history, next_action, seats_only_cart};
use super::blocking::HOUSE_REASON;
use crate::data::*;

const BOUND_MS: u64 = 250;

struct Harness {
    model: Model,
    state: State,
    /// Disk contents that a restart finds.
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    index: u64,
    revision: u64,
    /// A second replica that evicts its events and rows to disk.
    evicting: Option<EvictingReplica>,
    /// The commands so far, with their stamps.
    log: Vec<(u64, Command)>,
    /// Names of the commands so far, each with whether it was accepted.
    outcomes: BTreeSet<(&'static str, bool)>,
}

thread_local! {
    /// The test of divisions changes this ID, so that each history has events in other slots.
    static FIRST_EVENT: Cell<u128> = const { Cell::new(0x1234_0000) };
}

fn event_id(event_no: usize) -> EventId {
    EventId(FIRST_EVENT.get() + event_no as u128)
}

impl Harness {
    fn new(evicting: Option<EvictingReplica>) -> Self {
        let SeatingPlan { seats, seat_info, areas } = hall::plan();
        let unlimited =
            Event { focus_mm: FOCUS_MM, areas, ..Event::draft(vec![10, 20], seats, seat_info) };
        let strict = Event { limit: 5, opens_ms: 500, date_ms: 2_000_000, ..unlimited.clone() };
        let events = vec![unlimited, strict];
        let mut harness = Self {
            model: Model::new(BOUND_MS, events.clone()),
            state: State::new(Config { clock_bound_ms: BOUND_MS }),
            disk: BTreeMap::new(),
            index: 0,
            revision: 0,
            evicting,
            log: Vec::new(),
            outcomes: BTreeSet::new(),
        };
        // The model has the newest rules only. Scripts and recorded logs pin those of earlier versions.
        let version = rowlock_proto::version::ClusterVersion::NEWEST.number();
        let raise = CommandKind::RaiseVersion { version };
        assert_eq!(harness.apply(0, SYSTEM, 0, raise), Ok(Reply::Done));
        let bytes = map();
        let map = SeatMapHash(Sha256::digest(&bytes).into());
        let put = CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data: bytes };
        assert_eq!(harness.apply(0, SYSTEM, 0, put), Ok(Reply::Done));
        for (event_no, event) in events.iter().enumerate() {
            let spec = EventSpec {
                name: "event".to_owned(),
                description: String::new(),
                category: String::new(),
                venue: VenueId(1),
                venue_name: String::new(),
                city: String::new(),
                country: String::new(),
                position_e6: None,
                date_ms: event.date_ms,
                sale_start_ms: event.opens_ms,
                currency: *b"EUR",
                prices: event.prices.clone(),
                image_url: String::new(),
                hold_ttl_ms: event.ttl_ms,
                max_seats_per_user: event.limit,
                map,
                time_zone: String::new(),
                organisation: None,
            };
            let create =
                CommandKind::CreateEvent { event: event_id(event_no), spec: Box::new(spec) };
            assert_eq!(harness.apply(0, SYSTEM, 0, create), Ok(Reply::Done));
        }
        harness
    }

    /// Applies a command to the real inventory, after encoding and decoding it as a log entry.
    fn apply(&mut self, stamp_ms: u64, principal: UserId, key: u64, kind: CommandKind) -> Answer {
        self.index += 1;
        let command = Command { principal, by: None, key: RequestKey(key.into()), kind };
        let bytes = codec::encode_batch(stamp_ms, std::iter::once(&command));
        let Batch { stamp_ms, commands } = codec::decode_batch(&bytes).unwrap();
        assert_eq!(commands, [command]);
        let applied = self.state.apply(stamp_ms, self.index, &commands[0]);
        assert!(applied.first_index < self.index);
        let changes = self.state.take_changes();
        if let Some(evicting) = &mut self.evicting {
            evicting.apply_and_compare((stamp_ms, self.index, &commands[0]), (&applied, &changes));
            let dice = rowlock_proto::shard::mix64(stamp_ms.wrapping_add(self.index << 32));
            evicting.compare_query(&self.state, dice);
        }
        for change in &changes {
            self.revision += 1;
            assert_eq!((change.revision, change.index), (self.revision, self.index), "no gaps");
        }
        let mut row = Vec::new();
        codec::encode_row(changes.iter(), &mut row);
        assert_eq!(codec::decode_row(&row).unwrap(), changes);
        let (by, code) = ((principal, u128::from(key)), commands[0].kind.code());
        let named = |it: &Change| {
            let who = (it.principal, it.key.0);
            let at_deadline = it.command.name() == "cancel-event" && who == (SYSTEM, 0);
            let is_own = who == by || (who == (SYSTEM, 0) && is_side_effect(&it.kind));
            at_deadline || (it.command == code && is_own)
        };
        assert!(changes.iter().all(named), "each change names its command");
        assert_eq!(applied.revision, self.revision);
        assert_eq!(self.state.audit(), Vec::<String>::new());
        self.outcomes.insert((code.name(), applied.answer.is_ok()));
        self.log.extend(commands.into_iter().map(|command| (stamp_ms, command)));
        applied.answer
    }

    fn flush(&mut self) {
        for key in self.state.take_dirty() {
            let row = key.to_bytes();
            assert_eq!(RecordKey::from_bytes(&row), Some(key));
            match self.state.encode_record(key) {
                Some(bytes) => self.disk.insert(row, bytes),
                None => self.disk.remove(&row),
            };
        }
    }

    fn restart(&mut self) {
        self.flush();
        let mut state = State::new(Config { clock_bound_ms: BOUND_MS });
        for (row, bytes) in &self.disk {
            state.load_record(RecordKey::from_bytes(row).unwrap(), bytes).unwrap();
        }
        state.finish_load().unwrap();
        assert_eq!(state.digest(), self.state.digest(), "a restart changes nothing");
        assert_eq!(state.audit(), Vec::<String>::new());
        self.state = state;
        if let Some(evicting) = &mut self.evicting {
            evicting.crash_and_recover(&self.state);
        }
    }

    fn booking_id(&self, event_no: usize, number: u32) -> BookingId {
        let after = number.wrapping_sub(1);
        let found = self.state.bookings_of(event_id(event_no), after, 1);
        let found = found.and_then(|(page, _)| Some(page.first()?.booking));
        found.filter(|it| it.locator().seq() == number).unwrap_or(BookingId(99))
    }

    /// Turns an action into a request on one of the latest bookings, or sometimes on one that does not exist.
    fn resolve(&self, event_no: usize, pick: u8, by: Actor, action: BookingAction) -> Request {
        let bookings = &self.model.events[event_no].bookings;
        let back = usize::from(pick % 6);
        let number = u32::try_from((bookings.len() + 1).saturating_sub(back)).unwrap();
        let booking = (number as usize).checked_sub(1).and_then(|place| bookings.get(place));
        let attempt = booking.map_or(0, |booking| booking.attempt);
        let user = by.user(booking);
        let action = match action {
            BookingAction::Next { choice } => next_action(booking, choice),
            BookingAction::Release
            | BookingAction::BeginPayment { .. }
            | BookingAction::AttachIntent { .. }
            | BookingAction::ConfirmPayment { .. }
            | BookingAction::FailPayment { .. }
            | BookingAction::Extend { .. }
            | BookingAction::ReleasePlaces { .. }
            | BookingAction::Refund { .. }
            | BookingAction::SettleRefund { .. }
            | BookingAction::Transfer { .. }
            | BookingAction::Scan { .. }
            | BookingAction::Unscan { .. } => action,
        };
        let version_of = |place: u32| {
            booking
                .and_then(|booking| booking.tickets.get(&place))
                .map_or(0, |(_, version, _)| *version)
        };
        match action {
            BookingAction::Next { .. } | BookingAction::Release => {
                Request::Release { event_no, number, user }
            }
            BookingAction::BeginPayment { key, off_by } => {
                let total: u64 = booking.map_or(0, Booking::total);
                Request::BeginPayment {
                    event_no,
                    number,
                    user,
                    key,
                    amount: total + u64::from(off_by),
                }
            }
            BookingAction::AttachIntent { off_by, intent } => {
                Request::AttachIntent { event_no, number, user, attempt: attempt + off_by, intent }
            }
            BookingAction::ConfirmPayment { off_by, intent } => Request::ConfirmPayment {
                event_no,
                number,
                user,
                attempt: attempt + off_by,
                intent,
            },
            BookingAction::FailPayment { off_by } => {
                let reason = "declined".to_owned();
                Request::FailPayment { event_no, number, user, attempt: attempt + off_by, reason }
            }
            BookingAction::Extend { key } => Request::Extend { event_no, number, user, key },
            BookingAction::ReleasePlaces { key, places } => {
                Request::ReleasePlaces { event_no, number, user, key, places }
            }
            BookingAction::Refund { key, places, block } => {
                Request::Refund { event_no, number, user, key, places, block }
            }
            BookingAction::SettleRefund { refund, name } => {
                Request::SettleRefund { event_no, number, user, refund, name: format!("re_{name}") }
            }
            BookingAction::Transfer { place, version, to } => {
                let version = version + version_of(place);
                Request::Transfer { event_no, number, user, place, version, to }
            }
            BookingAction::Scan { key, place, version } => {
                let (version, door) = (version + version_of(place), "north".to_owned());
                Request::Scan { event_no, number, key, place, version, door }
            }
            BookingAction::Unscan { key, place } => {
                Request::Unscan { event_no, number, key, place }
            }
        }
    }

    /// Advances the clock first if `op` may name a waitlist offer or a revision. The passing of time alone creates
    /// both, and `op` must be able to name the new ones.
    fn tick(&mut self, stamp_ms: u64, op: &Op) {
        let names_revisions = match op {
            Op::Booking { .. } | Op::Door(_) | Op::Payment(_) => false,
            Op::Consumer(_) => true,
            _ => return,
        };
        let bookings =
            |model: &Model| model.events.iter().map(|event| event.bookings.len()).sum::<usize>();
        let before = bookings(&self.model);
        self.model.tick(stamp_ms);
        if names_revisions || bookings(&self.model) != before {
            let tick = CommandKind::Checksum { nonce: 0 };
            assert_eq!(self.apply(stamp_ms, SYSTEM, 0, tick), Ok(Reply::Done));
            self.close_channels(stamp_ms);
        }
    }

    /// Closes channels that are due but still open. Like the sweeper, it sends a command about the event.
    fn close_channels(&mut self, stamp_ms: u64) {
        for event_no in 0..self.model.events.len() {
            let id = event_id(event_no);
            let channels = self.state.terms_of(id, 0, 0).unwrap().channels;
            let open = channels.iter().filter(|it| !it.channel.released).count();
            let expected = &self.model.events[event_no].terms.channels;
            if open > expected.iter().filter(|channel| !channel.released).count() {
                let due = self.state.next_collect();
                assert!(due.is_some_and(|(at_ms, _)| at_ms <= self.state.clock_ms()));
                // Any command about the event works; an empty update has no other effect.
                let patch = Box::new(EventPatch::default());
                let update = CommandKind::UpdateEvent { event: id, patch };
                self.apply(stamp_ms, SYSTEM, 0, update).ok();
            }
        }
    }

    fn run_op(&mut self, stamp_ms: u64, op: Op) {
        self.tick(stamp_ms, &op);
        let request = match op {
            Op::Request(request) => request,
            Op::Booking { event_no, pick, by, action } => self.resolve(event_no, pick, by, action),
            Op::Door(op) => Request::Door(doors::resolve(&self.model, op)),
            Op::Payment(op) => Request::Payment(payments::resolve(&self.model, op)),
            Op::Seller(dice) => match moves::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::Purchase(dice) => match purchases::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::RefundReport(dice) => match payments::refund_reports::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::LostRefund(dice) => match payments::lost_refunds::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::Order(dice) => match orders::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::Season(dice) => match orders::seasons::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::WaiveFees(dice) => match payments::price_rules::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::DeskRefund(dice) => match payments::desk_refunds::resolve(&self.model, dice) {
                Some(request) => request,
                None => return,
            },
            Op::Waitlist { event_no, op } => Request::Waitlist {
                event_no,
                request: waitlists::resolve(&self.model, event_no, op),
            },
            Op::Terms { event_no, op } => {
                Request::Terms { event_no, request: terms::resolve(&self.model, event_no, op) }
            }
            Op::Sweep { max } => {
                self.model.tick(stamp_ms);
                let swept = self.apply(stamp_ms, SYSTEM, 0, CommandKind::ExpireDue { max });
                let Ok(Reply::Expired { retired, more }) = swept else {
                    panic!("a sweep is never refused: {swept:?}")
                };
                assert!(retired <= max && (!more || retired == max));
                return;
            }
            Op::Consumer(op) => self.resolve_consumer(op),
            Op::Email(request) => Request::Email(request),
            Op::WaitingRoom { event_no, op } => self.resolve_waiting_room(event_no, stamp_ms, op),
            Op::Plan(edit) => self.upload_plan(stamp_ms, edit),
            Op::Restart => return self.restart(),
        };
        let (principal, key, kind) = self.command(&request);
        let response = self.model.apply(stamp_ms, &request);
        let answer = self.apply(stamp_ms, principal, key, kind);
        assert_eq!(from_answer(answer), normalise_response(response), "{request:?}");
    }

    fn command(&self, request: &Request) -> (UserId, u64, CommandKind) {
        let user = |user: u64| UserId(user.into());
        match request.clone() {
            Request::WaitingRoom { event_no, request } => waiting_rooms::command(event_no, request),
            Request::Payment(request) => payments::command(self, request),
            Request::Seller { booking, user: by, action } => {
                let (key, kind) = moves::command(self, booking, action);
                (user(by), key, kind)
            }
            Request::Consumer(request) => {
                (SYSTEM, consumers::key(&request), consumers::command(request))
            }
            Request::Email(request) => (SYSTEM, 0, email_queue::command(request)),
            Request::UserList(request) => user_lists::command(request),
            Request::Account(request) => accounts::command(request),
            Request::Organisation(request) => organisations::command(request),
            Request::Waitlist { event_no, request } => waitlists::command(event_no, request),
            Request::Terms { event_no, request } => terms::command(self, event_no, request),
            Request::Step { id, attempt, is_replay, key, request } => {
                let (by, _, kind) = self.command(&request);
                (by, key, idempotency::step(id, attempt, is_replay, kind))
            }
            Request::Finish { id } => (SYSTEM, 0, idempotency::finish(id)),
            Request::Idempotent { key, request } => {
                let (by, _, kind) = self.command(&request);
                (by, key, kind)
            }
            Request::Door(request) => {
                let (key, kind) = doors::command(self, request);
                (SYSTEM, key, kind)
            }
            Request::Publish { event_no } => {
                (SYSTEM, 0, CommandKind::PublishEvent { event: event_id(event_no) })
            }
            Request::Cancel { event_no } => {
                (SYSTEM, 0, CommandKind::CancelEvent { event: event_id(event_no) })
            }
            Request::Lifecycle { event_no, action } => {
                (SYSTEM, 0, CommandKind::Life(lifecycle_command(event_no, action)))
            }
            Request::ProcessLifecycle { max } => {
                (SYSTEM, 0, CommandKind::Life(LifeCommand::Tend { max }))
            }
            Request::CollectGarbage { event_no, max } => {
                let event = event_id(event_no);
                (SYSTEM, 0, CommandKind::Life(LifeCommand::Collect { event, max }))
            }
            Request::Reprice { event_no, prices } => {
                let patch = Box::new(EventPatch { prices, ..EventPatch::default() });
                (SYSTEM, 0, CommandKind::UpdateEvent { event: event_id(event_no), patch })
            }
            Request::UpdateEvent { event_no, to } => {
                let patch = Box::new(EventPatch {
                    sale_start_ms: to.opens_ms,
                    date_ms: to.date_ms,
                    hold_ttl_ms: to.ttl_ms,
                    max_seats_per_user: to.limit,
                    ..EventPatch::default()
                });
                (SYSTEM, 0, CommandKind::UpdateEvent { event: event_id(event_no), patch })
            }
            Request::Hold { event_no, user: by, key, cart } => {
                // At the desk, the cluster sends the command on behalf of the seller.
                let principal = if cart.desk { SYSTEM } else { user(by) };
                (principal, key, hold_command(event_id(event_no), user(by), cart))
            }
            Request::HoldForSeason { event_no, sender, hold } => {
                (user(sender), hold.key, orders::seasons::hold_command(self, event_no, *hold))
            }
            Request::Import { event_no, user: by, orders } => {
                (user(by), 0, payments::imports::command(event_no, orders))
            }
            Request::ChangePlan { event_no, from, to, removed } => {
                (SYSTEM, 0, plan_changes::command(event_no, &from, &to, removed))
            }
            Request::BlockPlaces { event_no, area, count, reason } => {
                let event = event_id(event_no);
                (SYSTEM, 0, CommandKind::BlockPlaces { event, area, count, reason })
            }
            Request::Block { event_no, seats } => {
                // The model knows no reasons of seats, so that of removed seats must make no difference.
                let is_odd = seats.first().is_some_and(|seat| seat % 2 == 1);
                let reason = if is_odd { REMOVED_REASON } else { HOUSE_REASON }.to_owned();
                let event = event_id(event_no);
                (SYSTEM, 0, CommandKind::BlockSeats { event, seats, reason })
            }
            Request::Unblock { event_no, seats } => {
                (SYSTEM, 0, CommandKind::UnblockSeats { event: event_id(event_no), seats })
            }
            Request::Extend { event_no, number, user: by, key } => (
                user(by),
                key,
                CommandKind::ExtendHold { booking: self.booking_id(event_no, number) },
            ),
            Request::ReleasePlaces { event_no, number, user: by, key, places } => {
                let booking = self.booking_id(event_no, number);
                (user(by), key, CommandKind::ReleasePlaces { booking, places })
            }
            Request::Refund { event_no, number, user: by, key, places, block } => {
                let booking = self.booking_id(event_no, number);
                let (seats, reason) = (Vec::new(), HOUSE_REASON.to_owned());
                let refund = Box::new(RefundOrder { places, seats, reason, block });
                (user(by), key, CommandKind::RefundPlaces { booking, refund })
            }
            Request::SettleRefund { event_no, number, user: by, refund, name } => {
                let booking = self.booking_id(event_no, number);
                (user(by), 0, CommandKind::SettleRefund { booking, refund, reference: name })
            }
            Request::Transfer { event_no, number, user: by, place, version, to } => {
                let (booking, to) = (self.booking_id(event_no, number), user(to));
                (user(by), 0, CommandKind::TransferTicket { booking, place, version, to })
            }
            Request::Scan { event_no, number, key, place, version, door } => {
                let booking = self.booking_id(event_no, number);
                (SYSTEM, key, CommandKind::RedeemTicket { booking, place, version, door })
            }
            Request::Unscan { event_no, number, key, place } => {
                let booking = self.booking_id(event_no, number);
                (SYSTEM, key, CommandKind::UnredeemTicket { booking, place })
            }
            Request::Release { event_no, number, user: by } => (
                user(by),
                0,
                CommandKind::ReleaseHold { booking: self.booking_id(event_no, number) },
            ),
            Request::BeginPayment { event_no, number, user: by, key, amount } => {
                let booking = self.booking_id(event_no, number);
                (user(by), key, CommandKind::BeginPayment { booking, amount })
            }
            Request::AttachIntent { event_no, number, user: by, attempt, intent } => {
                let booking = self.booking_id(event_no, number);
                (user(by), 0, CommandKind::AttachIntent { booking, attempt, intent })
            }
            Request::ConfirmPayment { event_no, number, user: by, attempt, intent } => {
                let booking = self.booking_id(event_no, number);
                (user(by), 0, CommandKind::ConfirmPayment { booking, attempt, intent })
            }
            Request::FailPayment { event_no, number, user: by, attempt, reason } => {
                let booking = self.booking_id(event_no, number);
                (user(by), 0, CommandKind::FailPayment { booking, attempt, reason })
            }
        }
    }

    /// Compares everything that queries can observe.
    fn compare(&self) {
        for (event_no, event) in self.model.events.iter().enumerate() {
            let id = event_id(event_no);
            let (page, more) = self.state.bookings_of(id, 0, 1_000).unwrap();
            assert!(!more);
            let actual: Vec<BookingSnapshot> = page.into_iter().map(from_view).collect();
            let bookings = (1..).zip(&event.bookings).filter(|(_, booking)| !booking.collected);
            let bookings: Vec<BookingSnapshot> =
                bookings.map(|(number, booking)| (event_no, number, normalise(booking))).collect();
            assert_eq!(actual, bookings);
            let states = self.state.seats(id).unwrap();
            let owned = |seat| match event.owner(seat).map(|place| event.bookings[place].state) {
                None if event.blocked.contains(&seat) => seat_state::BLOCKED,
                None if event.is_allocated_to_other(seat, "") => seat_state::KEPT,
                None => seat_state::AVAILABLE,
                Some(BookingState::Confirmed) => seat_state::SOLD,
                Some(_) => seat_state::HELD,
            };
            assert_eq!(states, (0..).take(event.seats.len()).map(owned).collect::<Vec<u8>>());
            let view = self.state.event(id).unwrap();
            let count = |state| states.iter().filter(|&&other| other == state).count();
            let free = count(seat_state::AVAILABLE) + count(seat_state::KEPT);
            assert_eq!(view.counts.available as usize, free);
            assert_eq!(view.counts.held as usize, count(seat_state::HELD));
            assert_eq!(view.counts.sold as usize, count(seat_state::SOLD));
            assert_eq!(view.counts.blocked as usize, count(seat_state::BLOCKED));
            doors::compare(&self.state, event_no, event);
            payments::compare(&self.state, event_no, event);
            waitlists::compare(&self.state, event_no, event, self.model.clock_ms);
            let taken: Vec<u32> =
                view.areas.iter().map(|area| area.capacity - area.available()).collect();
            assert_eq!(taken, [event.taken(0)]);
            assert_eq!(self.state.blocked(id).unwrap().removed, event.removed);
            let blocked = self.state.blocked(id).unwrap().places.iter();
            let blocked =
                blocked.map(|((area, reason), &count)| ((*area, reason.to_string()), count));
            assert_eq!(blocked.collect::<BTreeMap<_, _>>(), event.blocked_places);
            let event_state = match view.state {
                RealEventState::Draft => EventState::Draft,
                RealEventState::Published => EventState::OnSale,
                RealEventState::Cancelled => EventState::Cancelled,
                RealEventState::Paused => EventState::Paused,
                RealEventState::Ended => EventState::Ended,
            };
            assert_eq!((event_state, &view.spec.prices), (event.visible_state(), &event.prices));
            assert_eq!(price_changes(&self.state, id), event.price_changes);
            let pending =
                view.cancellation.map(|it| (it.deadline_ms - it.requested_ms, it.deadline_ms));
            assert_eq!(pending, event.grace);
            let withheld = event.withheld();
            let all = u32::try_from(free).unwrap() + event.areas[0].1 - event.taken(0);
            let all_gone = all == withheld.as_ref().map_or(0, |(total, _)| *total);
            assert_eq!(view.life.sold_out, all_gone && event_state == EventState::OnSale);
            let of_area = |areas: &[u32]| areas.first().copied().unwrap_or(0);
            assert_eq!(
                view.kept.as_ref().map(|withheld| (withheld.total, of_area(&withheld.areas))),
                withheld.map(|(total, areas)| (total, of_area(&areas)))
            );
            assert_eq!(
                (view.life.refunding, view.life.sale_ends_ms),
                (event.refunding(), event.ends_ms)
            );
            assert_eq!(
                (view.desk_ends_ms, view.can_reopen),
                (event.desk_ends_ms, event.is_desk_only())
            );
            let owed = self.state.refunds_of(id, 0, 1_000, true).unwrap().0;
            let owed: Vec<u64> = owed.into_iter().map(|line| line.amount).collect();
            assert_eq!(owed, refunds_owed(event));
            let listed = self.state.events_after(None, 10).0;
            let archived_ms = event.retention.archived_ms;
            assert_eq!(view.life.archived_ms, archived_ms);
            assert_eq!(listed.contains(&view), archived_ms == 0, "archived events are not listed");
        }
        assert_eq!(self.state.clock_ms(), self.model.clock_ms);
        self.compare_waiting_rooms();
        self.compare_consumers();
        self.compare_emails();
        moves::compare_shares(&self.model, &self.state);
        purchases::compare(self);
        user_lists::compare(&self.model, &self.state);
        accounts::compare(&self.model, &self.state);
        organisations::compare(&self.model, &self.state);
    }
}

/// Returns the changes of an event's own prices that its history of settings has.
fn price_changes(state: &State, event: EventId) -> Vec<(u32, u64, u64)> {
    use rowlock_types::terms::settings_history::SettingValue::Amount;

    let edits = state.settings_history(event).unwrap().edits;
    let prices = edits.into_iter().flat_map(|edit| edit.changes).filter(|it| it.setting == "price");
    prices
        .map(|change| match (change.category, change.old, change.new) {
            (Some(category), Some(Amount(old)), Some(Amount(new))) => (category, old, new),
            other => panic!("not a change of a price: {other:?}"),
        })
        .collect()
}

fn lifecycle_command(event_no: usize, action: LifecycleAction) -> LifeCommand {
    let event = event_id(event_no);
    match action {
        LifecycleAction::Pause { reason } => LifeCommand::Pause { event, reason },
        LifecycleAction::Resume => LifeCommand::Resume { event },
        LifecycleAction::End => LifeCommand::End { event },
        LifecycleAction::SetEnd { ends_ms } => LifeCommand::SetEnd { event, ends_ms },
        LifecycleAction::SetDeskEnd { ends_ms } => LifeCommand::SetDeskEnd { event, ends_ms },
        LifecycleAction::CancelAfter { grace_ms } => {
            LifeCommand::ScheduleCancellation { event, grace_ms }
        }
        LifecycleAction::Uncancel => LifeCommand::RevokeCancellation { event },
    }
}

/// Returns the refunds that are still owed to buyers.
fn refunds_owed(event: &Event) -> Vec<u64> {
    let owed = |booking: &Booking| {
        let refunds = booking.refunds.iter().filter(|(_, _, name)| name.is_empty());
        let refunds = refunds.map(|(_, amount, _)| *amount);
        refunds.chain(booking.owes_full_refund().then(|| booking.total())).collect::<Vec<u64>>()
    };
    event.bookings.iter().flat_map(owed).collect()
}

fn hold_command(event: EventId, user: UserId, cart: Cart) -> CommandKind {
    if cart.seats_only {
        return CommandKind::HoldSeats { event, seats: cart.seats };
    }
    let (desk, code, cart) = (cart.desk, cart.access_code.clone(), Box::new(real_cart(cart)));
    if desk {
        return CommandKind::Terms(TermsCommand::HoldAtDesk { event, seller: user, cart, code });
    }
    if code.is_empty() {
        return CommandKind::HoldCart { event, cart };
    }
    CommandKind::Terms(TermsCommand::Hold { event, cart, code })
}

fn real_cart(Cart { seats, party, areas, ticket_types, .. }: Cart) -> RealCart {
    let best = party.map(|party| Wanted {
        quantity: party.size,
        categories: party.categories.iter().map(|&it| u8::try_from(it).unwrap()).collect(),
        sections: party.sections,
        price_max: party.price_max,
        together: match party.adjacency {
            Adjacency::Preferred => Together::Preferred,
            Adjacency::SameRow => Together::SameRow,
            Adjacency::Adjacent => Together::Adjacent,
        },
        accessible: party.accessible,
    });
    RealCart { seats, best, areas, types: ticket_types }
}

/// Runs a history. Returns the number of commands, and the evicting replica.
fn run(
    history: Vec<(i64, Op)>,
    evicting: Option<EvictingReplica>,
) -> (u64, Option<EvictingReplica>) {
    let harness = play(history, evicting);
    (harness.index, harness.evicting)
}

/// Sends a history to the inventory and the model, and compares them after each step.
fn play(history: Vec<(i64, Op)>, evicting: Option<EvictingReplica>) -> Harness {
    let mut harness = Harness::new(evicting);
    let mut now_ms = 0_u64;
    harness.run_op(now_ms, Op::Request(Request::Publish { event_no: 0 }));
    for (advance_ms, op) in history {
        now_ms = now_ms.saturating_add_signed(advance_ms);
        harness.run_op(now_ms, op);
        harness.close_channels(now_ms);
        harness.compare();
        if harness.index.is_multiple_of(7) {
            harness.flush();
        }
    }
    harness.restart();
    harness.compare();
    harness
}

// These tests spend much of their time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
