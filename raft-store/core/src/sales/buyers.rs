//! Buyers of bookings that belong to somebody else: of those that a clerk sold at the desk or by telephone, and of
//! those that were made without an account.
//!
//! This is personal data, so it is stored separately: no change of the feed has it, nor do the audit chains, and it
//! can be deleted at any time. No decision here depends on it; it is read for letters and receipts.
//!
//! Invariant: every buyer is that of a booking that is not collected.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::{Answer, Buyer, SYSTEM};

use super::hold::event_no;
use crate::events::event::Event;
use crate::record_key::RecordKey;
use crate::seats::bookings::BOOKINGS_PER_BLOCK;
use crate::{State, refuse};

/// By the number of their booking.
pub(crate) type Buyers = BTreeMap<u32, Buyer>;

/// The record that has the buyer of a booking.
pub(crate) const fn block(seq: u32) -> u32 {
    seq.saturating_sub(1) / BOOKINGS_PER_BLOCK
}

/// Buyers of one record.
pub(crate) fn of_block(buyers: &Buyers, block: u32) -> impl Iterator<Item = (u32, &Buyer)> {
    let first = block.saturating_mul(BOOKINGS_PER_BLOCK).saturating_add(1);
    let its = buyers.range(first..first.saturating_add(BOOKINGS_PER_BLOCK));
    its.map(|(&seq, buyer)| (seq, buyer))
}

impl State {
    /// Sets the buyer of a booking; `None` deletes it. Buyers get letters with a link to the tickets. So sellers may
    /// only set the buyer of a desk sale, or correct an existing one: an account's tickets are its own.
    pub(crate) fn set_buyer(
        &mut self,
        principal: UserId,
        id: BookingId,
        buyer: Option<&Buyer>,
    ) -> Answer {
        let Some((event, booking)) = self.owned_booking(principal, id) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let (event, seq, desk) = (event.id, booking.id.locator().seq(), booking.terms.desk);
        let known = self.events.get(&event).is_some_and(|event| event.buyers.contains_key(&seq));
        if principal == SYSTEM && !desk && !known {
            return refuse(ErrorCode::NotAllowed);
        }
        if let Some(event) = self.events.get_mut(&event)
            && event.buyers.get(&seq) != buyer
        {
            match buyer {
                Some(buyer) => drop(event.buyers.insert(seq, buyer.clone())),
                None => drop(event.buyers.remove(&seq)),
            }
            self.log.touch(RecordKey::Buyers(event_no(event), block(seq)));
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
