//! Descriptive data that no rule reads.

use rowlock_core::codec::record_key::BODY_TAGS;
use rowlock_core::{KEPT_MS, RecordKey};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, OrganisationId, UserId, VenueId};
use rowlock_types::attributes::{AttributePatch, Holder, KEYS_MAX, VALUE_BYTES_MAX};
use rowlock_types::{ChangeKind, CommandKind, LifeCommand, SYSTEM};

use super::fixture::World;
use super::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const EVENT: EventId = EventId(0x600d);

fn host() -> Holder {
    Holder::name("host", "tickets.example.org")
}

fn command(holder: impl Into<Holder>, patch: AttributePatch) -> CommandKind {
    CommandKind::SetAttributes { holder: holder.into(), patch: Box::new(patch) }
}

fn set(key: &str, value: &str) -> AttributePatch {
    AttributePatch::default().set(key, value)
}

fn refusal(world: &mut World, kind: CommandKind) -> ErrorCode {
    world.answer(SYSTEM, 0, kind).unwrap_err().code
}

/// A state in which an event, a name and a released hold have attributes.
fn described() -> (World, BookingId) {
    describe(World::on_sale(EVENT, 6, |_| ()))
}

fn describe(mut world: World) -> (World, BookingId) {
    let booking = world.held(1, EVENT, &[0]);
    world.done(command(EVENT, set("run", "7").set("poster", "p")));
    world.done(command(booking, set("language", "de")));
    world.done(command(host(), set("organisation", "a")));
    world.answer(UserId(1), 0, CommandKind::ReleaseHold { booking }).unwrap();
    (world, booking)
}

#[test]
fn p4_patch_keeps_other_keys_and_a_late_duplicate_changes_nothing() {
    let (mut world, _) = described();
    let first = command(EVENT, set("run", "8").remove("poster").set("a", "b"));
    world.answer(SYSTEM, 91, first.clone()).unwrap();
    world.answer(SYSTEM, 92, command(EVENT, set("run", "9"))).unwrap();
    let last = world.state.take_changes().pop().unwrap();
    assert!(matches!(last.kind, ChangeKind::EventChanged { event: EVENT, .. }));
    world.answer(SYSTEM, 91, first).unwrap();
    world.answer(SYSTEM, 93, command(EVENT, set("run", "9"))).unwrap();
    assert_eq!(world.state.take_changes(), []);
    let found = world.reloaded().attributes(EVENT.into());
    assert_eq!(Vec::from_iter(found.iter()), [("a", "b"), ("run", "9")]);
}

#[test]
fn name_belongs_to_its_first_claimant_until_it_is_released() {
    let (mut world, _) = described();
    let claim = |by| command(host(), set("organisation", by).only_if("organisation", None));
    let release = |by| command(host(), set("organisation", "").only_if("organisation", Some(by)));
    world.done(claim("a"));
    assert_eq!(refusal(&mut world, claim("b")), ErrorCode::AlreadyExists);
    assert_eq!(refusal(&mut world, release("b")), ErrorCode::AlreadyExists);
    world.done(release("a"));
    assert!(!world.state.record_keys().iter().any(|key| matches!(key, RecordKey::Attributes(..))));
    world.done(claim("b"));
}

#[test]
fn patch_over_a_bound_or_for_an_unknown_holder_changes_nothing() {
    let (mut world, booking) = described();
    let long = "x".repeat(VALUE_BYTES_MAX);
    let fill = |keys: usize, value: &str| {
        (0..keys).fold(AttributePatch::default(), |patch, key| patch.set(&key.to_string(), value))
    };
    let too_long = format!("{long}x");
    for patch in [set("", "a"), set("A", "a"), set("a", &too_long), fill(KEYS_MAX + 1, "a")] {
        assert_eq!(command(EVENT, patch).check().unwrap_err().code, ErrorCode::Invalid);
    }
    let before = world.state.digest();
    for (kind, code) in [
        (command(EVENT, fill(KEYS_MAX, "a")), ErrorCode::Invalid),
        (command(host(), fill(4, &long)), ErrorCode::Invalid),
        (command(booking, fill(1, &long)), ErrorCode::Invalid),
        (command(EventId(1), fill(1, "a")), ErrorCode::EventNotFound),
        (command(VenueId(1), fill(1, "a")), ErrorCode::VenueNotFound),
        (command(OrganisationId(1), fill(1, "a")), ErrorCode::OrganisationNotFound),
        (command(BookingId(booking.0 ^ 1), fill(1, "a")), ErrorCode::BookingNotFound),
    ] {
        assert_eq!(refusal(&mut world, kind), code);
    }
    assert_eq!(world.state.digest(), before);
    assert!(world.state.attributes(BookingId(booking.0 ^ 1).into()).is_empty());
    let mut old = World::at_version(1).with_sale(EVENT, 6, |_| ());
    assert_eq!(refusal(&mut old, command(EVENT, fill(1, "a"))), ErrorCode::UpgradeNotFinalized);
}

#[test]
fn cold_event_keeps_its_own_attributes_and_reads_those_of_bookings_back() {
    let (World { mut state, .. }, booking) = described();
    let no = state.event_number(EVENT).unwrap();
    // Only records that were marked as dirty reach the disk.
    let written = state.take_dirty().into_iter().filter(|key| key.event() == Some(no));
    let rows: Vec<_> = written.filter_map(|key| Some((key, state.encode_record(key)?))).collect();
    drop(state.evict_over(0));
    assert!(state.is_cold(no));
    assert_eq!(state.attributes(EVENT.into()).parse::<u32>("run"), Some(7));
    assert!(!BODY_TAGS.contains(&RecordKey::EventAttributes(no).to_bytes()[0]));
    state.load_cold_event(no, &rows).unwrap();
    assert_eq!(state.attributes(EVENT.into()).get("poster"), Some("p"));
    assert_eq!(state.attributes(booking.into()).get("language"), Some("de"));
}

#[test]
fn attributes_of_an_unpaid_booking_are_collected_with_it() {
    let (mut world, _) = described();
    world.now_ms += 2 * KEPT_MS;
    let collect = CommandKind::Life(LifeCommand::Collect { event: EVENT, max: 100 });
    world.answer(SYSTEM, 0, collect).unwrap();
    let keys = world.state.record_keys();
    assert!(!keys.iter().any(|key| matches!(key, RecordKey::BookingAttributes(..))));
}

#[test]
fn attributes_match_their_golden_bytes() {
    let commands = || numbered_commands([command(host(), set("a", "b").only_if("a", None))]);
    let changes = || numbered_changes([]);
    let world = || describe(World::at_version(1).with_sale(EVENT, 6, |_| ()).upgraded(2)).0;
    let kinds = &[0, 1, 4, 6, 35, 57, 58, 59];
    let golden = Golden { file: "v2-attributes.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
