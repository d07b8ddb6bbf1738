//! The door list: lets door staff find visitors by name and recognise used and invalid tickets while offline.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::door;
use api_domain::places::ticket_item;
use api_domain::ticket::{Context, Refusal, Ticket};
use futures_util::{StreamExt, TryStreamExt, stream};
use rowlock_client::Error;
use rowlock_client::terms::EventTerms;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, TicketId, UserId};
use rowlock_proto::ErrorCode;

use crate::access::booking_pages::{BookingPage, PAGE_BOOKINGS, read_page};
use crate::access::shop::{self, ShopOrder};
use crate::access::{find, load};
use crate::app::App;
use crate::doors::old_barcodes::OldBarcodes;
use crate::layout::Layout;

/// Maximum concurrent reads of ticket holders.
const CONCURRENT_READS_MAX: usize = 16;
/// Limit of confirmed and refunded bookings on a page together. A cancelled event has only refunded ones.
const SOLD_BOOKINGS_MAX: usize = 5_000;

/// A ticket, an old barcode or a season card that no longer admits.
#[derive(Debug)]
pub struct Ended {
    /// `None` if the ticket is current, and only its card has ended.
    pub ticket: Option<TicketId>,
    pub card_hash: Option<String>,
    pub refusal: ErrorCode,
}

/// One page of the list.
#[derive(Debug)]
pub struct DoorList {
    bookings: Vec<Booking>,
    refunded: Vec<Booking>,
    /// The sequence number after which the next page begins.
    pub next: Option<u32>,
    context: Context,
    names: BTreeMap<UserId, String>,
    of_shop: BTreeMap<BookingId, ShopOrder>,
    pub old_barcodes: OldBarcodes,
    pub layout: Arc<Layout>,
    pub terms: EventTerms,
    pub accepts_test_tickets: bool,
}

impl DoorList {
    /// Reads up to `limit` confirmed bookings after sequence number `after`, and the refunded ones among them.
    pub async fn read(
        app: &App,
        event: EventId,
        after: u32,
        limit: usize,
    ) -> Result<Self, Problem> {
        let BookingPage { bookings: sold, next } = read_sold(app, event, after, limit).await?;
        let old_barcodes = OldBarcodes::of(app, event, &sold).await?;
        let (bookings, refunded): (Vec<_>, Vec<_>) =
            sold.into_iter().partition(|booking| booking.state == BookingState::Confirmed);

        let tickets = bookings.iter().flat_map(Ticket::as_stored);
        // The name of a guest or a desk buyer is in the booking.
        let tickets = tickets.filter(|it| it.booking.extras.buyer.is_none() || !it.is_with_buyer());
        let holders: BTreeSet<UserId> = tickets.map(|it| it.holder()).collect();
        let names = stream::iter(holders).map(|user| read_name(app, user));
        Ok(Self {
            names: names.buffered(CONCURRENT_READS_MAX).try_collect().await?,
            of_shop: shop::facts_of_all(app, &bookings).await?,
            context: load::context(app, &bookings).await?,
            old_barcodes,
            layout: find::layout_of(app, event).await?,
            terms: app.inventory.terms(event, 0, 0).await?.value,
            accepts_test_tickets: app.provider.is_test(),
            bookings,
            refunded,
            next,
        })
    }

    pub fn tickets(&self) -> impl Iterator<Item = Ticket<'_>> {
        self.bookings.iter().flat_map(|booking| Ticket::all(booking, &self.context))
    }

    /// Returns what visitors may still show, although [`Self::tickets`] no longer has it.
    pub fn ended(&self) -> Vec<Ended> {
        let mut ended = Vec::new();
        for booking in self.bookings.iter().chain(&self.refunded) {
            ended.extend(door::ended_places(booking).map(|place| Ended {
                ticket: Some(booking.id.ticket(ticket_item(place))),
                card_hash: self.old_barcodes.issued_hash(booking.id, place),
                refusal: Refusal::Void.code(),
            }));
        }

        for ticket in self.tickets() {
            let card_hash = self.old_barcodes.issued_hash(ticket.booking.id, ticket.place.number);
            if card_hash.is_some() && self.old_barcodes.hash_of(ticket).is_none() {
                let refusal =
                    door::refusal(ticket).as_ref().map_or(ErrorCode::TicketReplaced, Refusal::code);
                ended.push(Ended { ticket: None, card_hash, refusal });
            }
        }
        ended
    }

    /// Returns the name of a ticket's holder. For guests and desk buyers it is stored in the booking. A shop's
    /// customer without a name is found by the shop's order number.
    pub fn holder_name(&self, ticket: Ticket<'_>) -> String {
        match ticket.booking.extras.buyer.as_deref().filter(|_| ticket.is_with_buyer()) {
            Some(buyer) => display_name([&buyer.name, ""], &buyer.email),
            None => match self.of_shop.get(&ticket.booking.id).filter(|_| ticket.is_with_buyer()) {
                Some(order) => order.reference.clone().unwrap_or_default(),
                None => self.names.get(&ticket.holder()).cloned().unwrap_or_default(),
            },
        }
    }
}

/// Returns the error with which this server refuses every scan of a current ticket.
pub fn refusal(ticket: Ticket<'_>) -> Option<ErrorCode> {
    door::refusal(ticket).as_ref().map(Refusal::code)
}

/// Reads the bookings that have or had tickets. Only confirmed ones count towards `limit`, so refunds don't push valid
/// tickets off a page.
async fn read_sold(
    app: &App,
    event: EventId,
    mut after: u32,
    limit: usize,
) -> Result<BookingPage, Problem> {
    let mut sold = Vec::new();
    let mut confirmed = 0;
    loop {
        let page = read_page(app, event, None, after, PAGE_BOOKINGS).await?;
        for booking in page.bookings {
            if confirmed == limit || sold.len() == SOLD_BOOKINGS_MAX {
                return Ok(BookingPage { bookings: sold, next: Some(after) });
            }

            after = booking.id.locator().seq();
            confirmed += usize::from(booking.state == BookingState::Confirmed);
            if booking.state.was_sold() {
                sold.push(booking);
            }
        }

        if page.next.is_none() {
            return Ok(BookingPage { bookings: sold, next: None });
        }
    }
}

async fn read_name(app: &App, id: UserId) -> Result<(UserId, String), Error> {
    let person = match app.inventory.person(id).await {
        Err(Error::Refused(_)) => return Ok((id, String::new())),
        found => found?.value,
    };
    let user = &person.entry.user;
    Ok((id, display_name([&user.first_name, &user.last_name], person.address())))
}

/// Returns the full name, or else the local part of the email address. The list is copied to many
/// phones, so it omits complete addresses.
pub fn display_name(names: [&str; 2], email: &str) -> String {
    let names = names.into_iter().map(str::trim).filter(|name| !name.is_empty());
    let names: Vec<&str> = names.collect();
    if !names.is_empty() {
        return names.join(" ");
    }
    let local_part = email.rsplit_once('@');
    local_part.map(|(local_part, _)| format!("{local_part}@…")).unwrap_or_default()
}
