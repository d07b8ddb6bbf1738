//! Season cards: which ticket a card stands for on a date, or why it does not admit there.
//!
//! A booking records its cards just before anything changes their tickets. Without such a record, a card of the sale
//! stands for its place's first code, and ends with it. Stored data has tickets that were changed without one.
//!
//! Doors, door lists, pages and emails all ask [`SeasonCard::verdict`], so they agree.

use std::collections::BTreeMap;

use rowlock_client::imports::BarcodeHash;
use rowlock_client::types::TicketId;
use rowlock_proto::ErrorCode;

use crate::movements::{is_voided_by_chargeback, refunds};
use crate::moves::{RefundKind, moved_to, was_moved};
use crate::owner::{StoredOrder, buyer_email};
use crate::places::{PlaceKind, places, ticket_item};
use crate::ticket::{Action, Context, Refusal, Ticket};

/// The reason why a card does not admit to a date.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CardRefusal {
    /// A newer card has taken its place.
    Replaced,
    /// It has ended without a successor, as a card without a record does when its ticket gets a new code.
    Ended,
    /// The buyer has sent the ticket to somebody else.
    WithFriend,
    Refunded,
    /// The ticket was moved to another date.
    Moved,
    /// The place was exchanged, and the card stands for no new one.
    Exchanged,
    /// A chargeback has made the ticket void, until it is reversed.
    ChargedBack,
    /// The ticket itself does not admit, for another reason.
    Ticket(Refusal),
}

impl CardRefusal {
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Replaced | Self::Ended | Self::WithFriend => ErrorCode::TicketReplaced,
            Self::Refunded | Self::Moved | Self::Exchanged | Self::ChargedBack => {
                ErrorCode::TicketVoid
            }
            Self::Ticket(refusal) => refusal.code(),
        }
    }

    /// Returns the published name, unless the code says it all.
    pub const fn name(&self) -> Option<&'static str> {
        Some(match self {
            Self::Replaced => "REPLACED",
            Self::Ended => "ENDED",
            Self::WithFriend => "TRANSFERRED",
            Self::Refunded => "REFUNDED",
            Self::Moved => "MOVED",
            Self::Exchanged => "EXCHANGED",
            Self::ChargedBack => "CHARGEBACK",
            Self::Ticket(_) => return None,
        })
    }
}

/// One version of a season card, as the booking of one date knows it.
#[derive(Clone, Copy, Debug)]
pub struct SeasonCard<'a> {
    pub order: &'a StoredOrder,
    /// Its position among the cards of its season ticket.
    pub number: u32,
    /// 0 for the card of the sale. A later card has a higher version.
    pub version: u32,
    /// The hash of its code for the booking's event.
    pub hash: BarcodeHash,
    /// The number of the place that it stands or stood for.
    pub place: u32,
    has_ended: bool,
}

impl<'a> SeasonCard<'a> {
    /// Returns the cards that a sold booking has or had.
    pub fn all(order: &'a StoredOrder) -> Vec<Self> {
        if !order.state.was_sold() {
            return Vec::new();
        }

        let recorded = &order.purchase.cards;
        let mut cards = Vec::new();
        for (number, &hash) in (0..).zip(order.ledger.season.iter().flat_map(|date| &date.cards)) {
            // A record keeps only the last versions of a card.
            if recorded.iter().all(|card| card.hash != hash) {
                let has_new_code = order
                    .extras
                    .tickets
                    .iter()
                    .any(|ticket| ticket.place == number && ticket.version != 0);
                let has_ended = has_new_code || !recorded.is_empty();
                cards.push(Self { order, number, version: 0, hash, place: number, has_ended });
            }
        }

        cards.extend(recorded.iter().map(|card| Self {
            order,
            number: card.number,
            version: card.version,
            hash: card.hash,
            place: card.place,
            has_ended: card.ended,
        }));
        cards
    }

    /// Returns the cards of these bookings, each with the booking that decides on its event.
    ///
    /// Moves can bring a card to one event several times. The oldest booking that still has the card's place decides, or
    /// else the newest. So a ticket that is moved onto a subscribed night needs its own code.
    pub fn by_hash(
        orders: impl IntoIterator<Item = &'a StoredOrder>,
    ) -> BTreeMap<BarcodeHash, Self> {
        let mut orders: Vec<_> = orders.into_iter().collect();
        orders.sort_by_key(|order| order.id.locator().seq());

        let mut deciding = BTreeMap::<_, Self>::new();
        for card in orders.into_iter().flat_map(Self::all) {
            if deciding.get(&card.hash).is_none_or(Self::is_place_gone) {
                deciding.insert(card.hash, card);
            }
        }
        deciding
    }

    /// Returns the ticket to which the card admits, whatever its day and its earlier scans.
    pub fn verdict(&self, context: &'a Context) -> Result<Ticket<'a>, CardRefusal> {
        let ticket = self.ticket()?.in_context(context);
        match ticket.can_be_scanned() {
            Ok(()) => Ok(ticket),
            Err(Refusal::Void) if self.is_charged_back() => Err(CardRefusal::ChargedBack),
            Err(refusal) => Err(CardRefusal::Ticket(refusal)),
        }
    }

    /// True if a chargeback has made the tickets of its booking void.
    pub fn is_charged_back(&self) -> bool {
        is_voided_by_chargeback(self.order)
    }

    /// The part of [`Self::verdict`] that the cluster does not check itself when it redeems the ticket.
    pub fn ticket(&self) -> Result<Ticket<'a>, CardRefusal> {
        if self.is_replaced() {
            return Err(CardRefusal::Replaced);
        }

        match Ticket::find_stored(self.order, self.ticket_id()) {
            None => Err(self.fate_of_place()),
            Some(ticket) if !ticket.is_with_buyer() => Err(CardRefusal::WithFriend),
            Some(_) if self.has_ended => Err(CardRefusal::Ended),
            Some(ticket) => Ok(ticket),
        }
    }

    /// Like [`Self::verdict`], as far as the booking alone decides it.
    pub fn valid_ticket(&self) -> Option<Ticket<'a>> {
        self.ticket().ok().filter(|ticket| ticket.allows(Action::Show))
    }

    /// Returns the id of its place's ticket, even if that is gone.
    pub fn ticket_id(&self) -> TicketId {
        self.order.id.ticket(ticket_item(self.place))
    }

    /// Returns its seat or area. Of those that are gone, a booking knows only the ones that the season ticket was sold with.
    pub fn place_kind(&self) -> Option<PlaceKind> {
        if let Some(place) = places(self.order).find(|place| place.number == self.place) {
            return Some(place.kind);
        }

        let date = self.order.ledger.season.as_ref()?;
        let seats = date.seats.iter().copied().map(PlaceKind::Seat);
        seats.chain(date.standing.iter().copied().map(PlaceKind::Area)).nth(self.place as usize)
    }

    pub fn is_place_gone(&self) -> bool {
        Ticket::find_stored(self.order, self.ticket_id()).is_none()
    }

    fn is_replaced(&self) -> bool {
        let mut recorded = self.order.purchase.cards.iter();
        recorded.any(|card| card.number == self.number && card.version > self.version)
    }

    fn fate_of_place(&self) -> CardRefusal {
        let Self { order, place, .. } = *self;
        let ledger = &order.ledger;

        let is_moved = moved_to(order, ledger)
            .iter()
            .any(|link| was_moved(order, ledger, &link.places, place));
        // An exchange leaves a refund only if the new places were cheaper.
        let is_refunded = refunds(order).any(|refund| {
            refund.kind(ledger) != RefundKind::Exchange && refund.places(ledger).contains(&place)
        });

        if is_moved {
            CardRefusal::Moved
        } else if is_refunded || !order.extras.gone.contains(&place) {
            CardRefusal::Refunded
        } else {
            CardRefusal::Exchanged
        }
    }
}

/// Returns the version of the last cards that a booking was given. Its secret link is at least as new as they are, because
/// the command that brings new cards also ends the link.
pub fn newest_version(order: &StoredOrder) -> u32 {
    order.purchase.cards.iter().map(|card| card.version).max().unwrap_or(0)
}

/// True if the booking is a date of a season ticket, or has taken cards along in a move.
pub fn is_of_subscriber(order: &StoredOrder) -> bool {
    order.ledger.season.is_some() || !order.purchase.cards.is_empty()
}

/// The valid tickets of a booking for which its subscriber can show a card instead, from the least use to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CardUse {
    NotAllTickets,
    /// The cards have followed a move. Each admits one person on a date, and may stand for a ticket of another booking there.
    MovedTickets,
    AllTickets,
}

impl CardUse {
    pub fn of(order: &StoredOrder) -> Self {
        if has_ticket_without_card(order) {
            Self::NotAllTickets
        } else if order.ledger.season.is_none() {
            Self::MovedTickets
        } else {
            Self::AllTickets
        }
    }
}

/// True if the buyer has a valid ticket of this booking for which no card stands.
pub fn has_ticket_without_card(order: &StoredOrder) -> bool {
    let cards = SeasonCard::all(order);
    let has_card = |ticket: &Ticket<'_>| {
        cards.iter().any(|card| card.place == ticket.place.number && card.ticket().is_ok())
    };
    Ticket::as_stored(order)
        .any(|ticket| ticket.is_with_buyer() && !ticket.is_void() && !has_card(&ticket))
}

/// True if the current secret link of `own` may lead to that of `date`, which is of the same season ticket.
///
/// A link must never lead to a newer one, since its holder may be the reason for the new codes. The dates of a purchase
/// change one by one, so the versions of their cards tell whose link is newer.
pub fn may_lead_to(own: &StoredOrder, date: &StoredOrder) -> bool {
    if buyer_email(own) != buyer_email(date) {
        return false;
    }

    let version = newest_version(date);
    let has_first_link = date.access.link_version == 0;
    if has_first_link && date.ledger.season.is_some() {
        return true;
    }

    // Otherwise the date got its link together with its cards, unless something has ended either of them alone.
    let mut newest = date.purchase.cards.iter().filter(|card| card.version == version).peekable();
    let has_cards = newest.peek().is_some() && newest.all(|card| !card.ended);
    has_cards && (version > 0 || has_first_link) && version <= newest_version(own)
}
