//! Reservations, and the mark on a sale that only reads like a move.

use rowlock_proto::ids::{BookingId, EventId};
use rowlock_types::money::DirectSale;
use rowlock_types::reservations::{Reservation, WantedPlaces};
use rowlock_types::stored_texts::move_origin;
use rowlock_types::{CommandKind, MoneyCommand, Tender};

use super::combined::apply_all;
use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const EVENT: EventId = EventId(7);

/// Leaves one reservation open, and one ended.
fn steps(booking: BookingId, begun_ms: u64) -> [CommandKind; 2] {
    let wanted = Box::new(WantedPlaces { seats: vec![2], ..WantedPlaces::default() });
    [
        CommandKind::ReservePlaces {
            booking,
            reservation: Reservation { id: 1, begun_ms },
            wanted,
        },
        CommandKind::EndReservation { booking, reservation: Reservation { id: 2, begun_ms } },
    ]
}

fn world() -> World {
    let mut world = World::at_version(5).with_sale(EVENT, 8, |spec| spec.prices.fill(100));
    let booking = world.held(1, EVENT, &[0]);

    let reference = move_origin(None, booking.reference());
    let sale = DirectSale { tender: Tender::Cash, amount: 100, reference, reason: String::new() };
    let sell = MoneyCommand::ConfirmDirect { booking, sale: Box::new(sale) };
    apply_all(&mut world, [CommandKind::Money(sell)]);

    let now_ms = world.state.clock_ms();
    apply_all(&mut world, steps(booking, now_ms));
    world
}

#[test]
fn reservations_match_their_golden_bytes() {
    let (commands, changes) =
        (|| numbered_commands(steps(BookingId(1), 3)), || numbered_changes([]));
    let kinds = &[0, 1, 4, 5, 6, 8, 15, 35, 36, 123];
    let golden = Golden { file: "v5-reservations.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
