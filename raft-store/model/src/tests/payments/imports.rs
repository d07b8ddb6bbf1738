//! Imports of orders, mixed into the histories of several kinds of sale.
//!
//! None of these histories moves a booking, since the model's moves don't tell imported money from invoices.

use rowlock_types::imports as real;

use super::payment_history;
use crate::tests::eviction::check_eviction;
use crate::tests::histories::{Histories, check_accepted_and_refused, compare_histories};
use crate::tests::*;

fn ticket() -> impl Strategy<Value = ImportedTicket> {
    let place = prop_oneof![
        12 => (0..=SEATS).prop_map(Place::Seat),
        5 => Just(Place::Area(0)),
        1 => Just(Place::Area(7)),
    ];
    let price = prop::sample::select(vec![0_u64, 7, 10, 25]);
    let barcode = prop::option::weighted(0.6, 0_u8..20);
    let ticket_type = prop_oneof![10 => Just(""), 1 => Just("adult"), 1 => Just("child")];

    (place, price, barcode, ticket_type).prop_map(|(place, price, barcode, ticket_type)| {
        ImportedTicket { place, price, barcode, ticket_type: ticket_type.to_owned() }
    })
}

fn order() -> impl Strategy<Value = ImportedOrder> {
    let address = prop::option::of((0_u8..2).prop_map(accounts::address));
    let tickets = prop::collection::vec(ticket(), 1..4);

    (0_u8..12, address, tickets).prop_map(|(number, address, tickets)| ImportedOrder {
        number: format!("A-{number}"),
        address,
        tickets,
    })
}

/// Generates batches from a few orders, so that an order often arrives again.
fn import_op(orders: Vec<ImportedOrder>) -> impl Strategy<Value = Op> {
    let event_no = prop_oneof![3 => Just(0_usize), 1 => Just(1)];
    let user = prop_oneof![15 => Just(0_u64), 1 => Just(1)];
    let batch = prop::collection::vec(prop::sample::select(orders), 1..4);

    (event_no, user, batch).prop_map(|(event_no, user, orders)| {
        Op::Request(Request::Import { event_no, user, orders })
    })
}

pub(in crate::tests) fn import_history() -> Histories {
    let with_imports = |orders: Vec<ImportedOrder>| {
        let sales = prop_oneof![
            payment_history(),
            terms::terms_history(),
            terms::presale_history(),
            terms::multi_day_history(),
            retention::retention_history(),
            grace_periods::grace_history(),
        ];
        ops::with_inserted(sales, import_op(orders))
    };
    prop::collection::vec(order(), 8).prop_flat_map(with_imports).boxed()
}

fn real_ticket(ticket: ImportedTicket) -> real::ImportedTicket {
    let ImportedTicket { place, price, barcode, ticket_type } = ticket;
    let (standing, index) = match place {
        Place::Seat(seat) => (false, seat),
        Place::Area(area) => (true, u32::from(area)),
    };
    let barcode = barcode.map(|byte| [byte; 16]);
    real::ImportedTicket { standing, index, price, barcode, ticket_type }
}

pub(in crate::tests) fn command(event_no: usize, orders: Vec<ImportedOrder>) -> CommandKind {
    let real_order = |order: ImportedOrder| real::ImportedOrder {
        number: order.number,
        buyer: order.address.map(moves::real_buyer),
        tickets: order.tickets.into_iter().map(real_ticket).collect(),
    };
    let orders = orders.into_iter().map(real_order).collect();
    CommandKind::ImportOrders { event: event_id(event_no), orders }
}

#[test]
fn p1_p2_p4_random_imports_match_the_model() {
    compare_histories(0x1390, 100_000, import_history);
}

#[test]
fn imports_alike_on_a_replica_that_evicts_and_crashes() {
    check_eviction(400, &import_history());
}

#[test]
fn histories_have_imports_accepted_and_refused() {
    check_accepted_and_refused(&import_history(), &["import-orders"]);
}
