//! The payment fence (P6): the order of log entries around a charge.
//!
//! ```text
//! BeginPayment          Held -> Paying, attempt n, amount checked
//!   (the server creates an unconfirmed intent at the provider)
//! AttachIntent n        the intent is in the log, or is refused and was never charged
//!   (only now does the server confirm the intent at the provider)
//! ConfirmPayment n      Paying -> Confirmed
//! FailPayment n         Paying -> Held; then Expired if it is due, or Released if the event is cancelled
//! ```
//!
//! If the provider only authorises, the booking becomes `Capturing` before the money is captured (`capture.rs`).
//!
//! The code handles these failures:
//! - The server crashes at any step: the booking stays `Paying` and keeps its seats. The reconciler asks the provider
//!   about the intent in the log, and confirms or fails that attempt.
//! - The provider is a shop's own, which no server can ask: `ReportUnresolved` tells the shop through the feed.
//! - Two payments start at once: the second finds `Paying` and is refused. A retry of the first gets the same attempt.
//! - A slow server comes back after its attempt was overtaken: its attempt number is refused.
//! - A payment succeeds after its hold has ended: the booking takes its seats again if all are free. Otherwise a refund
//!   is recorded.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_proto::saga::NO_INTENT;
use rowlock_types::{Answer, ChangeKind, EventState, Refusal, Reply};

use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::revenue::Revenue;
use crate::request::{check_seller, refuse, require};
use crate::sales::buyers::Step;
use crate::seats::booking::{Booking, Payment, Places, Request, RequestFingerprint};

/// How long a booking may stay in payment after its hold has expired, before the reconciler queries the provider.
const PAYMENT_GRACE_MS: u64 = 5 * 60 * 1_000;

/// Base of the keys under which a booking remembers reported attempts: the attempt's number is added to it. Part of the
/// stored format.
const REPORT_KEY_BASE: u128 = u128::from_be_bytes(*b"unresolved\0\0\0\0\0\0");

/// P6: refuses every payment attempt but the booking's latest. Also refuses if another booking decides the outcome: the
/// lead of a combined order, or the source of a move.
fn check_attempt(booking: &Booking, attempt: u32) -> Result<(), Refusal> {
    let is_part = booking.open_order().is_some_and(|order| order.lead != booking.id);
    if attempt == 0 || is_part || booking.awaits_move() {
        return Err(Refusal::of(ErrorCode::PaymentFenced));
    }
    require(attempt == booking.attempt(), ErrorCode::PaymentFenced)
}

/// Returns true if the booking's latest payment attempt is still running.
pub(super) const fn is_in_payment(booking: &Booking) -> bool {
    matches!(booking.state(), BookingState::Paying | BookingState::Capturing)
}

impl Context<'_> {
    pub(crate) fn begin_payment(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        amount: u64,
    ) -> Answer {
        self.event.owned_booking(principal, id)?.check_no_season()?;
        self.begin_attempt(principal, key, id, amount)
    }

    pub(super) fn begin_attempt(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        amount: u64,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        // P11: an open combined order is paid as a whole. Continuing its attempt here would charge for one booking.
        require(booking.open_order().is_none(), ErrorCode::PaymentInProgress)?;

        let begun = booking.payment.as_deref().filter(|payment| payment.begun_key == key);
        match (booking.state(), begun) {
            (BookingState::Confirmed, _) => return self.booking_answer(id),
            (BookingState::Held, _) if booking.is_due(self.outbox.clock) => {
                return refuse(ErrorCode::BookingExpired);
            }
            // P4: a retry gets its original attempt, even a finished one, so that it never starts another.
            (
                BookingState::Paying | BookingState::Capturing | BookingState::Held,
                Some(payment),
            ) => {
                let attempt = payment.attempt;
                self.outbox.first_index = payment.begun_index;
                return self.payment_begun(id, attempt);
            }
            (BookingState::Paying | BookingState::Capturing, None) => {
                return refuse(ErrorCode::PaymentInProgress);
            }
            (BookingState::Held, None) => {
                // A delayed retry of an earlier attempt must not start a new attempt either.
                if let Some(attempt) = booking.earlier_attempt(key) {
                    return self.payment_begun(id, attempt);
                }
            }
            (BookingState::Expired, _) => return refuse(ErrorCode::BookingExpired),
            (BookingState::Released | BookingState::RefundDue | BookingState::Refunded, _) => {
                return refuse(ErrorCode::BookingStateConflict);
            }
        }

        self.check_sale_continues(booking, booking.terms.desk)?;
        self.event.check_no_grace_period()?;
        if let Some(date) = booking.season() {
            // No date has a record of its season before version 5, so older logs replay as they did.
            self.event.check_season_open(&date.season)?;
        }

        let total = self.event.total_of(booking);
        if amount != total {
            let refusal = Refusal { limit: total, ..Refusal::of(ErrorCode::AmountMismatch) };
            return Err(refusal);
        }
        if !booking.season().is_some_and(|season| season.renewal) {
            self.check_address_limits(booking, Step::Pay)?;
        }

        let attempt = self.start_attempt(id, key, amount)?;
        self.payment_begun(id, attempt)
    }

    /// Starts a hold's next payment attempt, and returns its number.
    pub(super) fn start_attempt(
        &mut self,
        id: BookingId,
        key: RequestKey,
        amount: u64,
    ) -> Result<u32, Refusal> {
        let booking = self.event.find_booking(id)?;
        let attempt = booking.attempt().saturating_add(1);
        let previous = booking.payment.as_deref();
        let previous =
            previous.map(|previous| Request { attempt: previous.attempt, key: previous.begun_key });
        let deadline_ms = booking.expires_ms.saturating_add(PAYMENT_GRACE_MS);
        let seq = booking.seq();

        let payment = Payment {
            attempt,
            begun_key: key,
            begun_index: self.outbox.index,
            deadline_ms,
            intent: String::new(),
            confirmed_ms: 0,
            decline_reason: String::new(),
        };

        self.transition(seq, BookingState::Paying);
        self.change_booking(seq, |booking| booking.payment = Some(Box::new(payment)));
        if let Some(previous) = previous {
            self.change_extras(seq, |extras| extras.add_attempt(previous));
        }

        self.outbox.note(ChangeKind::PaymentStarted { booking: id, attempt, amount });
        Ok(attempt)
    }

    fn payment_begun(&self, id: BookingId, attempt: u32) -> Answer {
        self.answer_with(id, |booking| Reply::PaymentBegun { booking, attempt })
    }

    pub(crate) fn attach_intent(
        &mut self,
        principal: UserId,
        id: BookingId,
        attempt: u32,
        intent: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let seq = booking.seq();
        check_attempt(booking, attempt)?;
        if !is_in_payment(booking) {
            return refuse(ErrorCode::PaymentFenced);
        }

        // An attempt has one intent: a retry with the same one succeeds, and any other is fenced.
        let attached = booking.payment.as_ref().map_or("", |payment| payment.intent.as_str());
        if attached == intent {
            return Ok(Reply::Done);
        }

        // P11: nothing is charged before all parts of an order have joined.
        let is_early =
            booking.open_order().is_some_and(|order| !order.prepared) && intent != NO_INTENT;
        if is_early || !attached.is_empty() {
            return refuse(ErrorCode::PaymentFenced);
        }

        self.change_booking(seq, |booking| {
            if let Some(payment) = &mut booking.payment {
                intent.clone_into(&mut payment.intent);
            }
        });

        let intent = intent.to_owned();
        self.outbox.note(ChangeKind::IntentAttached { booking: id, attempt, intent });
        Ok(Reply::Done)
    }

    /// Reports an open attempt by repeating its `IntentAttached` in the feed, once. Stored audit chains hash that
    /// change, so it can't become another kind.
    pub(crate) fn report_unresolved(
        &mut self,
        principal: UserId,
        id: BookingId,
        attempt: u32,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        check_attempt(booking, attempt)?;
        let intent =
            booking.payment.as_ref().map(|payment| payment.intent.clone()).unwrap_or_default();
        require(is_in_payment(booking) && !intent.is_empty(), ErrorCode::PaymentFenced)?;

        // Every API server reports the attempt, each under a key of its own.
        let key = RequestKey(REPORT_KEY_BASE | u128::from(attempt));
        let report = RequestFingerprint { key, fingerprint: 0 };
        if booking.is_retry_of_stored_request(report).is_none() {
            self.remember_fingerprint(booking.seq(), report);
            self.outbox.note(ChangeKind::IntentAttached { booking: id, attempt, intent });
        }
        Ok(Reply::Done)
    }

    pub(crate) fn confirm_payment(
        &mut self,
        principal: UserId,
        id: BookingId,
        attempt: u32,
        intent: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let seq = booking.seq();
        check_attempt(booking, attempt)?;

        // P6: only the intent in the log can have been charged. An empty string means that no intent is attached.
        let is_attached = booking
            .payment
            .as_ref()
            .is_some_and(|payment| !intent.is_empty() && payment.intent == intent);
        if !is_attached {
            return refuse(ErrorCode::PaymentFenced);
        }

        match booking.state() {
            BookingState::Confirmed | BookingState::Refunded => {}
            BookingState::Paying | BookingState::Capturing => {
                if booking.open_order().is_some() {
                    require(intent != NO_INTENT, ErrorCode::PaymentFenced)?;
                    self.record_order_charge(seq, intent);
                }
                self.sell(seq, intent);
            }
            BookingState::Held => {
                if self.retire_if_due(self.deadline_of(booking)) {
                    // Continue as for an expired hold: the waitlist may have first claim on the places.
                    return self.confirm_payment(principal, id, attempt, intent);
                }
                // The payment succeeded although the attempt was recorded as failed. The booking still holds its seats.
                self.sell(seq, intent);
            }
            BookingState::Released | BookingState::Expired => {
                if !self.retake_places(seq, intent) {
                    return self.owe_refund(id, seq, intent);
                }
            }
            BookingState::RefundDue => return self.answer_with(id, Reply::RefundDue),
        }

        self.booking_answer(id)
    }

    pub(crate) fn fail_payment(
        &mut self,
        principal: UserId,
        id: BookingId,
        attempt: u32,
        reason: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let is_cancelled = self.event.state == EventState::Cancelled;
        let seq = booking.seq();
        check_attempt(booking, attempt)?;

        if is_in_payment(booking) {
            let due_ms = self.outbox.clock.due_at(booking.expires_ms);
            if booking.open_order().is_some() {
                self.leave_order(seq);
            }

            // After a declined card, the hold keeps its original expiry time.
            self.transition(seq, BookingState::Held);
            self.change_booking(seq, |booking| {
                if let Some(payment) = &mut booking.payment {
                    reason.clone_into(&mut payment.decline_reason);
                }
            });
            let reason = reason.to_owned();
            self.outbox.note(ChangeKind::PaymentFailed { booking: id, attempt, reason });

            // A booking in payment never expires, so its deadline may have passed meanwhile.
            let end = if due_ms <= self.outbox.clock.now_ms {
                Some(BookingState::Expired)
            } else {
                // A cancelled event has no holds.
                is_cancelled.then_some(BookingState::Released)
            };
            if let Some(into) = end {
                self.end_single_hold(seq, into);
            }
        } else if booking.state().was_sold() {
            return refuse(ErrorCode::PaymentFenced);
        }

        self.booking_answer(id)
    }

    /// Confirms a booking: its held places become sold.
    pub(crate) fn sell(&mut self, seq: u32, intent: &str) {
        let old_revenue = self.revenue_of(seq);
        let (places, unblocked) = self.transition(seq, BookingState::Confirmed);
        if unblocked {
            self.mark_waitlist_dirty();
        }

        self.finish_sale(seq, &old_revenue, places, intent);
        self.activate_cards(seq);
        self.record_late_sale(seq);
    }

    /// Reclaims the places of an ended hold whose payment succeeded late. Returns false unless all are still available.
    fn retake_places(&mut self, seq: u32, intent: &str) -> bool {
        let Some(places) = self.event.booking(seq).map(Booking::places) else { return false };
        if self.serve_waitlist_first().is_err() {
            return false;
        }

        // Due holds still occupy places. They must not turn this payment into a refund.
        self.retire_due_owners(&places.seats);
        self.retire_for_terms();
        let fits = |event: &Event| {
            places.areas.iter().all(|&(area, count)| event.seats().has_room(area, count))
                && event
                    .booking(seq)
                    .is_some_and(|booking| event.can_retake_places(booking, &places))
        };
        while !fits(self.event) && self.retire_some_for_payment() {}

        let seats_are_free = places.seats.iter().all(|&seat| self.event.is_free(seat));
        if self.event.state == EventState::Cancelled || !seats_are_free || !fits(self.event) {
            return false;
        }

        let old_revenue = self.revenue_of(seq);
        let (places, _) = self.transition(seq, BookingState::Confirmed);
        self.finish_sale(seq, &old_revenue, places, intent);
        true
    }

    /// Records that a payment succeeded after its seats were lost, and must be refunded.
    fn owe_refund(&mut self, id: BookingId, seq: u32, intent: &str) -> Answer {
        let old_revenue = self.revenue_of(seq);
        self.transition(seq, BookingState::RefundDue);
        self.update_revenue(seq, &old_revenue);

        // The feed needs the total, so every replica builds this view.
        let view = Box::new(self.event.view(self.outbox.clock, self.event.find_booking(id)?));
        let intent = intent.to_owned();
        let amount = view.total;
        self.outbox.note(ChangeKind::RefundOwed { booking: id, intent, amount });
        Ok(Reply::RefundDue(view))
    }

    /// Records the sale of a booking that was just confirmed. `old_revenue` is its previous share of the revenue.
    fn finish_sale(&mut self, seq: u32, old_revenue: &Revenue, places: Places, intent: &str) {
        let now_ms = self.outbox.clock.now_ms;
        self.change_booking(seq, |booking| {
            if let Some(payment) = &mut booking.payment {
                payment.confirmed_ms = now_ms;
            }
        });
        self.update_revenue(seq, old_revenue);

        let Some(booking) = self.event.booking(seq) else { return };
        let amount = self.event.total_of(booking);
        let intent = intent.to_owned();
        let event = self.event.id;
        let user = booking.user;
        let desk = booking.terms.desk;
        let booking = booking.id;
        let Places { seats, areas, .. } = places;

        if !areas.is_empty() {
            let state = BookingState::Confirmed;
            self.outbox.note(ChangeKind::PlacesChanged { event, booking, areas, state });
        }
        self.outbox.note(ChangeKind::SeatsSold { event, booking, user, seats, amount, intent });

        // The user of a desk booking is the clerk, whose own waiting room pass must not end.
        if !desk {
            self.end_pass_after_purchase(user);
        }
        self.offer_closed(seq);
    }
}
