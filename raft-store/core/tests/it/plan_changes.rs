//! Replacing the seat map of an event that has sold seats. The model's histories mix it with all other commands.

use std::collections::BTreeMap;

use rowlock_core::seat_state::{AVAILABLE, BLOCKED, SOLD};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, SeatMapHash, UserId};
use rowlock_proto::seat_map::{REMOVED_REASON, SeatMap};
use rowlock_types::money::DirectSale;
use rowlock_types::{
    Answer, Cart, CommandKind, LifeCommand, MapChange, MoneyCommand, Reply, SYSTEM, Tender,
};

use crate::fixture::{NEWEST, World, arena_bytes, map_bytes};

const EVENT: EventId = EventId(0x91a4);

/// Four seats, of which the first is sold.
fn world() -> World {
    world_at(NEWEST)
}

fn world_at(version: u32) -> World {
    let mut world = World::at_version(version).with_sale(EVENT, 4, |_| ());
    let booking = world.held(1, EVENT, &[0]);
    let (reference, reason) = ("till".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount: 8_000, reference, reason });
    world
        .answer(SYSTEM, 1, CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale }))
        .unwrap();
    world
}

fn map_of(world: &World) -> SeatMapHash {
    world.state.event(EVENT).unwrap().spec.map
}

fn command(from: SeatMapHash, to: SeatMapHash, removed: &[u32]) -> CommandKind {
    let change = Box::new(MapChange { from, to, removed: removed.to_vec() });
    CommandKind::ReplaceMap { event: EVENT, change }
}

fn replace(world: &mut World, map: Vec<u8>, removed: &[u32]) -> Answer {
    let (from, to) = (map_of(world), world.upload_bytes(map));
    world.answer(SYSTEM, 0, command(from, to, removed))
}

fn edited(bytes: &[u8], edit: impl FnOnce(&mut SeatMap)) -> Vec<u8> {
    let mut map = SeatMap::decode(bytes).unwrap();
    edit(&mut map);
    map.encode().unwrap()
}

#[track_caller]
fn refused(world: &mut World, map: Vec<u8>, removed: &[u32]) -> (ErrorCode, Vec<u32>) {
    world.upload_bytes(map.clone());
    let before = world.state.digest();
    let refusal = replace(world, map, removed).unwrap_err();
    assert_eq!(world.state.digest(), before, "a refusal changes nothing");
    (refusal.code, refusal.seats)
}

#[test]
fn p1_new_map_keeps_bookings_blocks_removed_seats_and_sells_added_ones() {
    let mut world = world();
    let bookings = world.state.bookings_of(EVENT, 0, 9);
    assert_eq!(replace(&mut world, map_bytes(5), &[2]), Ok(Reply::Done));
    assert_eq!(world.state.bookings_of(EVENT, 0, 9), bookings);
    assert_eq!(world.state.seats(EVENT).unwrap(), [SOLD, AVAILABLE, BLOCKED, AVAILABLE, AVAILABLE]);
    assert_eq!(world.hold(2, 2, EVENT, &[0, 2, 4]).unwrap_err().seats, [0, 2]);
    world.held(2, EVENT, &[4]);
    assert_eq!(world.reloaded().seats(EVENT), world.state.seats(EVENT));
}

#[test]
fn p3_every_record_that_a_larger_map_changes_is_flushed() {
    let records = |world: &World| {
        let keys = world.state.record_keys().into_iter();
        BTreeMap::from_iter(keys.filter_map(|key| Some((key, world.state.encode_record(key)?))))
    };
    let mut world = world();
    drop(world.state.take_dirty());
    let before = records(&world);
    replace(&mut world, map_bytes(10_000), &[3]).unwrap();
    let dirty = world.state.take_dirty();
    for (key, bytes) in records(&world) {
        assert!(dirty.contains(&key) || before.get(&key) == Some(&bytes), "{key:?}");
    }
}

#[test]
fn seat_that_is_sold_held_or_unknown_cannot_be_removed() {
    let mut world = world();
    world.held(2, EVENT, &[1]);
    assert_eq!(refused(&mut world, map_bytes(5), &[0, 1, 2]), (ErrorCode::SeatTaken, vec![0, 1]));
    assert_eq!(refused(&mut world, map_bytes(5), &[2, 4]), (ErrorCode::SeatUnknown, vec![4]));
    world.now_ms += 700_000;
    assert_eq!(replace(&mut world, map_bytes(5), &[1]), Ok(Reply::Done), "the hold is due");
}

#[test]
fn seat_that_a_booking_names_keeps_its_category_even_after_the_hold_ended() {
    let mut world = world();
    let booking = world.held(2, EVENT, &[1]);
    world.answer(UserId(2), 2, CommandKind::ReleaseHold { booking }).unwrap();
    let from = |first: usize| {
        edited(&map_bytes(4), |map| {
            map.sections[0].rows[0].seats[first..].iter_mut().for_each(|it| it.category ^= 1);
        })
    };
    assert_eq!(refused(&mut world, from(0), &[]), (ErrorCode::PricesInUse, vec![0, 1]));
    replace(&mut world, from(2), &[]).unwrap();
    assert_eq!(crate::fixture::booking(world.hold(3, 3, EVENT, &[2])).total, 5_000);
}

#[test]
fn map_that_loses_an_index_or_a_taken_standing_place_is_refused() {
    let mut world = world();
    replace(&mut world, arena_bytes(), &[]).unwrap();
    let cart = Box::new(Cart { areas: vec![(0, 3)], ..Cart::default() });
    world.answer(UserId(2), 2, CommandKind::HoldCart { event: EVENT, cart }).unwrap();
    let mut code =
        |edit: fn(&mut SeatMap)| refused(&mut world, edited(&arena_bytes(), edit), &[]).0;
    assert_eq!(code(|it| it.sections.truncate(1)), ErrorCode::SeatMapInvalid);
    assert_eq!(code(|it| it.areas.clear()), ErrorCode::SeatMapInvalid);
    let add_category = |it: &mut SeatMap| {
        it.categories.push(it.categories[0].clone());
        it.categories[2].name.push('2');
    };
    assert_eq!(code(add_category), ErrorCode::SeatMapInvalid);
    assert_eq!(code(|it| it.areas[0].category = 0), ErrorCode::PricesInUse);
    assert_eq!(code(|it| it.areas[0].capacity = 2), ErrorCode::CapacityInUse);
    replace(&mut world, edited(&arena_bytes(), |it| it.areas[0].capacity = 3), &[]).unwrap();
    assert_eq!(world.state.event(EVENT).unwrap().areas[0].available(), 0);
}

#[test]
fn p4_late_copy_or_stale_edit_does_not_undo_a_later_change() {
    let mut world = world();
    let first = map_of(&world);
    let second = world.upload_bytes(edited(&map_bytes(4), |it| it.width_mm += 1));
    for (key, from, to) in [(7, first, second), (8, second, first), (7, first, second)] {
        assert_eq!(world.answer(SYSTEM, key, command(from, to, &[])), Ok(Reply::Done));
    }
    let mut code = |kind| world.answer(SYSTEM, 0, kind).unwrap_err().code;
    assert_eq!(code(command(second, second, &[])), ErrorCode::SeatMapChanged);
    assert_eq!(code(command(first, SeatMapHash([0; 32]), &[])), ErrorCode::SeatMapNotFound);
    assert_eq!(map_of(&world), first);
}

#[test]
fn map_stays_before_version_3_and_once_a_cancellation_has_begun() {
    let mut world = World::at_version(2).with_sale(EVENT, 4, |_| ());
    let schedule = LifeCommand::ScheduleCancellation { event: EVENT, grace_ms: 600_000 };
    assert_eq!(refused(&mut world, map_bytes(5), &[]).0, ErrorCode::UpgradeNotFinalized);
    world.done(CommandKind::RaiseVersion { version: NEWEST });
    world.done(CommandKind::Life(schedule));
    assert_eq!(refused(&mut world, map_bytes(5), &[]).0, ErrorCode::CancellationPending);
    world.done(CommandKind::CancelEvent { event: EVENT });
    assert_eq!(refused(&mut world, map_bytes(5), &[]).0, ErrorCode::EventStateConflict);
}

fn block(world: &mut World, seats: &[u32], reason: &str) {
    let (seats, reason) = (seats.to_vec(), reason.to_owned());
    world.done(CommandKind::BlockSeats { event: EVENT, seats, reason });
}

/// Returns the removed seats, which a restart must find too.
fn removed(world: &World) -> Vec<u32> {
    let blocked = world.state.blocked(EVENT).unwrap();
    assert_eq!(world.reloaded().blocked(EVENT), Some(blocked));
    blocked.removed.iter().copied().collect()
}

#[test]
fn reason_decides_which_seats_are_removed_only_before_version_4() {
    for (version, expected) in [(3, [2]), (4, [1]), (NEWEST, [1])] {
        let mut world = world_at(version);
        replace(&mut world, map_bytes(4), &[1]).unwrap();

        block(&mut world, &[2], REMOVED_REASON);
        block(&mut world, &[1, 3], "camera");

        assert_eq!(removed(&world), expected, "version {version}");
        assert_eq!(world.state.seats(EVENT).unwrap(), [SOLD, BLOCKED, BLOCKED, BLOCKED]);
    }
}

#[test]
fn seat_that_was_removed_before_version_4_stays_removed_until_it_is_unblocked() {
    let mut world = world_at(3);
    replace(&mut world, map_bytes(4), &[1]).unwrap();
    world.done(CommandKind::RaiseVersion { version: NEWEST });
    world.state = world.reloaded();

    block(&mut world, &[1, 2, 3], REMOVED_REASON);
    assert_eq!(removed(&world), [1]);
    replace(&mut world, map_bytes(4), &[2]).unwrap();
    assert_eq!(removed(&world), [1, 2]);

    // Unblocking restores a removed seat.
    world.done(CommandKind::UnblockSeats { event: EVENT, seats: vec![1] });
    assert_eq!(removed(&world), [2]);
    world.held(2, EVENT, &[1]);
}
