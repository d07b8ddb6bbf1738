//! The door list: lets door staff find visitors by name and recognise used and invalid tickets while offline.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::card::CardRefusal;
use api_domain::door;
use api_domain::owner::StoredOrder;
use api_domain::places::{PlaceKind, ticket_item};
use api_domain::ticket::{Context, Refusal, Ticket};
use futures_util::{StreamExt, TryStreamExt, stream};
use rowlock_client::imports::BarcodeHash;
use rowlock_client::terms::EventTerms;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, TicketId, UserId};
use rowlock_proto::ErrorCode;

use crate::access::booking_pages::{read_orders, without_clerk};
use crate::access::shop::{self, ShopOrder};
use crate::access::{find, load};
use crate::app::App;
use crate::doors::cards::{self, KnownCard, Subscriber};
use crate::doors::names::{display_name, read_name};
use crate::doors::old_barcodes::OldBarcodes;
use crate::layout::Layout;

/// Maximum concurrent reads of ticket holders.
const CONCURRENT_READS_MAX: usize = 16;
/// Limit of confirmed and refunded bookings on a page together. A cancelled event has only refunded ones.
const SOLD_BOOKINGS_MAX: usize = 5_000;
/// Bookings per read.
const READ_BOOKINGS: u32 = 1_000;

/// A ticket or an old barcode that no longer admits.
#[derive(Debug)]
pub struct Ended {
    /// `None` if the ticket is current, and only its barcode has ended.
    pub ticket: Option<TicketId>,
    pub card_hash: Option<String>,
    pub refusal: ErrorCode,
}

/// A season card that does not admit.
#[derive(Debug)]
pub struct RefusedCard<'a> {
    pub hash: String,
    pub refusal: &'a CardRefusal,
    /// The subscriber's name, or empty.
    pub name: &'a str,
    pub place: Option<PlaceKind>,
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
    old_barcodes: OldBarcodes,
    /// The season cards that admit, by their tickets.
    valid_cards: BTreeMap<TicketId, BarcodeHash>,
    refused_cards: Vec<(BarcodeHash, KnownCard)>,
    season_leads: BTreeMap<BookingId, BookingId>,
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
        let (orders, next) = read_sold(app, event, after, limit).await?;
        let sold: Vec<Booking> = orders.iter().cloned().map(without_clerk).collect();
        let old_barcodes = OldBarcodes::of(app, event, &sold).await?;
        let (bookings, refunded): (Vec<_>, Vec<_>) =
            sold.into_iter().partition(|booking| booking.state == BookingState::Confirmed);

        let context = load::context(app, &bookings).await?;
        let cards = Box::pin(cards::of_page(app, event, &orders, &context)).await?;
        // The card of a test ticket stays with its ticket, whose entry says that nobody paid for it.
        let (valid_cards, refused_cards): (Vec<_>, Vec<_>) =
            cards.into_iter().partition(|(_, card)| {
                matches!(card.refusal, None | Some(CardRefusal::Ticket(Refusal::PaidInTestMode)))
            });

        let tickets = bookings.iter().flat_map(Ticket::as_stored);
        // The name of a guest or a desk buyer is in the booking.
        let tickets = tickets.filter(|it| it.booking.extras.buyer.is_none() || !it.is_with_buyer());
        let mut holders: BTreeSet<UserId> = tickets.map(|it| it.holder()).collect();
        for (_, card) in &refused_cards {
            if let Subscriber::Account(user) = card.subscriber {
                holders.insert(user);
            }
        }

        let names = stream::iter(holders).map(|user| read_name(app, user));
        Ok(Self {
            names: names.buffered(CONCURRENT_READS_MAX).try_collect().await?,
            of_shop: shop::facts_of_all(app, &bookings).await?,
            context,
            old_barcodes,
            valid_cards: valid_cards.into_iter().map(|(hash, card)| (card.ticket, hash)).collect(),
            refused_cards,
            season_leads: Box::pin(cards::season_leads(app, &orders)).await,
            layout: find::layout_of(app, event).await?,
            terms: app.inventory.terms_summary(event).await?.value,
            accepts_test_tickets: app.provider.is_test(),
            bookings,
            refunded,
            next,
        })
    }

    pub fn tickets(&self) -> impl Iterator<Item = Ticket<'_>> {
        self.bookings.iter().flat_map(|booking| Ticket::all(booking, &self.context))
    }

    /// Returns the hash of the season card that admits instead of a ticket's code, in hexadecimal.
    pub fn card_hash(&self, ticket: Ticket<'_>) -> Option<String> {
        self.valid_cards.get(&ticket.id()).map(hex::encode)
    }

    /// Returns the hash of the old barcode or season card that admits instead of a ticket's first code, while it has that.
    pub fn first_code_hash(&self, ticket: Ticket<'_>) -> Option<String> {
        let card = || self.card_hash(ticket).filter(|_| ticket.place.version() == 0);
        self.old_barcodes.hash_of(ticket).or_else(card)
    }

    /// Returns the booking whose reference is printed on the season cards of a ticket's buyer, if that is another one.
    pub fn season_lead(&self, ticket: Ticket<'_>) -> Option<BookingId> {
        let booking = ticket.booking.id;
        self.season_leads.get(&booking).copied().filter(|&lead| lead != booking)
    }

    pub fn refused_cards(&self) -> impl Iterator<Item = RefusedCard<'_>> {
        self.refused_cards.iter().filter_map(|(hash, card)| {
            let name = match &card.subscriber {
                Subscriber::Named(name) => name.as_str(),
                Subscriber::Account(user) => self.names.get(user).map_or("", String::as_str),
            };
            let refusal = card.refusal.as_ref()?;
            Some(RefusedCard { hash: hex::encode(hash), refusal, name, place: card.place })
        })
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
/// tickets off a page. Also returns the sequence number after which the next page begins.
async fn read_sold(
    app: &App,
    event: EventId,
    mut after: u32,
    limit: usize,
) -> Result<(Vec<StoredOrder>, Option<u32>), Problem> {
    let mut sold = Vec::new();
    let mut confirmed = 0;
    loop {
        let (orders, next) = read_orders(app, event, after, READ_BOOKINGS).await?;
        for order in orders {
            if confirmed == limit || sold.len() == SOLD_BOOKINGS_MAX {
                return Ok((sold, Some(after)));
            }

            after = order.id.locator().seq();
            confirmed += usize::from(order.state == BookingState::Confirmed);
            if order.state.was_sold() {
                sold.push(order);
            }
        }

        if next.is_none() {
            return Ok((sold, None));
        }
    }
}
