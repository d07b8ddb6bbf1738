//! The season cards that a subscriber is shown: one code for each place, which admits on every date.
//!
//! Each date stores the hashes of its cards, and `api_domain::card` says which of them admit. A code is shown only if it
//! has such a hash. The code handles these failures:
//! - New cards have reached only some dates: the link of any other date is still the old one, and does not get them.
//! - Dates have different buyers: a card that admits to both is shown for neither.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::i18n::t;
use api_base::time;
use api_documents::tickets::png_data_url;
use api_domain::card::{self, SeasonCard};
use api_domain::moves::moved_from;
use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use api_domain::purchase::Purchase;
use api_domain::status::RiskStatus;
use api_domain::ticket::Ticket;
use rowlock_client::Error;
use rowlock_client::imports::barcode_hash;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingState, Event, TicketId};

use super::holds::SeasonTicket;
use crate::access::find::event_with;
use crate::access::purchases;
use crate::app::App;
use crate::card_codes;
use crate::identity::caller::Caller;
use crate::layout::SeatLabel;

#[expect(missing_debug_implementations, reason = "the code admits")]
pub struct Card {
    /// The seat that it stands for on most of the dates to come.
    pub seat: SeatLabel,
    /// The ticket type of that seat, or empty.
    pub ticket_type: String,
    /// Tells the cards of one season ticket apart.
    pub number: u32,
    pub code: String,
    /// The dates on which it is valid; at least one.
    pub dates: Vec<Arc<Event>>,
    pub(crate) version: u32,
    tickets: BTreeSet<TicketId>,
}

/// A season ticket with its current cards, as the buyer of one of its bookings has them.
#[expect(missing_debug_implementations, reason = "the codes admit")]
pub struct SeasonCards {
    pub ticket: SeasonTicket,
    /// The season's dates, and those to which cards were moved, the earliest first.
    pub dates: Vec<(StoredOrder, Arc<Event>)>,
    purchase: Purchase,
    cards: Vec<Card>,
}

impl SeasonCards {
    /// Returns the cards of a date of a season ticket, or of a booking that has taken cards along in a move.
    pub async fn read(
        app: &App,
        booking: &Booking,
        ledger: &Ledger,
    ) -> Result<Option<Self>, Error> {
        if ledger.season.is_none() && moved_from(booking, ledger).is_none() {
            return Ok(None);
        }

        let named = app.inventory.order_with_event(booking.id).await?.value;
        if !card::is_of_subscriber(&named) {
            return Ok(None);
        }
        Box::pin(Self::of(app, named)).await
    }

    /// Returns the cards of the season ticket with which an order's purchase began.
    pub(crate) async fn of(app: &App, named: StoredOrder) -> Result<Option<Self>, Error> {
        let purchase = purchases::of(app, named).await?;
        let Some(ticket) = Box::pin(SeasonTicket::of(app, &purchase)).await? else {
            return Ok(None);
        };

        let mut dates = ticket.dates.clone();
        for order in purchase.bookings() {
            if order.ledger.season.is_none() && card::is_of_subscriber(order) {
                dates.push((order.clone(), Arc::new(event_with(app, order).await?)));
            }
        }
        dates.sort_by_key(|(_, event)| event.spec.date_ms);

        let cards = match dates.iter().any(|(order, _)| waits_for_review(order)) {
            true => Vec::new(),
            false => Box::pin(current_cards(app, &purchase, &dates)).await?,
        };
        Ok(Some(Self { ticket, dates, purchase, cards }))
    }

    /// Returns the booking through which the cards were found.
    pub fn named(&self) -> &StoredOrder {
        self.purchase.named()
    }

    /// Returns the cards for a message to the buyer's address.
    pub(crate) fn all(&self) -> &[Card] {
        &self.cards
    }

    /// Returns the cards for the owner or a seller of the named booking. Sellers get only those of a season ticket that
    /// was paid at the desk.
    pub fn shown_to(&self, caller: &Caller) -> Vec<&Card> {
        let (own, sold) = (self.named(), self.purchase.original());
        let is_shown = |card: &&Card| match caller.order {
            Some(_) => self.has_current_link(caller) && card.version <= card::newest_version(own),
            None => {
                sold.user == caller.user
                    || sold.extras.money.as_ref().is_some_and(|money| money.direct)
            }
        };
        self.cards.iter().filter(is_shown).collect()
    }

    /// True if a caller who came with the named booking's secret link may have that of another date.
    pub fn may_link_to(&self, caller: &Caller, date: &StoredOrder) -> bool {
        self.has_current_link(caller) && card::may_lead_to(self.named(), date)
    }

    /// The link may have ended since the request was authenticated.
    fn has_current_link(&self, caller: &Caller) -> bool {
        caller.link_version == self.named().access.link_version
    }

    /// True if the buyer needs the code of one of this booking's tickets, because none of the cards admits instead.
    pub(crate) fn leave_out_ticket_of(&self, order: &StoredOrder) -> bool {
        let has_card = |id| self.cards.iter().any(|card| card.tickets.contains(&id));
        Ticket::as_stored(order)
            .any(|ticket| ticket.is_with_buyer() && !ticket.is_void() && !has_card(ticket.id()))
    }
}

fn waits_for_review(order: &StoredOrder) -> bool {
    let risk = order.extras.risk.as_ref().filter(|_| order.state == BookingState::Confirmed);
    risk.is_some_and(|note| RiskStatus::of(note) == RiskStatus::Waiting)
}

/// A date on which a card is valid.
struct Night<'a> {
    card: SeasonCard<'a>,
    place: PlaceKind,
    ticket_type: String,
    event: &'a Arc<Event>,
}

async fn current_cards(
    app: &App,
    purchase: &Purchase,
    dates: &[(StoredOrder, Arc<Event>)],
) -> Result<Vec<Card>, Error> {
    // While a change is under way, the dates have different versions of a card.
    let mut versions = BTreeMap::<(u32, u32), Vec<Night<'_>>>::new();
    for card in SeasonCard::by_hash(dates.iter().map(|(order, _)| order)).into_values() {
        let date = dates.iter().find(|(order, _)| order.id == card.order.id);
        if let (Some(ticket), Some((_, event))) = (card.valid_ticket(), date) {
            let (place, ticket_type) = (ticket.place.kind, ticket.place.ticket_type.to_owned());
            let night = Night { card, place, ticket_type, event };
            versions.entry((card.number, card.version)).or_default().push(night);
        }
    }

    let own: BTreeSet<_> = purchase.buyers_bookings().map(|order| order.id).collect();
    let mut cards = Vec::new();
    for ((number, version), mut nights) in versions {
        let Some(code) = card_codes::code(app, purchase, number, version) else { continue };
        let is_own = nights.iter().all(|night| {
            own.contains(&night.card.order.id)
                && barcode_hash(night.event.id, &code) == night.card.hash
        });

        nights.sort_by_key(|night| night.event.spec.date_ms);
        let Some(usual) = usual_night(&nights, app.index.now().ms()).filter(|_| is_own) else {
            continue;
        };
        let layout = app.layout_of(usual.event).await?;
        cards.push(Card {
            seat: SeatLabel::of_place(&layout, usual.place),
            ticket_type: usual.ticket_type.clone(),
            number,
            code,
            dates: nights.iter().map(|night| Arc::clone(night.event)).collect(),
            version,
            tickets: nights.iter().map(|night| night.card.ticket_id()).collect(),
        });
    }
    Ok(cards)
}

/// Returns the next date with the seat that a card stands for most often. So it shows the new seat of a subscriber who has
/// changed for good, and not that of one evening.
fn usual_night<'a, 'b>(nights: &'a [Night<'b>], now_ms: u64) -> Option<&'a Night<'b>> {
    let is_to_come = |night: &&Night<'_>| night.event.spec.date_ms > now_ms;
    let count = |place| nights.iter().filter(is_to_come).filter(|it| it.place == place).count();

    // Of several that are equal, the last is chosen.
    nights.iter().rev().max_by_key(|night| {
        (night.card.order.ledger.season.is_some(), count(night.place), is_to_come(night))
    })
}

/// True if the order is a date of a season ticket, and its buyer needs nothing but cards for it.
pub(crate) fn cover(order: &StoredOrder) -> bool {
    order.ledger.season.is_some()
        && SeasonCard::all(order).iter().any(|card| card.valid_ticket().is_some())
        && !card::has_ticket_without_card(order)
}

/// True if cards stand for all tickets of the order, and one of those is unused.
pub(crate) fn admit_to(order: &StoredOrder) -> bool {
    cover(order) && Ticket::as_stored(order).any(|ticket| !ticket.is_used())
}

/// True if a card that has replaced an earlier one is valid for the order.
pub(crate) fn were_replaced_for(order: &StoredOrder) -> bool {
    SeasonCard::all(order).iter().any(|card| card.version > 0 && card.valid_ticket().is_some())
}

impl Card {
    /// True if the subscriber had another card for this place before.
    pub(crate) const fn is_replacement(&self) -> bool {
        self.version > 0
    }

    /// Returns "Season card", with its ticket type if it has one.
    pub fn title(&self) -> String {
        match self.ticket_type.as_str() {
            "" => t!("Season card").to_owned(),
            name => format!("{} · {name}", t!("Season card")),
        }
    }

    /// Returns its QR code as a data URL.
    pub fn picture(&self) -> String {
        png_data_url(&self.code)
    }

    /// Says on how many dates it is valid, and in which period.
    pub fn period(&self) -> String {
        let (times, zone) =
            (self.dates.iter().map(|it| it.spec.date_ms), &self.dates[0].spec.time_zone);
        let [first_ms, last_ms] = [times.clone().min(), times.max()].map(|it| it.unwrap_or(0));
        if self.dates.len() == 1 {
            return time::display_date(first_ms, zone);
        }
        let days = time::display_days(first_ms, last_ms, zone);
        format!("{} · {days}", t!("{0} dates", self.dates.len()))
    }
}
