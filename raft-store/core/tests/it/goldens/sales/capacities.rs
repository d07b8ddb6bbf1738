//! Records and commands about capacities and the days of their tickets, for the golden file.

use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::money::DirectSale;
use rowlock_types::terms::{Capacity, Day, TicketType, TypePrice};
use rowlock_types::{Cart, Change, Command, CommandKind, MoneyCommand, Tender, TermsCommand};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

fn setting(event: EventId) -> [CommandKind; 2] {
    let types = ["friday", "pass"].map(|name| TicketType {
        name: name.to_owned(),
        condition: String::new(),
        price: TypePrice::Share(10_000),
        per_booking_max: 0,
        companion: false,
    });
    let capacity = |name: &str, places, types: &[&str], day| Capacity {
        name: name.to_owned(),
        places,
        types: types.iter().map(|&name| name.to_owned()).collect(),
        day,
    };
    let day = |from_ms| Some(Day { from_ms, until_ms: from_ms + 100_000 });
    let capacities = vec![
        capacity("Friday", 5_000, &["friday", "pass"], day(100_000)),
        capacity("Saturday", 2, &["pass"], day(200_000)),
        capacity("Camping", 0, &["friday"], None),
    ];
    let types = TermsCommand::SetTicketTypes { event, types: types.to_vec() };
    [types, TermsCommand::SetCapacities { event, capacities }].map(CommandKind::Terms)
}

fn commands() -> Vec<Command> {
    numbered_commands(setting(EventId(0xe0)))
}

/// There are no new kinds of changes.
fn changes() -> Vec<Change> {
    numbered_changes([])
}

/// A state in which somebody has come with a pass on both days.
fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    setting(event).into_iter().for_each(|command| world.done(command));
    let cart = Cart { seats: vec![0, 1], types: vec!["pass".to_owned(); 2], ..Cart::default() };
    let hold = CommandKind::HoldCart { event, cart: Box::new(cart) };
    let held = crate::fixture::booking(world.answer(UserId(1), 1, hold));
    let (booking, amount) = (held.booking, held.total);
    let (reference, reason) = (String::new(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
    let sell = CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale });
    world.answer(UserId(0), 2, sell).expect("it is a live hold");
    for (key, at_ms) in [(3, 110_000), (4, 210_000)] {
        world.now_ms = at_ms;
        let (place, version, door) = (0, 0, "north".to_owned());
        let scan = CommandKind::RedeemTicket { booking, place, version, door };
        world.answer(UserId(0), key, scan).expect("it is one of its days");
    }
    world
}

#[test]
fn capacities_match_their_golden_bytes() {
    let kinds = &[0, 1, 4, 5, 6, 9, 11, 14, 15];
    let golden = Golden { file: "v1-capacities.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
