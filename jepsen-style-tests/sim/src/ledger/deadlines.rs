//! The end of holds, by the clock of the log.
//!
//! A hold has the time that its customer was told, plus twice the clock bound: it does not expire before, and is
//! neither paid for nor released after. Only a request of its owner extends it; a new leader, a restart or a failed
//! payment does not.

use std::collections::BTreeMap;

use rowlock_proto::{BookingId, BookingState};
use rowlock_types::SeatsReturned;

/// Twice the clock bound of a simulated node.
const BEYOND_MS: u64 = 500;

#[derive(Debug, Default)]
pub(super) struct Deadlines {
    /// Deadline of each hold, as its customer was told.
    promised_ms: BTreeMap<BookingId, u64>,
}

impl Deadlines {
    pub(super) fn promised(&mut self, booking: BookingId, expires_ms: u64) {
        self.promised_ms.insert(booking, expires_ms);
    }

    fn due_ms(&self, booking: BookingId) -> Option<u64> {
        self.promised_ms.get(&booking).map(|promised_ms| promised_ms.saturating_add(BEYOND_MS))
    }

    /// Checks a change that only a hold allows: the hold must not be over.
    pub(super) fn used(&self, booking: BookingId, now_ms: u64, tell: &mut impl FnMut(String)) {
        if let Some(due_ms) = self.due_ms(booking).filter(|due_ms| now_ms >= *due_ms) {
            tell(format!("P5: {booking} is still held {} ms after its deadline", now_ms - due_ms));
        }
    }

    pub(super) fn ended(&self, of: &SeatsReturned, now_ms: u64, tell: &mut impl FnMut(String)) {
        match of.state {
            BookingState::Released => self.used(of.booking, now_ms, tell),
            BookingState::Expired => {
                if let Some(due_ms) = self.due_ms(of.booking).filter(|due_ms| now_ms < *due_ms) {
                    let (booking, early_ms) = (of.booking, due_ms - now_ms);
                    tell(format!("P5: {booking} expired {early_ms} ms early"));
                }
            }
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed
            | BookingState::RefundDue
            | BookingState::Refunded => {}
        }
    }
}
