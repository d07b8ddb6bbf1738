//! Ends a booking's codes and secret links. Every rule that replaces a code does it here.
//!
//! API servers derive a link from the booking, its buyer's address and `link_version`. The code handles these failures:
//! - Somebody with the old link reads the new codes: the links end in the command that replaces the first code.
//! - One request renews several tickets, and its email leaves after the first: its key raises the version only once.
//! - An address is changed and changed back: each change raises the version.
//!
//! Invariant: only renewals and bookings that were paid have a record, and none before version 3.

use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::ChangeKind;
use rowlock_types::access::{BookingAccess, ReplacementCause};

use super::buyers::{block, bookings_of_block};
use super::context::Context;
use super::event::Event;
use crate::record_key::RecordKey;

impl Event {
    pub(crate) fn access_of_block(
        &self,
        block: u32,
    ) -> impl Iterator<Item = (&u32, &BookingAccess)> {
        self.access.range(bookings_of_block(block))
    }

    pub(super) fn access_view(&self, seq: u32) -> Option<Box<BookingAccess>> {
        let mut view = self.access.get(&seq).cloned().map(Box::new);
        if let Some(view) = &mut view {
            view.entry_codes = self.doors.entry_codes_of(seq).collect();
        }
        if self.buyers.is_address_deleted(seq) {
            view.get_or_insert_default().address_deleted = true;
        }
        view
    }
}

impl Context<'_> {
    /// Gives the ticket with the version `old` to a holder, who may be its present one, with a new code.
    pub(crate) fn replace_code(
        &mut self,
        (booking, place): (BookingId, u32),
        old: u32,
        to: UserId,
        cause: ReplacementCause,
    ) {
        let seq = booking.locator().seq();
        let version = self.next_ticket_version(seq, old);
        self.record_cards(seq);
        self.change_extras(seq, |extras| {
            let ticket = extras.tickets.entry(place).or_default();
            (ticket.holder, ticket.version) = (Some(to), version);
        });
        self.change_access(seq, |access| access.note_replacement(place, old, cause));
        self.outbox.note(ChangeKind::TicketTransferred { booking, place, to, version });
    }

    /// Ends the secret links of a booking, unless the request with this key has just done so.
    pub(crate) fn end_links(&mut self, seq: u32, key: Option<RequestKey>) {
        let key = key.filter(|key| *key != RequestKey(0));
        self.change_access(seq, |access| {
            if key.is_none() || access.link_key != key {
                (access.link_version, access.link_key) = (access.link_version.wrapping_add(1), key);
            }
        });
    }

    /// Only renewals of version 4 are collected with a record, so this changes nothing at earlier versions.
    pub(super) fn drop_access(&mut self, seq: u32) {
        if self.event.access.remove(&seq).is_some() {
            self.outbox.touch(RecordKey::Access(self.event.no(), block(seq)));
        }
    }

    fn change_access(&mut self, seq: u32, change: impl FnOnce(&mut BookingAccess)) {
        if self.outbox.rules().records_links_and_replaced_codes() {
            change(self.event.access.entry(seq).or_default());
            self.outbox.touch(RecordKey::Access(self.event.no(), block(seq)));
        }
    }
}
