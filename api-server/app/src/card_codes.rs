//! Derives the codes of season cards from the token key. Only their hashes are stored.
//!
//! A code follows from the season ticket's lead, the card's number and its version. After a rotation of the key, a stored
//! hash shows which key a version was made with.

use api_domain::purchase::Purchase;
use rowlock_client::imports::{BarcodeHash, barcode_hash};
use rowlock_client::purchases::NewCard;
use rowlock_client::seasons::SeasonDate;
use rowlock_client::types::{Booking, BookingId, EventId};
use sha2::{Digest, Sha256};

use crate::app::App;

/// Letters that a scanner types alike on English, French and German keyboards.
const LETTERS: &[u8; 16] = b"BCDEFGHJKLNPRSTU";
const CODE_LETTERS: usize = 28;

/// Returns the code of a card. Returns `None` if the purchase is no season ticket, or the key is gone.
pub(crate) fn code(app: &App, purchase: &Purchase, number: u32, version: u32) -> Option<String> {
    Some(code_of(secret(app, purchase, version)?, number))
}

/// Returns a card as a booking of `event` stores it.
pub(crate) fn card_for(
    app: &App,
    purchase: &Purchase,
    event: EventId,
    (number, version): (u32, u32),
) -> Option<NewCard> {
    let code = code(app, purchase, number, version)?;
    Some(NewCard::new(number, version, barcode_hash(event, &code)))
}

/// Returns the code of each place of a season ticket that is being held; none if the key is gone.
pub(crate) fn codes_of_sale(app: &App, lead: &Booking, date: &SeasonDate) -> Vec<String> {
    let stored = date.cards.first().map(|&hash| (lead.event, 0, hash));
    let Some(secret) = secret_of(app, lead.id, 0, stored) else { return Vec::new() };
    (0..).take(date.place_count()).map(|number| code_of(secret, number)).collect()
}

fn secret(app: &App, purchase: &Purchase, version: u32) -> Option<[u8; 32]> {
    let root = purchase.root();
    let lead = root.ledger.season.as_ref()?.lead.unwrap_or(root.id);
    secret_of(app, lead, version, stored_card(purchase, version))
}

fn secret_of(
    app: &App,
    lead: BookingId,
    version: u32,
    stored: Option<(EventId, u32, BarcodeHash)>,
) -> Option<[u8; 32]> {
    // The secret of the sale's cards has no version. Their hashes are stored, so its derivation must never change.
    let lead = lead.to_bytes();
    let secrets = match version {
        0 => app.tokens.derive_secrets("season card", &[&lead]),
        _ => app.tokens.derive_secrets("season card", &[&lead, &version.to_be_bytes()]),
    };

    secrets.into_iter().find(|&secret| {
        stored.is_none_or(|(event, number, hash)| {
            hash == barcode_hash(event, &code_of(secret, number))
        })
    })
}

/// Returns the event, the number and the hash of any card of this version.
fn stored_card(purchase: &Purchase, version: u32) -> Option<(EventId, u32, BarcodeHash)> {
    if version == 0 {
        let root = purchase.root();
        return Some((root.event, 0, *root.ledger.season.as_ref()?.cards.first()?));
    }

    purchase.bookings().find_map(|order| {
        let card = order.purchase.cards.iter().find(|card| card.version == version)?;
        Some((order.event, card.number, card.hash))
    })
}

fn code_of(secret: [u8; 32], number: u32) -> String {
    let hash = Sha256::new().chain_update(secret).chain_update(u64::from(number).to_be_bytes());
    let letter = |byte: &u8| char::from(LETTERS[usize::from(byte % 16)]);
    hash.finalize().iter().take(CODE_LETTERS).map(letter).collect()
}
