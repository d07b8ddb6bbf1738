//! Money that goes back: the places first, then the payment.
//!
//! The code handles these failures:
//! - The server dies between the decision and the provider: the refund stands in the booking as owed,
//!   and whoever reconciles pays it, under an idempotency key that is made of booking and number.
//! - The command arrives twice: its key names the refund it led to (P4).
//! - Another request comes under the same key: it is refused, else its sender would take the first refund
//!   for its own.
//! - Two refunds of one seat: the second finds the place gone.
//! - A refunded seat was let in: it is refused, since who sat there has had the evening.
//! - A payment came when its seats were gone: all of it is owed, and settled as refund 0 of its booking.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::terms::TaxLine;
use rowlock_types::{Answer, ChangeKind, Refund, RefundOrder, Refusal, Reply, Returned, Tender};

use super::Back;
use super::exchange::judge_given;
use crate::events::event::{Event, Taker};
use crate::events::terms::price::Price;
use crate::fault_injection::{RuleBug, injected};
use crate::sales::hold::event_no;
use crate::seats::booking::{Booking, Extras, Place, Places, RequestPrint};
use crate::{State, fingerprint, refuse};

/// Number of the refund that a payment without seats is settled under: its booking has no other.
const LATE_REFUND: u32 = 0;
/// Why such a payment goes back.
pub(crate) const LATE_REASON: &str = "the seats are gone";

/// Places of a booking that are to go back.
pub(crate) struct Going {
    pub numbers: Vec<u32>,
    /// None is left.
    pub is_all: bool,
    pub price: u64,
    pub taxes: Vec<TaxLine>,
}

impl Event {
    /// Returns the places of a booking with these numbers and seats; all that are left if both lists are empty.
    pub(crate) fn going_of(
        &self,
        booking: &Booking,
        places: &[u32],
        seats: &[u32],
    ) -> Result<Going, Refusal> {
        let here = booking.all_places().filter(|(number, ..)| !booking.is_gone(*number));
        let here: Vec<(u32, Place)> = here.map(|(number, place, _)| (number, place)).collect();
        let going = judge_given(&here, places, seats)?;
        let numbers: Vec<u32> = going.into_iter().map(|(number, _)| number).collect();
        let is_all = numbers.len() == here.len();
        // The refund is the whole price less that of the rest: discounts and fees go with their places.
        let whole = self.price_of(booking);
        let rest = if is_all { Price::default() } else { self.price_without(booking, &numbers) };
        let price = whole.total().saturating_sub(rest.total());
        Ok(Going { numbers, is_all, price, taxes: whole.taxes_without(&rest) })
    }
}

impl Booking {
    /// Returns the number of the refund that a request led to. Refuses if another request had its key.
    pub(crate) fn refund_by(&self, request: RequestPrint) -> Result<Option<u32>, Refusal> {
        let refunds = self.extras.as_ref().map_or(&[][..], |extras| &extras.refunds);
        let place = refunds.iter().position(|refund| refund.key == request.key);
        // Older refunds have no fingerprint of their request, so the key alone decides.
        if place.is_some() && self.knows(request) == Some(false) {
            return Err(Refusal::of(ErrorCode::IdempotencyKeyReused));
        }
        let refund = place.and_then(|place| u32::try_from(place).ok());
        Ok(refund.filter(|_| !injected(RuleBug::RefundRepeated)))
    }

    /// Returns true if its payment came when its seats were gone, and was not refunded yet: a refund, once made, is on
    /// record as its only one.
    pub(crate) fn owes_late(&self) -> bool {
        let refunded = self.extras.as_ref().is_some_and(|extras| !extras.refunds.is_empty());
        self.state == BookingState::RefundDue && !refunded
    }
}

/// Returns the refund of a payment that came too late. No request asked for it, so its key is 0.
fn late_refund(amount: u64, decided_ms: u64) -> Refund {
    let (reason, reference) = (LATE_REASON.to_owned(), String::new());
    // There was no sale, so there are no taxes.
    let taxes = Vec::new();
    Refund { key: RequestKey(0), amount, decided_ms, reason, reference, taxes }
}

/// Returns how a refund at the desk is paid: as the money came, the last payment first. Empty if a provider pays it.
fn ways_back(booking: &Booking, number: u32) -> Vec<(Tender, u64)> {
    let Some(money) = booking.money.as_deref() else { return Vec::new() };
    let refunds = booking.extras.as_ref().map_or(&[][..], |extras| &extras.refunds);
    let (mut gone, mut left) = (0_u64, 0);
    for (at, refund) in (0..).zip(refunds).filter(|(at, _)| money.desk_refunds.contains(at)) {
        if at == number {
            left = refund.amount;
        } else if !refund.reference.is_empty() {
            gone = gone.saturating_add(refund.amount);
        }
    }
    let mut ways = Vec::new();
    for receipt in money.receipts.iter().rev() {
        let part = receipt.amount.saturating_sub(gone).min(left);
        gone = gone.saturating_sub(receipt.amount);
        left -= part;
        if part > 0 {
            ways.push((receipt.tender, part));
        }
    }
    ways
}

impl RequestPrint {
    /// Returns the fingerprint of a request to refund places, whoever sends it.
    pub(crate) fn of_refund(key: RequestKey, order: &RefundOrder) -> Self {
        let RefundOrder { places, seats, reason, block } = order;
        let named = places.iter().chain(seats).map(|&it| u64::from(it));
        let rest = [places.len() as u64, hash64(reason.as_bytes()), u64::from(*block)];
        Self { key, fingerprint: fingerprint(5, rest.into_iter().chain(named)) }
    }
}

impl State {
    pub(crate) fn refund_places(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        order: &RefundOrder,
    ) -> Answer {
        let Some((event, booking)) = self.owned_booking(principal, id) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let print = RequestPrint::of_refund(key, order);
        if let Some(refund) = booking.refund_by(print)? {
            return self.refund_answer(id, refund);
        }
        if booking.state != BookingState::Confirmed {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let Going { numbers: wanted, is_all, price, taxes } =
            event.going_of(booking, &order.places, &order.seats)?;
        let tickets = booking.extras.as_ref().map(|extras| &extras.tickets);
        let used = |place: &&u32| {
            let ticket = tickets.and_then(|tickets| tickets.get(place));
            ticket.is_some_and(|ticket| ticket.redeemed.is_some())
        };
        if let Some(&place) = wanted.iter().find(used) {
            let limit = place.into();
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::TicketRedeemed) });
        }
        let (event, seq) = (event.id, booking.id.locator().seq());
        let reason = order.reason.clone();
        let back = Back { key, reason, price, taxes, final_if_nothing: false };
        let (returned, refund, amount) = self.owe(event, seq, &wanted, is_all, back);
        self.keep_print(event, seq, print);
        let blocked = order.block.then(|| returned.clone());
        self.note_back(event, id, returned, BookingState::Refunded);
        if let Some(places) = blocked {
            self.block_returned(event, &places, &order.reason);
        }
        self.log.note(ChangeKind::PlacesRefunded { booking: id, refund, places: wanted, amount });
        self.refund_answer(id, refund)
    }

    /// Takes sold places back, all that are left if `whole`, and records the refund. Returns the places, the number of
    /// the refund, and its amount.
    pub(crate) fn owe(
        &mut self,
        id: EventId,
        seq: u32,
        numbers: &[u32],
        whole: bool,
        back: Back,
    ) -> (Places, u32, u64) {
        let before = self.tally(id, seq);
        let found = self.events.get(&id).and_then(|event| Some((event, event.booking(seq)?)));
        let charged = found.map_or(0, |(event, booking)| event.total_of(booking));
        let left_at_provider = found.map_or(0, |(_, booking)| booking.left_at_provider(charged));
        if whole {
            self.no_longer_late(id, seq);
        }
        let returned =
            if whole { self.return_whole(id, seq) } else { self.take_back(id, seq, numbers, true) };
        self.change_extras(id, seq, |extras| {
            if extras.refunds.is_empty() {
                extras.charged = charged;
            }
        });
        let (refund, amount) = self.owe_money(id, seq, left_at_provider, back);
        self.rebook(id, seq, &before);
        (returned, refund, amount)
    }

    /// Takes back everything that is left of a sold booking, which stays on record as it was.
    fn return_whole(&mut self, id: EventId, seq: u32) -> Places {
        let Some(event) = self.events.get_mut(&id) else { return Places::default() };
        let Some(booking) = event.booking_mut(seq) else { return Places::default() };
        booking.state = BookingState::Refunded;
        let (by, places) = (Taker::of(booking, true), booking.places());
        event.give_back(&places, seq, by);
        event.count_booking(by.terms, by.user, false);
        let no = event_no(event);
        self.log.touch_seats(no, &places.seats);
        self.log.touch_booking(no, seq);
        self.stir(id);
        places
    }

    /// Takes back some places of a booking while others stay.
    pub(crate) fn take_back(
        &mut self,
        id: EventId,
        seq: u32,
        numbers: &[u32],
        sold: bool,
    ) -> Places {
        let Some(event) = self.events.get_mut(&id) else { return Places::default() };
        let Some(booking) = event.booking_mut(seq) else { return Places::default() };
        let going = booking.all_places().filter(|(number, ..)| numbers.contains(number));
        let places = Places::of(going.map(|(number, place, _)| (place, booking.type_of(number))));
        booking.extras_mut().lose(numbers);
        let by = Taker::of(booking, sold);
        event.give_back(&places, seq, by);
        let no = event_no(event);
        self.log.touch_seats(no, &places.seats);
        self.log.touch_extras(no, seq);
        self.stir(id);
        places
    }

    /// Records the change that places of a booking went back.
    pub(crate) fn note_back(
        &mut self,
        event: EventId,
        booking: BookingId,
        Places { seats, areas, .. }: Places,
        state: BookingState,
    ) {
        if !areas.is_empty() {
            self.log.note(ChangeKind::PlacesChanged { event, booking, areas, state });
        }
        if !seats.is_empty() {
            let returned = Returned { event, booking, seats, state };
            self.log.note(ChangeKind::SeatsReturned(returned));
        }
    }

    pub(crate) fn refund_answer(&self, id: BookingId, refund: u32) -> Answer {
        match self.view_of(id) {
            Some(booking) => Ok(Reply::Refund { booking, refund }),
            None => refuse(ErrorCode::BookingNotFound),
        }
    }

    pub(crate) fn settle_refund(
        &mut self,
        principal: UserId,
        id: BookingId,
        refund: u32,
        reference: &str,
    ) -> Answer {
        let Some((event, booking)) = self.owned_booking(principal, id) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let late = booking.owes_late() && refund == LATE_REFUND;
        let late = late.then(|| event.total_of(booking));
        let (event, seq) = (event.id, booking.id.locator().seq());
        let place = usize::try_from(refund).unwrap_or(usize::MAX);
        let known = booking.extras.as_ref().and_then(|extras| extras.refunds.get(place));
        match known {
            None if late.is_some() => {}
            None => return refuse(ErrorCode::RefundNotFound),
            Some(known) if known.reference.is_empty() => {}
            // Paid with another reference: the provider was asked twice, which must be looked at.
            Some(known) if known.reference != reference => {
                return refuse(ErrorCode::BookingStateConflict);
            }
            Some(_) => return self.booking_answer(id),
        }
        let at_desk = ways_back(booking, refund);
        let (before, decided_ms) = (self.tally(event, seq), self.log.clock_ms);
        for (tender, amount) in at_desk {
            self.ring_back(event, tender, amount);
        }
        self.change_extras(event, seq, |extras| {
            if let Some(amount) = late {
                extras.charged = amount;
                extras.refunds.push(late_refund(amount, decided_ms));
            }
            if let Some(refund) = extras.refunds.get_mut(place) {
                reference.clone_into(&mut refund.reference);
            }
        });
        self.rebook(event, seq, &before);
        let reference = reference.to_owned();
        self.log.note(ChangeKind::RefundSettled { booking: id, refund, reference });
        self.booking_answer(id)
    }

    /// Keeps the fingerprint of a request, to recognise its repeats; key 0: nobody asked.
    pub(crate) fn keep_print(&mut self, id: EventId, seq: u32, request: RequestPrint) {
        if request.key != RequestKey(0) {
            self.change_extras(id, seq, |extras| extras.prints.push(request));
        }
    }

    pub(crate) fn change_extras(
        &mut self,
        id: EventId,
        seq: u32,
        change: impl FnOnce(&mut Extras),
    ) {
        let Some(event) = self.events.get_mut(&id) else { return };
        let no = event_no(event);
        if let Some(booking) = event.booking_mut(seq) {
            change(booking.extras_mut());
            self.log.touch_extras(no, seq);
        }
    }
}
