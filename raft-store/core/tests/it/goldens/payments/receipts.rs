//! Records and commands about receipts and their running numbers, for the golden file.

use rowlock_proto::ids::{BookingId, EventId, OrganisationId};
use rowlock_types::money::{DirectSale, Paper};
use rowlock_types::{
    Change, Command, CommandKind, MoneyCommand, OrganisationCommand, SYSTEM, Tender,
};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

fn issued(booking: BookingId, paper: u32) -> [CommandKind; 2] {
    let organisation = OrganisationId(0x0a << 100);
    let content = br#"{"total":8000}"#.to_vec();
    let kept = Box::new(Paper { place: paper, content });
    [
        CommandKind::Money(MoneyCommand::KeepPaper { booking, paper: kept }),
        CommandKind::Organisation(OrganisationCommand::NumberPaper {
            organisation,
            booking,
            paper,
            year: 2026,
        }),
    ]
}

fn commands() -> Vec<Command> {
    numbered_commands(issued(BookingId(0xb0 << 100), 0x2_0001))
}

/// No change has them: receipts are not in the feed.
fn changes() -> Vec<Change> {
    numbered_changes([])
}

/// A state with a booking that has a receipt and a credit note.
fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.now_ms = 1_000;
    let booking = world.held(1, event, &[0, 2]);
    let amount = world.state.booking(booking).expect("held just now").total;
    let (reference, reason) = ("till 1".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Card, amount, reference, reason });
    let sell = CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale });
    world.answer(SYSTEM, 2, sell).expect("it is a live hold");
    [0, 0x2_0000]
        .into_iter()
        .flat_map(|paper| issued(booking, paper))
        .for_each(|it| world.done(it));
    world
}

#[test]
fn receipts_match_their_golden_bytes() {
    let kinds = &[0, 1, 4, 5, 6, 15, 31];
    let golden = Golden { file: "v1-papers.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
