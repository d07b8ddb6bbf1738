//! Contact details of buyers who don't own their booking: a clerk sold it at the desk or by telephone, or it was made
//! without an account.
//!
//! This is personal data, so it is stored separately: it appears in neither the change feed nor the audit chains, and
//! it can be deleted at any time.
//!
//! Each guest hold has a user of its own, so from version 2 on the limits per user are also checked by email address.
//! The code handles these failures:
//! - Two holds with one address are paid at once, through two servers: the check is part of `BeginPayment`, and counts
//!   bookings that are in payment. The second is refused before any charge.
//! - A stranger holds places under somebody's address: unpaid holds use up neither that buyer's places nor codes.
//! - A guest deletes the address, to buy again: its hash stays as a note until the event is archived.
//! - Tickets went to a wrong address: they get new codes when it is corrected, also if it was deleted in between.
//! - A chargeback or a review bars them just then: from version 4 on they get new codes too, since the bar can be lifted.
//! - Their reader is inside: from version 5 on that code is replaced too, or it would admit again after a check-out.
//! - A program changes one booking of several: from version 5 on that is refused, since the others would keep the old
//!   address, codes and cards. `purchase_changes.rs` has the way for them, also to delete the buyer.
//! - Their reader has sent them on: a seller recalls them in the same command, so that none can be sent in between.
//!
//! Invariant: every buyer and every note belongs to a booking that has not been garbage-collected.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::access::{Correction, ReplacementCause};
use rowlock_types::moves::MoveState;
use rowlock_types::{Answer, Buyer, BuyerRules, Refusal, Reply, SYSTEM};

use crate::events::buyers::{AddressKey, AddressNote, RULES_BLOCK};
use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::terms::limits::{check_held, check_lapsed, is_over_limit, refusal_with_limit};
use crate::record_key::RecordKey;
use crate::request::{check_seller, require};
use crate::seats::booking::Booking;

/// The step of a booking that is checked against the limits of its address.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    /// A hold gets its address.
    Identify,
    /// A hold gets the promotion with this number.
    Promotion(u16),
    /// A hold is paid, or confirmed for free.
    Pay,
    /// An exchange leaves the booking with this number of places.
    Exchange(u32),
}

/// A new buyer, or `None` to delete them.
#[derive(Clone, Copy, Debug)]
pub(super) struct BuyerChange<'a> {
    pub buyer: Option<&'a Buyer>,
    pub codes: Codes,
}

/// The effect of a change of the buyer on the tickets' codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Codes {
    /// The buyer's codes are replaced if their email address is.
    FollowAddress,
    Keep,
    /// The buyer's codes are replaced.
    Renew,
    Recall,
}

/// The effect of new codes for the buyer on the tickets that others hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SentTickets {
    Keep,
    /// They get new codes, and stay with their holders.
    Renew,
    /// They get new codes, and return to the buyer.
    Recall,
}

/// Counts of the other bookings with an address.
#[derive(Debug, Default)]
struct Others {
    /// Places that are paid for or in payment.
    bought: u32,
    /// Places that are held or in payment.
    held: u32,
    /// Bookings that ended unpaid.
    lapsed: u32,
    /// Bookings with the promotion that are paid for or in payment.
    uses: u32,
}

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
        self.change_buyer(principal, id, buyer, None)?;
        self.booking_answer(id)
    }

    pub(crate) fn correct_buyer(
        &mut self,
        principal: UserId,
        id: BookingId,
        buyer: &Buyer,
        correction: Correction,
    ) -> Answer {
        check_seller(principal)?;
        self.change_buyer(principal, id, Some(buyer), Some(correction))?;
        Ok(Reply::Done)
    }

    fn change_buyer(
        &mut self,
        principal: UserId,
        id: BookingId,
        buyer: Option<&Buyer>,
        correction: Option<Correction>,
    ) -> Result<(), Refusal> {
        let booking = self.event.owned_booking(principal, id)?;
        let seq = booking.seq();
        let is_desk_sale = booking.terms.desk;
        // Nobody has seen the cards of an unpaid renewal, and its subscriber needs them after the payment.
        let keeps_cards =
            !booking.state().was_sold() && booking.season().is_some_and(|date| date.renewal);

        let had_buyer = self.event.buyers.get(seq).is_some()
            || (self.outbox.rules().deleted_buyer_can_be_replaced()
                && self.event.buyers.is_address_deleted(seq));
        require(principal != SYSTEM || is_desk_sale || had_buyer, ErrorCode::NotAllowed)?;
        require(is_desk_sale || correction != Some(Correction::KeepCodes), ErrorCode::NotAllowed)?;

        // The checkout repeats the buyer that a booking has, also after the sale.
        if buyer != self.event.buyers.get(seq) || correction.is_some() {
            self.check_whole_purchase(booking)?;
        }

        let codes = match correction {
            None => Codes::FollowAddress,
            Some(Correction::RecallTickets) => Codes::Recall,
            Some(_) => Codes::Keep,
        };
        if self.replace_buyer(id, BuyerChange { buyer, codes })? && !keeps_cards {
            self.end_all_cards(seq);
        }
        Ok(())
    }

    /// Refuses to change the buyer or the codes of a sold booking that is only a part of its purchase.
    pub(crate) fn check_whole_purchase(&self, booking: &Booking) -> Result<(), Refusal> {
        let has_links = booking.season().is_some()
            || booking.combined().is_some()
            || booking.incoming_move().is_some()
            || booking.moves().iter().any(|known| known.state == MoveState::Done);
        let is_part = booking.state().was_sold() && has_links;

        if is_part && self.outbox.rules().purchase_changes_as_whole() {
            let detail = "the booking's purchase has other bookings, which must change with it; use PUT or \
                          DELETE /bookings/{bookingId}/buyer or POST /bookings/{bookingId}/new-codes of an API server";
            return Err(Refusal {
                detail: detail.to_owned(),
                ..Refusal::of(ErrorCode::NotAllowed)
            });
        }
        Ok(())
    }

    /// Changes the buyer for a caller whose right was checked. Returns true if that has ended the buyer's codes.
    pub(super) fn replace_buyer(
        &mut self,
        id: BookingId,
        BuyerChange { buyer, codes }: BuyerChange<'_>,
    ) -> Result<bool, Refusal> {
        let booking = self.event.find_booking(id)?;
        let seq = booking.seq();
        let was_sold = booking.state().was_sold();
        let is_renewal = self.outbox.rules().unpaid_renewal_can_end_links()
            && booking.season().is_some_and(|date| date.renewal);

        let email = buyer.map_or("", |buyer| &buyer.email);
        let old_email = self.event.buyers.get(seq).map_or("", |buyer| &buyer.email);
        let is_changed = old_email != email;
        // Of an unpaid renewal, only the lead's link is emailed.
        let leaves_offered_address = is_changed
            && !old_email.is_empty()
            && booking.season().is_some_and(|date| date.lead.is_none());
        let is_replaced = is_changed
            && self.outbox.rules().checks_changed_address()
            && self.change_address(id, email)?;

        // The tickets may have gone to a wrong address, so a new address renews their codes, unless a seller has asked
        // to keep them.
        let recalls = codes == Codes::Recall;
        let renews = match codes {
            Codes::FollowAddress => is_replaced,
            Codes::Keep => false,
            Codes::Renew | Codes::Recall => true,
        };
        if renews {
            let cause = if is_replaced || (is_changed && codes == Codes::Renew) {
                ReplacementCause::AddressChanged
            } else {
                ReplacementCause::Renewed
            };
            let sent = if recalls { SentTickets::Recall } else { SentTickets::Keep };
            self.renew_codes(id, cause, sent)?;
        }

        // Links are derived from the address, so an old link would otherwise work again if its address came back, and
        // would outlast a recall that keeps the address. The link of a renewal is emailed long before the sale.
        if (was_sold && (is_changed || renews))
            || (is_renewal && (recalls || leaves_offered_address))
        {
            self.end_links(seq, None);
        }

        self.put_buyer(seq, buyer);
        Ok(renews)
    }

    /// Checks a new address against the limits, or notes a deleted one. Returns true if it replaces another address.
    fn change_address(&mut self, id: BookingId, email: &str) -> Result<bool, Refusal> {
        let booking = self.event.find_booking(id)?;
        let seq = booking.seq();
        let state = booking.state();
        let old_email = self.event.buyers.get(seq).map_or("", |buyer| &buyer.email);

        let old_address = self.event.buyers.address_of(seq).filter(|note| !note.of_account);
        let Some(key) = AddressKey::of(email) else {
            // The hash of a deleted address stays until the event is archived, or a guest could delete it to buy again.
            self.put_address_note(seq, old_address.filter(|_| !self.event.retention.is_archived()));
            return Ok(false);
        };
        let is_replaced = !old_email.is_empty() || old_address.is_some_and(|note| note.key != key);

        let address = AddressNote { key, of_account: false };
        // From version 4 on, a late payment that is being refunded counts as sold, so that it can follow its purchase.
        let is_past_limits = state.was_sold()
            || (state == BookingState::RefundDue
                && self.outbox.rules().late_payment_skips_address_limits());
        // The further dates of a renewal get their buyer late, and no limit applies to them.
        let is_renewal = self.outbox.rules().renewal_skips_address_limits()
            && booking.season().is_some_and(|date| date.renewal);
        if !is_past_limits && !is_renewal {
            self.check_address(booking, address, Step::Identify)?;
        }
        // `BeginPayment` has not checked the new address, so its check is repeated here.
        if matches!(state, BookingState::Paying | BookingState::Capturing) {
            self.check_address(booking, address, Step::Pay)?;
        }

        self.put_address_note(seq, None);
        Ok(is_replaced)
    }

    /// Gives new codes to the buyer's tickets. The feed shows each as a transfer. The caller must end the season cards.
    pub(super) fn renew_codes(
        &mut self,
        id: BookingId,
        cause: ReplacementCause,
        sent: SentTickets,
    ) -> Result<(), Refusal> {
        let booking = self.event.find_booking(id)?;
        let owner = booking.user;

        let rules = self.outbox.rules();
        let needs_code = |place: u32| {
            if rules.renews_every_code() {
                self.has_code(booking, place)
            } else if rules.renews_codes_of_barred_tickets() {
                self.may_still_admit(booking, place)
            } else {
                self.check_ticket_unused(id, place).is_ok()
            }
        };
        let renewal_of = |place: u32| {
            let ticket = booking.extras.as_ref().and_then(|extras| extras.tickets.get(&place));
            let holder = ticket.and_then(|ticket| ticket.holder).unwrap_or(owner);
            let (to, cause) = match sent {
                _ if holder == owner => (owner, cause),
                SentTickets::Keep => return None,
                SentTickets::Renew => (holder, cause),
                SentTickets::Recall => (owner, ReplacementCause::Recalled),
            };

            let version = ticket.map_or(0, |ticket| ticket.version);
            needs_code(place).then_some((place, version, to, cause))
        };

        let renewals: Vec<_> = (0..booking.place_count()).filter_map(renewal_of).collect();
        for (place, version, to, cause) in renewals {
            self.note_entry_code(id, place);
            self.replace_code((id, place), version, to, cause);
        }
        Ok(())
    }

    pub(crate) fn note_account_address(
        &mut self,
        principal: UserId,
        id: BookingId,
        email: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        self.check_live_hold(booking)?;

        let seq = booking.seq();
        if !booking.terms.desk && self.event.buyers.address_of(seq).is_none() {
            let note = AddressKey::of(email).map(|key| AddressNote { key, of_account: true });
            self.put_address_note(seq, note);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn set_buyer_rules(&mut self, rules: BuyerRules) -> Answer {
        if self.event.buyers.rules != rules {
            self.event.buyers.rules = rules;
            self.outbox.touch(RecordKey::AddressNotes(self.event.no(), RULES_BLOCK));
            self.event_changed();
        }
        Ok(Reply::Done)
    }

    /// Refuses a step that would put the booking's email address over a limit per user.
    pub(crate) fn check_address_limits(
        &self,
        booking: &Booking,
        step: Step,
    ) -> Result<(), Refusal> {
        match self.event.buyers.address_of(booking.seq()) {
            Some(address) if self.outbox.rules().limits_apply_by_address() => {
                self.check_address(booking, address, step)
            }
            Some(_) | None => Ok(()),
        }
    }

    fn check_address(
        &self,
        booking: &Booking,
        address: AddressNote,
        step: Step,
    ) -> Result<(), Refusal> {
        let terms = self.event.terms.as_deref();
        let own_places = booking.places().count();

        // These are the places, the promotion and the limits on unpaid holds that the step is checked for.
        let (places, promotion, limits) = match step {
            Step::Identify => (own_places, 0, terms.map(|terms| terms.limits)),
            Step::Promotion(no) => (0, no, None),
            Step::Pay => (own_places, booking.terms.promotion, None),
            Step::Exchange(places) if places <= own_places => return Ok(()),
            Step::Exchange(places) => {
                let is_hold = booking.state() == BookingState::Held;
                (places, 0, terms.map(|terms| terms.limits).filter(|_| is_hold))
            }
        };

        // A maximum of 0 means no limit. Promotions are numbered from 1, so promotion 0 has no limit either.
        let limits = limits.unwrap_or_default();
        let places_max = if places == 0 { 0 } else { self.event.spec.max_seats_per_user };
        let uses_max = terms
            .and_then(|terms| terms.promotion(promotion))
            .map_or(0, |promotion| promotion.uses_per_user_max);
        let maximums = [places_max, uses_max, limits.held_places_max, limits.lapsed_holds_max];
        if booking.terms.desk || maximums == [0; 4] {
            return Ok(());
        }

        let others = self.count_others(booking, address, promotion);
        if is_over_limit(places_max, others.bought.saturating_add(places)) {
            return Err(refusal_with_limit(ErrorCode::LimitExceeded, places_max.into()));
        }
        if is_over_limit(uses_max, others.uses.saturating_add(1)) {
            return Err(refusal_with_limit(ErrorCode::PromotionUsedUp, uses_max.into()));
        }
        check_held(limits, others.held.saturating_add(places))?;
        check_lapsed(limits, others.lapsed)
    }

    fn count_others(&self, booking: &Booking, address: AddressNote, promotion: u16) -> Others {
        let buyers = &self.event.buyers;
        let mut others = Others::default();
        for seq in buyers.with_address(address.key).filter(|&seq| seq != booking.seq()) {
            let Some(other) = self.event.booking(seq) else { continue };

            // Two accounts have separate limits, even if their addresses reach one mailbox.
            let is_account = buyers.note(seq).is_some_and(|note| note.of_account);
            if address.of_account && is_account && other.user != booking.user {
                continue;
            }

            let places = other.places().count();
            let (is_bought, is_held, is_lapsed) = match other.state() {
                BookingState::Held if !other.is_due(self.outbox.clock) => (false, true, false),
                BookingState::Held | BookingState::Released | BookingState::Expired => {
                    (false, false, true)
                }
                BookingState::Paying | BookingState::Capturing => (true, true, false),
                BookingState::Confirmed => (true, false, false),
                BookingState::RefundDue | BookingState::Refunded => continue,
            };

            if is_bought {
                others.bought = others.bought.saturating_add(places);
                others.uses += u32::from(other.terms.promotion == promotion);
            }

            // A clerk's holds are not the buyer's doing.
            if !other.terms.desk {
                others.held = others.held.saturating_add(if is_held { places } else { 0 });
                others.lapsed += u32::from(is_lapsed);
            }
        }
        others
    }
}

pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let mut seqs =
        event.buyers.named().chain(event.buyers.noted()).chain(event.access.keys().copied());
    if let Some(seq) = seqs.find(|seq| event.booking(*seq).is_none()) {
        found.push(format!("{}: a buyer is stored for missing booking {seq}", event.id));
    }
}
