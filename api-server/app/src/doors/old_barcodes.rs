//! Barcodes that are not signed: those that another system printed on imported tickets, and season cards.
//!
//! An old barcode stands for its ticket's first code, of version 0. So it ends exactly when that code does, and the
//! two admit once together. Season cards have their own rule (`cards`).

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_documents::tickets::Payload;
use api_domain::places::{PlaceKind, ticket_item};
use api_domain::ticket::Ticket;
use rowlock_client::imports::{BarcodeHash, EarlierImport, barcode_hash};
use rowlock_client::types::{Booking, BookingId, EventId};

use crate::app::App;
use crate::doors::cards::{self, KnownCard};

/// The result of looking up a scanned code.
#[derive(Clone, Debug)]
pub(super) struct Resolved {
    pub payload: Payload,
    /// Present if the code is a season card.
    pub card: Option<Box<KnownCard>>,
}

/// Returns what each code stands for, if it is an old barcode or a season card of the event. There may be 1,000 codes.
pub(super) async fn resolve(
    app: &App,
    event: EventId,
    codes: &[&str],
) -> Result<Vec<Option<Resolved>>, Problem> {
    let hashes: Vec<BarcodeHash> = codes.iter().map(|code| barcode_hash(event, code)).collect();
    let mut unknown: BTreeSet<BarcodeHash> = hashes.iter().copied().collect();
    let distinct = unknown.iter().copied().collect();
    let orders = app.inventory.orders_with_barcodes(event, distinct).await?.value;

    // The cluster lists a season ticket's first cards too, without an order number, and even after they were replaced.
    let (seasons, imported): (Vec<_>, Vec<_>) =
        orders.iter().partition(|order| order.number.is_empty());
    let mut resolved: BTreeMap<_, _> =
        imported.into_iter().flat_map(|order| barcodes_of(event, order)).collect();

    unknown.retain(|hash| !resolved.contains_key(hash));
    let sold: Vec<BookingId> = seasons.iter().map(|order| order.booking).collect();
    for (hash, (payload, card)) in Box::pin(cards::find(app, event, &unknown, &sold)).await? {
        resolved.insert(hash, Resolved { payload, card: Some(Box::new(card)) });
    }
    Ok(hashes.iter().map(|hash| resolved.get(hash).cloned()).collect())
}

fn barcodes_of(event: EventId, order: &EarlierImport) -> Vec<(BarcodeHash, Resolved)> {
    let mut barcodes = Vec::new();
    for (number, ticket) in (0..).zip(&order.tickets) {
        let kind = if ticket.standing {
            PlaceKind::Area(ticket.index)
        } else {
            PlaceKind::Seat(ticket.index)
        };
        let payload = Payload {
            ticket: order.booking.ticket(ticket_item(number)),
            event,
            seat: kind.seat_in_code(),
            version: 0,
            test: false,
        };
        barcodes.extend(ticket.barcode.map(|hash| (hash, Resolved { payload, card: None })));
    }
    barcodes
}

/// The old barcodes of some bookings of one event.
#[derive(Debug)]
pub(super) struct OldBarcodes(BTreeMap<BookingId, EarlierImport>);

impl OldBarcodes {
    /// Asks the cluster only if one of the bookings may have such a barcode.
    pub(super) async fn of(
        app: &App,
        event: EventId,
        bookings: &[Booking],
    ) -> Result<Self, Problem> {
        let imported = bookings.iter().filter(|booking| booking.old_order_number().is_some());
        let numbers: BTreeSet<u32> = imported.map(|booking| booking.id.locator().seq()).collect();
        let orders = match numbers.first().zip(numbers.last()) {
            Some((first, &last)) => app.inventory.imported_orders(event, first - 1, last).await?,
            None => Vec::new(),
        };
        let imported = orders.into_iter().filter(|order| !order.number.is_empty());
        Ok(Self(imported.map(|order| (order.booking, order)).collect()))
    }

    /// Returns the hash of a ticket's old barcode in hexadecimal, while that barcode is valid.
    pub(super) fn hash_of(&self, ticket: Ticket<'_>) -> Option<String> {
        let Ticket { booking, place, .. } = ticket;
        self.issued_hash(booking.id, place.number)
            .filter(|_| place.version() == 0 && !ticket.is_void())
    }

    /// Returns the hash of the barcode with which a place was sold, even if that has ended.
    pub(super) fn issued_hash(&self, booking: BookingId, place: u32) -> Option<String> {
        let imported = self.0.get(&booking)?.tickets.get(usize::try_from(place).ok()?)?;
        imported.barcode.map(hex::encode)
    }
}
