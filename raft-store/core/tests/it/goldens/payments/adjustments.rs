//! Entries of the golden file that came with additional taxes, cash rounding and refunds of an amount.

use rowlock_proto::ids::{BookingId, EventId};
use rowlock_types::money::{BookingRefund, DeskPayment, DirectSale};
use rowlock_types::terms::{Fee, FeeKind, Tax};
use rowlock_types::{
    Change, ChangeKind, Command, CommandKind, MoneyCommand, SYSTEM, Tender, TermsCommand,
};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

const EVENT: EventId = EventId(0x600d);

fn terms() -> [CommandKind; 2] {
    let tax = |name: &str, rate| Tax {
        name: name.into(),
        rate,
        included: false,
        categories: Vec::new(),
        fees: Vec::new(),
    };
    let taxes = vec![tax("GST", 5_000), tax("QST", 9_975)];
    let fee =
        Fee { name: "Service".to_owned(), kind: FeeKind::PerPlace(30), categories: Vec::new() };
    [
        TermsCommand::SetAdditionalTaxes { event: EVENT, taxes, additional: vec![1] },
        TermsCommand::SetWaivableFees { event: EVENT, fees: vec![fee], waived: vec![0] },
    ]
    .map(CommandKind::Terms)
}

fn refund(booking: BookingId) -> CommandKind {
    let paid = Some(DeskPayment { tender: Tender::Cash, reference: "till".to_owned() });
    let order = Box::new(BookingRefund { amount: 1_002, paid, ..BookingRefund::default() });
    CommandKind::Money(MoneyCommand::RefundBooking { booking, order })
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands(terms().into_iter().chain([refund(BookingId(1))]))
}

pub(crate) fn changes() -> Vec<Change> {
    let (booking, places) = (BookingId(1), Vec::new());
    numbered_changes([ChangeKind::PlacesRefunded { booking, refund: 0, places, amount: 1_002 }])
}

/// A state with a sale of 92.33 that was rounded for cash, and of which an amount was refunded.
pub(crate) fn world() -> World {
    let mut world = World::at_version(1).with_sale(EVENT, 8, |spec| spec.currency = *b"CAD");
    world.done(CommandKind::RaiseVersion { version: 2 });
    for command in terms() {
        world.done(command);
    }
    let booking = world.held(1, EVENT, &[0]);
    let (reference, reason) = ("till".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount: 9_235, reference, reason });
    world
        .answer(SYSTEM, 8, CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale }))
        .unwrap();
    world.answer(SYSTEM, 9, refund(booking)).unwrap();
    world
}
