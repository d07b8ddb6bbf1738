//! The lifecycle of an event after it is published: paused, resumed, ended, about to be cancelled; and what a cancelled
//! one owes.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{EventId, RequestKey, UserId, v1};
pub use rowlock_types::EventLife;
pub use rowlock_types::lifecycle::{CANCELLATION_GRACE_MS_MAX, PendingCancellation};
pub use rowlock_types::money::RefundLine;

use crate::calls::done;
use crate::client::Client;
use crate::error::Error;
use crate::types::{Answered, Booking, BookingState, Event};
use crate::wire::{FromWire, IntoWire, Malformed, UNEXPECTED, case, decode};

/// Number of the refund for a payment that came when its seats were gone: its booking has no other refund.
pub const LATE_REFUND: u32 = 0;

impl Booking {
    /// Returns true if its payment came when its seats were gone, and was not refunded yet: once it was, that is its
    /// only refund.
    pub fn owes_late(&self) -> bool {
        self.state == BookingState::RefundDue && self.extras.refunds.is_empty()
    }
}

/// A page of refunds.
#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = RefundList)]
pub struct RefundPage {
    /// May be empty on a page that is not the last.
    #[wire(name = refunds)]
    pub lines: Vec<RefundLine>,
    /// The booking number to go on from; `None`: that was the last page.
    #[wire(from = unless_zero)]
    pub next_seq: Option<u32>,
}

fn unless_zero(number: u32) -> Result<Option<u32>, Malformed> {
    Ok((number != 0).then_some(number))
}

impl Client {
    /// Refuses new holds until the sale is resumed; existing holds can still be paid.
    pub async fn pause_sales(
        &self,
        event: EventId,
        reason: &str,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let reason = reason.to_owned();
        let kind = Kind::PauseSales(v1::PauseSales { event: event.into_wire(), reason });
        self.write(event.slot(), principal, key, kind, done).await
    }

    /// Ends a pause.
    pub async fn resume_sales(
        &self,
        event: EventId,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let kind = Kind::ResumeSales(v1::ResumeSales { event: event.into_wire() });
        self.write(event.slot(), principal, key, kind, done).await
    }

    /// Ends the sale for good; payments that were begun may finish.
    pub async fn end_sales(
        &self,
        event: EventId,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let kind = Kind::EndSales(v1::EndSales { event: event.into_wire() });
        self.write(event.slot(), principal, key, kind, done).await
    }

    /// Sets the time at which the sale ends by itself; 0: at no set time.
    pub async fn set_sale_end(
        &self,
        event: EventId,
        ends_ms: u64,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let end = v1::SetSaleEnd { event: event.into_wire(), ends_ms };
        self.write(event.slot(), principal, key, Kind::SetSaleEnd(end), done).await
    }

    /// Sets how long before the beginning doors open, and how long the event lasts; 0: not set. Both move with
    /// its date.
    pub async fn set_event_times(
        &self,
        event: EventId,
        (doors_before_ms, lasts_ms): (u64, u64),
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let times = v1::SetEventTimes { event: event.into_wire(), doors_before_ms, lasts_ms };
        self.write(event.slot(), principal, key, Kind::SetEventTimes(times), done).await
    }

    /// Stops all sales now, and cancels the event after `grace_ms`, which is at most [`CANCELLATION_GRACE_MS_MAX`].
    /// Meanwhile a published event reads as paused, and [`Self::cancel_event`] cancels it at once. Needs cluster
    /// version 2.
    pub async fn schedule_cancellation(
        &self,
        event: EventId,
        grace_ms: u64,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let schedule = v1::ScheduleCancellation { event: event.into_wire(), grace_ms };
        self.write(event.slot(), principal, key, Kind::ScheduleCancellation(schedule), done).await
    }

    /// Takes a scheduled cancellation back. Once the event is cancelled, it is refused with `cancellation-final`.
    pub async fn revoke_cancellation(
        &self,
        event: EventId,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let kind = Kind::RevokeCancellation(v1::RevokeCancellation { event: event.into_wire() });
        self.write(event.slot(), principal, key, kind, done).await
    }

    /// Returns an event, together with its cancellation if that is in its grace period.
    pub async fn event_with_cancellation(
        &self,
        event: EventId,
    ) -> Result<Answered<(Event, Option<PendingCancellation>)>, Error> {
        let kind = Query::GetEvent(v1::GetEvent { event: event.into_wire() });
        self.read(event.slot(), kind, |found| match found {
            Found::Event(mut event) => {
                let cancellation = event.cancellation.take().map(decode).transpose()?;
                Ok((decode(event)?, cancellation))
            }
            _ => Err(UNEXPECTED),
        })
        .await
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
