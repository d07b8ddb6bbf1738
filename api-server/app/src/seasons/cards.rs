//! Season cards: one code for each place, which admits on every date.
//!
//! Each date stores the code's hash, like an old barcode. So a card stands for its ticket's first code: it works at
//! offline doors, and ends for one date when that ticket is sent on, exchanged, moved or refunded.

use api_base::i18n::t;
use api_base::time;
use api_documents::tickets::png_data_url;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::places::PlaceKind;
use api_domain::status::RiskStatus;
use api_domain::ticket::{Ticket, are_tickets_withheld};
use rowlock_client::imports::barcode_hash;
use rowlock_client::seasons::SeasonDate;
use rowlock_client::types::{Booking, BookingState, Event};
use sha2::{Digest, Sha256};

use super::holds::{SeasonTicket, places};
use crate::app::App;
use crate::identity::caller::Caller;

/// Letters that a scanner types alike on English, French and German keyboards.
const LETTERS: &[u8; 16] = b"BCDEFGHJKLNPRSTU";
const CODE_LETTERS: usize = 28;

/// Returns the code of each place; none if the token key from which they were derived is gone.
pub(super) fn codes(app: &App, lead: &Booking, record: &SeasonDate) -> Vec<String> {
    let code = |secret: [u8; 32], place: usize| -> String {
        let hash = Sha256::new()
            .chain_update(secret)
            .chain_update((place as u64).to_be_bytes())
            .finalize();
        hash.iter().take(CODE_LETTERS).map(|it| char::from(LETTERS[usize::from(it % 16)])).collect()
    };
    let is_used = |&secret: &[u8; 32]| {
        record.cards.first().is_none_or(|it| *it == barcode_hash(lead.event, &code(secret, 0)))
    };
    let secret =
        app.tokens.derive_secrets("season card", &[&lead.id.to_bytes()]).into_iter().find(is_used);
    secret
        .into_iter()
        .flat_map(|secret| (0..record.place_count()).map(move |place| code(secret, place)))
        .collect()
}

#[expect(missing_debug_implementations, reason = "the code admits")]
pub struct Card<'a> {
    pub place: PlaceKind,
    pub code: String,
    /// The dates on which it is valid; at least one.
    pub dates: Vec<&'a Event>,
}

fn has_first_code(order: &StoredOrder, place: u32) -> bool {
    order.state == BookingState::Confirmed
        && !are_tickets_withheld(order)
        && Ticket::as_stored(order)
            .any(|it| (it.place.number, it.place.version()) == (place, 0) && !it.is_void())
}

/// True if the order is a date of a season ticket, and its cards stand for all its tickets.
pub(crate) fn cover(order: &StoredOrder) -> bool {
    order
        .ledger
        .season
        .as_ref()
        .is_some_and(|date| (0..).zip(places(date)).all(|it| has_first_code(order, it.0)))
}

/// True if cards stand for all tickets of the order, and one of those is unused.
pub(crate) fn admit_to(order: &StoredOrder) -> bool {
    cover(order) && Ticket::as_stored(order).any(|ticket| !ticket.is_used())
}

/// Returns the cards for the buyer of `own`, which is one of the dates. A card that admits to a date with another
/// address is left out. There are none while a date waits for a fraud review.
pub fn of<'a>(app: &App, ticket: &'a SeasonTicket, own: &Booking) -> Vec<Card<'a>> {
    if ticket
        .dates
        .iter()
        .filter_map(|it| {
            it.0.extras.risk.as_ref().filter(|_| it.0.state == BookingState::Confirmed)
        })
        .any(|it| RiskStatus::of(it) == RiskStatus::Waiting)
    {
        return Vec::new();
    }
    let card = |((number, place), code)| {
        let valid = Vec::from_iter(ticket.dates.iter().filter(|it| has_first_code(&it.0, number)));
        let is_own =
            !valid.is_empty() && valid.iter().all(|it| buyer_email(&it.0) == buyer_email(own));
        is_own.then(|| Card { place, code, dates: valid.iter().map(|it| &*it.1).collect() })
    };
    (0..)
        .zip(places(&ticket.record))
        .zip(codes(app, ticket.lead(), &ticket.record))
        .filter_map(card)
        .collect()
}

/// Like [`of`], for the booking's owner or seller. Sellers get the cards only of what was paid at the desk.
pub fn shown_to<'a>(
    app: &App,
    ticket: &'a SeasonTicket,
    own: &Booking,
    caller: &Caller,
) -> Vec<Card<'a>> {
    let may_see = own.user == caller.user || own.extras.money.as_ref().is_some_and(|it| it.direct);
    if may_see { of(app, ticket, own) } else { Vec::new() }
}

impl Card<'_> {
    /// Returns its QR code as a data URL.
    pub fn picture(&self) -> String {
        png_data_url(&self.code)
    }

    /// Says on how many dates it is valid, and in which period.
    pub fn period(&self) -> String {
        let (times, zone) =
            (self.dates.iter().map(|it| it.spec.date_ms), &self.dates[0].spec.time_zone);
        let [first, last] =
            [times.clone().min(), times.max()].map(|it| time::display_date(it.unwrap_or(0), zone));
        if self.dates.len() == 1 {
            first
        } else {
            t!("{0} dates, {1} to {2}", self.dates.len(), first, last)
        }
    }
}
