//! Returns a booking as it was when it was granted, which is the response to a retry.

use super::*;

pub(super) fn as_granted(booking: &Booking) -> Booking {
    Booking {
        state: BookingState::Held,
        payment_until_ms: 0,
        attempt: 0,
        intent: String::new(),
        confirmed_ms: 0,
        decline_reason: String::new(),
        past_requests: PastRequests::default(),
        removed: BTreeSet::new(),
        expires_ms: if booking.extended_from_ms == 0 {
            booking.expires_ms
        } else {
            booking.extended_from_ms
        },
        extended_from_ms: 0,
        refunds: Vec::new(),
        tickets: BTreeMap::new(),
        check_ins: CheckIns::default(),
        ledger: Ledger::default(),
        exchanges: Exchanges::default(),
        terms: BookingTerms { promotion: None, ..booking.terms.clone() },
        ..booking.clone()
    }
}
