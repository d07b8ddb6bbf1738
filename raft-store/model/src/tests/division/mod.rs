//! Runs a random history on two clusters, divides one of them twice along the way, and compares all answers.
//!
//! The commands about events are recorded from the model's histories. Set `DIVISION_CASES` for a longer run.

mod cluster;

use std::cell::RefCell;
use std::fmt::Debug;
use std::mem::take;

use proptest::sample::Index;
use rowlock_proto::ids::OrganisationId;
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::shard::{Slot, mix64};
use rowlock_types::attributes::{AttributePatch, Holder};
use rowlock_types::budgets::Charge;
use rowlock_types::money::season_records::{SeasonCommand, SeasonFacts};
use rowlock_types::money::{BookingRefund, DeskPayment, DirectSale, Paper};
use rowlock_types::organisations::Membership;
use rowlock_types::shifts::{Opening, Till};
use rowlock_types::{
    EventView, Listing, MoneyCommand, OrganisationCommand, Subject, UserListCommand, Venue,
};

use self::cluster::{Cluster, Growth};
use super::*;

const CASES: u32 = 60;
/// Users, sellers, venues and names are numbered below this.
const FEW: u64 = 4;
/// The model's events belong to no organisation, and the cluster sells at their desk.
const SELLER: OrganisationId = OrganisationId(0);
const EUR: [u8; 3] = *b"EUR";

/// A call of a client. It may read the cluster, and send several commands.
#[derive(Clone, Debug)]
enum Call {
    Recorded(Command),
    /// Sends an earlier command again.
    Repeat(Index),
    Account(AccountRequest),
    Organisation(OrganisationRequest),
    /// Does the work of the consumer `user-lists`.
    UpdateLists,
    /// Opens a shift, or closes the open one.
    ToggleShift,
    SellAtDesk {
        event: Index,
        seat: u32,
    },
    IssueReceipt {
        booking: Index,
        seller: u64,
    },
    SpendBudget {
        seller: u64,
        item: u64,
    },
    PutVenue {
        venue: u64,
        map: u32,
    },
    SetAttribute {
        kind: u8,
        number: u64,
        value: u8,
    },
    /// Creates an event in the slot of another.
    CreateNeighbour(Index),
}

fn call() -> impl Strategy<Value = Call> {
    let index = any::<Index>;
    prop_oneof![
        8 => index().prop_map(Call::Repeat),
        5 => accounts::request().prop_map(Call::Account),
        6 => organisations::request().prop_map(Call::Organisation),
        2 => Just(Call::UpdateLists),
        2 => Just(Call::ToggleShift),
        4 => (index(), 0..SEATS).prop_map(|(event, seat)| Call::SellAtDesk { event, seat }),
        3 => (index(), 0..FEW).prop_map(|(booking, seller)| Call::IssueReceipt { booking, seller }),
        2 => (0..FEW, 0_u64..9).prop_map(|(seller, item)| Call::SpendBudget { seller, item }),
        2 => (0..FEW, 1_u32..4).prop_map(|(venue, map)| Call::PutVenue { venue, map }),
        3 => (0_u8..3, 0..FEW, 0_u8..3)
            .prop_map(|(kind, number, value)| Call::SetAttribute { kind, number, value }),
        1 => index().prop_map(Call::CreateNeighbour),
    ]
}

/// Returns a user whose slot looks random. The model's own users are all in slot 0.
fn user(number: u64) -> UserId {
    UserId::new(Slot::of(&number.to_be_bytes()), number.into())
}

fn holder(kind: u8, number: u64) -> Holder {
    match kind {
        0 => Holder::Venue(VenueId(number.into())),
        1 => Holder::Organisation(OrganisationId(number.into())),
        _ => Holder::name("shop", &number.to_string()),
    }
}

fn command(principal: UserId, key: u64, kind: CommandKind) -> Command {
    Command { principal, by: None, key: RequestKey(key.into()), kind }
}

/// Returns the commands of a history of the model, for events whose IDs begin at `first_event`.
fn record(first_event: u128, history: Vec<(i64, Op)>) -> Vec<(u64, Call)> {
    let usual = FIRST_EVENT.replace(first_event);
    let mut harness = Harness::new(None);
    let mut now_ms = 0_u64;
    harness.run_op(now_ms, Op::Request(Request::Publish { event_no: 0 }));
    for (advance_ms, op) in history {
        // Histories are merged by time, so it must not go back. Shorter jumps let more holds be paid.
        now_ms += advance_ms.unsigned_abs().min(20_000);
        harness.run_op(now_ms, op);
        harness.close_channels(now_ms);
    }
    FIRST_EVENT.set(usual);
    let of_events = harness.log.into_iter().filter(|(_, it)| it.kind.subject().is_some());
    of_events.map(|(stamp_ms, command)| (stamp_ms, Call::Recorded(command))).collect()
}

impl Cluster {
    /// Sends a command of the cluster itself, with a key of its own.
    fn ask(&mut self, slot: Slot, kind: CommandKind) -> Answer {
        self.send(slot, command(SYSTEM, mix64(self.sent.len() as u64), kind))
    }

    fn ask_seller(&mut self, seller: OrganisationId, ask: OrganisationCommand) {
        self.ask(seller.slot(), CommandKind::Organisation(ask)).ok();
    }

    fn events(&self) -> Vec<EventId> {
        let all = self.states().flat_map(|state| state.event_ids_after(None));
        all.collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn paid_bookings(&self) -> Vec<BookingView> {
        let of = |id: EventId| self.at(id.slot()).bookings_of(id, 0, 1_000).unwrap().0;
        self.events().into_iter().flat_map(of).filter(|it| it.state.was_paid()).collect()
    }

    /// Returns the sums of all shards, as a client adds them up.
    fn till(&self) -> Till {
        let tills = self.states().flat_map(|state| state.tills(SELLER));
        tills.fold(Till::default(), |sums, (.., till)| sums.combine(till, u64::saturating_add))
    }

    fn run(&mut self, call: &Call) {
        match call.clone() {
            Call::Recorded(command) => {
                let slot = match command.kind.subject().unwrap() {
                    Subject::Event(id) | Subject::EventAlone(id) => id.slot(),
                    Subject::Booking(locator) => locator.slot(),
                };
                if matches!(command.kind, CommandKind::CreateEvent { .. }) {
                    self.upload(slot, &map());
                }
                self.send(slot, command).ok();
            }
            Call::Repeat(pick) if !self.sent.is_empty() => {
                let (slot, command) = pick.get(&self.sent).clone();
                if let CommandKind::PutVenue { doc, .. } = &command.kind {
                    self.upload(slot, &venue_map(doc.capacity));
                }
                self.send(slot, command).ok();
            }
            Call::Repeat(_) => {}
            Call::Account(request) => {
                let (id, by) = (user(request.user), request.by);
                let by = if by == 0 { SYSTEM } else { user(by) };
                let mut kind = accounts::command_for(id, request.action);
                // An address is always in the slot of its user.
                if let CommandKind::RegisterUser { doc, .. } = &mut kind {
                    doc.email = id.to_string();
                }
                self.send(id.slot(), command(by, 0, kind)).ok();
            }
            Call::Organisation(request) => {
                let slot = OrganisationId(request.organisation.into()).slot();
                let (by, key, kind) = organisations::command(request);
                let slot = match &kind {
                    CommandKind::Organisation(OrganisationCommand::Note(note)) => note.user.slot(),
                    _ => slot,
                };
                self.send(slot, command(by, key, kind)).ok();
            }
            Call::UpdateLists => self.update_lists(),
            Call::ToggleShift => self.toggle_shift(),
            Call::SellAtDesk { event, seat } => self.sell_at_desk(*event.get(&self.events()), seat),
            Call::IssueReceipt { booking, seller } => self.issue_receipt(booking, seller),
            Call::SpendBudget { seller, item } => {
                let organisation = OrganisationId(seller.into());
                let charges = vec![Charge { counter: 1, item, amount: 1, limit: 2 }];
                self.ask_seller(
                    organisation,
                    OrganisationCommand::SpendBudget { organisation, charges },
                );
            }
            Call::PutVenue { venue, map } => self.put_venue(VenueId(venue.into()), map),
            Call::SetAttribute { kind, number, value } => {
                let patch =
                    AttributePatch::default().set_or_remove("a", (value > 0).then_some(value));
                let (holder, patch) = (holder(kind, number), Box::new(patch));
                self.ask(holder.slot(), CommandKind::SetAttributes { holder, patch }).ok();

                // A season's record must stay in the shard of its attributes.
                if let Holder::Name(name) = holder {
                    let facts = SeasonFacts { name: value.to_string(), ..SeasonFacts::default() };
                    let seen = self.at(holder.slot()).season_records(holder).season.map(Box::new);
                    let new = (value > 0).then(|| Box::new(facts));
                    let put = SeasonCommand::Put { season: u128::from_be_bytes(name), seen, new };
                    self.ask(holder.slot(), CommandKind::Season(put)).ok();
                }
            }
            Call::CreateNeighbour(pick) => {
                let events = self.events();
                let first = *pick.get(&events);
                let spec = Box::new(self.at(first.slot()).event(first).unwrap().spec);
                let is_free = |id: &EventId| id.slot() == first.slot() && !events.contains(id);
                let event = (0..).map(EventId).find(is_free).unwrap();
                self.ask(event.slot(), CommandKind::CreateEvent { event, spec }).unwrap();
            }
        }
    }

    fn update_lists(&mut self) {
        for view in self.paid_bookings() {
            let slot = view.booking.slot();
            let listing = Listing {
                user: user(u64::try_from(view.user.0 % u128::from(FEW)).unwrap()),
                booking: view.booking,
                event: view.event,
                revision: self.at(slot).revision(),
                created_ms: view.created_ms,
                state: view.state,
                buyer: true,
                places: u32::try_from(view.seats.len()).unwrap(),
                total: view.total,
                currency: view.currency,
                tickets: Vec::new(),
            };
            let (to, source) = (listing.user.slot(), self.shard_of(slot).0);
            let apply = UserListCommand::Apply { source, listings: vec![listing] };
            self.apply_at(to, CommandKind::UserList(apply));
        }
        for organisation in (0..FEW).map(|it| OrganisationId(it.into())) {
            let state = self.at(organisation.slot());
            let (revision, view) = (state.revision(), state.organisation(organisation));
            let members = view.map(|it| it.members).unwrap_or_default();
            for number in FEW..2 * FEW {
                let member = members.iter().any(|(id, _)| id.0 == u128::from(number - FEW));
                let note = Membership { user: user(number), organisation, revision, member };
                let slot = note.user.slot();
                self.apply_at(slot, CommandKind::Organisation(OrganisationCommand::Note(note)));
            }
        }
    }

    fn toggle_shift(&mut self) {
        let (organisation, clerk, currency) = (SELLER, SYSTEM, EUR);
        let shifts = self.at(SELLER.slot()).shifts(SELLER, None, (0, u64::MAX));
        let ask = match shifts.iter().find(|(_, shift)| shift.end.is_none()) {
            Some(&(shift, _)) => {
                let after = Box::new(self.till());
                OrganisationCommand::CloseShift { organisation, shift, after, counted: 5 }
            }
            None => {
                let open = OrganisationCommand::OpenTill { organisation, clerk, currency };
                self.apply_everywhere(&CommandKind::Organisation(open));
                let opening = Box::new(Opening { clerk, currency, float: 5, before: self.till() });
                OrganisationCommand::OpenShift { organisation, opening }
            }
        };
        self.ask(SELLER.slot(), CommandKind::Organisation(ask)).unwrap();
    }

    /// Sells in a copy of `like`, so that the recorded commands still find their bookings.
    fn sell_at_desk(&mut self, like: EventId, seat: u32) {
        let event = EventId(like.0 | (1 << 100));
        let spec = Box::new(self.at(like.slot()).event(like).unwrap().spec);
        self.upload(event.slot(), &map());
        self.ask(event.slot(), CommandKind::CreateEvent { event, spec }).ok();
        self.ask(event.slot(), CommandKind::PublishEvent { event }).ok();
        let cart = Cart { seats_only: false, desk: true, ..seats_only_cart(vec![seat]) };
        let sale = match self.ask(event.slot(), hold_command(event, user(1), cart)) {
            Ok(Reply::Booking(held)) => {
                let (reference, reason) = ("till".to_owned(), String::new());
                let sale =
                    DirectSale { tender: RealTender::Cash, amount: held.total, reference, reason };
                MoneyCommand::ConfirmDirect { booking: held.booking, sale: Box::new(sale) }
            }
            // Otherwise the desk refunds an earlier sale.
            _ => {
                let sold = self.paid_bookings().into_iter().find(|it| it.event == event);
                let Some(sold) = sold else { return };
                let order = Box::new(BookingRefund { amount: 1, ..BookingRefund::default() });
                let refund = MoneyCommand::RefundBooking { booking: sold.booking, order };
                let Ok(Reply::Refund { refund, .. }) =
                    self.ask(event.slot(), CommandKind::Money(refund))
                else {
                    return;
                };
                let paid = Box::new(DeskPayment {
                    tender: RealTender::Cash,
                    reference: "till".to_owned(),
                });
                MoneyCommand::SettleAtDesk { booking: sold.booking, refund, paid }
            }
        };
        self.ask(event.slot(), CommandKind::Money(sale)).ok();
    }

    fn issue_receipt(&mut self, pick: Index, seller: u64) {
        let paid = self.paid_bookings();
        if paid.is_empty() {
            return;
        }
        let (booking, organisation) = (pick.get(&paid).booking, OrganisationId(seller.into()));
        let paper = Box::new(Paper { place: 0, content: vec![7] });
        self.ask(booking.slot(), CommandKind::Money(MoneyCommand::KeepPaper { booking, paper }))
            .ok();
        let number =
            OrganisationCommand::NumberPaper { organisation, booking, paper: 0, year: 2026 };
        self.ask_seller(organisation, number);
    }

    fn put_venue(&mut self, venue: VenueId, map: u32) {
        let doc = Venue {
            name: "hall".to_owned(),
            city: String::new(),
            country: String::new(),
            address: String::new(),
            position_e6: None,
            map: self.upload(venue.slot(), &venue_map(map)),
            // A repeat of the request finds its map by this number.
            capacity: map,
            time_zone: String::new(),
            organisation: None,
        };
        self.ask(venue.slot(), CommandKind::PutVenue { venue, doc: Box::new(doc) }).unwrap();
    }

    /// Returns the answers to all queries, each from the shard of its slot. Revisions are left out.
    fn observe(&self) -> Vec<String> {
        let mut seen = vec![format!("{:?}", self.till())];
        let mut note = |it: &dyn Debug| seen.push(format!("{it:?}"));
        for id in self.events() {
            let state = self.at(id.slot());
            let view = EventView { revision: 0, ..state.event(id).unwrap() };
            note(&(&view, state.seats(id), state.blocked(id), state.terms_of(id, 0, 1_000)));
            note(&(state.revenue(id), state.refunds_of(id, 0, 1_000, false), state.doors(id)));
            note(&(state.queue(id), state.waitlist(id), state.waiters_of(id, 0, 1_000, false)));
            note(&(state.request_key(id.0), seat_map(state, view.spec.map)));
            for view in state.bookings_of(id, 0, 1_000).unwrap().0 {
                let keys = [0, 1, 2].map(|place| state.request_key(view.booking.ticket(place).0));
                note(&(&view, state.receipts(view.booking), keys));
                for seller in (0..FEW).map(|it| OrganisationId(it.into())) {
                    note(&self.at(seller.slot()).receipt_numbers(seller, view.booking));
                }
            }
        }
        for id in (0..2 * FEW).map(user).chain((0..FEW).map(|it| UserId(it.into()))) {
            let state = self.at(id.slot());
            note(&(state.user(id), state.user_by_email(&id.to_string()), state.account(id)));
            let mut list = state.user_list(id, None, 0, 1_000);
            list.listings.iter_mut().for_each(|listing| listing.revision = 0);
            note(&(list, state.memberships(id)));
        }
        for number in 0..FEW {
            let (seller, venue) = (OrganisationId(number.into()), VenueId(number.into()));
            let state = self.at(seller.slot());
            note(&(state.organisation(seller), state.shifts(seller, None, (0, u64::MAX))));
            let state = self.at(venue.slot());
            let doc = state.venue(venue).map(|doc| (doc, seat_map(state, doc.map)));
            note(&(doc, state.request_key(venue.0)));
            // The history of a hall names the plans that it had before.
            for &(_, map) in self.uploads.iter().filter(|(slot, _)| *slot == venue.slot()) {
                note(&seat_map(state, map));
            }
            for holder in [0, 1, 2].map(|kind| holder(kind, number)) {
                note(&self.at(holder.slot()).attributes(holder));
                note(&self.at(holder.slot()).season_records(holder));
            }
        }
        // A record that is in two shards would be counted twice.
        let stats = self.states().map(State::stats);
        let counts = stats.map(|it| [it.events, it.archived, it.bookings, it.users, it.venues]);
        note(&counts.fold([0; 5], |sums, it| std::array::from_fn(|at| sums[at] + it[at])));
        seen
    }
}

/// Returns one of several maps. The first is that of the events.
fn venue_map(number: u32) -> Vec<u8> {
    SeatMap { width_mm: number, ..SeatMap::decode(&map()).unwrap() }.encode().unwrap()
}

/// Returns the length of a map that the shard must have.
fn seat_map(state: &State, map: SeatMapHash) -> usize {
    assert!(state.has_seat_map(map), "a shard lacks a map that it uses");
    (0..).map_while(|part| state.seat_map_part(map, part)).map(|(data, _)| data.len()).sum()
}

fn assert_same(undivided: &Cluster, divided: &Cluster) {
    let (expected, found) = (undivided.observe(), divided.observe());
    expected.iter().zip(&found).for_each(|(expected, found)| assert_eq!(found, expected));
    assert_eq!(found.len(), expected.len());
    divided.states().for_each(|state| assert_eq!(state.audit(), Vec::<String>::new()));
}

#[derive(Clone, Debug)]
struct Case {
    /// The number of shards at first, and after each division.
    shards: [u32; 3],
    is_finalized: bool,
    /// Histories of two events each, and a number that decides their slots.
    histories: Vec<(u16, Vec<(i64, Op)>)>,
    calls: Vec<(Index, Call)>,
    /// The moments of a backup, a round, the switch, a second backup and a second switch.
    moments: [Index; 5],
}

fn case() -> impl Strategy<Value = Case> {
    let named = prop::sample::select(vec![(3, 4), (3, 8), (3, 12), (1, 5), (5, 7)]);
    let random = (1_u32..7, 1_u32..8).prop_map(|(from, more)| (from, from + more));
    let shards = (prop_oneof![named, random], 0_u32..5);
    let shards = shards.prop_map(|((from, to), more)| [from, to, to + more]);
    let history = prop_oneof![
        2 => history(),
        4 => payments::payment_history(),
        1 => doors::door_history(),
        1 => terms::terms_history(),
        1 => waitlists::waitlist_history(),
        1 => waiting_rooms::waiting_room_history(),
        1 => idempotency::idempotency_history(),
        1 => idempotency::journal_history(),
    ];
    let histories = prop::collection::vec((any::<u16>(), history), 2..5);
    let calls = prop::collection::vec((any::<Index>(), call()), 60..200);
    (shards, prop::bool::weighted(0.8), histories, calls, any::<[Index; 5]>()).prop_map(
        |(shards, is_finalized, histories, calls, moments)| Case {
            shards,
            is_finalized,
            histories,
            calls,
            moments,
        },
    )
}

/// Merges the recorded histories by time, and puts the other calls between their commands.
fn timeline(case: &Case) -> Vec<(u64, Call)> {
    let recorded = (1_u128..).zip(&case.histories).flat_map(|(number, (salt, history))| {
        record((number << 32) + (u128::from(*salt) << 1), history.clone())
    });
    let mut timeline: Vec<(u64, Call)> = recorded.collect();
    timeline.sort_by_key(|(stamp_ms, _)| *stamp_ms);
    for (place, call) in &case.calls {
        // The first command creates an event, which some calls need.
        let before = place.index(timeline.len());
        timeline.insert(before + 1, (timeline[before].0, call.clone()));
    }
    timeline
}

/// Runs a case, and returns the cluster that was divided.
fn check(case: &Case) -> Cluster {
    let timeline = timeline(case);
    let mut moments = case.moments.map(|it| it.index(timeline.len()));
    moments.sort_unstable();
    let [mut undivided, mut divided] =
        [(); 2].map(|()| Cluster::new(case.shards[0], case.is_finalized));
    let mut growth = None;
    for (step, (stamp_ms, call)) in timeline.iter().enumerate() {
        undivided.begin_entry(*stamp_ms);
        divided.begin_entry(*stamp_ms);
        for moment in (0..moments.len()).filter(|moment| moments[*moment] == step) {
            // One shard's clock is ahead of the others', which have not done the work that is due by then.
            divided.apply_at(user(step as u64).slot(), CommandKind::Checksum { nonce: 0 });
            let to = case.shards[1 + moment / 3];
            let mut current = growth.take().unwrap_or_else(|| Growth::new(&divided, to));
            current.round(&mut divided);
            if matches!(moment, 2 | 4) {
                divided = current.switch(divided);
                divided.sweep();
                undivided.sweep();
                assert_same(&undivided, &divided);
            } else {
                growth = Some(current);
            }
        }
        for cluster in [&mut undivided, &mut divided] {
            cluster.sweep();
            cluster.run(call);
        }
        assert_eq!(take(&mut divided.answers), take(&mut undivided.answers), "{call:?}");
    }
    undivided.update_lists();
    divided.update_lists();
    assert_same(&undivided, &divided);
    divided
}

#[test]
fn divided_cluster_answers_like_the_undivided_one() {
    let cases = std::env::var("DIVISION_CASES").map_or(CASES, |cases| cases.parse().unwrap());
    let tags = RefCell::new(BTreeSet::new());
    let (sales, refunds) = (Cell::new(0), Cell::new(0));
    let outcome = runner(cases, 0xd1_71de).run(&case(), |case| {
        let divided = check(&case);
        tags.borrow_mut().extend(divided.moved.iter().copied());
        sales.set(sales.get() + divided.till().sales);
        refunds.set(refunds.get() + divided.till().cash_refunds);
        Ok(())
    });
    outcome.unwrap();
    // The comparison proves nothing about records that no history has.
    let wanted =
        [1, 2, 3, 4, 5, 6, 7, 9, 11, 12, 15, 16, 20, 24, 26, 27, 31, 32, 33, 36, 56, 59, 70];
    let missing: Vec<u8> = wanted.into_iter().filter(|it| !tags.borrow().contains(it)).collect();
    let is_covered = missing.is_empty() && sales.get() > 0 && refunds.get() > 0;
    assert!(is_covered || cases < CASES, "tags {missing:?}, {sales:?} sales, {refunds:?} refunds");
}
