//! Holds of named seats, the steps of their payment, and the queries of bookings.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, BookingLocator, EventId, RequestKey, UserId, v1};

use crate::model::error::Error;
use crate::model::types::{Answered, Booking, Confirmed, Page, PaymentBegun};
use crate::transport::calls::{PAGE_ITEMS, commands};
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, UNEXPECTED, Unreadable, booking, case, decode, done};

impl Client {
    commands! {
        principal: UserId;

        /// Holds all of `seats` or none.
        ///
        /// A repeat under the same key answers with the booking as it was granted: `Held`, even if it has ended since.
        /// [`Client::booking`] reads its present state.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        #[doc(hidden)]
        pub async fn hold(event: EventId, seats: &[u32]) -> Booking {
            let hold = v1::HoldSeats { event: event.into_wire(), seats: seats.to_vec() };
            Kind::HoldSeats(hold)
        } => booking;

        /// Gives a whole hold back. Releasing it again changes nothing.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn release(id: BookingId) -> () {
            Kind::ReleaseHold(v1::ReleaseHold { booking: id.into_wire() })
        } => done;

        /// First step of a payment: from here on the seats are kept until the attempt is confirmed or failed. `amount`
        /// must equal the booking's total. While another attempt runs it is refused with `payment-in-progress`.
        ///
        /// Charge only if the booking is `Paying`. It is `Confirmed` if it was paid for already, and `Held` if the key
        /// is that of a failed attempt: a new attempt needs a new key. API servers fail an attempt that has no intent
        /// after 30 seconds.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn begin_payment(id: BookingId, amount: u64) -> PaymentBegun {
            Kind::BeginPayment(v1::BeginPayment { booking: id.into_wire(), amount })
        } => begun;

        /// Second step: records the provider's id of the payment, before anything is charged. Needed: `confirm_payment`
        /// refuses an id that was not attached. If this is refused with `payment-fenced`, another attempt has taken
        /// over: don't charge. Begin the id with [`EXTERNAL_INTENT_PREFIX`](crate::types::EXTERNAL_INTENT_PREFIX).
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn attach_intent(id: BookingId, attempt: u32, intent: &str) -> () {
            let intent = intent.to_owned();
            Kind::AttachIntent(v1::AttachIntent { booking: id.into_wire(), attempt, intent })
        } => done;

        /// Last step after a charge: sells the seats. If they are gone by now, the answer is [`Confirmed::RefundDue`],
        /// and the money must go back: refund it, and call [`Client::settle_refund`]. Repeat it until it is done or
        /// refused, and never refund because of another error.
        ///
        /// A repeat answers [`Confirmed::Sold`] even after a full refund, and [`Confirmed::RefundDue`] even after the
        /// refund was settled. The booking in the answer is current.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn confirm_payment(id: BookingId, attempt: u32, intent: &str) -> Confirmed {
            let intent = intent.to_owned();
            Kind::ConfirmPayment(v1::ConfirmPayment { booking: id.into_wire(), attempt, intent })
        } => decode;

        /// Last step if nothing was charged and nothing will be. The hold goes on for the rest of its time, so another
        /// card can be tried.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn fail_payment(id: BookingId, attempt: u32, reason: &str) -> Booking {
            let reason = reason.to_owned();
            Kind::FailPayment(v1::FailPayment { booking: id.into_wire(), attempt, reason })
        } => booking;
    }

    /// Returns true if `user` was granted a hold under `key`.
    #[doc(hidden)]
    pub async fn has_hold(
        &self,
        event: EventId,
        user: UserId,
        key: RequestKey,
    ) -> Result<Answered<bool>, Error> {
        let query =
            v1::HasHold { event: event.into_wire(), user: user.into_wire(), key: key.into_wire() };
        self.read(event.slot(), Query::HasHold(query), case!(Found::Flag(flag) => flag.value)).await
    }

    /// Returns a booking, also one that has ended.
    pub async fn booking(&self, id: BookingId) -> Result<Answered<Booking>, Error> {
        let query = v1::GetBooking { booking: id.into_wire(), ..v1::GetBooking::default() };
        self.read(id.slot(), Query::GetBooking(query), case!(Found::Booking)).await
    }

    /// Returns the booking with this reference.
    #[doc(hidden)]
    pub async fn booking_by_locator(
        &self,
        locator: BookingLocator,
    ) -> Result<Answered<Booking>, Error> {
        let query = v1::GetBooking { locator: locator.to_bits(), ..v1::GetBooking::default() };
        self.read(locator.slot(), Query::GetBooking(query), case!(Found::Booking)).await
    }

    /// Bookings of an event by sequence number, after `after_seq` (0: from the first).
    #[doc(hidden)]
    pub async fn bookings(
        &self,
        event: EventId,
        after_seq: u32,
        limit: u32,
    ) -> Result<Answered<Page<Booking>>, Error> {
        let kind = Query::ListBookings(v1::ListBookings {
            event: event.into_wire(),
            after_seq,
            limit,
            season_holds: None,
        });
        self.read(event.slot(), kind, case!(Found::Bookings(list) => (list.bookings, list.more)))
            .await
    }

    /// Every booking of an event.
    #[doc(hidden)]
    pub async fn all_bookings(&self, event: EventId) -> Result<Vec<Booking>, Error> {
        let mut bookings = Vec::new();
        let mut after_seq = 0;
        loop {
            let page = self.bookings(event, after_seq, PAGE_ITEMS).await?.value;
            let last = page.items.last().map(|booking| booking.id.locator().seq());
            bookings.extend(page.items);
            match last {
                Some(seq) if page.more => after_seq = seq,
                Some(_) | None => return Ok(bookings),
            }
        }
    }
}

fn begun(reply: Reply) -> Result<PaymentBegun, Unreadable> {
    match reply {
        Reply::PaymentBegun(begun) => decode(begun),
        // The booking was paid for already, so no attempt began.
        Reply::Booking(booking) => {
            Ok(PaymentBegun { attempt: booking.attempt, booking: decode(booking)? })
        }
        _ => Err(UNEXPECTED),
    }
}
