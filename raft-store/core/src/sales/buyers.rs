//! Contact details of buyers who don't own their booking: a clerk sold it at the desk or by telephone, or it was made
//! without an account.
//!
//! This is personal data, so it is stored separately: it appears in neither the change feed nor the audit chains, and
//! it can be deleted at any time. No decision here depends on it; it is read for emails and receipts.
//!
//! Invariant: every buyer record belongs to a booking that has not been garbage-collected.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::{Answer, Buyer, SYSTEM};

use crate::events::buyers;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::record_key::RecordKey;
use crate::request::refuse;

impl Context<'_> {
    /// Sets the buyer's contact details on a booking, or deletes them if `buyer` is `None`. The buyer is emailed a link
    /// to the tickets. So a seller may only set the buyer of a desk sale, or correct an existing buyer. Otherwise a
    /// seller could obtain the tickets of any account.
    pub(crate) fn set_buyer(
        &mut self,
        principal: UserId,
        id: BookingId,
        buyer: Option<&Buyer>,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let (seq, desk) = (booking.seq(), booking.terms.desk);
        let known = self.event.buyers.contains_key(&seq);
        if principal == SYSTEM && !desk && !known {
            return refuse(ErrorCode::NotAllowed);
        }
        if self.event.buyers.get(&seq) != buyer {
            match buyer {
                Some(buyer) => drop(self.event.buyers.insert(seq, buyer.clone())),
                None => drop(self.event.buyers.remove(&seq)),
            }
            self.outbox.touch(RecordKey::Buyers(self.event.no(), buyers::block(seq)));
        }
        self.booking_answer(id)
    }
}

pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let odd = event.buyers.keys().find(|seq| event.booking(**seq).is_none());
    if let Some(seq) = odd {
        found.push(format!("{}: booking {seq} has a buyer, and is not there", event.id));
    }
}
