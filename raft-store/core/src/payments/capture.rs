//! Payments that a provider authorises and captures in separate steps.
//!
//! ```text
//! Paying --authorised: commit--> Capturing --captured: confirm--> Confirmed
//!                                    '--can't be captured: fail--> Held, or Expired
//! ```
//!
//! An authorisation charges nothing. From the commit on, the booking keeps its seats until the capture succeeds or
//! fails, so no money is captured for lost seats. No ticket is valid until the capture is in the log.
//! The code handles these failures:
//! - The server crashes between commit and capture: the booking stays `Capturing`, and the reconciler captures or gives
//!   up, as with any abandoned payment.
//! - The event is cancelled: further commits are refused, and a capture that still succeeds is refunded.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::{Answer, ChangeKind, EventState, MoneyChange};

use crate::events::context::Context;
use crate::request::refuse;

impl Context<'_> {
    pub(crate) fn commit_authorized(
        &mut self,
        principal: UserId,
        id: BookingId,
        attempt: u32,
        intent: &str,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let is_attached = booking.payment.as_ref().is_some_and(|payment| {
            payment.attempt == attempt && !intent.is_empty() && payment.intent == intent
        });
        if !is_attached {
            return refuse(ErrorCode::PaymentFenced);
        }

        match booking.state() {
            BookingState::Paying => {}
            // This is a retry: the commit already happened, and the booking may have moved on since.
            BookingState::Capturing | BookingState::Confirmed | BookingState::Refunded => {
                return self.booking_answer(id);
            }
            // The payment attempt was abandoned, so an authorisation that arrives late must not be captured.
            BookingState::Held
            | BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue => return refuse(ErrorCode::PaymentFenced),
        }
        if self.event.state == EventState::Cancelled {
            return refuse(ErrorCode::SaleClosed);
        }

        let seq = booking.seq();
        self.transition(seq, BookingState::Capturing);
        let intent = intent.to_owned();
        let change = MoneyChange::PaymentCommitted { booking: id, attempt, intent };
        self.outbox.note(ChangeKind::Money(change));
        self.booking_answer(id)
    }
}
