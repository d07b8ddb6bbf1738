//! Checks a hold against the terms of its event: after the places are known to be free, and before any is given.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::UserId;
use rowlock_types::{BookingTerms, Refusal};

use super::orphan_seats::orphan_seats;
use crate::events::event::Event;
use crate::events::terms::Terms;
use crate::events::terms::limits::{
    check_held, check_lapsed, check_order_size, is_over_limit, refusal_with_limit,
};
use crate::request::reject;
use crate::seats::booking::{Booking, Places};

/// Request for one hold.
pub(crate) struct HoldRequest<'a> {
    pub user: UserId,
    /// The hold's channel, access code and fee version.
    pub under: BookingTerms,
    /// Seats that are asked for by name.
    pub seats: &'a [u32],
    pub areas: &'a [(u16, u32)],
    /// Number of places, including those that are still to be searched for.
    pub count: u32,
    /// In an exchange, the booking that receives the places. `None` for a new booking.
    pub stays: Option<ExistingBooking>,
}

/// The booking that receives new places in an exchange.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExistingBooking {
    /// Number of places that the booking keeps.
    pub places: u32,
    /// Number of places that the booking gives up in the exchange.
    pub given: u32,
    /// True if the booking is paid.
    pub sold: bool,
}

impl Event {
    /// Refuses places, asked for by name or by count, that the terms forbid.
    pub(crate) fn check_terms(&self, request: &HoldRequest<'_>) -> Result<(), Refusal> {
        let Some(terms) = self.terms.as_deref() else { return Ok(()) };
        let channel = request.under.channel;

        self.check_allocations(request.seats, channel)?;
        self.check_limits(terms, request)?;
        self.check_channel(terms, request)?;
        self.check_quotas(request.seats, request.areas, channel)?;

        if terms.limits.no_single_seats {
            let seats = orphan_seats(self, request.seats, channel, &[]);
            if !seats.is_empty() {
                return reject(Refusal { seats, ..Refusal::of(ErrorCode::SingleSeatLeft) });
            }
        }
        Ok(())
    }

    /// Refuses seats that are allocated to another channel.
    pub(crate) fn check_allocations(&self, seats: &[u32], channel: u8) -> Result<(), Refusal> {
        let allocated =
            seats.iter().copied().filter(|&seat| self.is_allocated_to_other(seat, channel));
        let seats: Vec<u32> = allocated.collect();
        if !seats.is_empty() {
            reject(Refusal { seats, ..Refusal::of(ErrorCode::SeatKept) })?;
        }
        Ok(())
    }

    fn check_limits(&self, terms: &Terms, request: &HoldRequest<'_>) -> Result<(), Refusal> {
        let limits = terms.limits;

        // An exchange that adds no places is allowed even if the limits were lowered since.
        if request.stays.is_some_and(|stays| request.count <= stays.given) {
            return Ok(());
        }

        let keeps = request.stays.map_or(0, |stays| stays.places);
        check_order_size(limits, keeps.saturating_add(request.count))?;

        // The other limits concern a user's unpaid holds. Desk sales and paid bookings don't count as such.
        if request.under.desk || request.stays.is_some_and(|stays| stays.sold) {
            return Ok(());
        }

        let counts = self.per_user.get(request.user).unwrap_or_default();
        check_held(limits, counts.held.saturating_add(request.count))?;
        // An existing hold passed the check for lapsed holds when it was made.
        if request.stays.is_none() { check_lapsed(limits, counts.lapsed) } else { Ok(()) }
    }

    /// Checks a waitlist offer of `count` places against the same limits as any hold, and returns its terms.
    pub(crate) fn check_offer(&self, user: UserId, count: u32) -> Result<BookingTerms, Refusal> {
        let under = self.terms_for("")?;
        if let Some(terms) = self.terms.as_deref() {
            let request = HoldRequest { user, under, seats: &[], areas: &[], count, stays: None };
            self.check_limits(terms, &request)?;
        }
        Ok(under)
    }

    fn check_channel(&self, terms: &Terms, request: &HoldRequest<'_>) -> Result<(), Refusal> {
        let under = request.under;

        // An existing booking is already counted among the code's uses.
        if let Some(code) = terms.code(under.code).filter(|_| request.stays.is_none()) {
            let uses = terms.used.codes.get(&under.code).copied().unwrap_or(0);
            if is_over_limit(code.uses_max, uses + 1) {
                return Err(refusal_with_limit(ErrorCode::AccessCodeUsedUp, code.uses_max.into()));
            }
        }

        if let Some(channel) = terms.channel(under.channel) {
            let places = terms.used.places.get(&under.channel).copied().unwrap_or(0);
            if is_over_limit(channel.places_max, places.saturating_add(request.count)) {
                return Err(refusal_with_limit(ErrorCode::ChannelFull, channel.places_max.into()));
            }
        }
        Ok(())
    }

    /// Refuses places that quotas keep for other channels.
    pub(crate) fn check_quotas(
        &self,
        seats: &[u32],
        areas: &[(u16, u32)],
        channel: u8,
    ) -> Result<(), Refusal> {
        if !self.terms.as_deref().is_some_and(Terms::has_quotas) {
            return Ok(());
        }

        let places = Places { seats: seats.to_vec(), areas: areas.to_vec(), ..Places::default() };
        match self.first_exceeded_quota(&places, channel) {
            Some((_, headroom)) => {
                reject(refusal_with_limit(ErrorCode::QuotaKept, headroom.into()))
            }
            None => Ok(()),
        }
    }

    /// Returns true if an ended booking may take its places again: its code, promotion, quota and capacity are not used
    /// up, and none of its seats is allocated to another channel.
    pub(crate) fn can_retake_places(&self, booking: &Booking, places: &Places) -> bool {
        let Some(terms) = self.terms.as_deref() else { return true };
        let under = booking.terms;
        let request = HoldRequest {
            user: booking.user,
            under,
            seats: &places.seats,
            areas: &places.areas,
            count: places.count(),
            stays: None,
        };

        let allocated =
            places.seats.iter().any(|&seat| self.is_allocated_to_other(seat, under.channel));
        !allocated
            && self.check_channel(terms, &request).is_ok()
            && self.check_quotas(&places.seats, &places.areas, under.channel).is_ok()
            && self.check_capacities(&places.with_types()).is_ok()
            && self.check_promotion(terms, under.promotion, booking).is_ok()
    }

    /// Refuses a promotion that has no use left for this booking.
    pub(super) fn check_promotion(
        &self,
        terms: &Terms,
        no: u16,
        booking: &Booking,
    ) -> Result<(), Refusal> {
        let Some(promotion) = terms.promotion(no) else { return Ok(()) };
        let uses = terms.used.promotions.get(&no).copied().unwrap_or(0);
        let user_uses = terms.used.promotions_of.get(&(no, booking.user)).copied();
        let user_uses = user_uses.filter(|_| !booking.terms.desk).unwrap_or(0);

        if is_over_limit(promotion.uses_max, uses + 1) {
            reject(refusal_with_limit(ErrorCode::PromotionUsedUp, promotion.uses_max.into()))?;
        }
        if is_over_limit(promotion.uses_per_user_max, user_uses + 1) {
            return Err(refusal_with_limit(
                ErrorCode::PromotionUsedUp,
                promotion.uses_per_user_max.into(),
            ));
        }
        Ok(())
    }
}
