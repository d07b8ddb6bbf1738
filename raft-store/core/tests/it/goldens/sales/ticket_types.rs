//! Records and commands about ticket types and taxes, for the golden file.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::money::{DirectSale, ExchangeOrder};
use rowlock_types::terms::{Tax, TicketType, TypePrice};
use rowlock_types::{
    Cart, Change, Command, CommandKind, LifeCommand, MoneyCommand, RefundOrder, Tender,
    TermsCommand,
};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

fn setting(event: EventId) -> [CommandKind; 2] {
    let ticket = |name: &str, price, per_booking_max, companion| TicketType {
        name: name.to_owned(),
        condition: "with a pass".to_owned(),
        price,
        per_booking_max,
        companion,
    };
    let types = vec![
        ticket("adult", TypePrice::Share(10_000), 0, false),
        ticket("carer", TypePrice::Fixed(vec![0, 300]), 2, true),
    ];
    let tax = |rate, included, categories, fees| Tax {
        name: "VAT".into(),
        rate,
        included,
        categories,
        fees,
    };
    let taxes = vec![
        tax(10_000, true, vec![0], Vec::new()),
        tax(8_875, false, Vec::new(), vec!["service".to_owned()]),
    ];
    [TermsCommand::SetTicketTypes { event, types }, TermsCommand::SetTaxes { event, taxes }]
        .map(CommandKind::Terms)
}

fn cart(seats: Vec<u32>) -> Cart {
    let types = seats.iter().map(|_| "adult".to_owned()).collect();
    Cart { seats, types, ..Cart::default() }
}

fn commands() -> Vec<Command> {
    let (event, booking) = (EventId(0xe0), BookingId(0xb0 << 100));
    let (cart, seller) = (cart(vec![4, 300]), UserId(7));
    let holds = [
        CommandKind::HoldCart { event, cart: Box::new(cart.clone()) },
        CommandKind::Terms(TermsCommand::Hold {
            event,
            cart: Box::new(cart.clone()),
            code: "alpha".to_owned(),
        }),
        CommandKind::Terms(TermsCommand::HoldAtDesk {
            event,
            seller,
            cart: Box::new(cart.clone()),
            code: String::new(),
        }),
    ];
    let order = ExchangeOrder { give: vec![1], take: cart, ..ExchangeOrder::default() };
    let exchange = MoneyCommand::Exchange { booking, order: Box::new(order) };
    let times = LifeCommand::SetTimes { event, doors_before_ms: 1_800_000, lasts_ms: 9_000_000 };
    let all = setting(event).into_iter().chain(holds);
    numbered_commands(all.chain([CommandKind::Money(exchange), CommandKind::Life(times)]))
}

/// There are no new kinds of changes.
fn changes() -> Vec<Change> {
    numbered_changes([])
}

/// A state with a sold booking of two adults, of which one was refunded.
fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 6, |_| ());
    world.now_ms = 1_000;
    setting(event).into_iter().for_each(|command| world.done(command));
    world.done(CommandKind::Life(LifeCommand::SetTimes {
        event,
        doors_before_ms: 0,
        lasts_ms: 300,
    }));
    let hold = CommandKind::HoldCart { event, cart: Box::new(cart(vec![0, 2])) };
    let held = crate::fixture::booking(world.answer(UserId(1), 1, hold));
    let (booking, amount) = (held.booking, held.total);
    let (reference, reason) = ("till 1".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
    let sell = CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale });
    world.answer(UserId(0), 2, sell).expect("it is a live hold");
    let refund = Box::new(RefundOrder { places: vec![0], ..RefundOrder::default() });
    world.answer(UserId(0), 3, CommandKind::RefundPlaces { booking, refund }).expect("it is paid");
    world
}

#[test]
fn ticket_types_and_taxes_match_their_golden_bytes() {
    let kinds = &[0, 1, 4, 5, 6, 9, 10, 11, 13, 15];
    let golden = Golden { file: "v1-types.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
