//! Limits on what one user may hold and order.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::UserId;
use rowlock_types::Refusal;
use rowlock_types::terms::Limits;

use crate::events::event::Event;
use crate::request::reject;

pub(crate) fn refusal_with_limit(code: ErrorCode, limit: u64) -> Refusal {
    Refusal { limit, ..Refusal::of(code) }
}

pub(crate) const fn is_over_limit(max: u32, count: u32) -> bool {
    max != 0 && count > max
}

pub(crate) fn check_order_size(limits: Limits, places: u32) -> Result<(), Refusal> {
    let max = limits.places_per_order_max;
    if is_over_limit(max, places) {
        Err(refusal_with_limit(ErrorCode::OrderLimitExceeded, max.into()))
    } else {
        Ok(())
    }
}

pub(crate) fn check_held(limits: Limits, places: u32) -> Result<(), Refusal> {
    let max = limits.held_places_max;
    if is_over_limit(max, places) {
        Err(refusal_with_limit(ErrorCode::HeldLimitExceeded, max.into()))
    } else {
        Ok(())
    }
}

pub(crate) fn check_lapsed(limits: Limits, lapsed: u32) -> Result<(), Refusal> {
    let max = limits.lapsed_holds_max;
    if max != 0 && lapsed >= max {
        return reject(refusal_with_limit(ErrorCode::TooManyLapsedHolds, max.into()));
    }
    Ok(())
}

impl Event {
    /// Refuses a waitlist entry if the user's limits would never allow `count` places at once.
    pub(crate) fn check_waitlist_limits(&self, user: UserId, count: u32) -> Result<(), Refusal> {
        let Some(terms) = self.terms.as_deref() else { return Ok(()) };
        let counts = self.per_user.get(user).unwrap_or_default();
        check_order_size(terms.limits, count)?;
        check_held(terms.limits, count)?;
        check_lapsed(terms.limits, counts.lapsed)
    }
}
