//! Season cards at the door: finds the booking that a card is for, and describes its refusal.
//!
//! A card's code names neither its event nor its ticket, so it is found by its hash. `api_domain::card` has the rule.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api_base::problem::Problem;
use api_documents::tickets::Payload;
use api_domain::card::{CardRefusal, SeasonCard};
use api_domain::owner::{Owner, StoredOrder};
use api_domain::places::PlaceKind;
use api_domain::ticket::Context;
use futures_util::{StreamExt, stream};
use rowlock_client::Error;
use rowlock_client::buyers::ReplacementCause;
use rowlock_client::imports::BarcodeHash;
use rowlock_client::types::{BookingId, EventId, TicketId, UserId};
use tokio::time::timeout;

use crate::access::purchases;
use crate::app::App;
use crate::doors::names::display_name;
use crate::tickets::printed::code_payload;

/// Limit of the hashes in one query.
const HASHES_MAX: usize = 1_000;
/// No ticket has this version, so the cluster refuses an uploaded scan with it, and records the conflict.
const NO_VERSION: u32 = u32::MAX;
const CONCURRENT_READS_MAX: usize = 16;
/// A door list must come even if the shard of another date does not answer.
const OTHER_DATES_TIME_MAX: Duration = Duration::from_secs(2);

/// The person whose name a door shows.
#[derive(Clone, Debug)]
pub(super) enum Subscriber {
    Named(String),
    Account(UserId),
}

/// Describes a season card for a door.
#[derive(Clone, Debug)]
pub(super) struct KnownCard {
    pub booking: BookingId,
    /// The ticket that it stands or stood for.
    pub ticket: TicketId,
    pub place: Option<PlaceKind>,
    pub subscriber: Subscriber,
    pub refusal: Option<CardRefusal>,
    /// Why its ticket got a new code, if that has ended the card.
    pub cause: ReplacementCause,
    /// True if it may have stood for another ticket of this booking before.
    pub may_have_followed: bool,
    /// True if a chargeback has made its ticket void. The cluster refuses that itself, but does not say why.
    pub is_charged_back: bool,
}

impl KnownCard {
    fn of(card: &SeasonCard<'_>, refusal: Option<CardRefusal>) -> Self {
        let order = card.order;
        let subscriber = match (order.extras.buyer.as_deref(), Owner::of(order).customer()) {
            (Some(buyer), _) => Subscriber::Named(display_name([&buyer.name, ""], &buyer.email)),
            (None, Some(user)) => Subscriber::Account(user),
            (None, None) => Subscriber::Named(String::new()),
        };

        Self {
            booking: order.id,
            ticket: card.ticket_id(),
            place: card.place_kind(),
            subscriber,
            cause: cause_of(card, refusal.as_ref()),
            refusal,
            may_have_followed: !order.extras.gone.is_empty(),
            is_charged_back: card.is_charged_back(),
        }
    }
}

fn cause_of(card: &SeasonCard<'_>, refusal: Option<&CardRefusal>) -> ReplacementCause {
    let access = &card.order.access;
    match refusal {
        Some(CardRefusal::WithFriend) => ReplacementCause::Transferred,
        Some(CardRefusal::Ended) if card.version == 0 => access.cause(card.place, 0),
        Some(CardRefusal::Replaced | CardRefusal::Ended) => {
            let last = access.replacements.iter().rfind(|code| {
                code.place == card.place && code.cause != ReplacementCause::Transferred
            });
            last.map_or(ReplacementCause::Unspecified, |code| code.cause)
        }
        Some(_) | None => ReplacementCause::Unspecified,
    }
}

/// Returns the cards among these hashes, each with the code that it stands for. `sold` has the bookings that were sold with
/// any of them.
pub(super) async fn find(
    app: &App,
    event: EventId,
    hashes: &BTreeSet<BarcodeHash>,
    sold: &[BookingId],
) -> Result<BTreeMap<BarcodeHash, (Payload, KnownCard)>, Problem> {
    let mut orders = orders_with(app, event, hashes).await?;
    for &id in sold {
        if orders.iter().all(|order| order.id != id) {
            orders.push(app.inventory.order(id).await?.value);
        }
    }

    let describe = |card: SeasonCard<'_>| {
        let ticket = card.ticket();
        let payload = match &ticket {
            Ok(ticket) => code_payload(*ticket),
            Err(_) => Payload {
                ticket: card.ticket_id(),
                event,
                seat: card.place_kind().map_or(0, PlaceKind::seat_in_code),
                version: NO_VERSION,
                test: false,
            },
        };
        (card.hash, (payload, KnownCard::of(&card, ticket.err())))
    };
    let cards = SeasonCard::by_hash(&orders).into_values();
    Ok(cards.filter(|card| hashes.contains(&card.hash)).map(describe).collect())
}

/// Returns the cards that the bookings on a page of the door list decide.
pub(super) async fn of_page(
    app: &App,
    event: EventId,
    page: &[StoredOrder],
    context: &Context,
) -> Result<Vec<(BarcodeHash, KnownCard)>, Problem> {
    // A booking on another page can have the same card only if one of the two was moved here, and the other may be gone.
    let recorded = page.iter().filter(|order| !order.purchase.cards.is_empty());
    let shared: BTreeSet<BarcodeHash> = recorded
        .flat_map(SeasonCard::all)
        .filter(|card| card.order.ledger.season.is_none() || card.is_place_gone())
        .map(|card| card.hash)
        .collect();

    let on_page: BTreeSet<BookingId> = page.iter().map(|order| order.id).collect();
    let mut others = orders_with(app, event, &shared).await?;
    others.retain(|order| !on_page.contains(&order.id));

    let cards = SeasonCard::by_hash(page.iter().chain(&others)).into_values();
    Ok(cards
        .filter(|card| on_page.contains(&card.order.id))
        .map(|card| (card.hash, KnownCard::of(&card, card.verdict(context).err())))
        .collect())
}

/// Returns the event's orders that have any of these cards.
async fn orders_with(
    app: &App,
    event: EventId,
    hashes: &BTreeSet<BarcodeHash>,
) -> Result<Vec<StoredOrder>, Error> {
    let hashes: Vec<BarcodeHash> = hashes.iter().copied().collect();
    let mut orders = Vec::new();
    for chunk in hashes.chunks(HASHES_MAX) {
        orders.extend(app.inventory.orders_with_cards(event, chunk.to_vec()).await?.value);
    }
    Ok(orders)
}

/// Returns, for each subscriber's booking, the one whose reference is printed on the cards.
pub(super) async fn season_leads(
    app: &App,
    page: &[StoredOrder],
) -> BTreeMap<BookingId, BookingId> {
    let mut leads = BTreeMap::new();
    let mut moved = Vec::new();
    for order in page {
        if let Some(date) = &order.ledger.season {
            leads.insert(order.id, date.lead.unwrap_or(order.id));
        } else if !order.purchase.cards.is_empty() {
            moved.push(purchases::of(app, order.clone()));
        }
    }

    let mut purchases = stream::iter(moved).buffer_unordered(CONCURRENT_READS_MAX);
    let read_moved = async {
        while let Some(read) = purchases.next().await {
            leads.extend(read.ok().map(|purchase| (purchase.named().id, purchase.root().id)));
        }
    };
    if timeout(OTHER_DATES_TIME_MAX, read_moved).await.is_err() {
        tracing::debug!("the door list lacks the season references of some moved bookings");
    }
    leads
}
