//! Receipts and credit notes of a booking, as first issued. The API servers write and read them; the core stores opaque
//! bytes by position.
//!
//! Receipts have names and addresses, so neither the changes of the feed nor the audit chains contain them. The code
//! handles these failures:
//! - The event is moved, the buyer's name is corrected, or a place is refunded: the stored receipt does not change.
//! - Two servers issue the same receipt at once: the first copy is kept, and both servers read it.
//! - A server crashes between storing a receipt and numbering it (`receipt_numbers.rs`): the receipt is stored first,
//!   so no number lacks a receipt, and the next request numbers it.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::money::Paper;
use rowlock_types::{Answer, Reply, invalid};

use crate::events::context::Context;
use crate::request::{check_seller, refuse};

/// Most receipts of one booking. The limit is higher than the number of payments and refunds that a booking can have.
const DOCUMENTS_MAX: usize = 512;
/// Documents from this position on are no receipts: each records that a message of the organiser was sent.
const FIRST_MESSAGE: u32 = 1 << 31;

impl Context<'_> {
    pub(crate) fn store_document(
        &mut self,
        principal: UserId,
        id: BookingId,
        document: &Paper,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        if !booking.state().was_sold() {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let known = booking.money.as_ref().map_or(&[][..], |money| &money.documents);
        if known.iter().any(|known| known.place == document.place) {
            return Ok(Reply::Done);
        }
        // Since version 2 messages have a limit of their own, so that they can't use up the room for receipts. At that
        // limit the oldest is forgotten.
        let are_apart = self.outbox.rules().messages_have_own_limit();
        let is_message = |it: &Paper| are_apart && it.place >= FIRST_MESSAGE;
        let same_kind = known.iter().filter(|it| is_message(it) == is_message(document));
        let is_full = same_kind.count() >= DOCUMENTS_MAX;
        if is_full && !is_message(document) {
            return Err(invalid(format!("a booking has no more than {DOCUMENTS_MAX} papers")));
        }
        let forgotten = known.iter().position(is_message).filter(|_| is_full);
        let seq = booking.seq();
        self.change_money(seq, |money| {
            if let Some(oldest) = forgotten {
                money.documents.remove(oldest);
            }
            money.documents.push(document.clone());
        });
        Ok(Reply::Done)
    }
}
