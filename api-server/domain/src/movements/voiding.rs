//! Decides whether chargebacks make an order's tickets void.
//!
//! They do while one stands that was recorded with `void`, or while together they have taken the order's whole price. The
//! second follows from the amounts, so it needs no record that could be left behind when one of several chargebacks is
//! reversed. From cluster version 5, the core's `is_wholly_charged_back` refuses scans by the same sum.

use rowlock_client::types::{Booking, BookingState, Chargeback};

use super::{chargebacks, payments, refunds, return_fees, standing_chargebacks};

/// True if chargebacks make the order's tickets void now.
pub fn is_voided_by_chargeback(booking: &Booking) -> bool {
    is_voided_by(booking, standing_chargebacks(booking))
}

/// True if the order's tickets are void now, and this chargeback is a cause.
pub fn voids_tickets(booking: &Booking, chargeback: &Chargeback) -> bool {
    chargeback.reversed_ms.is_none()
        && (chargeback.order.void || take_whole_price(booking, standing_chargebacks(booking)))
}

/// True if these chargebacks of the order make its tickets void while they stand.
pub fn is_voided_by<'a>(booking: &Booking, standing: impl Iterator<Item = &'a Chargeback>) -> bool {
    let standing: Vec<_> = standing.collect();
    standing.iter().any(|it| it.order.void) || take_whole_price(booking, standing.into_iter())
}

/// Returns the chargeback that was reversed at `at_ms`, if it made the tickets void until then.
pub fn lifted_at(booking: &Booking, at_ms: u64) -> Option<&Chargeback> {
    let stood = |it: &&Chargeback| it.at_ms <= at_ms && it.reversed_ms.is_none_or(|ms| ms >= at_ms);
    let was_whole = take_whole_price(booking, chargebacks(booking).filter(stood));

    let reversed = chargebacks(booking).filter(|it| it.reversed_ms == Some(at_ms));
    reversed.filter(|it| it.order.void || was_whole).last()
}

fn take_whole_price<'a>(booking: &Booking, standing: impl Iterator<Item = &'a Chargeback>) -> bool {
    let (taken, latest_ms) =
        standing.fold((0, 0), |(sum, ms), it| (sum + it.order.amount, it.at_ms.max(ms)));
    if taken == 0 || booking.state != BookingState::Confirmed {
        return false;
    }

    // A later refund pays only what the chargebacks have left, so it can't complete the price. Counting it would void
    // tickets whose part of a chargeback another date has deducted, and which are therefore paid.
    let earlier = refunds(booking).filter(|refund| refund.decided_ms <= latest_ms);
    let refunded: u64 = earlier.map(|refund| refund.amount).sum();
    let paid: u64 = payments(booking).map(|payment| payment.amount).sum();

    taken + refunded + return_fees(booking) >= paid
}
