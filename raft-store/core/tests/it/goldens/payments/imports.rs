//! Entries of the golden file that came with imported orders.

use rowlock_proto::ids::BookingId;
use rowlock_types::imports::{ImportedOrder, ImportedTicket};
use rowlock_types::{Buyer, Change, ChangeKind, Command, CommandKind, MoneyChange, SYSTEM, Tender};

use crate::fixture::World;
use crate::goldens::samples::Fill;
use crate::goldens::{numbered_changes, numbered_commands};
use crate::imports::{EVENT, order, seat, standing, with_arena};

fn import() -> CommandKind {
    let buyer = Buyer { name: "Anna Ek".to_owned(), ..Buyer::default() };
    let first = ImportedOrder { buyer: Some(buyer), ..order("A-1", [seat(3, 7), standing(900)]) };
    CommandKind::ImportOrders { event: EVENT, orders: vec![first, order("A-2", [seat(4, 8)])] }
}

pub(crate) fn sample(f: Fill) -> Vec<ImportedOrder> {
    let buyer = Buyer { name: f.at(10), email: f.at(11), phone: f.at(12), address: f.at(13) };
    let ticket = ImportedTicket {
        standing: f.at(20),
        index: f.at(21),
        price: f.at(22),
        barcode: f.some(f.at(23)),
        ticket_type: f.at(24),
    };
    f.list([ImportedOrder { number: f.at(2), buyer: f.some(buyer), tickets: vec![ticket] }])
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands([import()])
}

pub(crate) fn changes() -> Vec<Change> {
    numbered_changes([ChangeKind::Money(MoneyChange::SoldDirect {
        booking: BookingId(5),
        tender: Tender::Invoice,
        amount: 3_400,
        reference: "A-1".to_owned(),
        reason: "imported".to_owned(),
    })])
}

/// A state with two imported orders.
pub(crate) fn world() -> World {
    let mut world = with_arena(World::at_version(1)).upgraded(2);
    world.answer(SYSTEM, 9, import()).expect("the version is in force");
    world
}
