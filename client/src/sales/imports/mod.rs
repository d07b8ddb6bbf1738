//! Takes over the orders that another system has sold, with their old barcodes.
//!
//! `rowctl` and the API server both run these steps:
//!
//! | step | does | changes |
//! |---|---|---|
//! | [`Import::read`] | parses the file, and finds its places in the seat map | nothing |
//! | [`Client::check_import`] | compares it with the event and its earlier imports: the dry run | nothing |
//! | [`Client::import_next`] | imports one batch, unless the steps above found a problem | seats are sold |
//!
//! Must not: decide whether a seat is free. The check only predicts, and the shard checks each order again.
//!
//! The code handles these failures:
//! - A seat is sold between the check and its batch: that order is refused and reported, and the others are imported.
//! - The process ends, or a batch gets no answer: the next run finds the imported orders by their numbers.
//! - Two runs import the same file at once: the shard imports each order once, and the other run counts it as a repeat.

mod check;

use std::collections::VecDeque;

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{EventId, RequestKey, v1};
pub use rowlock_types::imports::{
    BATCH_ORDERS_MAX, BATCH_TICKETS_MAX, BarcodeHash, EarlierImport, IMPORTED, ImportedOrder,
    ImportedTicket,
};
use sha2::{Digest as _, Sha256};

use crate::inventory::seat_map::SeatMap;
use crate::inventory::terms::Day;
use crate::model::error::{Error, Refusal};
use crate::model::principal::Principal;
use crate::model::types::{Answered, Booking, Buyer, Event, Page};
use crate::transport::client::Client;
use crate::transport::wire::{self, IntoWire, UNEXPECTED, case};
use rowlock_plan::PlanErrors;
use rowlock_plan::orders::{self, Order, OrderList, Ticket};
use rowlock_plan::table::Mapping;

/// Name of the command in the changes that an import makes.
pub const COMMAND: &str = super::IMPORT_COMMAND;

/// Returns the hash under which an event keeps an old barcode. White space around the barcode is ignored.
pub fn barcode_hash(event: EventId, barcode: &str) -> BarcodeHash {
    let hash: [u8; 32] = Sha256::digest(format!("{event}:{}", barcode.trim())).into();
    *hash.first_chunk().expect("a hash has 32 bytes")
}

impl Booking {
    /// Returns the order's number in the system that sold it, or `None` if the booking was not imported.
    pub fn old_order_number(&self) -> Option<&str> {
        let money = self.extras.money.as_deref().filter(|it| it.direct && self.user == IMPORTED)?;
        money.receipts.first().map(|sale| sale.reference.as_str())
    }
}

/// The result of importing one order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    Imported,
    /// The same order was imported before, and nothing changed.
    Repeat,
    Refused(Refusal),
}

fn outcome(wire: v1::ImportOutcome) -> Outcome {
    match wire.refusal {
        Some(refusal) => Outcome::Refused(wire::refusal(refusal, None)),
        None if wire.repeat => Outcome::Repeat,
        None => Outcome::Imported,
    }
}

/// Sums of a file, without the lines that are left out, and how far its import is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    pub orders: usize,
    pub tickets: usize,
    /// Tickets that have an old barcode.
    pub barcodes: usize,
    /// Sum of the prices, in minor units.
    pub total: u64,
    /// Orders that an earlier run imported.
    pub already_imported: usize,
    /// Orders that this run imported.
    pub imported: usize,
}

impl Counts {
    /// Returns the number of orders that are not imported yet.
    pub const fn remaining(&self) -> usize {
        self.orders - self.already_imported - self.imported
    }
}

/// A file on its way into an event.
#[derive(Debug)]
#[non_exhaustive]
pub struct Import {
    /// Columns, problems and notes. Its orders are taken out.
    pub list: OrderList,
    pub counts: Counts,
    event: EventId,
    /// The orders, until they are checked.
    unchecked: Vec<Entry>,
    /// The orders to send. It stays empty if the check finds a problem.
    pending: VecDeque<Entry>,
}

/// An order of the file, and the same as it is sent. Both have their tickets in the same order.
#[derive(Debug)]
struct Entry {
    read: Order,
    order: ImportedOrder,
}

impl Entry {
    fn of(event: EventId, mut read: Order) -> Self {
        let ticket = |it: &Ticket| ImportedTicket {
            standing: it.place.standing,
            index: it.place.index,
            price: it.price,
            barcode: (!it.barcode.is_empty()).then(|| barcode_hash(event, &it.barcode)),
            ticket_type: it.ticket_type.clone(),
        };
        let tickets = read.tickets.iter().map(ticket).collect();
        let [name, email, phone, address] = std::mem::take(&mut read.buyer);
        let buyer =
            Some(Buyer { name, email, phone, address }).filter(|it| *it != Buyer::default());
        Self {
            order: ImportedOrder { number: std::mem::take(&mut read.number), buyer, tickets },
            read,
        }
    }

    /// Returns true if all lines of the order are left out.
    const fn is_cancelled(&self) -> bool {
        self.order.tickets.is_empty() && !self.read.has_problem
    }
}

impl Import {
    /// Parses a file of orders for `event`, whose seat map is `map`. A large file takes a second or more, so call this
    /// on a thread that may block.
    pub fn read(
        text: &str,
        mapping: &Mapping,
        event: &Event,
        map: &SeatMap,
    ) -> Result<Self, PlanErrors> {
        Self::read_with_days(text, mapping, event, map, &[])
    }

    /// Like [`Self::read`], and also takes the lines for `days`: those of the event's capacities.
    pub fn read_with_days(
        text: &str,
        mapping: &Mapping,
        event: &Event,
        map: &SeatMap,
        days: &[Day],
    ) -> Result<Self, PlanErrors> {
        let spec = &event.spec;
        let mut target =
            orders::Target::new(&spec.name, spec.date_ms, &spec.time_zone, &spec.prices)
                .with_period(spec.date_ms, spec.date_ms.saturating_add(event.life.lasts_ms));
        for day in days {
            target = target.with_period(day.from_ms, day.until_ms);
        }

        let mut list = orders::read_for(text, mapping, map, &spec.currency, Some(&target))?;
        let entry = |order| Entry::of(event.id, order);
        let unchecked: Vec<Entry> =
            std::mem::take(&mut list.orders).into_iter().map(entry).collect();
        let tickets = || unchecked.iter().flat_map(|entry| &entry.order.tickets);
        let counts = Counts {
            orders: unchecked.iter().filter(|entry| !entry.is_cancelled()).count(),
            tickets: tickets().count(),
            barcodes: tickets().filter(|it| it.barcode.is_some()).count(),
            total: tickets().fold(0, |sum, it| sum.saturating_add(it.price)),
            ..Counts::default()
        };
        Ok(Self { list, counts, event: event.id, unchecked, pending: VecDeque::new() })
    }
}

impl Client {
    /// Imports the next batch of a checked file, with at most `orders_max` orders. Returns false if nothing was left to
    /// send. Orders that the shard refuses are added to the file's problems.
    ///
    /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
    pub async fn import_next(
        &self,
        import: &mut Import,
        orders_max: usize,
        principal: impl Into<Principal>,
    ) -> Result<bool, Error> {
        let mut tickets = 0;
        let fits = |entry: &&Entry| {
            tickets += entry.order.tickets.len();
            tickets <= BATCH_TICKETS_MAX
        };
        let batch = import.pending.iter().take(orders_max.min(BATCH_ORDERS_MAX)).take_while(fits);
        let batch: Vec<ImportedOrder> = batch.map(|entry| entry.order.clone()).collect();
        if batch.is_empty() {
            return Ok(false);
        }
        let (count, key) = (batch.len(), crate::model::key::request_key());
        let outcomes = self.import_orders(import.event, batch, principal, key).await?.value;
        for (entry, outcome) in import.pending.drain(..count).zip(outcomes) {
            match outcome {
                Outcome::Imported => import.counts.imported += 1,
                Outcome::Repeat => import.counts.already_imported += 1,
                Outcome::Refused(refusal) => {
                    check::report_refusal(&mut import.list, &entry, &refusal)
                }
            }
        }
        Ok(true)
    }

    /// Imports at most [`BATCH_ORDERS_MAX`] orders with [`BATCH_TICKETS_MAX`] tickets, each whole or not at all.
    /// Needs the cluster's own principal. Safe to repeat with any key.
    ///
    /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
    pub async fn import_orders(
        &self,
        event: EventId,
        orders: Vec<ImportedOrder>,
        principal: impl Into<Principal>,
        key: RequestKey,
    ) -> Result<Answered<Vec<Outcome>>, Error> {
        let import = v1::ImportOrders { event: event.into_wire(), orders: orders.into_wire() };
        let outcomes = |reply| match reply {
            Reply::Imported(all) => Ok(all.outcomes.into_iter().map(outcome).collect()),
            _ => Err(UNEXPECTED),
        };
        self.write(event.slot(), principal, key, Kind::ImportOrders(import), outcomes).await
    }

    /// Returns the imported orders whose bookings have numbers above `after_seq` and up to `until_seq`.
    pub async fn imported_orders(
        &self,
        event: EventId,
        mut after_seq: u32,
        until_seq: u32,
    ) -> Result<Vec<EarlierImport>, Error> {
        let mut orders: Vec<EarlierImport> = Vec::new();
        loop {
            let ask = v1::ListImportedOrders { event: event.into_wire(), after_seq, until_seq };
            let page = case!(Found::ImportedOrders(page) => (page.orders, page.more));
            let page: Page<EarlierImport> =
                self.read(event.slot(), Query::ListImportedOrders(ask), page).await?.value;
            let last = page.items.last().map(|last| last.booking.locator().seq());
            orders.extend(page.items);
            match last {
                Some(seq) if page.more => after_seq = seq,
                Some(_) | None => return Ok(orders),
            }
        }
    }

    /// Returns the imported orders that have any of these barcodes, which are at most [`BATCH_TICKETS_MAX`].
    pub async fn orders_with_barcodes(
        &self,
        event: EventId,
        barcodes: Vec<BarcodeHash>,
    ) -> Result<Answered<Vec<EarlierImport>>, Error> {
        let ask = v1::FindBarcodes { event: event.into_wire(), barcodes: barcodes.into_wire() };
        let orders = case!(Found::ImportedOrders(page) => page.orders);
        self.read(event.slot(), Query::FindBarcodes(ask), orders).await
    }
}
