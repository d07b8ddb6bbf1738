//! Random commands, to the inventory and to the model: nothing that can be observed may differ.
//! The inventory is also written out and read back as it goes, as a restart would.

mod accounts;
mod consumers;
mod doors;
mod eviction;
mod exchanges;
mod hall;
mod histories;
mod idempotency;
mod normalise;
mod ops;
mod organisations;
mod payments;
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
use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, SeatMapHash, UserId, VenueId};
use rowlock_types::{
    Answer, Batch, BookingView, Cart, Change, Command, CommandKind, EventPatch, EventSpec,
    EventState, LifeCommand, RefundOrder, Reply, SYSTEM, Tender, TermsCommand, Ticket, Together,
    Wanted,
};
use sha2::{Digest as _, Sha256};

use self::eviction::Sleeper;
use self::hall::{FOCUS_MM, HALL, LAWN, SEATS, map};
use self::histories::runner;
use self::normalise::{heard, is_own_doing, plain, seen, told};
use self::ops::{By, Verb, Wish, next, plain_basket, steps};
use super::booking::HOUSE;
use super::*;
use crate::events::requests::REQUESTS_MAX;
use crate::{Config, RecordKey, State, codec, fault_injection, seat_state};

const BOUND_MS: u64 = 250;

struct Pair {
    model: Model,
    state: State,
    /// Disk contents that a restart finds.
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    index: u64,
    revision: u64,
    /// The same state again, with its events on disk.
    sleeper: Option<Sleeper>,
}

fn event_id(event: usize) -> EventId {
    EventId(0x1234_0000 + event as u128)
}

impl Pair {
    fn new(sleeper: Option<Sleeper>) -> Self {
        let seats: Vec<usize> = HALL.iter().map(|&(_, _, _, category, ..)| category).collect();
        let spots = HALL.map(|(section, row, stretch, _, kind, wheelchair, x_mm, y_mm)| Spot {
            section,
            row,
            stretch,
            kind,
            wheelchair,
            x_mm,
            y_mm,
        });
        let free = Show {
            focus_mm: FOCUS_MM,
            areas: vec![(1, LAWN)],
            ..Show::draft(vec![10, 20], seats, spots.to_vec())
        };
        let strict = Show { limit: 5, opens_ms: 500, date_ms: 2_000_000, ..free.clone() };
        let shows = vec![free, strict];
        let mut pair = Self {
            model: Model::new(BOUND_MS, shows.clone()),
            state: State::new(Config { clock_bound_ms: BOUND_MS }),
            disk: BTreeMap::new(),
            index: 0,
            revision: 0,
            sleeper,
        };
        let bytes = map();
        let map = SeatMapHash(Sha256::digest(&bytes).into());
        let put = CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data: bytes };
        assert_eq!(pair.apply(0, SYSTEM, 0, put), Ok(Reply::Done));
        for (event, show) in shows.iter().enumerate() {
            let spec = EventSpec {
                name: "event".to_owned(),
                description: String::new(),
                category: String::new(),
                venue: VenueId(1),
                venue_name: String::new(),
                city: String::new(),
                country: String::new(),
                position_e6: None,
                date_ms: show.date_ms,
                sale_start_ms: show.opens_ms,
                currency: *b"EUR",
                prices: show.prices.clone(),
                image_url: String::new(),
                hold_ttl_ms: show.ttl_ms,
                max_seats_per_user: show.limit,
                map,
                time_zone: String::new(),
                organisation: None,
            };
            let create = CommandKind::CreateEvent { event: event_id(event), spec: Box::new(spec) };
            assert_eq!(pair.apply(0, SYSTEM, 0, create), Ok(Reply::Done));
        }
        pair
    }

    /// Encodes and decodes each command, as in a log entry.
    fn apply(&mut self, stamp_ms: u64, principal: UserId, key: u64, kind: CommandKind) -> Answer {
        self.index += 1;
        let command = Command { principal, by: None, key: RequestKey(key.into()), kind };
        let bytes = codec::encode_batch(stamp_ms, std::iter::once(&command));
        let Batch { stamp_ms, commands } = codec::decode_batch(&bytes).unwrap();
        assert_eq!(commands, [command]);
        let applied = self.state.apply(stamp_ms, self.index, &commands[0]);
        assert!(applied.first_index < self.index);
        let changes = self.state.take_changes();
        if let Some(sleeper) = &mut self.sleeper {
            sleeper.follow((stamp_ms, self.index, &commands[0]), (&applied, &changes));
        }
        for change in &changes {
            self.revision += 1;
            assert_eq!((change.revision, change.index), (self.revision, self.index), "dense");
        }
        let mut row = Vec::new();
        codec::encode_row(changes.iter(), &mut row);
        assert_eq!(codec::decode_row(&row).unwrap(), changes);
        let (by, code) = ((principal, u128::from(key)), commands[0].kind.code());
        let named = |it: &Change| {
            let who = (it.principal, it.key.0);
            it.command == code && (who == by || (who == (SYSTEM, 0) && is_own_doing(&it.kind)))
        };
        assert!(changes.iter().all(named), "who asked, and for what");
        assert_eq!(applied.revision, self.revision);
        assert_eq!(self.state.audit(), Vec::<String>::new());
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
        if let Some(sleeper) = &mut self.sleeper {
            sleeper.lose_power(&self.state);
        }
    }

    fn id(&self, event: usize, number: u32) -> BookingId {
        let after = number.wrapping_sub(1);
        let found = self.state.bookings_of(event_id(event), after, 1);
        let found = found.and_then(|(page, _)| Some(page.first()?.booking));
        found.filter(|it| it.locator().seq() == number).unwrap_or(BookingId(99))
    }

    /// Picks one of the latest bookings, sometimes one that does not exist.
    fn resolve(&self, event: usize, pick: u8, by: By, verb: Verb) -> Ask {
        let sales = &self.model.shows[event].sales;
        let back = usize::from(pick % 6);
        let number = u32::try_from((sales.len() + 1).saturating_sub(back)).unwrap();
        let sale = (number as usize).checked_sub(1).and_then(|place| sales.get(place));
        let attempt = sale.map_or(0, |sale| sale.attempt);
        let user = by.user(sale);
        let verb = match verb {
            Verb::Next { dice } => next(sale, dice),
            Verb::Release
            | Verb::Begin { .. }
            | Verb::Attach { .. }
            | Verb::Confirm { .. }
            | Verb::Fail { .. }
            | Verb::Extend { .. }
            | Verb::Drop { .. }
            | Verb::Refund { .. }
            | Verb::Settle { .. }
            | Verb::Pass { .. }
            | Verb::Scan { .. }
            | Verb::Unscan { .. } => verb,
        };
        let version_of = |place: u32| {
            sale.and_then(|sale| sale.passes.get(&place)).map_or(0, |(_, version, _)| *version)
        };
        match verb {
            Verb::Next { .. } | Verb::Release => Ask::Release { event, number, user },
            Verb::Begin { key, off_by } => {
                let total: u64 = sale.map_or(0, Sale::total);
                Ask::Begin { event, number, user, key, amount: total + u64::from(off_by) }
            }
            Verb::Attach { off_by, intent } => {
                Ask::Attach { event, number, user, attempt: attempt + off_by, intent }
            }
            Verb::Confirm { off_by, intent } => {
                Ask::Confirm { event, number, user, attempt: attempt + off_by, intent }
            }
            Verb::Fail { off_by } => {
                let reason = "declined".to_owned();
                Ask::Fail { event, number, user, attempt: attempt + off_by, reason }
            }
            Verb::Extend { key } => Ask::Extend { event, number, user, key },
            Verb::Drop { key, places } => Ask::Drop { event, number, user, key, places },
            Verb::Refund { key, places, block } => {
                Ask::Refund { event, number, user, key, places, block }
            }
            Verb::Settle { refund, name } => {
                Ask::Settle { event, number, user, refund, name: format!("re_{name}") }
            }
            Verb::Pass { place, version, to } => {
                let version = version + version_of(place);
                Ask::Pass { event, number, user, place, version, to }
            }
            Verb::Scan { key, place, version } => {
                let (version, door) = (version + version_of(place), "north".to_owned());
                Ask::Scan { event, number, key, place, version, door }
            }
            Verb::Unscan { key, place } => Ask::Unscan { event, number, key, place },
        }
    }

    /// Advances the clock first if `wish` may name offers or revisions: time alone can make these, and callers only
    /// name those that exist.
    fn tick(&mut self, stamp_ms: u64, wish: &Wish) {
        let names_revisions = match wish {
            Wish::Of { .. } | Wish::Door(_) | Wish::Money(_) => false,
            Wish::Reader(_) => true,
            _ => return,
        };
        let sales = |model: &Model| model.shows.iter().map(|show| show.sales.len()).sum::<usize>();
        let before = sales(&self.model);
        self.model.tick(stamp_ms);
        if names_revisions || sales(&self.model) != before {
            let tick = CommandKind::Checksum { nonce: 0 };
            assert_eq!(self.apply(stamp_ms, SYSTEM, 0, tick), Ok(Reply::Done));
            self.close_channels(stamp_ms);
        }
    }

    /// Closes channels that are due and that no command came across: as a sweeper does, by a command about the event.
    fn close_channels(&mut self, stamp_ms: u64) {
        for event in 0..self.model.shows.len() {
            let id = event_id(event);
            let channels = self.state.terms_of(id, 0, 0).unwrap().channels;
            let open = channels.iter().filter(|it| !it.channel.released).count();
            let ways = &self.model.shows[event].rules.ways;
            if open > ways.iter().filter(|way| !way.over).count() {
                let due = self.state.next_collect();
                assert!(due.is_some_and(|(at_ms, _)| at_ms <= self.state.clock_ms()));
                // Any command will do: this one does nothing else.
                let patch = Box::new(EventPatch::default());
                let ask = CommandKind::UpdateEvent { event: id, patch };
                self.apply(stamp_ms, SYSTEM, 0, ask).ok();
            }
        }
    }

    fn wish(&mut self, stamp_ms: u64, wish: Wish) {
        self.tick(stamp_ms, &wish);
        let ask = match wish {
            Wish::Ask(ask) => ask,
            Wish::Of { event, pick, by, verb } => self.resolve(event, pick, by, verb),
            Wish::Door(wish) => Ask::Door(doors::resolve(&self.model, wish)),
            Wish::Money(wish) => Ask::Money(payments::resolve(&self.model, wish)),
            Wish::Wait { event, wish } => {
                Ask::Wait { event, ask: waitlists::resolve(&self.model, event, wish) }
            }
            Wish::Terms { event, wish } => {
                Ask::Terms { event, ask: terms::resolve(&self.model, event, wish) }
            }
            Wish::Sweep { max } => {
                self.model.tick(stamp_ms);
                let swept = self.apply(stamp_ms, SYSTEM, 0, CommandKind::ExpireDue { max });
                let Ok(Reply::Expired { retired, more }) = swept else {
                    panic!("a sweep is never refused: {swept:?}")
                };
                assert!(retired <= max && (!more || retired == max));
                return;
            }
            Wish::Reader(wish) => self.reader_ask(wish),
            Wish::Line { event, wish } => self.line_ask(event, stamp_ms, wish),
            Wish::Restart => return self.restart(),
        };
        let (principal, key, kind) = self.command(&ask);
        let said = self.model.ask(stamp_ms, &ask);
        let answer = self.apply(stamp_ms, principal, key, kind);
        assert_eq!(heard(answer), told(said), "{ask:?}");
    }

    fn command(&self, ask: &Ask) -> (UserId, u64, CommandKind) {
        let user = |user: u64| UserId(user.into());
        match ask.clone() {
            Ask::Line { event, ask } => waiting_rooms::line_command(event, ask),
            Ask::Money(ask) => payments::command(self, ask),
            Ask::Reader(ask) => (SYSTEM, 0, consumers::reader_command(ask)),
            Ask::Shelf(ask) => user_lists::command(ask),
            Ask::Keys(ask) => accounts::command(ask),
            Ask::Firm(ask) => organisations::command(ask),
            Ask::Wait { event, ask } => waitlists::command(event, ask),
            Ask::Terms { event, ask } => terms::command(self, event, ask),
            Ask::Order { key, ask } => {
                let (by, _, kind) = self.command(&ask);
                (by, key, kind)
            }
            Ask::Door(ask) => {
                let (key, kind) = doors::command(self, ask);
                (SYSTEM, key, kind)
            }
            Ask::Publish { event } => {
                (SYSTEM, 0, CommandKind::PublishEvent { event: event_id(event) })
            }
            Ask::Cancel { event } => {
                (SYSTEM, 0, CommandKind::CancelEvent { event: event_id(event) })
            }
            Ask::Life { event, deed } => (SYSTEM, 0, CommandKind::Life(life(event, deed))),
            Ask::Tend { max } => (SYSTEM, 0, CommandKind::Life(LifeCommand::Tend { max })),
            Ask::Collect { event, max } => {
                let event = event_id(event);
                (SYSTEM, 0, CommandKind::Life(LifeCommand::Collect { event, max }))
            }
            Ask::Reprice { event, prices } => {
                let patch = Box::new(EventPatch { prices, ..EventPatch::default() });
                (SYSTEM, 0, CommandKind::UpdateEvent { event: event_id(event), patch })
            }
            Ask::Amend { event, to } => {
                let patch = Box::new(EventPatch {
                    sale_start_ms: to.opens_ms,
                    date_ms: to.date_ms,
                    hold_ttl_ms: to.ttl_ms,
                    max_seats_per_user: to.limit,
                    ..EventPatch::default()
                });
                (SYSTEM, 0, CommandKind::UpdateEvent { event: event_id(event), patch })
            }
            Ask::Hold { event, user: by, key, basket } => {
                // The cluster asks for the seller at the desk.
                let principal = if basket.desk { SYSTEM } else { user(by) };
                (principal, key, hold(event_id(event), user(by), basket))
            }
            Ask::Close { event, area, count, why: reason } => {
                let event = event_id(event);
                (SYSTEM, 0, CommandKind::BlockPlaces { event, area, count, reason })
            }
            Ask::Block { event, seats } => {
                let reason = HOUSE.to_owned();
                let event = event_id(event);
                (SYSTEM, 0, CommandKind::BlockSeats { event, seats, reason })
            }
            Ask::Unblock { event, seats } => {
                (SYSTEM, 0, CommandKind::UnblockSeats { event: event_id(event), seats })
            }
            Ask::Extend { event, number, user: by, key } => {
                (user(by), key, CommandKind::ExtendHold { booking: self.id(event, number) })
            }
            Ask::Drop { event, number, user: by, key, places } => {
                let booking = self.id(event, number);
                (user(by), key, CommandKind::ReleasePlaces { booking, places })
            }
            Ask::Refund { event, number, user: by, key, places, block } => {
                let booking = self.id(event, number);
                let (seats, reason) = (Vec::new(), HOUSE.to_owned());
                let refund = Box::new(RefundOrder { places, seats, reason, block });
                (user(by), key, CommandKind::RefundPlaces { booking, refund })
            }
            Ask::Settle { event, number, user: by, refund, name } => {
                let booking = self.id(event, number);
                (user(by), 0, CommandKind::SettleRefund { booking, refund, reference: name })
            }
            Ask::Pass { event, number, user: by, place, version, to } => {
                let (booking, to) = (self.id(event, number), user(to));
                (user(by), 0, CommandKind::TransferTicket { booking, place, version, to })
            }
            Ask::Scan { event, number, key, place, version, door } => {
                let booking = self.id(event, number);
                (SYSTEM, key, CommandKind::RedeemTicket { booking, place, version, door })
            }
            Ask::Unscan { event, number, key, place } => {
                let booking = self.id(event, number);
                (SYSTEM, key, CommandKind::UnredeemTicket { booking, place })
            }
            Ask::Release { event, number, user: by } => {
                (user(by), 0, CommandKind::ReleaseHold { booking: self.id(event, number) })
            }
            Ask::Begin { event, number, user: by, key, amount } => {
                let booking = self.id(event, number);
                (user(by), key, CommandKind::BeginPayment { booking, amount })
            }
            Ask::Attach { event, number, user: by, attempt, intent } => {
                let booking = self.id(event, number);
                (user(by), 0, CommandKind::AttachIntent { booking, attempt, intent })
            }
            Ask::Confirm { event, number, user: by, attempt, intent } => {
                let booking = self.id(event, number);
                (user(by), 0, CommandKind::ConfirmPayment { booking, attempt, intent })
            }
            Ask::Fail { event, number, user: by, attempt, reason } => {
                let booking = self.id(event, number);
                (user(by), 0, CommandKind::FailPayment { booking, attempt, reason })
            }
        }
    }

    /// Compares everything that a reader can see.
    fn compare(&self) {
        for (event, show) in self.model.shows.iter().enumerate() {
            let id = event_id(event);
            let (page, more) = self.state.bookings_of(id, 0, 1_000).unwrap();
            assert!(!more);
            let seen: Vec<Seen> = page.into_iter().map(seen).collect();
            let sales = (1..).zip(&show.sales).filter(|(_, sale)| !sale.gone_for_good);
            let sales: Vec<Seen> =
                sales.map(|(number, sale)| (event, number, plain(sale))).collect();
            assert_eq!(seen, sales);
            let states = self.state.seats(id).unwrap();
            let owned = |seat| match show.owner(seat).map(|place| show.sales[place].standing) {
                None if show.blocked.contains(&seat) => seat_state::BLOCKED,
                None if show.is_kept(seat, "") => seat_state::KEPT,
                None => seat_state::AVAILABLE,
                Some(Standing::Confirmed) => seat_state::SOLD,
                Some(_) => seat_state::HELD,
            };
            assert_eq!(states, (0..SEATS).map(owned).collect::<Vec<u8>>());
            let view = self.state.event(id).unwrap();
            let count = |state| states.iter().filter(|&&other| other == state).count();
            let free = count(seat_state::AVAILABLE) + count(seat_state::KEPT);
            assert_eq!(view.counts.available as usize, free);
            assert_eq!(view.counts.held as usize, count(seat_state::HELD));
            assert_eq!(view.counts.sold as usize, count(seat_state::SOLD));
            assert_eq!(view.counts.blocked as usize, count(seat_state::BLOCKED));
            doors::compare(&self.state, event, show);
            payments::compare(&self.state, event, show);
            waitlists::compare(&self.state, event, show, self.model.clock_ms);
            let taken: Vec<u32> =
                view.areas.iter().map(|area| area.capacity - area.available()).collect();
            assert_eq!(taken, [show.taken(0)]);
            let closed = self.state.blocked(id).unwrap().places.iter();
            let closed = closed.map(|((area, why), &count)| ((*area, why.to_string()), count));
            assert_eq!(closed.collect::<BTreeMap<_, _>>(), show.closed);
            let phase = match view.state {
                EventState::Draft => Phase::Draft,
                EventState::Published => Phase::OnSale,
                EventState::Cancelled => Phase::Cancelled,
                EventState::Paused => Phase::Paused,
                EventState::Ended => Phase::Ended,
            };
            assert_eq!((phase, &view.spec.prices), (show.phase, &show.prices));
            let kept = show.kept_back();
            let all = u32::try_from(free).unwrap() + show.areas[0].1 - show.taken(0);
            let all_gone = all == kept.as_ref().map_or(0, |(total, _)| *total);
            assert_eq!(view.life.sold_out, all_gone && phase == Phase::OnSale);
            let of_area = |areas: &[u32]| areas.first().copied().unwrap_or(0);
            assert_eq!(
                view.kept.as_ref().map(|kept| (kept.total, of_area(&kept.areas))),
                kept.map(|(total, areas)| (total, of_area(&areas)))
            );
            assert_eq!(
                (view.life.refunding, view.life.sale_ends_ms),
                (show.refunding(), show.ends_ms)
            );
            let owed = self.state.refunds_of(id, 0, 1_000, true).unwrap().0;
            let owed: Vec<u64> = owed.into_iter().map(|line| line.amount).collect();
            assert_eq!(owed, owed_by(show));
            let listed = self.state.events_after(None, 10).0;
            let archived_ms = show.keep.archived_ms;
            assert_eq!(view.life.archived_ms, archived_ms);
            assert_eq!(listed.contains(&view), archived_ms == 0, "a list shows what a look shows");
        }
        assert_eq!(self.state.clock_ms(), self.model.clock_ms);
        self.compare_lines();
        self.compare_readers();
        user_lists::compare(&self.model, &self.state);
        accounts::compare(&self.model, &self.state);
        organisations::compare(&self.model, &self.state);
    }
}

fn life(event: usize, deed: Deed) -> LifeCommand {
    let event = event_id(event);
    match deed {
        Deed::Pause { why } => LifeCommand::Pause { event, reason: why },
        Deed::Resume => LifeCommand::Resume { event },
        Deed::End => LifeCommand::End { event },
        Deed::SetEnd { ends_ms } => LifeCommand::SetEnd { event, ends_ms },
    }
}

/// Returns the refunds that are still owed to buyers.
fn owed_by(show: &Show) -> Vec<u64> {
    let owed = |sale: &Sale| {
        let back = sale.back.iter().filter(|(_, _, name)| name.is_empty());
        let back = back.map(|(_, amount, _)| *amount);
        back.chain(sale.owes_all().then(|| sale.total())).collect::<Vec<u64>>()
    };
    show.sales.iter().flat_map(owed).collect()
}

fn hold(event: EventId, user: UserId, basket: Basket) -> CommandKind {
    if basket.plain {
        return CommandKind::HoldSeats { event, seats: basket.seats };
    }
    let (desk, code, cart) = (basket.desk, basket.word.clone(), Box::new(cart(basket)));
    if desk {
        return CommandKind::Terms(TermsCommand::HoldAtDesk { event, seller: user, cart, code });
    }
    if code.is_empty() {
        return CommandKind::HoldCart { event, cart };
    }
    CommandKind::Terms(TermsCommand::Hold { event, cart, code })
}

fn cart(Basket { seats, party, areas, sorts, .. }: Basket) -> Cart {
    let best = party.map(|party| Wanted {
        quantity: party.size,
        categories: party.categories.iter().map(|&it| u8::try_from(it).unwrap()).collect(),
        sections: party.sections,
        price_max: party.price_max,
        together: match party.near {
            Near::Somehow => Together::Preferred,
            Near::OneRow => Together::SameRow,
            Near::SideBySide => Together::Adjacent,
        },
        accessible: party.accessible,
    });
    Cart { seats, best, areas, types: sorts }
}

/// Returns the number of commands, and the sleeper.
fn run(steps: Vec<(i64, Wish)>, sleeper: Option<Sleeper>) -> (u64, Option<Sleeper>) {
    let mut pair = Pair::new(sleeper);
    let mut now_ms = 0_u64;
    pair.wish(now_ms, Wish::Ask(Ask::Publish { event: 0 }));
    for (step, wish) in steps {
        now_ms = now_ms.saturating_add_signed(step);
        pair.wish(now_ms, wish);
        pair.close_channels(now_ms);
        pair.compare();
        if pair.index.is_multiple_of(7) {
            pair.flush();
        }
    }
    pair.restart();
    pair.compare();
    (pair.index, pair.sleeper)
}
