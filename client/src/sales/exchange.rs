//! Exchanges places of a booking for others, in one command.

use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, EventId, v1};

use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::model::types::Answered;
pub use crate::model::types::places::{ExchangeOrder, Exchanged};
use crate::sales::money::money;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, UNEXPECTED, Unreadable, case, decode};

/// Name in the feed of the command that exchanges places.
pub const COMMAND: &str = "exchange-places";

/// The money of a refund or an exchange that has not been made yet, in minor units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(message = ChangeQuote)]
#[non_exhaustive]
pub struct ChangeQuote {
    /// The amount by which the new places cost more.
    pub to_pay: u64,
    /// The part of the refund that the payment provider pays.
    pub by_provider: u64,
    /// The part that the organiser pays.
    pub at_desk: u64,
    /// The fee of the refund policy, by which the refund is lower.
    pub fee: u64,
    /// Cash is rounded to a multiple of this.
    pub cash_step: u64,
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Exchanges some places of a live hold, or of a sold booking, for others: all of it or nothing. If the new
        /// places of a sold booking are cheaper, the difference is owed; dearer places are refused with
        /// `exchange-dearer` and the difference, unless that was paid at the desk.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`, and a payment only from `CLUSTER`.
        pub async fn exchange_places(id: BookingId, event: EventId, order: ExchangeOrder) -> Exchanged {
            exchange(id, event, order)
        } => exchanged;

        /// Like [`Self::exchange_places`]. A date of a paid season ticket may also take seats that these channels of
        /// other seasons keep.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn exchange_with_shared_seats(id: BookingId, event: EventId, order: ExchangeOrder, channels: Vec<String>) -> Exchanged {
            let command = v1::Command { kind: Some(exchange(id, event, order)), ..v1::Command::default() };
            let command = Some(Box::new(command));
            v1::command::Kind::WithSharedSeats(Box::new(v1::WithSharedSeats { channels, command }))
        } => exchanged;
    }

    /// Returns the money of an exchange of sold places, or with an empty cart that of their refund. With `by_customer`,
    /// the booking's refund policy applies. It does not check that the new places are free, and refuses best available
    /// seats.
    pub async fn quote_change(
        &self,
        id: BookingId,
        order: ExchangeOrder,
        by_customer: bool,
    ) -> Result<Answered<ChangeQuote>, Error> {
        let ExchangeOrder { give, give_seats, take, .. } = order;
        let take = Some(take.into_wire());
        let ask = v1::QuoteChange { booking: id.into_wire(), give, give_seats, take, by_customer };
        self.read(id.slot(), Query::QuoteChange(ask), case!(Found::ChangeQuote)).await
    }
}

pub(super) fn exchange(id: BookingId, event: EventId, order: ExchangeOrder) -> v1::command::Kind {
    let ExchangeOrder { give, give_seats, take, paid } = order;
    let take = Some(take.in_event(event));
    money(id, Deed::Exchange(v1::ExchangePlaces { give, give_seats, take, paid: paid.into_wire() }))
}

pub(super) fn exchanged(reply: Reply) -> Result<Exchanged, Unreadable> {
    match reply {
        Reply::Booking(booking) => Ok(Exchanged { booking: decode(booking)?, refund: None }),
        Reply::Refund(v1::RefundDecided { booking, refund }) => {
            Ok(Exchanged { booking: decode(booking)?, refund: Some(refund) })
        }
        _ => Err(UNEXPECTED),
    }
}
