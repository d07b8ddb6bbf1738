//! The bytes of format version 1, held in place by files.
//!
//! The files test that what a release wrote can still be read, so no line of them is ever changed or removed.
//! `UPDATE=1` only adds: see `file.rs`. These files have whole states; `round_trip.rs` has every command
//! and every kind of change.

mod callers_and_seats;
mod directory;
mod events;
mod every_change;
mod every_command;
pub(crate) mod file;
mod payments;
mod released_rules;
mod round_trip;
mod sales;
mod samples;
mod update;

use std::collections::BTreeMap;
use std::path::Path;

use rowlock_core::{RecordKey, State, codec};
use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, SeatMapHash, UserId, VenueId};
use rowlock_types::{
    Batch, Cart, Change, ChangeKind, Command, CommandCode, CommandKind, EventPatch, EventState,
    RefundOrder, SeatsReturned, Together, User, UserPatch, Venue, Wanted,
};

use self::directory::{accounts, consumers, organisations, sms, user_lists, webhooks};
use self::events::{
    blocked, doors, grace_period, lifecycle, plan_changes, removed_and_restored, requests,
    retention, sale_ends, time_zones, venue_corrections,
};
use self::file::{LINES, hex, unhex};
use self::payments::{
    adjustments, chargeback_shifts, combined, exchange, imports, money, moves, purchases,
    refund_reports, renewals, returns, seasons,
};
use self::sales::{buyers, desk, risk, terms, waiting_room, waitlist};
use crate::fixture::{World, booking, map_hash, spec};

const DIR: &str = "tests/goldens";

pub(crate) fn venue() -> Venue {
    Venue {
        name: "Hall".to_owned(),
        city: "Town".to_owned(),
        country: "Land".to_owned(),
        address: "1 Road".to_owned(),
        position_e6: None,
        map: SeatMapHash([7; 32]),
        capacity: 12_345,
        time_zone: String::new(),
        organisation: None,
    }
}

pub(crate) fn user() -> User {
    User {
        email: "anna@example.org".to_owned(),
        password_hash: "$argon2id$x".to_owned(),
        first_name: "Anna".to_owned(),
        last_name: "Ahn".to_owned(),
        phone: "+49".to_owned(),
        created_ms: 0,
    }
}

pub(crate) fn numbered_commands(kinds: impl IntoIterator<Item = CommandKind>) -> Vec<Command> {
    let command = |(number, kind): (u32, CommandKind)| Command {
        principal: UserId(0xaa),
        by: None,
        key: RequestKey(number.into()),
        kind,
    };
    (1_u32..).zip(kinds).map(command).collect()
}

pub(crate) fn numbered_changes(kinds: impl IntoIterator<Item = ChangeKind>) -> Vec<Change> {
    let change = |(revision, kind): (u64, ChangeKind)| Change {
        revision,
        index: 1_000 + revision,
        time_ms: 1_800_000_000_000,
        principal: UserId(0xaa),
        command: CommandCode::default(),
        key: RequestKey(0),
        kind,
    };
    (1_u64..).zip(kinds).map(change).collect()
}

/// One command of each kind.
fn commands() -> Vec<Command> {
    let event = EventId(0xe0);
    let booking = BookingId(0xb0 << 100);
    let map = SeatMapHash([9; 32]);
    let text = |text: &str| text.to_owned();
    let kinds = [
        CommandKind::HoldSeats { event, seats: vec![0, 250, 251, 65_536] },
        CommandKind::ReleaseHold { booking },
        CommandKind::BeginPayment { booking, amount: 16_000 },
        CommandKind::AttachIntent { booking, attempt: 1, intent: text("pi_1") },
        CommandKind::ConfirmPayment { booking, attempt: 1, intent: text("pi_1") },
        CommandKind::FailPayment { booking, attempt: 2, reason: text("declined") },
        CommandKind::ExpireDue { max: 1_000 },
        CommandKind::PutSeatMapPart { map, part: 1, parts: 2, data: vec![1, 2, 3] },
        CommandKind::PutVenue { venue: VenueId(5), doc: Box::new(venue()) },
        CommandKind::CreateEvent { event, spec: Box::new(spec(map)) },
        CommandKind::UpdateEvent {
            event,
            patch: Box::new(EventPatch {
                name: Some(text("New")),
                prices: vec![1, 2],
                max_seats_per_user: Some(4),
                ..EventPatch::default()
            }),
        },
        CommandKind::PublishEvent { event },
        CommandKind::CancelEvent { event },
        CommandKind::RegisterUser { user: UserId(3), doc: Box::new(user()) },
        CommandKind::UpdateUser {
            user: UserId(3),
            patch: Box::new(UserPatch { phone: Some(text("+1")), ..UserPatch::default() }),
        },
        CommandKind::Checksum { nonce: 77 },
    ];
    numbered_commands(kinds)
}

fn changes() -> Vec<Change> {
    let event = EventId(0xe0);
    let booking = BookingId(0xb0 << 100);
    let user = UserId(3);
    let text = |text: &str| text.to_owned();
    let returned = |state| SeatsReturned { event, booking, seats: vec![1, 300], state };
    let kinds = [
        ChangeKind::EventChanged { event, state: EventState::Published },
        ChangeKind::SeatsHeld { event, booking, user, seats: vec![1, 300], expires_ms: 600_000 },
        ChangeKind::SeatsReturned(returned(BookingState::Released)),
        ChangeKind::HoldsExpired { holds: vec![returned(BookingState::Expired)] },
        ChangeKind::PaymentStarted { booking, attempt: 1, amount: 16_000 },
        ChangeKind::IntentAttached { booking, attempt: 1, intent: text("pi_1") },
        ChangeKind::PaymentFailed { booking, attempt: 1, reason: text("declined") },
        ChangeKind::SeatsSold {
            event,
            booking,
            user,
            seats: vec![1, 300],
            amount: 16_000,
            intent: text("pi_1"),
        },
        ChangeKind::RefundOwed { booking, intent: text("pi_1"), amount: 16_000 },
        ChangeKind::VenuePut { venue: VenueId(5) },
        ChangeKind::UserChanged { user },
        ChangeKind::SeatMapSealed { map: SeatMapHash([9; 32]), seats: 20_000 },
    ];
    numbered_changes(kinds)
}

/// A state with a record of each kind.
pub(crate) fn world() -> World {
    let gala = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(gala, 6, |_| ());
    let map = map_hash(&crate::fixture::map_bytes(6));
    let doc = Box::new(Venue { map, ..venue() });
    world.done(CommandKind::PutVenue { venue: VenueId(5), doc });
    world.done(CommandKind::RegisterUser { user: UserId(3), doc: Box::new(user()) });
    world.now_ms = 1_000;
    world.held(1, gala, &[0]);
    let paid = booking(world.hold(2, 0xbeef, gala, &[1, 2]));
    let id = paid.booking;
    let by = UserId(2);
    world.answer(by, 1, CommandKind::BeginPayment { booking: id, amount: paid.total }).unwrap();
    let intent = "pi_1".to_owned();
    world.done(CommandKind::AttachIntent { booking: id, attempt: 1, intent: intent.clone() });
    world.answer(by, 1, CommandKind::ConfirmPayment { booking: id, attempt: 1, intent }).unwrap();
    world.hold(4, 4, gala, &[2, 3]).expect_err("seat 2 is sold");
    world
}

/// One command of each kind that was introduced with places.
fn place_commands() -> Vec<Command> {
    let event = EventId(0xe0);
    let booking = BookingId(0xb0 << 100);
    let text = |text: &str| text.to_owned();
    let wanted = |together| Wanted {
        quantity: 4,
        categories: vec![0, 2],
        sections: vec![1],
        price_max: Some(9_000),
        together,
        accessible: true,
    };
    let cart = |best| Cart { seats: vec![7, 300], best, areas: vec![(0, 3)], types: Vec::new() };
    let refund =
        RefundOrder { places: vec![0, 2], seats: Vec::new(), reason: text("ill"), block: true };
    let kinds = [
        CommandKind::HoldCart { event, cart: Box::new(cart(None)) },
        CommandKind::HoldCart { event, cart: Box::new(cart(Some(wanted(Together::Preferred)))) },
        CommandKind::HoldCart { event, cart: Box::new(cart(Some(wanted(Together::SameRow)))) },
        CommandKind::HoldCart { event, cart: Box::new(cart(Some(wanted(Together::Adjacent)))) },
        CommandKind::ExtendHold { booking },
        CommandKind::ReleasePlaces { booking, places: vec![1, 2] },
        CommandKind::BlockSeats { event, seats: vec![4, 5], reason: text("camera") },
        CommandKind::UnblockSeats { event, seats: vec![4] },
        CommandKind::RefundPlaces { booking, refund: Box::new(refund) },
        CommandKind::SettleRefund { booking, refund: 0, reference: text("re_1") },
        CommandKind::TransferTicket { booking, place: 1, version: 0, to: UserId(4) },
        CommandKind::RedeemTicket { booking, place: 1, version: 1, door: text("north") },
        CommandKind::UnredeemTicket { booking, place: 1 },
    ];
    numbered_commands(kinds)
}

fn place_changes() -> Vec<Change> {
    let event = EventId(0xe0);
    let booking = BookingId(0xb0 << 100);
    let text = |text: &str| text.to_owned();
    let kinds = [
        ChangeKind::PlacesChanged {
            event,
            booking,
            areas: vec![(0, 3)],
            state: BookingState::Refunded,
        },
        ChangeKind::HoldExtended { booking, expires_ms: 1_200_000 },
        ChangeKind::SeatsBlocked { event, seats: vec![4, 5], reason: text("camera") },
        ChangeKind::SeatsUnblocked { event, seats: vec![4] },
        ChangeKind::PlacesRefunded { booking, refund: 1, places: vec![0, 2], amount: 13_000 },
        ChangeKind::RefundSettled { booking, refund: 1, reference: text("re_1") },
        ChangeKind::TicketTransferred { booking, place: 1, to: UserId(4), version: 1 },
        ChangeKind::TicketRedeemed { booking, place: 1, door: text("north") },
        ChangeKind::TicketUnredeemed { booking, place: 1 },
    ];
    numbered_changes(kinds)
}

/// A state with blocked seats, and a booking to which everything has happened.
fn place_world() -> World {
    let event = EventId(0xa7e4a);
    let mut world = World::at_version(1);
    let map = world.upload_bytes(crate::fixture::arena_bytes());
    world.done(CommandKind::CreateEvent { event, spec: Box::new(spec(map)) });
    world.done(CommandKind::PublishEvent { event });
    world.now_ms = 1_000;
    let (seats, reason) = (vec![20, 21], "camera".to_owned());
    world.done(CommandKind::BlockSeats { event, seats, reason });
    let best = Some(Wanted { quantity: 3, ..Wanted::default() });
    let cart = Box::new(Cart { best, areas: vec![(0, 2)], ..Cart::default() });
    let by = UserId(2);
    let held = booking(world.answer(by, 1, CommandKind::HoldCart { event, cart }));
    let id = held.booking;
    let mut go = |key: u128, kind: CommandKind| booking(world.answer(by, key, kind));
    // Without keys: these records are from before keys of extensions, and contents of requests to give places back,
    // were stored.
    go(0, CommandKind::ExtendHold { booking: id });
    let left = go(0, CommandKind::ReleasePlaces { booking: id, places: vec![4] });
    go(4, CommandKind::BeginPayment { booking: id, amount: left.total });
    let intent = "pi_1".to_owned();
    world.done(CommandKind::AttachIntent { booking: id, attempt: 1, intent: intent.clone() });
    let mut go = |key: u128, kind: CommandKind| booking(world.answer(by, key, kind));
    go(5, CommandKind::ConfirmPayment { booking: id, attempt: 1, intent });
    let refund =
        RefundOrder { places: vec![0], seats: Vec::new(), reason: "ill".to_owned(), block: true };
    go(0, CommandKind::RefundPlaces { booking: id, refund: Box::new(refund) });
    go(7, CommandKind::SettleRefund { booking: id, refund: 0, reference: "re_1".to_owned() });
    let to = UserId(4);
    go(8, CommandKind::TransferTicket { booking: id, place: 1, version: 0, to });
    let door = "north".to_owned();
    go(9, CommandKind::RedeemTicket { booking: id, place: 1, version: 1, door });
    world
}

/// A golden file, and the values whose bytes it has. Its `batch`, `feed` and `digest` cover all the values, so
/// additions get a file of their own.
pub(crate) struct Golden {
    pub(crate) file: &'static str,
    pub(crate) commands: fn() -> Vec<Command>,
    pub(crate) changes: fn() -> Vec<Change>,
    pub(crate) world: fn() -> World,
    /// Kinds of records that the file must have.
    pub(crate) kinds: &'static [u8],
}

/// A golden file whose values come from one module.
macro_rules! golden {
    ($file:literal, $module:ident, $kinds:expr) => {
        Golden {
            file: $file,
            commands: $module::commands,
            changes: $module::changes,
            world: $module::world,
            kinds: $kinds,
        }
    };
}

const GOLDENS: [Golden; 38] = [
    Golden { file: "v1.txt", commands, changes, world, kinds: &[0, 1, 2, 3, 4, 5, 6, 7] },
    Golden {
        file: "v1-places.txt",
        commands: place_commands,
        changes: place_changes,
        world: place_world,
        kinds: &[0, 1, 4, 5, 6, 8, 9],
    },
    golden!("v1-blocked.txt", blocked, &[0, 1, 4, 8]),
    golden!("v1-corrected.txt", venue_corrections, &[0, 1, 4]),
    golden!("v1-zones.txt", time_zones, &[0, 1, 2, 4]),
    golden!("v1-queue.txt", waiting_room, &[0, 1, 4, 16, 17, 18, 19]),
    golden!("v1-life.txt", lifecycle, &[0, 1, 2, 3, 4, 5, 6, 7, 10]),
    golden!("v1-doors.txt", doors, &[0, 1, 2, 3, 4, 5, 6, 7, 9, 14]),
    golden!("v1-money.txt", money, &[0, 1, 4, 5, 6, 9, 15]),
    golden!("v1-consumers.txt", consumers, &[0, 1, 4, 22]),
    golden!("v1-waitlist.txt", waitlist, &[0, 1, 4, 5, 6, 9, 20, 21]),
    golden!("v1-terms.txt", terms, &[0, 1, 4, 5, 6, 11, 13]),
    golden!("v1-user-lists.txt", user_lists, &[0, 1, 4, 24]),
    golden!("v1-exchange.txt", exchange, &[0, 1, 4, 5, 6, 9, 15]),
    golden!("v1-retention.txt", retention, &[0, 1, 4, 6, 25]),
    golden!("v2-sale-ends.txt", sale_ends, &[0, 1, 4, 10, 35]),
    golden!("v2-imports.txt", imports, &[0, 1, 4, 5, 6, 9, 13, 15, 29, 35, 53]),
    golden!("v2-grace-period.txt", grace_period, &[0, 1, 4, 28, 35, 38]),
    golden!("v2-adjustments.txt", adjustments, &[0, 1, 4, 5, 6, 9, 11, 13, 15, 35]),
    golden!("v1-requests.txt", requests, &[0, 1, 3, 4, 12, 28]),
    golden!("v3-moves.txt", moves, &[0, 1, 4, 5, 6, 9, 15, 35]),
    golden!("v3-combined.txt", combined, &[0, 1, 4, 5, 6, 9, 15, 35, 36]),
    golden!("v4-chargeback-shifts.txt", chargeback_shifts, &[0, 1, 4, 5, 6, 13, 15, 35, 36]),
    golden!("v4-refund-reports.txt", refund_reports, &[0, 1, 4, 5, 6, 9, 15, 35, 36]),
    golden!("v3-seasons.txt", seasons, &[0, 1, 4, 5, 6, 9, 11, 13, 15, 35, 36, 53]),
    golden!("v4-renewals.txt", renewals, &[0, 1, 4, 5, 6, 9, 11, 13, 15, 35, 36, 53]),
    golden!(
        "v4-purchases.txt",
        purchases,
        &[0, 1, 4, 5, 6, 9, 11, 13, 15, 29, 35, 36, 53, 80, 105, 106]
    ),
    golden!(
        "v4-removed-and-restored.txt",
        removed_and_restored,
        &[0, 1, 4, 5, 6, 8, 9, 15, 35, 36, 80, 113]
    ),
    golden!("v3-plan-changes.txt", plan_changes, &[0, 1, 4, 5, 6, 8, 28, 35]),
    golden!("v1-returns.txt", returns, &[0, 1, 4, 5, 6, 9, 11, 15]),
    golden!("v1-texts.txt", sms, &[0, 1, 3, 4, 12]),
    golden!("v1-accounts.txt", accounts, &[0, 1, 3, 4, 12]),
    golden!("v1-organisations.txt", organisations, &[0, 1, 2, 4, 26, 27]),
    golden!("v1-webhooks.txt", webhooks, &[0, 26]),
    golden!("v1-desk.txt", desk, &[0, 1, 4, 5, 6, 13]),
    Golden {
        file: "v2-buyer-rules.txt",
        commands: buyers::rule_commands,
        changes: buyers::changes,
        world: buyers::world_with_notes,
        kinds: &[0, 1, 4, 5, 6, 35, 43],
    },
    golden!("v1-buyers.txt", buyers, &[0, 1, 4, 5, 6, 29]),
    golden!("v1-risk.txt", risk, &[0, 1, 4, 5, 6, 40]),
];

/// Returns the state of a golden file, with the log that led to it.
pub(crate) fn world_of(file: &str) -> Option<World> {
    GOLDENS.iter().find(|golden| golden.file == file).map(|golden| (golden.world)())
}

fn records(state: &State) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let keys = state.record_keys().into_iter();
    keys.filter_map(|key| Some((key.to_bytes(), state.encode_record(key)?))).collect()
}

fn written(golden: &Golden) -> BTreeMap<String, Vec<u8>> {
    let mut out = BTreeMap::new();
    let all = (golden.commands)();
    for (number, command) in (1..).zip(&all) {
        let kind = format!("{:?}", command.kind);
        let name = kind.split([' ', '(']).next().unwrap();
        let bytes = codec::encode_batch(1_800_000_000_000, std::iter::once(command));
        // A kind that occurs more than once, in its variants, has its number too.
        let twin = all.iter().filter(|other| format!("{:?}", other.kind).starts_with(name)).count();
        let number = if twin > 1 { format!(" {number}") } else { String::new() };
        out.insert(format!("command {name}{number}"), bytes.to_vec());
    }
    out.insert("batch".to_owned(), codec::encode_batch(1_800_000_000_000, all.iter()).to_vec());
    for change in (golden.changes)() {
        let kind = format!("{:?}", change.kind);
        let name = kind.split([' ', '(']).next().unwrap();
        let bytes = codec::encode_changes(std::iter::once(&change));
        out.insert(format!("change {name}"), bytes);
    }
    out.insert("feed".to_owned(), codec::encode_changes((golden.changes)().iter()));
    let world = (golden.world)();
    for (key, bytes) in records(&world.state) {
        out.insert(format!("record {}", hex(&key)), bytes);
    }
    out.insert("digest".to_owned(), world.state.digest().to_vec());
    out
}

pub(crate) fn check_written(golden: &Golden) {
    let written = written(golden).into_iter().map(|(name, bytes)| (name, hex(&bytes)));
    file::check(&Path::new(DIR).join(golden.file), &LINES, &written.collect::<Vec<_>>());
}

#[test]
fn bytes_are_those_of_the_golden_files() {
    GOLDENS.iter().for_each(check_written);
}

pub(crate) fn check_read(golden: &Golden) {
    let lines = file::read(&Path::new(DIR).join(golden.file), &LINES).into_iter();
    let lines: BTreeMap<_, _> = lines.map(|(name, bytes)| (name, unhex(&bytes))).collect();
    let read = codec::decode_batch(&lines["batch"]).unwrap();
    let commands = (golden.commands)();
    assert_eq!(read, Batch { stamp_ms: 1_800_000_000_000, commands });
    assert_eq!(codec::decode_changes(&lines["feed"]).unwrap(), (golden.changes)());
    let mut state = State::new(rowlock_core::Config::default());
    let mut kinds = std::collections::BTreeSet::new();
    for (name, bytes) in &lines {
        if let Some(key) = name.strip_prefix("record ") {
            let key = RecordKey::from_bytes(&unhex(key)).unwrap();
            kinds.insert(unhex(&name["record ".len()..])[0]);
            state.load_record(key, bytes).unwrap();
        }
    }
    state.finish_load().unwrap();
    assert_eq!(kinds.into_iter().collect::<Vec<u8>>(), golden.kinds);
    assert_eq!(state.digest().to_vec(), lines["digest"]);
    assert_eq!(state.audit(), Vec::<String>::new());
}

#[test]
fn golden_bytes_are_read_as_what_was_written() {
    GOLDENS.iter().for_each(check_read);
}

#[test]
fn damaged_bytes_are_an_error_and_never_a_panic() {
    let all: Vec<Command> = GOLDENS.iter().flat_map(|golden| (golden.commands)()).collect();
    let bytes = codec::encode_batch(1, all.iter()).to_vec();
    for end in 1..bytes.len() {
        codec::decode_batch(&bytes[..end]).expect_err("cut short");
    }
    for at in 0..bytes.len() {
        for bit in 0..8 {
            let mut bent = bytes.clone();
            bent[at] ^= 1 << bit;
            codec::decode_batch(&bent).ok();
        }
    }
    let mut longer = bytes.clone();
    longer.push(0);
    codec::decode_batch(&longer).expect_err("more than a batch");
    let mut newer = bytes;
    newer[0] = 3;
    assert!(matches!(codec::decode_batch(&newer), Err(codec::Error::Version(3))));
}

#[test]
fn records_that_do_not_belong_together_are_refused() {
    let world = world();
    let records = records(&world.state);
    let load = |skip: u8| {
        let mut state = State::new(rowlock_core::Config::default());
        for (key, bytes) in records.iter().filter(|(key, _)| key[0] != skip) {
            state.load_record(RecordKey::from_bytes(key).unwrap(), bytes)?;
        }
        state.finish_load()
    };
    load(99).expect("all of them are a state");
    for (skip, what) in [(1, "maps"), (4, "events"), (5, "seats"), (6, "bookings")] {
        assert!(load(skip).is_err(), "without {what}");
    }
}
