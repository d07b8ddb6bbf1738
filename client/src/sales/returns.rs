//! Giving places back: the refund policy, and returns by customers on their own.

use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::v1::terms_command::Kind as Ask;
use rowlock_proto::{BookingId, EventId, UserId, v1};
pub use rowlock_types::terms::RefundPolicy;

use crate::inventory::terms::terms_command;
use crate::model::error::Error;
use crate::model::types::{Answered, Named, RefundDecided};
use crate::sales::money::money;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, case, done};

/// The money of a return that has not been made yet, in minor units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(message = ReturnQuote)]
#[non_exhaustive]
pub struct ReturnQuote {
    /// The refund, after the fee.
    pub amount: u64,
    pub fee: u64,
    /// The amount that earlier partial refunds have taken off the price of these places.
    pub reduction: u64,
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: UserId;

        /// Sets the policy for holds from now on; `None`: places can't be given back.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_refund_policy(event: EventId, policy: Option<RefundPolicy>) -> () {
            let policy = policy.into_wire();
            let ask = v1::SetRefundPolicy { event: event.into_wire(), policy };
            terms_command(Ask::SetRefundPolicy(ask))
        } => done;

        /// Gives sold places back under the refund policy that they were sold with. For the owner of the booking. The
        /// same key with another order is refused.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn return_places(id: BookingId, named: Named<'_>, reason: &str) -> RefundDecided {
            let places = named.places.to_vec();
            let seats = named.seats.to_vec();
            let order = v1::ReturnPlaces { places, reason: reason.to_owned(), seats };
            money(id, Deed::ReturnPlaces(order))
        } => case!(Reply::Refund);
    }

    /// Returns what [`Self::return_places`] would refund for these places; no places stand for all. It does not check
    /// that they can be returned now.
    pub async fn quote_return(
        &self,
        id: BookingId,
        places: &[u32],
    ) -> Result<Answered<ReturnQuote>, Error> {
        let ask = v1::QuoteReturn { booking: id.into_wire(), places: places.to_vec() };
        self.read(id.slot(), Query::QuoteReturn(ask), case!(Found::ReturnQuote)).await
    }
}
