//! Refunds: the places are freed first, and the money is paid back later.
//!
//! The code handles these failures:
//! - The server crashes before it calls the provider: the booking records the refund as owed. The reconciler pays it,
//!   with an idempotency key made of the booking and the refund's number.
//! - The command arrives twice: its idempotency key finds the original refund (P4).
//! - Another request reuses the key: it is refused, or its sender would mistake the first refund for their own.
//! - Two refunds of one seat: the second finds the place gone.
//! - The ticket of the seat was already redeemed: the refund is refused, unless the organiser includes used tickets.
//! - A payment succeeds after its seats were lost: the whole amount is owed, and settled as refund 0 of its booking.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::ledger::RefundKind;
use rowlock_types::stored_texts::REJECTED_REASON;
use rowlock_types::terms::{Price, TaxLine};
use rowlock_types::{Answer, ChangeKind, Refund, RefundOrder, Refusal, Reply, Tender};

use super::exchange::resolve_given_places;
use super::{Cause, NewRefund};
use crate::events::context::Context;
use crate::events::event::Event;
use crate::request::{fingerprint, refuse, require};
use crate::seats::booking::{Booking, Place, Places, RequestFingerprint};

/// Refund number for a payment that succeeded after its seats were lost. Such a booking has no other refund.
pub(super) const LATE_REFUND: u32 = 0;
/// Reason recorded with `LATE_REFUND`.
pub(crate) const LATE_REASON: &str = "the seats are gone";

/// Places of a booking that are to be refunded.
pub(crate) struct RefundedPlaces {
    pub numbers: Vec<u32>,
    /// True if the booking keeps no place.
    pub is_all: bool,
    pub price: u64,
    pub taxes: Vec<TaxLine>,
}

/// Options that only `RefundBooking` has.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RefundOptions {
    pub include_used: bool,
    /// True if the desk pays the refund, however the booking was paid.
    pub at_desk: bool,
}

impl Event {
    /// Selects the places to refund by number and by seat, and prices them. Selects all remaining places if both lists
    /// are empty.
    pub(crate) fn places_to_refund(
        &self,
        booking: &Booking,
        places: &[u32],
        seats: &[u32],
    ) -> Result<RefundedPlaces, Refusal> {
        let owned = booking.all_places().filter(|(number, ..)| !booking.is_gone(*number));
        let owned: Vec<(u32, Place)> = owned.map(|(number, place, _)| (number, place)).collect();
        let selected = resolve_given_places(&owned, places, seats)?;
        let numbers: Vec<u32> = selected.into_iter().map(|(number, _)| number).collect();
        let is_all = numbers.len() == owned.len();

        // The refund is the whole price minus the price of the remaining places, so it includes the discounts and fees
        // of the refunded places.
        let whole = self.price_of(booking);
        let rest = if is_all { Price::default() } else { self.price_without(booking, &numbers) };
        let price = whole.total().saturating_sub(rest.total());
        Ok(RefundedPlaces { numbers, is_all, price, taxes: whole.taxes_without(&rest) })
    }
}

impl Booking {
    /// Returns the number of the refund that this request already made. Refuses if a different request used its key.
    pub(crate) fn find_refund_of_request(
        &self,
        request: RequestFingerprint,
    ) -> Result<Option<u32>, Refusal> {
        let refunds = self.extras.as_ref().map_or(&[][..], |extras| &extras.refunds);
        let position = refunds.iter().position(|refund| refund.key == request.key);
        // Older refunds have no fingerprint of their request, so the key alone decides.
        let is_reused =
            position.is_some() && self.is_retry_of_stored_request(request) == Some(false);
        require(!is_reused, ErrorCode::IdempotencyKeyReused)?;
        Ok(position.and_then(|position| u32::try_from(position).ok()))
    }
}

/// Returns the refund of a payment that came too late. No request asked for it, so its key is 0.
fn late_refund(amount: u64, decided_ms: u64) -> Refund {
    let reason = LATE_REASON.to_owned();
    let reference = String::new();
    // There was no sale, so there are no taxes.
    let taxes = Vec::new();
    Refund { key: RequestKey(0), amount, decided_ms, reason, reference, taxes }
}

/// Splits a desk refund among the payment methods of the booking, starting with the latest payment. Returns an empty
/// list if a provider pays the refund.
fn desk_refund_tenders(booking: &Booking, number: u32) -> Vec<(Tender, u64)> {
    let Some(money) = booking.money.as_deref() else { return Vec::new() };
    let refunds = booking.extras.as_ref().map_or(&[][..], |extras| &extras.refunds);

    let mut paid_back = 0_u64;
    let mut to_pay = 0;
    for (at, refund) in (0..).zip(refunds).filter(|(at, _)| money.desk_refunds.contains(at)) {
        if at == number {
            to_pay = refund.amount;
        } else if !refund.reference.is_empty() {
            paid_back = paid_back.saturating_add(refund.amount);
        }
    }
    paid_back = paid_back.saturating_sub(booking.shares_given());

    let mut tenders = Vec::new();
    // The money of an imported order was never in a till, and nobody knows how it was paid.
    for receipt in money.receipts.iter().skip(usize::from(booking.is_imported())).rev() {
        let part = receipt.amount.saturating_sub(paid_back).min(to_pay);
        paid_back = paid_back.saturating_sub(receipt.amount);
        to_pay -= part;
        if part > 0 {
            tenders.push((receipt.tender, part));
        }
    }
    tenders
}

impl RequestFingerprint {
    /// Returns the fingerprint of a request to refund places. It does not depend on the sender.
    pub(crate) fn of_refund(key: RequestKey, order: &RefundOrder) -> Self {
        let RefundOrder { places, seats, reason, block } = order;
        let named = places.iter().chain(seats).map(|&number| u64::from(number));
        let rest = [places.len() as u64, hash64(reason.as_bytes()), u64::from(*block)];
        Self { key, fingerprint: fingerprint(5, rest.into_iter().chain(named)) }
    }
}

impl Context<'_> {
    pub(crate) fn refund_places(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        order: &RefundOrder,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let request = RequestFingerprint::of_refund(key, order);
        if let Some(refund) = booking.find_refund_of_request(request)? {
            return self.refund_answer(id, refund);
        }

        let refund = self.refund_selected(id, order, request, RefundOptions::default())?;
        self.refund_answer(id, refund)
    }

    /// Refunds the places of an organiser's `order`, and returns the number of the refund.
    pub(super) fn refund_selected(
        &mut self,
        id: BookingId,
        order: &RefundOrder,
        request: RequestFingerprint,
        RefundOptions { include_used, at_desk }: RefundOptions,
    ) -> Result<u32, Refusal> {
        let booking = self.event.find_booking(id)?;
        let key = request.key;
        if booking.state() != BookingState::Confirmed {
            return Err(Refusal::of(ErrorCode::BookingStateConflict));
        }

        let RefundedPlaces { numbers: wanted, is_all, price, taxes } =
            self.event.places_to_refund(booking, &order.places, &order.seats)?;
        let mut used = wanted.iter().filter(|&&place| self.event.is_used(booking, place));
        if !include_used && let Some(&place) = used.next() {
            let limit = place.into();
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::TicketRedeemed) });
        }

        let seq = booking.seq();
        let reason = order.reason.clone();
        // From version 4 the reason is ordinary text, and the verdict marks its refund (`mark_rejection`).
        let is_rejected = !self.outbox.rules().verdict_marks_rejection()
            && reason == REJECTED_REASON
            && self.event.risk.notes.contains_key(&seq);
        let kind = if is_rejected { RefundKind::Rejection } else { RefundKind::Places };
        let cause = Cause::new(kind, &wanted);
        let new_refund = NewRefund { key, reason, price, taxes, cause, settle_if_zero: false };
        let (returned, refund, amount) =
            self.refund_and_free_by(seq, &wanted, is_all, new_refund, at_desk);
        self.remember_fingerprint(seq, request);

        let blocked = order.block.then(|| returned.clone());
        self.note_returned(id, returned, BookingState::Refunded);
        if let Some(places) = blocked {
            self.block_returned(&places, &order.reason);
        }
        self.outbox.note(ChangeKind::PlacesRefunded {
            booking: id,
            refund,
            places: wanted,
            amount,
        });
        Ok(refund)
    }

    /// Marks the refund that a fraud review made before its verdict. Both commands have the key of the review's request.
    pub(crate) fn mark_rejection(&mut self, key: RequestKey, id: BookingId) -> Answer {
        let booking = self.event.find_booking(id)?;
        let seq = booking.seq();
        let of_review = (0..).zip(booking.refunds()).filter(|(_, refund)| refund.key == key);
        let numbers: Vec<u32> = of_review.map(|(number, _)| number).collect();

        // Key 0 belongs to no request.
        if self.outbox.rules().verdict_marks_rejection()
            && key != RequestKey(0)
            && !numbers.is_empty()
        {
            self.change_money(seq, |money| {
                for detail in &mut money.links.refunds {
                    if detail.kind == RefundKind::Places && numbers.contains(&detail.refund) {
                        detail.kind = RefundKind::Rejection;
                    }
                }
            });
        }
        self.booking_answer(id)
    }

    /// Frees sold places and records their refund. `whole` means that the booking keeps no place. Returns the freed
    /// places, the number of the refund, and its amount.
    pub(crate) fn refund_and_free(
        &mut self,
        seq: u32,
        numbers: &[u32],
        whole: bool,
        new_refund: NewRefund,
    ) -> (Places, u32, u64) {
        self.refund_and_free_by(seq, numbers, whole, new_refund, false)
    }

    /// Like `refund_and_free`. If `at_desk` is true, the desk pays also what a provider had charged.
    fn refund_and_free_by(
        &mut self,
        seq: u32,
        numbers: &[u32],
        whole: bool,
        new_refund: NewRefund,
        at_desk: bool,
    ) -> (Places, u32, u64) {
        // These amounts depend on the booking's price, so they are read before its places are freed.
        let old_revenue = self.revenue_of(seq);
        let booking = self.event.booking(seq);
        let charged = booking.map_or(0, |booking| self.event.total_of(booking));
        let left_at_provider =
            booking.filter(|_| !at_desk).map_or(0, |booking| booking.left_at_provider(charged));

        let returned = self.free_sold_places(seq, numbers, whole);
        let (refund, amount) = self.record_refund_owed(seq, left_at_provider, new_refund);
        self.update_revenue(seq, &old_revenue);
        (returned, refund, amount)
    }

    /// Frees sold places, before their refund is recorded.
    pub(super) fn free_sold_places(&mut self, seq: u32, numbers: &[u32], whole: bool) -> Places {
        let charged = self.event.booking(seq).map_or(0, |booking| self.event.total_of(booking));
        self.leave_season_channel(seq, numbers);
        let returned = if whole {
            self.remove_late_sale(seq);
            // A fully refunded booking still lists the places that it had, although it no longer owns them.
            let (places, _) = self.transition(seq, BookingState::Refunded);
            self.mark_waitlist_dirty();
            places
        } else {
            self.free_places(seq, numbers)
        };

        // After the first refund, the price no longer tells what was charged.
        self.change_extras(seq, |extras| {
            if extras.refunds.is_empty() {
                extras.charged = charged;
            }
        });
        returned
    }

    pub(crate) fn refund_answer(&self, id: BookingId, refund: u32) -> Answer {
        self.answer_with(id, |booking| Reply::Refund { booking, refund })
    }

    pub(crate) fn settle_refund(
        &mut self,
        principal: UserId,
        id: BookingId,
        refund: u32,
        reference: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let is_late = booking.owes_late_refund() && refund == LATE_REFUND;
        let late_amount = is_late.then(|| self.event.total_of(booking));
        let seq = booking.seq();

        // The sender has not learnt yet that this attempt has failed.
        require(!booking.has_refund_failed(refund, reference), ErrorCode::BookingStateConflict)?;

        let position = usize::try_from(refund).unwrap_or(usize::MAX);
        let recorded = booking.extras.as_ref().and_then(|extras| extras.refunds.get(position));
        match recorded {
            // The refund of a late payment has no record until it is settled.
            None if late_amount.is_some() => {}
            None => return refuse(ErrorCode::RefundNotFound),
            Some(recorded) if recorded.reference.is_empty() => {}
            // The refund was already settled with a different reference. So the provider was asked to pay it twice,
            // which needs investigation.
            Some(recorded) if recorded.reference != reference => {
                return refuse(ErrorCode::BookingStateConflict);
            }
            Some(_) => return self.booking_answer(id),
        }

        let desk_tenders = desk_refund_tenders(booking, refund);
        let old_revenue = self.revenue_of(seq);
        let decided_ms = self.outbox.clock.now_ms;
        for (tender, amount) in desk_tenders {
            self.record_till_refund(tender, amount);
        }

        self.change_extras(seq, |extras| {
            if let Some(amount) = late_amount {
                extras.charged = amount;
                extras.refunds.push(late_refund(amount, decided_ms));
            }
            if let Some(refund) = extras.refunds.get_mut(position) {
                reference.clone_into(&mut refund.reference);
            }
        });
        self.end_pending_refund(seq, refund);
        self.update_revenue(seq, &old_revenue);

        let reference = reference.to_owned();
        self.outbox.note(ChangeKind::RefundSettled { booking: id, refund, reference });
        self.booking_answer(id)
    }
}
