//! Barcodes that another system printed on imported tickets, and season cards.
//!
//! An old barcode stands for its ticket's first code, of version 0. So it ends exactly when that code does, and the
//! two admit once together.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_documents::tickets::Payload;
use api_domain::places::{PlaceKind, ticket_item};
use api_domain::ticket::Ticket;
use rowlock_client::imports::{BarcodeHash, EarlierImport, barcode_hash};
use rowlock_client::types::{Booking, BookingId, EventId};
use rowlock_proto::ErrorCode;

use crate::app::App;
use crate::seasons::holds::may_be_of_season;

/// Returns what each code stands for, if it is an old barcode of the event. There may be 1,000 codes.
pub async fn resolve(
    app: &App,
    event: EventId,
    codes: &[&str],
) -> Result<Vec<Option<Payload>>, Problem> {
    let hashes: Vec<BarcodeHash> = codes.iter().map(|code| barcode_hash(event, code)).collect();
    let distinct: BTreeSet<BarcodeHash> = hashes.iter().copied().collect();
    let orders =
        match app.inventory.orders_with_barcodes(event, distinct.into_iter().collect()).await {
            Ok(found) => found.value,
            // Nodes of the previous release don't know the query, and have no imported orders.
            Err(error) if error.code() == Some(ErrorCode::Malformed) => Vec::new(),
            Err(error) => return Err(error.into()),
        };
    let mut payloads = BTreeMap::new();
    for order in &orders {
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
            payloads.extend(ticket.barcode.map(|hash| (hash, payload)));
        }
    }
    Ok(hashes.iter().map(|hash| payloads.get(hash).copied()).collect())
}

/// The old barcodes of some bookings of one event.
#[derive(Debug)]
pub struct OldBarcodes(BTreeMap<BookingId, EarlierImport>);

impl OldBarcodes {
    /// Asks the cluster only if one of the bookings may have such a barcode.
    pub async fn of(app: &App, event: EventId, bookings: &[Booking]) -> Result<Self, Problem> {
        let imported = bookings
            .iter()
            .filter(|booking| booking.old_order_number().is_some() || may_be_of_season(booking));
        let numbers: BTreeSet<u32> = imported.map(|booking| booking.id.locator().seq()).collect();
        let orders = match numbers.first().zip(numbers.last()) {
            Some((first, &last)) => app.inventory.imported_orders(event, first - 1, last).await?,
            None => Vec::new(),
        };
        Ok(Self(orders.into_iter().map(|order| (order.booking, order)).collect()))
    }

    /// Returns the hash of a ticket's old barcode in hexadecimal, while that barcode is valid.
    pub fn hash_of(&self, ticket: Ticket<'_>) -> Option<String> {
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
