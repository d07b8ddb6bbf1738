//! A code is made of its ticket and version. After a restore, no ticket gets the version of a transfer that was lost.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::access::ReplacementCause;
use rowlock_types::money::DirectSale;
use rowlock_types::{Answer, CommandKind, MoneyCommand, SYSTEM, Tender};

use crate::fixture::{NEWEST, World, booking};

const GALA: EventId = EventId(0x600d);
/// A time in 2027.
const START_MS: u64 = 1_800_000_000_000;

/// Returns a world in which user 1 has bought a ticket.
fn sold(version: u32) -> (World, BookingId) {
    sell_first_ticket(with_gala(World::at_version(version)))
}

pub(crate) fn with_gala(world: World) -> World {
    world.with_sale(GALA, 6, |spec| spec.date_ms = 2 * START_MS)
}

pub(crate) fn sell_first_ticket(mut world: World) -> (World, BookingId) {
    world.now_ms = START_MS;
    let id = sell(&mut world, 0);
    (world, id)
}

fn sell(world: &mut World, seat: u32) -> BookingId {
    let id = world.held(1, GALA, &[seat]);
    let amount = world.state.booking(id).unwrap().total;
    let (reference, reason) = ("till 1".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
    let sale = CommandKind::Money(MoneyCommand::ConfirmDirect { booking: id, sale });
    world.answer(SYSTEM, world.index.into(), sale).unwrap();
    id
}

fn try_transfer(world: &mut World, id: BookingId, version: u32, from: u128, to: u128) -> Answer {
    let transfer = CommandKind::TransferTicket { booking: id, place: 0, version, to: UserId(to) };
    world.answer(UserId(from), 0, transfer)
}

/// Returns the ticket's new version.
pub(crate) fn transfer(
    world: &mut World,
    id: BookingId,
    version: u32,
    from: u128,
    to: u128,
) -> u32 {
    booking(try_transfer(world, id, version, from, to)).tickets[0].1.version
}

fn scan(world: &mut World, id: BookingId, version: u32) -> Result<(), ErrorCode> {
    let redeem = CommandKind::RedeemTicket { booking: id, place: 0, version, door: "North".into() };
    world.answer(SYSTEM, world.index.into(), redeem).map(drop).map_err(|refusal| refusal.code)
}

#[test]
fn p7_code_of_a_lost_transfer_is_refused_after_the_next_from_version_4() {
    let refused = Err(ErrorCode::TicketReplaced);
    for (version, expected) in [(3, Ok(())), (4, refused), (NEWEST, refused)] {
        let (mut original, id) = sold(version);
        let lost = transfer(&mut original, id, 0, 1, 2);

        let (mut restored, _) = sold(version);
        restored.restore();
        transfer(&mut restored, id, 0, 1, 3);

        assert_eq!(scan(&mut restored, id, lost), expected, "version {version}");
    }
}

#[test]
fn later_restore_of_any_backup_gives_a_higher_version_than_those_it_lost() {
    let (mut first, id) = sold(NEWEST);
    first.restore();
    let skipped = transfer(&mut first, id, 0, 1, 2);
    let lost = transfer(&mut first, id, skipped, 2, 3);

    let (mut same_backup, _) = sold(NEWEST);
    same_backup.now_ms += 60_000;
    same_backup.restore();
    assert!(transfer(&mut same_backup, id, 0, 1, 4) > lost);

    // This backup was taken between the two transfers, and the clock has not moved.
    let (mut later_backup, _) = sold(NEWEST);
    later_backup.restore();
    transfer(&mut later_backup, id, 0, 1, 2);
    later_backup.restore();
    assert!(transfer(&mut later_backup, id, skipped, 2, 4) > lost);
}

#[test]
fn versions_skip_once_for_each_restore_and_not_for_newer_bookings() {
    let (mut world, old) = sold(NEWEST);
    world.restore();
    let new = sell(&mut world, 1);
    let skipped = transfer(&mut world, old, 0, 1, 2);

    world.state = world.reloaded();
    world.now_ms += 3_600_000;
    assert_eq!(transfer(&mut world, old, skipped, 2, 3), skipped + 1);
    assert_eq!(transfer(&mut world, new, 0, 1, 2), 1);
    assert_eq!(scan(&mut world, old, skipped + 1), Ok(()));
}

#[test]
fn p4_retry_of_a_transfer_that_skipped_versions_changes_nothing() {
    let (mut world, id) = sold(NEWEST);
    world.restore();
    let skipped = transfer(&mut world, id, 0, 1, 2);
    assert_eq!(transfer(&mut world, id, 0, 1, 2), skipped);

    // After new codes, the first transfer is no longer the last change.
    transfer(&mut world, id, skipped, 2, 2);
    let late = try_transfer(&mut world, id, 0, 1, 2).unwrap_err();
    assert_eq!(late.code, ErrorCode::TicketNotFound);
}

#[test]
fn causes_of_the_last_four_codes_are_kept_across_a_skip() {
    let (mut world, id) = sold(NEWEST);
    let mut versions = vec![0, transfer(&mut world, id, 0, 1, 2)];
    world.restore();
    for holder in 2..6 {
        let version = *versions.last().unwrap();
        versions.push(transfer(&mut world, id, version, holder, holder + 1));
    }

    let access = world.state.booking(id).unwrap().access.unwrap();
    assert_eq!(access.cause(0, versions[0]), ReplacementCause::Unspecified);
    for &version in &versions[1..5] {
        assert_eq!(access.cause(0, version), ReplacementCause::Transferred);
    }
}
