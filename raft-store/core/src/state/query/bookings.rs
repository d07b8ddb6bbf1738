//! Queries of bookings, and of their refunds, receipts, risk notes and tickets.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, BookingLocator, EventId, RequestKey, UserId};
use rowlock_types::doors::{Attendance, RecordedScan, TicketVisit};
use rowlock_types::money::{ExchangeOrder, Paper};
use rowlock_types::risk::RiskView;
use rowlock_types::{BookingView, BuyerRules, DoorCounts, SeatEntry, SeatHistory};

use crate::events::event::Event;
use crate::events::keys::KeyOwner;
use crate::events::revenue::Revenue;
use crate::payments::cancellation::{RefundLine, refund_lines};
use crate::payments::quotes::ChangeQuote;
use crate::request::PAGE_MAX;
use crate::seats::booking::{Booking, Place};
use crate::state::{State, event_no_of};

/// Limit of one user's bookings in one answer.
const USER_BOOKINGS_MAX: usize = 200;

/// Limit of bookings that one page of refunds or of a seat's history scans.
const SCAN_MAX: usize = 10_000;

/// Limit of doors in one answer.
const DOORS_LISTED_MAX: usize = 1_000;

impl State {
    /// Returns the booking with this ID, and its event. The random part of the ID must match too.
    fn find_booking(&self, id: BookingId) -> Option<(&Event, &Booking)> {
        let event = self.events.numbered(event_no_of(id.locator()))?;
        Some((event, event.find_booking(id).ok()?))
    }

    pub fn booking(&self, id: BookingId) -> Option<BookingView> {
        let (event, booking) = self.find_booking(id)?;
        Some(event.view(self.outbox.clock, booking))
    }

    pub fn booking_by_locator(&self, locator: BookingLocator) -> Option<BookingView> {
        let event = self.events.numbered(event_no_of(locator))?;
        Some(event.view(self.outbox.clock, event.booking(locator.seq())?))
    }

    /// Returns a page of an event's bookings with numbers above `after_seq`, and whether there are more.
    pub fn bookings_of(
        &self,
        id: EventId,
        after_seq: u32,
        limit: usize,
    ) -> Option<(Vec<BookingView>, bool)> {
        let event = self.events.get(&id)?;
        let from = event.numbering().index_after(after_seq) as usize;
        event.assert_whole();
        let rest = event.bookings().iter_from(from);
        let mut rest = rest.filter(|booking| !booking.is_collected());
        let page = rest.by_ref().take(limit.min(PAGE_MAX));
        let page = page.map(|booking| event.view(self.outbox.clock, booking)).collect();
        Some((page, rest.next().is_some()))
    }

    /// Returns the bookings of `user` in the events that are in memory, the newest first. An event with a hold or a
    /// running payment is always in memory.
    pub fn user_bookings(&self, user: UserId, limit: usize) -> Vec<BookingView> {
        let limit = limit.min(USER_BOOKINGS_MAX);
        let mut found: Vec<(&Event, &Booking)> = Vec::new();
        for event in
            self.indexes.by_user.candidates(user).iter().filter_map(|id| self.events.get(id))
        {
            found
                .extend(event.bookings().of_user(user).take(limit).map(|booking| (event, booking)));
        }
        found.sort_unstable_by_key(|(_, booking)| Reverse((booking.created_ms, booking.id)));
        found.truncate(limit);
        found.into_iter().map(|(event, booking)| event.view(self.outbox.clock, booking)).collect()
    }

    /// Returns a page of an event's refunds by booking, after number `after_seq`: only those owed, or all. Also
    /// returns the number to continue from, or 0 after the last page.
    pub fn refunds_of(
        &self,
        id: EventId,
        after_seq: u32,
        limit: usize,
        owed_only: bool,
    ) -> Result<(Vec<RefundLine>, u32), ErrorCode> {
        let event = self.events.get(&id).ok_or(ErrorCode::EventNotFound)?;
        let mut lines = Vec::new();
        let mut next = event.numbering().index_after(after_seq);
        for booking in event.bookings().iter_from(next as usize).take(SCAN_MAX) {
            if lines.len() >= limit.min(PAGE_MAX) {
                break;
            }
            next = next.saturating_add(1);
            lines.extend(refund_lines(event, booking, owed_only));
        }
        let last = usize::try_from(next).is_ok_and(|next| next >= event.bookings().len());
        Ok((lines, if last { 0 } else { event.numbering().seq_at(next) - 1 }))
    }

    /// Returns a page of the bookings that have or had one of `seats`, after number `after_seq`.
    pub fn seat_history(&self, id: EventId, seats: &[u32], after_seq: u32) -> Option<SeatHistory> {
        let event = self.whole_event(id)?;
        let (seats, mut page) = (BTreeSet::from_iter(seats), SeatHistory::default());
        let first = event.numbering().index_after(after_seq);
        for (index, booking) in (first..=u32::MAX).zip(event.bookings().iter_from(first as usize)) {
            if page.entries.len() >= PAGE_MAX || (index - first) as usize >= SCAN_MAX {
                page.next = Some(event.numbering().seq_at(index) - 1);
                break;
            }
            for (number, place, price) in booking.all_places().filter(|_| !booking.is_collected()) {
                if let Place::Seat(seat) = place
                    && seats.contains(&seat)
                {
                    let is_lapsed =
                        booking.state() == BookingState::Held && booking.is_due(self.outbox.clock);
                    let state = if is_lapsed { BookingState::Expired } else { booking.state() };
                    page.entries.push(SeatEntry::new(
                        seat,
                        (booking.id, state),
                        number,
                        price,
                        booking.is_gone(number),
                    ));
                }
            }
        }
        Some(page)
    }

    /// Returns the receipts of a booking, in the order in which they were issued.
    pub fn receipts(&self, id: BookingId) -> Option<Vec<Paper>> {
        let (_, booking) = self.find_booking(id)?;
        Some(booking.money.as_ref().map(|money| money.documents.clone()).unwrap_or_default())
    }

    /// Returns the refund and the fee that a return of these places would come to, and what refunds of an amount have taken
    /// off their price. No places stand for all. Without a refund policy there is no fee.
    pub fn quote_return(
        &self,
        id: BookingId,
        places: &[u32],
    ) -> Result<(u64, u64, u64), ErrorCode> {
        let (event, booking) = self.find_booking(id).ok_or(ErrorCode::BookingNotFound)?;
        let going = event.places_to_refund(booking, places, &[]).map_err(|it| it.code)?;
        let fee_of = |policy| event.return_fee(booking, policy, going.price, going.numbers.len());
        let fee = event.refund_policy_of(booking).map_or(0, fee_of);

        let remaining =
            if going.is_all { 0 } else { event.price_without(booking, &going.numbers).reduction };
        let reduction = event.price_of(booking).reduction.saturating_sub(remaining);
        Ok((going.price - fee, fee, reduction))
    }

    /// Returns the money of an exchange, or with an empty cart of a refund. With `by_customer`, the refund policy applies.
    pub fn quote_change(
        &self,
        id: BookingId,
        order: &ExchangeOrder,
        by_customer: bool,
    ) -> Result<ChangeQuote, ErrorCode> {
        let (event, booking) = self.find_booking(id).ok_or(ErrorCode::BookingNotFound)?;
        let at = (self.outbox.clock.now_ms, self.outbox.rules());
        event.quote_change(booking, order, by_customer, at).map_err(|refusal| refusal.code)
    }

    /// Returns an event's revenue totals.
    pub fn revenue(&self, id: EventId) -> Option<Revenue> {
        self.events.get(&id).map(|event| event.revenue)
    }

    pub fn buyer_rules(&self, id: EventId) -> Option<BuyerRules> {
        let event = self.whole_event(id)?;
        Some(event.buyers.rules)
    }

    /// Returns an event's risk limits, and a page of risk notes on bookings with numbers above `after_seq`.
    pub fn risk_of(&self, id: EventId, after_seq: u32, limit: usize) -> Option<RiskView> {
        let event = self.events.get(&id)?;
        let mut rest = event.risk.notes.range(after_seq.saturating_add(1)..);
        let mut view = RiskView { limits: event.risk.limits, ..RiskView::default() };
        let mut last = 0;
        for (&seq, note) in rest.by_ref().take(limit.clamp(1, PAGE_MAX)) {
            last = seq;
            view.notes.extend(event.booking(seq).map(|booking| (booking.id, note.clone())));
        }
        view.next_seq = if rest.next().is_some() { last } else { 0 };
        Some(view)
    }

    /// Returns how many tickets came and how many are inside, in all and at each door. The reader names the time, since
    /// the clock of an idle shard stands still.
    pub fn attendance(&self, id: EventId, now_ms: u64) -> Option<Attendance> {
        Some(self.events.get(&id)?.attendance(now_ms.max(self.clock_ms())))
    }

    /// Returns the last finished visit of each ticket of these bookings. Bookings of other events have none.
    pub fn visits(&self, id: EventId, bookings: &[BookingId]) -> Option<Vec<TicketVisit>> {
        let event = self.events.get(&id)?;
        let found = bookings.iter().filter_map(|&id| event.find_booking(id).ok());
        let visits = found.flat_map(|booking| {
            let visits = event.doors.visits_of(booking.seq());
            visits.map(|(place, visit)| TicketVisit::new(booking.id, place, visit.clone()))
        });
        Some(visits.collect())
    }

    /// Returns the booking's tickets that were redeemed or checked out under `key`, even if they are void by now.
    pub fn scans(&self, id: BookingId, key: RequestKey) -> Option<Vec<RecordedScan>> {
        let event = self.whole_event_at(event_no_of(id.locator()))?;
        let booking = event.find_booking(id).ok()?;
        let found = booking.all_places().filter_map(|(number, place, _)| {
            let ticket = booking.extras.as_ref().and_then(|it| it.tickets.get(&number));
            let mut ended = event.doors.undone(booking.seq(), number).iter();
            let mut scan = RecordedScan::default();
            match ticket.and_then(|it| it.redeemed.as_ref()).filter(|it| it.key == key) {
                Some(entry) => (scan.door, scan.at_ms) = (entry.door.clone(), entry.at_ms),
                None if ended.any(|it| it.scan == key || it.by == key) => {}
                None => return None,
            }
            (scan.place, scan.ticket_type) = (number, event.type_name(booking.type_of(number)));
            (scan.is_seat, scan.index) = match place {
                Place::Seat(seat) => (true, seat),
                Place::Area(area) => (false, area.into()),
            };
            Some(scan)
        });
        Some(found.collect())
    }

    /// Returns true if `user` was granted a hold under `key`.
    pub fn has_hold(&self, id: EventId, user: UserId, key: RequestKey) -> Option<bool> {
        Some(matches!(self.whole_event(id)?.key_owner((user, key)), Some(KeyOwner::Booking(_))))
    }

    /// Returns how many tickets are redeemed, in all and at each door.
    pub fn doors(&self, id: EventId) -> Option<DoorCounts> {
        let event = self.events.get(&id)?;
        let listed = event.doors.counts().take(DOORS_LISTED_MAX);
        Some(DoorCounts {
            total: event.doors.total(),
            doors: listed.map(|(door, count)| (door.to_owned(), count)).collect(),
        })
    }
}
