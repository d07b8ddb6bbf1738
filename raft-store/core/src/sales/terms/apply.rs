//! Setting the terms of an event, and putting a promotion on a hold.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::terms::{
    AccessCode, Channel, Fee, Limits, PriceRules, Promotion, RefundPolicy, Tax, about,
};
use rowlock_types::{Answer, ChangeKind, Refusal, Reply, TermsChange, invalid};

use super::{CHANNELS_MAX, CODES_MAX, FEES_MAX, POLICIES_MAX, PROMOTIONS_MAX};
use crate::events::catalogue::price_count_mismatch;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::terms::Terms;
use crate::events::terms::refund_policy::PolicySet;
use crate::record_key::RecordKey;
use crate::request::refuse;
use crate::sales::buyers::Step;
use crate::seats::booking::Booking;

impl Context<'_> {
    /// Drops the terms if they are empty. Empty terms are not stored, so a restart would drop them too.
    pub(crate) fn drop_empty_terms(&mut self) {
        self.event.terms = self.event.terms.take().filter(|terms| **terms != Terms::default());
    }

    /// Retires the due holds of an event with terms, up to the log entry's limit. A hold counts as a use of its code or
    /// promotion until it is retired. Due holds beyond the limit can only cause a refusal, never a wrong grant; see
    /// `overloaded_if_holds_due`.
    pub(crate) fn retire_for_terms(&mut self) {
        if self.is_any_due() && self.event.terms.is_some() {
            while self.retire_some_due() {}
        }
    }

    /// Retires due holds before a new hold is checked. The user's own due holds, and those next to the requested seats,
    /// are retired even beyond the entry's limit, since they affect the user's limits and the orphan seat rule.
    pub(crate) fn retire_for_buyer(&mut self, user: UserId, seats: &[u32]) -> Result<(), Refusal> {
        self.retire_for_terms();
        if !self.is_any_due() || self.due_holds().next().is_none() {
            return Ok(());
        }

        let Some(limits) = self.event.terms.as_deref().map(|terms| terms.limits) else {
            return Ok(());
        };
        if limits.held_places_max != 0 || limits.lapsed_holds_max != 0 {
            self.retire_due_of_user(user)?;
        }
        if limits.no_single_seats {
            let beside = self.event.layout.seats_in_same_stretches(seats);
            self.retire_due_owners(&beside);
        }
        Ok(())
    }

    /// Retires due holds and returns the event. Refuses if nobody can sell it again, which freezes its terms.
    pub(crate) fn event_with_editable_terms(&mut self) -> Result<&mut Event, Refusal> {
        self.retire_for_terms();
        if self.is_closed_for_good() {
            return Err(Refusal::of(ErrorCode::EventStateConflict));
        }
        Ok(self.event)
    }

    /// Records a change of the terms.
    fn terms_changed(&mut self, change: TermsChange) -> Answer {
        let shares_change = match change {
            TermsChange::LimitsSet { .. }
            | TermsChange::FeesSet { .. }
            | TermsChange::DateMoved { .. }
            | TermsChange::RefundPolicySet { .. }
            | TermsChange::PromotionApplied { .. }
            | TermsChange::CodesAdded { .. }
            | TermsChange::CodesRevoked { .. }
            | TermsChange::PromotionAdded { .. }
            | TermsChange::PromotionClosed { .. } => false,
            TermsChange::ChannelPut { .. }
            | TermsChange::SeatsKept { .. }
            | TermsChange::SeatsFreed { .. }
            | TermsChange::ChannelReleased { .. } => true,
        };
        if shares_change {
            self.allocations_changed();
        } else {
            self.outbox.touch(RecordKey::Terms(self.event.no()));
        }
        self.outbox.note(ChangeKind::Terms { event: self.event.id, change });
        self.mark_waitlist_dirty();
        Ok(Reply::Done)
    }

    pub(crate) fn set_limits(&mut self, limits: Limits) -> Answer {
        let event = self.event_with_editable_terms()?;
        let terms = event.terms_mut();
        if terms.limits == limits {
            return Ok(Reply::Done);
        }
        terms.limits = limits;
        event.refresh_blocked_users();
        self.terms_changed(TermsChange::LimitsSet { limits })
    }

    pub(crate) fn set_fees(&mut self, fees: &[Fee], waived: &[u32]) -> Answer {
        let event = self.event_with_editable_terms()?;
        let categories = fees.iter().flat_map(|fee| &fee.categories);
        check_categories(event, categories)?;
        let terms = event.terms_mut();
        let rules = terms.rules_of(terms.current_fee_version()).clone();
        if terms.fees.last().map_or(&[][..], Vec::as_slice) == fees && rules.waived_fees == waived {
            return Ok(Reply::Done);
        }
        if terms.fees.len() >= FEES_MAX {
            return refuse(ErrorCode::TermsFull);
        }
        let rules = PriceRules { waived_fees: waived.to_vec(), ..rules };
        let version = terms.add_fee_version(fees.to_vec(), rules);
        self.terms_changed(TermsChange::FeesSet { version })
    }

    pub(crate) fn reprice(&mut self, prices: &[u64]) -> Answer {
        let event = self.event_with_editable_terms()?;
        if prices.len() != event.spec.prices.len() {
            return price_count_mismatch(event.spec.prices.len(), prices.len());
        }
        if event.spec.prices != prices {
            event.spec.prices = prices.to_vec();
            self.event_changed();
        }
        Ok(Reply::Done)
    }

    pub(crate) fn put_channel(&mut self, channel: &Channel) -> Answer {
        let clock_ms = self.outbox.clock.now_ms;
        let event = self.event_with_editable_terms()?;
        check_categories(event, channel.quotas.iter().map(|(category, _)| category))?;
        let terms = event.terms_mut();
        let full = terms.channels.len() >= CHANNELS_MAX;
        let known = terms.channels.iter_mut().find(|known| known.name == channel.name);
        match known {
            Some(known) if known == channel => return Ok(Reply::Done),
            // Closing the channel cleared its quotas, so a retry is recognised by comparing all other fields.
            Some(known) if known.released && known.has_closed(clock_ms) => {
                let quotas = known.quotas.clone();
                let same = Channel { released: true, quotas, ..channel.clone() } == *known;
                let exists = about(ErrorCode::ChannelExists, &channel.name);
                return if same { Ok(Reply::Done) } else { Err(exists) };
            }
            Some(known) => {
                let same = Channel {
                    opens_ms: channel.opens_ms,
                    closes_ms: channel.closes_ms,
                    ..known.clone()
                };
                // Only a channel's times may change: its quotas and its maximum stay.
                if same != *channel {
                    return Err(about(ErrorCode::ChannelExists, &channel.name));
                }
                *known = same;
            }
            None if full => return refuse(ErrorCode::TermsFull),
            None => terms.channels.push(Channel { released: false, ..channel.clone() }),
        }
        let channel = channel.name.clone();
        self.terms_changed(TermsChange::ChannelPut { channel })
    }

    pub(crate) fn allocate_seats(&mut self, channel: &str, seats: &[u32]) -> Answer {
        self.retire_due_owners(seats);
        let clock_ms = self.outbox.clock.now_ms;
        let event = self.event_with_editable_terms()?;
        let no = unreleased_channel_no(event, channel)?;
        let known = event.terms.as_deref().and_then(|terms| terms.channel(no));
        if known.is_some_and(|known| known.has_closed(clock_ms)) {
            return Err(about(ErrorCode::ChannelClosed, channel));
        }
        let named = |pick: &dyn Fn(u32) -> bool| -> Vec<u32> {
            seats.iter().copied().filter(|&seat| pick(seat)).collect()
        };
        let unknown = named(&|seat| event.owner(seat).is_none());
        if !unknown.is_empty() {
            return Err(Refusal { seats: unknown, ..Refusal::of(ErrorCode::SeatUnknown) });
        }
        let allocated =
            named(&|seat| event.terms.iter().any(|terms| terms.is_allocated_to_other(seat, no)));
        if !allocated.is_empty() {
            return Err(Refusal { seats: allocated, ..Refusal::of(ErrorCode::SeatKept) });
        }
        let fresh =
            |seat: u32| !event.terms.iter().any(|terms| terms.allocated.contains_key(&seat));
        let taken = named(&|seat| fresh(seat) && event.owner(seat) != Some(0));
        if !taken.is_empty() {
            return Err(Refusal { seats: taken, ..Refusal::of(ErrorCode::SeatTaken) });
        }
        let seats = named(&fresh);
        if seats.is_empty() {
            return Ok(Reply::Done);
        }
        for &seat in &seats {
            event.allocate(seat, Some(no));
        }
        let channel = channel.to_owned();
        self.terms_changed(TermsChange::SeatsKept { channel, seats })
    }

    pub(crate) fn free_seats(&mut self, seats: &[u32]) -> Answer {
        let event = self.event_with_editable_terms()?;
        let unknown = seats.iter().copied().filter(|&seat| event.owner(seat).is_none());
        let unknown: Vec<u32> = unknown.collect();
        if !unknown.is_empty() {
            return Err(Refusal { seats: unknown, ..Refusal::of(ErrorCode::SeatUnknown) });
        }
        let seats: Vec<u32> =
            seats.iter().copied().filter(|&it| event.allocate(it, None)).collect();
        if seats.is_empty() {
            return Ok(Reply::Done);
        }
        self.terms_changed(TermsChange::SeatsFreed { seats })
    }

    pub(crate) fn release_channel(&mut self, channel: &str) -> Answer {
        let event = self.event_with_editable_terms()?;
        let terms = event.terms_mut();
        let Some(no) = terms.channel_no(channel) else {
            return Err(about(ErrorCode::ChannelNotFound, channel));
        };
        if terms.channel(no).is_none_or(|known| known.released) {
            return Ok(Reply::Done);
        }
        event.release_channels(&[no]);
        let channel = channel.to_owned();
        self.terms_changed(TermsChange::ChannelReleased { channel })
    }

    pub(crate) fn add_codes(&mut self, channel: &str, uses_max: u32, codes: &[String]) -> Answer {
        let event = self.event_with_editable_terms()?;
        let no = unreleased_channel_no(event, channel)?;
        let terms = event.terms_mut();
        let mut fresh = Vec::new();
        for code in codes {
            match terms.code_no(code).and_then(|known| terms.code(known)) {
                None => fresh.push(AccessCode {
                    code: code.clone(),
                    channel: no,
                    uses_max,
                    revoked: false,
                }),
                Some(known) if (known.channel, known.uses_max) == (no, uses_max) => {}
                Some(_) => return Err(about(ErrorCode::CodeExists, code)),
            }
        }
        if terms.codes.len().saturating_add(fresh.len()) > CODES_MAX {
            return refuse(ErrorCode::TermsFull);
        }
        if fresh.is_empty() {
            return Ok(Reply::Done);
        }
        let count = u32::try_from(fresh.len()).unwrap_or(u32::MAX);
        terms.add_codes(fresh);
        let channel = channel.to_owned();
        self.terms_changed(TermsChange::CodesAdded { channel, count })
    }

    pub(crate) fn revoke_codes(&mut self, codes: &[String]) -> Answer {
        let terms = self.event_with_editable_terms()?.terms_mut();
        if let Some(unknown) = codes.iter().find(|code| terms.code_no(code).is_none()) {
            return Err(about(ErrorCode::AccessCodeUnknown, unknown));
        }
        let count = codes.iter().filter(|code| terms.revoke(code)).count();
        if count == 0 {
            return Ok(Reply::Done);
        }
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        self.terms_changed(TermsChange::CodesRevoked { count })
    }

    pub(crate) fn add_promotion(&mut self, promotion: &Promotion) -> Answer {
        let event = self.event_with_editable_terms()?;
        check_categories(event, promotion.categories.iter())?;
        let terms = event.terms_mut();
        let no = terms.promotion_no(&promotion.code);
        if let Some(known) = no.and_then(|no| terms.promotion(no)) {
            let same = Promotion { closed: known.closed, ..promotion.clone() } == *known;
            let code = &promotion.code;
            return if same { Ok(Reply::Done) } else { Err(about(ErrorCode::CodeExists, code)) };
        }
        if terms.promotions.len() >= PROMOTIONS_MAX {
            return refuse(ErrorCode::TermsFull);
        }
        terms.add_promotion(Promotion { closed: false, ..promotion.clone() });
        let code = promotion.code.clone();
        self.terms_changed(TermsChange::PromotionAdded { code })
    }

    pub(crate) fn close_promotion(&mut self, code: &str) -> Answer {
        let terms = self.event_with_editable_terms()?.terms_mut();
        let known = terms.promotions.iter_mut().find(|promotion| promotion.code == code);
        match known {
            None => return Err(about(ErrorCode::PromotionUnknown, code)),
            Some(known) if known.closed => return Ok(Reply::Done),
            Some(known) => known.closed = true,
        }
        let code = code.to_owned();
        self.terms_changed(TermsChange::PromotionClosed { code })
    }

    pub(crate) fn apply_promotion(
        &mut self,
        principal: UserId,
        id: BookingId,
        code: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        self.check_live_hold(booking)?;
        booking.check_no_season()?;

        // A due hold counts as a use of its promotion until it is retired.
        self.retire_for_terms();

        let clock_ms = self.outbox.clock.now_ms;
        let booking = self.event.find_booking(id)?;
        let no = match (self.event.terms.as_deref(), code) {
            (_, "") => 0,
            (None, _) => return Err(about(ErrorCode::PromotionUnknown, code)),
            (Some(terms), _) => {
                let no = terms.promotion_no(code);
                let no = no.ok_or_else(|| about(ErrorCode::PromotionUnknown, code))?;
                if booking.terms.promotion != no {
                    self.event
                        .check_new_promotion(terms, no, booking, clock_ms)
                        .map_err(|refusal| self.overloaded_if_holds_due(refusal))?;
                    self.check_address_limits(booking, Step::Promotion(no))?;
                }
                no
            }
        };

        if booking.terms.promotion != no {
            self.put_promotion(id, no, code);
        }
        self.booking_answer(id)
    }

    /// Takes the fees off a desk hold. A repeat changes nothing, whatever became of the hold.
    pub(crate) fn waive_fees(&mut self, id: BookingId) -> Answer {
        let booking = self.event.find_booking(id)?;
        if !booking.terms.desk {
            return Err(invalid("only a hold that was made at the desk can have its fees waived"));
        }

        // Version 0 has no fees.
        if booking.terms.no_fees || booking.terms.fees == 0 {
            return self.booking_answer(id);
        }
        self.check_live_hold(booking)?;

        let no = booking.terms.promotion;
        let code = self
            .event
            .promotion_of(booking)
            .map(|promotion| promotion.code.clone())
            .unwrap_or_default();
        if let Some(booking) = self.event.booking_mut(id.locator().seq()) {
            booking.terms.no_fees = true;
        }

        // The price changes as with a new promotion: a payment intent is void, and readers of the feed are told.
        self.put_promotion(id, no, &code);
        self.booking_answer(id)
    }

    /// Prices the booking with promotion `no` from now on. Number 0 removes the promotion.
    fn put_promotion(&mut self, id: BookingId, no: u16, code: &str) {
        let seq = id.locator().seq();
        let Some(booking) = self.event.booking_mut(seq) else { return };
        let before = booking.terms;
        let user = booking.user;

        let mut after = before;
        after.promotion = no;
        booking.terms = after;
        // The last intent was for the old price, so a late success of it must not buy the booking.
        booking.clear_intent();

        self.event.count_booking(before, user, false);
        self.event.count_booking(after, user, true);

        self.touch_terms(seq);
        self.touch_booking(seq);
        let code = code.to_owned();
        let change = TermsChange::PromotionApplied { booking: id, code };
        self.outbox.note(ChangeKind::Terms { event: self.event.id, change });
    }

    /// Removes the promotion from a hold that no longer has the minimum number of places. Otherwise a buyer could get a
    /// group price for one place by holding four and releasing three.
    pub(crate) fn drop_promotion_below_minimum(&mut self, id: BookingId) {
        let event = &*self.event;
        let is_below_minimum = event.find_booking(id).is_ok_and(|booking| {
            event.promotion_of(booking).is_some_and(|promotion| {
                event.count_promoted_places(promotion, booking) < promotion.effective_places_min()
            })
        });
        if is_below_minimum {
            self.put_promotion(id, 0, "");
        }
    }
}

impl Event {
    fn promotion_of(&self, booking: &Booking) -> Option<&Promotion> {
        self.terms.as_deref()?.promotion(booking.terms.promotion)
    }

    /// Counts the places of the booking that the promotion applies to.
    fn count_promoted_places(&self, promotion: &Promotion, booking: &Booking) -> u32 {
        let places = booking.all_places().filter(|(number, ..)| !booking.is_gone(*number));
        let promoted = places.filter(|(_, place, _)| {
            let category = self.category(*place);
            promotion.categories.is_empty()
                || category.is_some_and(|category| promotion.categories.contains(&category))
        });
        u32::try_from(promoted.count()).unwrap_or(u32::MAX)
    }

    /// Refuses a customer's change of a paid booking if it would leave fewer places than the promotion requires.
    pub(crate) fn check_promotion_minimum(
        &self,
        before: &Booking,
        after: &Booking,
    ) -> Result<(), Refusal> {
        let Some(promotion) = self.promotion_of(before) else { return Ok(()) };
        let least = promotion.effective_places_min();
        let had_enough = self.count_promoted_places(promotion, before) >= least;
        if had_enough && self.count_promoted_places(promotion, after) < least {
            let limit = least.into();
            return Err(Refusal {
                limit,
                ..about(ErrorCode::PromotionDoesNotFit, &promotion.code)
            });
        }
        Ok(())
    }

    /// Refuses a promotion that may not be put on a hold now.
    fn check_new_promotion(
        &self,
        terms: &Terms,
        no: u16,
        booking: &Booking,
        clock_ms: u64,
    ) -> Result<(), Refusal> {
        let Some(promotion) = terms.promotion(no) else { return Ok(()) };
        let code = &promotion.code;

        let is_early = clock_ms < promotion.from_ms;
        let is_over = promotion.until_ms != 0 && clock_ms >= promotion.until_ms;
        if promotion.closed || is_early || is_over {
            return Err(about(ErrorCode::PromotionNotNow, code));
        }

        if self.count_promoted_places(promotion, booking) < promotion.effective_places_min() {
            let limit = promotion.effective_places_min().into();
            return Err(Refusal { limit, ..about(ErrorCode::PromotionDoesNotFit, code) });
        }
        self.check_promotion(terms, no, booking)
    }
}

/// Refuses categories that the event's seat map does not have.
fn check_categories<'a>(
    event: &Event,
    mut categories: impl Iterator<Item = &'a u8>,
) -> Result<(), Refusal> {
    let count = event.layout.category_count;
    match categories.find(|&&category| usize::from(category) >= count) {
        None => Ok(()),
        Some(category) => {
            Err(invalid(format!("category {category} is not one of the map's {count}")))
        }
    }
}

/// Returns the number of a channel that was not released.
fn unreleased_channel_no(event: &Event, name: &str) -> Result<u8, Refusal> {
    let terms = event.terms.as_deref();
    let no = terms.and_then(|terms| terms.channel_no(name));
    let no = no.ok_or_else(|| about(ErrorCode::ChannelNotFound, name))?;
    match terms.and_then(|terms| terms.channel(no)) {
        Some(channel) if channel.released => Err(about(ErrorCode::ChannelClosed, name)),
        Some(_) | None => Ok(no),
    }
}

impl Context<'_> {
    pub(crate) fn set_taxes(&mut self, taxes: &[Tax], additional: &[u32]) -> Answer {
        let event = self.event_with_editable_terms()?;
        check_categories(event, taxes.iter().flat_map(|tax| &tax.categories))?;
        let terms = event.terms_mut();
        let current = terms.current_fee_version();
        let rules = terms.rules_of(current).clone();
        if terms.taxes_of(current) == taxes && rules.additional_taxes == additional {
            return Ok(Reply::Done);
        }
        if terms.fees.len() >= FEES_MAX {
            return refuse(ErrorCode::TermsFull);
        }
        // Bookings name a version of the fees, so new taxes need a new version, even with the same fees.
        let fees = terms.fees.last().cloned().unwrap_or_default();
        let rules = PriceRules { additional_taxes: additional.to_vec(), ..rules };
        let version = terms.add_fee_version(fees, rules);
        terms.taxes.push((version, taxes.to_vec()));
        self.terms_changed(TermsChange::FeesSet { version })
    }

    pub(crate) fn set_refund_policy(&mut self, policy: Option<RefundPolicy>) -> Answer {
        let index = self.outbox.index;
        let terms = self.event_with_editable_terms()?.terms_mut();
        if terms.refund_policy() == policy {
            return Ok(Reply::Done);
        }
        if terms.policies.len() >= POLICIES_MAX {
            return refuse(ErrorCode::TermsFull);
        }
        terms.policies.push(PolicySet { index, policy });
        self.terms_changed(TermsChange::RefundPolicySet { policy })
    }
}
