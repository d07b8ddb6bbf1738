//! Typed commands for carts, changes to a hold, refunds and tickets.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, EventId, UserId, v1};

use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::model::types::{Answered, Booking, Buyer, Cart, Named, RefundDecided};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, booking, case};

impl Client {
    commands! {
        principal: UserId;

        /// Holds everything in the cart or nothing.
        ///
        /// A repeat under the same key answers with the booking as it was granted: `Held`, even if it has ended since.
        /// [`Client::booking`] reads its present state.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        pub async fn hold_cart(event: EventId, cart: Cart) -> Booking {
            Kind::HoldCart(cart.in_event(event))
        } => booking;

        /// Extends the hold to the event's full hold time, counted from now. A hold can be extended only once.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        #[doc(hidden)]
        pub async fn extend_hold(id: BookingId) -> Booking {
            Kind::ExtendHold(v1::ExtendHold { booking: id.into_wire() })
        } => booking;

        /// Releases some places of a hold, by their numbers in the booking; at least one must remain. The same key with
        /// other places is refused.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        #[doc(hidden)]
        pub async fn release_places(id: BookingId, places: &[u32]) -> Booking {
            let places = places.to_vec();
            Kind::ReleasePlaces(v1::ReleasePlaces { booking: id.into_wire(), places })
        } => booking;

        /// Transfers the ticket of a place to another user. `version` is that of the holder's ticket. While the event's
        /// transfers are off, it is refused as `not-allowed`, unless `CLUSTER` takes back a ticket that was sent.
        ///
        /// Rights: the cluster accepts only the ticket's holder and `CLUSTER`.
        pub async fn transfer_ticket(id: BookingId, place: u32, version: u32, to: UserId) -> Booking {
            let to = to.into_wire();
            let ticket = v1::TransferTicket { booking: id.into_wire(), place, version, to };
            Kind::TransferTicket(ticket)
        } => booking;

        /// Admits a ticket at a door. A repeat under the same key counts as the same scan.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn redeem_ticket(id: BookingId, place: u32, version: u32, door: &str) -> Booking {
            let door = door.to_owned();
            let ticket = v1::RedeemTicket { booking: id.into_wire(), place, version, door };
            Kind::RedeemTicket(ticket)
        } => booking;

        /// Undoes a redemption that was a mistake.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn unredeem_ticket(id: BookingId, place: u32) -> Booking {
            let ticket = v1::UnredeemTicket { booking: id.into_wire(), place };
            Kind::UnredeemTicket(ticket)
        } => booking;
    }

    commands! {
        principal: impl Into<Principal>;

        /// Takes sold places back, and records that their price is owed. With `block` the places don't go back on sale.
        /// The same key with a different request is refused.
        ///
        /// Rights: the cluster accepts `CLUSTER` and also the booking's user, so check that a seller is asking.
        #[doc(hidden)]
        pub async fn refund_places(id: BookingId, named: Named<'_>, reason: &str, block: bool) -> RefundDecided {
            let places = named.places.to_vec();
            let seats = named.seats.to_vec();
            let reason = reason.to_owned();
            let refund = v1::RefundPlaces { booking: id.into_wire(), places, reason, block, seats };
            Kind::RefundPlaces(refund)
        } => case!(Reply::Refund);

        /// Records that the provider has paid a refund, with the provider's id of it. The refund for a payment that
        /// came when its seats were gone is [`LATE_REFUND`](crate::life::LATE_REFUND). Refused with
        /// `booking-state-conflict` if [`Client::report_refund`] has recorded that id as failed.
        ///
        /// Rights: the cluster accepts `CLUSTER` and also the booking's user, so check that a seller is asking.
        pub async fn settle_refund(id: BookingId, refund: u32, reference: &str) -> Booking {
            let reference = reference.to_owned();
            Kind::SettleRefund(v1::SettleRefund { booking: id.into_wire(), refund, reference })
        } => booking;
    }

    /// Sets the buyer of a booking that belongs to somebody else; `None` deletes the buyer. The buyer never appears in
    /// the feed. Safe to repeat. Both are refused for a sold booking whose purchase has others: an API server changes those
    /// together.
    ///
    /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
    pub async fn set_buyer(
        &self,
        id: BookingId,
        buyer: Option<Buyer>,
        principal: impl Into<Principal>,
    ) -> Result<Answered<Booking>, Error> {
        let buyer = buyer.into_wire();
        let kind = Kind::SetBuyer(v1::SetBuyer { booking: id.into_wire(), buyer });
        self.write(id.slot(), principal, crate::model::key::request_key(), kind, booking).await
    }
}
