//! Commands of a checkout, which the cluster refuses once the hold is paid or in payment.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{RequestKey, v1};

use crate::model::error::Error;
use crate::model::types::{Answered, Booking, Buyer};
use crate::sales::exchange::{ExchangeOrder, Exchanged, exchange, exchanged};
use crate::sales::money::{DirectSale, money};
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire as _, Unreadable, booking};

#[doc(hidden)]
impl Client {
    /// Like [`Self::confirm_direct`], as the hold's user. It is refused with
    /// `booking-state-conflict` if the places, ticket types or buyer are no longer those of `hold`.
    pub async fn confirm_unchanged(
        &self,
        hold: &Booking,
        sale: DirectSale,
        key: RequestKey,
    ) -> Result<Answered<Booking>, Error> {
        let buyer = hold.extras.buyer.as_deref().cloned().into_wire();
        let contents = v1::HoldContents { gone: hold.extras.gone.clone(), buyer };

        let kind = money(hold.id, Deed::ConfirmDirect(sale.into_wire()));
        Box::pin(self.if_held(hold, Some(contents), key, kind, booking)).await
    }

    /// Like [`Self::exchange_places`], as the hold's user. It is refused with
    /// `booking-state-conflict` if the hold is paid by now.
    pub async fn exchange_if_held(
        &self,
        hold: &Booking,
        order: ExchangeOrder,
        key: RequestKey,
    ) -> Result<Answered<Exchanged>, Error> {
        Box::pin(self.if_held(hold, None, key, exchange(hold.id, hold.event, order), exchanged))
            .await
    }

    /// Like [`Self::set_buyer`], as the hold's user. A change is refused with
    /// `payment-in-progress` or `booking-state-conflict` if the hold is in payment or paid by now.
    pub async fn set_buyer_if_held(
        &self,
        hold: &Booking,
        buyer: Option<Buyer>,
    ) -> Result<Answered<Booking>, Error> {
        let kind =
            Kind::SetBuyer(v1::SetBuyer { booking: hold.id.into_wire(), buyer: buyer.into_wire() });
        Box::pin(self.if_held(hold, None, crate::model::key::request_key(), kind, booking)).await
    }

    async fn if_held<T>(
        &self,
        hold: &Booking,
        contents: Option<v1::HoldContents>,
        key: RequestKey,
        kind: Kind,
        read: fn(Reply) -> Result<T, Unreadable>,
    ) -> Result<Answered<T>, Error> {
        let command = Some(Box::new(v1::Command { kind: Some(kind), ..v1::Command::default() }));
        let guarded = Kind::IfHeld(Box::new(v1::IfHeld { contents, command }));
        self.write(hold.id.slot(), hold.user, key, guarded, read).await
    }
}
