//! The lifecycle of an event after it is published: paused, resumed, ended, about to be cancelled; and what a cancelled
//! one owes.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{EventId, UserId, v1};
pub use rowlock_types::EventLife;
pub use rowlock_types::lifecycle::{CANCELLATION_GRACE_MS_MAX, DayMove, PendingCancellation};
pub use rowlock_types::money::RefundLine;

use crate::model::error::Error;
pub use crate::model::types::money::RefundPage;
use crate::model::types::{Answered, Booking, BookingState};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case, done};

/// Number of the refund for a payment that came when its seats were gone: its booking has no other refund.
pub const LATE_REFUND: u32 = 0;

impl Booking {
    /// Returns true if its payment came when its seats were gone, and was not refunded yet: once it was, that is its
    /// only refund.
    pub fn owes_late(&self) -> bool {
        self.state == BookingState::RefundDue && self.extras.refunds.is_empty()
    }
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: UserId;

        /// Refuses new holds until the sale is resumed; existing holds can still be paid.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn pause_sales(event: EventId, reason: &str) -> () {
            let reason = reason.to_owned();
            Kind::PauseSales(v1::PauseSales { event: event.into_wire(), reason })
        } => done;

        /// Ends a pause.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn resume_sales(event: EventId) -> () {
            Kind::ResumeSales(v1::ResumeSales { event: event.into_wire() })
        } => done;

        /// Ends the sale for good; payments that were begun may finish.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn end_sales(event: EventId) -> () {
            Kind::EndSales(v1::EndSales { event: event.into_wire() })
        } => done;

        /// Sets the time at which the sale ends by itself; 0: at no set time. The desk goes on selling after it, and a
        /// later time reopens a sale that the clock has ended.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_sale_end(event: EventId, ends_ms: u64) -> () {
            let end = v1::SetSaleEnd { event: event.into_wire(), ends_ms };
            Kind::SetSaleEnd(end)
        } => done;

        /// Sets the time at which the desk stops selling; 0: when the event is over.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_desk_sale_end(event: EventId, ends_ms: u64) -> () {
            let end = v1::SetDeskSaleEnd { event: event.into_wire(), ends_ms };
            Kind::SetDeskSaleEnd(end)
        } => done;

        /// Moves the event's date, and gives each day of its capacities a new period. [`Self::update_event`] moves the
        /// days by multiples of 24 hours instead, which is an hour off across a change of daylight saving time. Refused
        /// with `event-state-conflict` if the event no longer has the date `from_ms`, or has other days.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn reschedule_event(event: EventId, (from_ms, to_ms): (u64, u64), days: Vec<DayMove>) -> () {
            let days = days.into_wire();
            let moved = v1::RescheduleEvent { event: event.into_wire(), from_ms, to_ms, days };
            Kind::RescheduleEvent(moved)
        } => done;

        /// Sets how long before the beginning doors open, and how long the event lasts; 0: not set. Both move with its
        /// date.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_event_times(event: EventId, (doors_before_ms, lasts_ms): (u64, u64)) -> () {
            let times = v1::SetEventTimes { event: event.into_wire(), doors_before_ms, lasts_ms };
            Kind::SetEventTimes(times)
        } => done;

        /// Stops all sales now, and cancels the event after `grace_ms`, which is at most [`CANCELLATION_GRACE_MS_MAX`].
        /// Meanwhile a published event reads as paused, and [`Self::cancel_event`] cancels it at once.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn schedule_cancellation(event: EventId, grace_ms: u64) -> () {
            let schedule = v1::ScheduleCancellation { event: event.into_wire(), grace_ms };
            Kind::ScheduleCancellation(schedule)
        } => done;

        /// Takes a scheduled cancellation back. Once the event is cancelled, it is refused with `cancellation-final`.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn revoke_cancellation(event: EventId) -> () {
            Kind::RevokeCancellation(v1::RevokeCancellation { event: event.into_wire() })
        } => done;
    }

    /// Refunds of an event by booking, after number `after_seq` (0: from the first): what is owed, or
    /// all.
    pub async fn refunds(
        &self,
        event: EventId,
        after_seq: u32,
        limit: u32,
        owed_only: bool,
    ) -> Result<Answered<RefundPage>, Error> {
        let kind = Query::ListRefunds(v1::ListRefunds {
            event: event.into_wire(),
            after_seq,
            limit,
            owed_only,
        });
        self.read(event.slot(), kind, case!(Found::Refunds)).await
    }
}
