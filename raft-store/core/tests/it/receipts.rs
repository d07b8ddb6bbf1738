//! Receipts and credit notes: kept as they were first issued, and numbered without gaps.

use rowlock_core::codec::ReceiptNumberRecord;
use rowlock_core::directory::organisations::receipt_numbers::RunningNumber;
use rowlock_core::{RecordKey, State};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, OrganisationId, UserId};
use rowlock_types::money::{DirectSale, Paper};
use rowlock_types::{CommandKind, MoneyCommand, OrganisationCommand, SYSTEM, Tender};

use super::fixture::{NEWEST, World};

const GALA: EventId = EventId(0x600d);
const SELLER: OrganisationId = OrganisationId(0);

fn store_receipt(booking: BookingId, place: u32, text: &str) -> CommandKind {
    let paper = Box::new(Paper { place, content: text.as_bytes().to_vec() });
    CommandKind::Money(MoneyCommand::KeepPaper { booking, paper })
}

fn assign_number(
    organisation: OrganisationId,
    booking: BookingId,
    paper: u32,
    year: u16,
) -> CommandKind {
    let command = OrganisationCommand::NumberPaper { organisation, booking, paper, year };
    CommandKind::Organisation(command)
}

fn sell(world: &mut World, event: EventId, seat: u32) -> BookingId {
    let booking = world.held(1, event, &[seat]);
    let amount = world.state.booking(booking).expect("held just now").total;
    let (reference, reason) = ("till 1".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
    let sale = CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale });
    world.answer(SYSTEM, world.index.into(), sale).expect("it is a live hold");
    booking
}

#[test]
fn audit_finds_a_missing_or_repeated_receipt_number() {
    for (numbers, is_whole) in [(&[3, 1, 2][..], true), (&[1, 3], false), (&[1, 1, 3], false)] {
        let mut state = State::default();
        for (place, &number) in (0..).zip(numbers) {
            let key = RecordKey::ReceiptNumber(SELLER, BookingId::from_bytes([0; 16]), place);
            let given = RunningNumber { series: 0, year: 2030, number };
            state.load_record(key, &ReceiptNumberRecord::encode(given)).unwrap();
        }
        assert_eq!(state.audit().is_empty(), is_whole, "{numbers:?}");
    }
}

#[test]
fn receipt_stored_twice_keeps_its_first_content() {
    let mut world = World::on_sale(GALA, 6, |_| ());
    let held = world.held(1, GALA, &[0]);
    let unpaid = world.answer(SYSTEM, 1, store_receipt(held, 0, "too early"));
    assert_eq!(unpaid.unwrap_err().code, ErrorCode::BookingStateConflict);
    let booking = sell(&mut world, GALA, 1);
    let before = world.state.booking(booking);
    // The buyer may not write receipts.
    let own = world.answer(UserId(1), 1, store_receipt(booking, 0, "mine"));
    assert_eq!(own.unwrap_err().code, ErrorCode::NotAllowed);
    let changes = world.state.take_changes().len();
    world.done(store_receipt(booking, 0, "first"));
    world.done(store_receipt(booking, 0, "of another server"));
    world.done(store_receipt(booking, 7, "credit note"));
    let texts = |world: &World| -> Vec<String> {
        let receipts = world.reloaded().receipts(booking).unwrap();
        receipts.into_iter().map(|paper| String::from_utf8(paper.content).unwrap()).collect()
    };
    assert_eq!(texts(&world), ["first", "credit note"]);
    // The feed does not mention receipts, and the booking looks as before.
    assert!(changes > 0 && world.state.take_changes().is_empty());
    assert_eq!(world.state.booking(booking), before);
    let long = store_receipt(booking, 8, &"x".repeat((64 << 10) + 1)).check();
    assert_eq!(long.unwrap_err().code, ErrorCode::Invalid);
}

#[test]
fn messages_leave_room_for_receipts_after_the_upgrade() {
    let mut world = World::at_version(1).with_sale(GALA, 6, |_| ());
    let (booking, message) = (sell(&mut world, GALA, 1), 1 << 31);
    (0..512).for_each(|number| world.done(store_receipt(booking, message + number, "sent")));
    let full = world.answer(SYSTEM, 1, store_receipt(booking, 0, "receipt"));
    assert_eq!(full.unwrap_err().code, ErrorCode::Invalid);
    world.done(CommandKind::RaiseVersion { version: NEWEST });
    world.done(store_receipt(booking, 0, "receipt"));
    world.done(store_receipt(booking, message + 512, "sent"));
    let stored = world.reloaded().receipts(booking).unwrap();
    let places: Vec<u32> = stored.iter().map(|paper| paper.place).collect();
    assert_eq!((places.len(), places[0]), (513, message + 1));
    assert_eq!(places[511..], [0, message + 512]);
}

#[test]
fn receipt_numbers_have_no_gaps_when_requests_are_repeated() {
    let mut world = World::on_sale(GALA, 6, |_| ());
    let (one, two) = (sell(&mut world, GALA, 0), sell(&mut world, GALA, 1));
    let stranger = world.answer(UserId(1), 1, assign_number(SELLER, one, 0, 2026));
    assert_eq!(stranger.unwrap_err().code, ErrorCode::NotAllowed);
    for (booking, paper, year) in [
        (two, 0, 2026),
        (one, 0, 2026),
        // A retry by a server whose clock is in another year keeps the first number.
        (two, 0, 2027),
        (one, 9, 2027),
        (two, 9, 2026),
    ] {
        world.done(assign_number(SELLER, booking, paper, year));
        world.state = world.reloaded();
    }
    // Another seller has numbers of its own.
    world.done(assign_number(OrganisationId(5), one, 0, 2026));
    let given = |year, number| RunningNumber { series: 0, year, number };
    assert_eq!(
        world.state.receipt_numbers(SELLER, one),
        [(0, given(2026, 2)), (9, given(2027, 1))]
    );
    assert_eq!(
        world.state.receipt_numbers(SELLER, two),
        [(0, given(2026, 1)), (9, given(2026, 3))]
    );
    assert_eq!(world.state.receipt_numbers(OrganisationId(5), one), [(0, given(2026, 1))]);
}
