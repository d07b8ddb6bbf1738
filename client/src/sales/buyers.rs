//! Bookings together with the side that they belong to, and the rules for an event's buyers.

use std::ops::Deref;

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Ask;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{BookingId, BookingLocator, EventId, UserId, v1};
pub use rowlock_types::BuyerRules;
pub use rowlock_types::access::{BookingAccess, Correction, Replacement, ReplacementCause};
use rowlock_types::purchases::{PendingChange, PurchaseRecord};

use crate::inventory::attributes::Attributes;
use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::model::types::{Answered, Booking, Buyer, Event, Page};
use crate::sales::ledger::Ledger;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, Malformed, UNEXPECTED, case, decode, done};

/// Name in the change feed of the command that [`Client::correct_buyer`] sends.
pub const CORRECT_COMMAND: &str = "correct-buyer";

/// A booking, and whether it is a desk sale.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Order {
    pub booking: Booking,
    /// True if it was held at the desk. It then belongs to the event's organiser, and its user is only the clerk.
    pub desk: bool,
    pub ledger: Box<Ledger>,
    pub access: Box<BookingAccess>,
    pub purchase: Box<PurchaseRecord>,
    /// Only the root of a purchase has one, until all bookings have followed it.
    pub pending_change: Option<Box<PendingChange>>,
    /// Present only from [`Client::order_with_event`].
    pub related: Option<Box<Related>>,
}

/// Data that was read together with an order, at the same revision.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Related {
    pub event: Event,
    /// The order's own attributes.
    pub attributes: Attributes,
}

impl Deref for Order {
    type Target = Booking;

    fn deref(&self) -> &Booking {
        &self.booking
    }
}

#[doc(hidden)]
impl FromWire<v1::Booking> for Order {
    fn from_wire(mut wire: v1::Booking) -> Result<Self, Malformed> {
        let ledger = Box::new(Ledger::from_wire(wire.ledger.take())?);
        let access = FromWire::from_wire(wire.access.take())?;
        let purchase = FromWire::from_wire(wire.purchase.take().map(|record| *record))?;
        let pending_change = FromWire::from_wire(wire.pending_change.take().map(|change| *change))?;
        let desk = wire.desk;

        let booking = Booking::from_wire(wire)?;
        Ok(Self { booking, desk, ledger, access, purchase, pending_change, related: None })
    }
}

impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Like [`Self::set_buyer`], for sellers, with a choice for the tickets.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn correct_buyer(id: BookingId, buyer: Buyer, correction: Correction) -> () {
            let (buyer, correction) = (buyer.into_wire(), correction.into_wire());
            Kind::CorrectBuyer(v1::CorrectBuyer { booking: id.into_wire(), buyer, correction })
        } => done;
    }
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Sets the restrictions on an event's online buyers.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_buyer_rules(event: EventId, rules: BuyerRules) -> () {
            let set = v1::SetBuyerRules { event: event.into_wire(), rules: rules.into_wire() };
            Kind::SetBuyerRules(set)
        } => done;
    }

    /// Like [`Self::booking`].
    pub async fn order(&self, id: BookingId) -> Result<Answered<Order>, Error> {
        let query = v1::GetBooking { booking: id.into_wire(), ..v1::GetBooking::default() };
        self.read(id.slot(), Ask::GetBooking(query), case!(Found::Booking)).await
    }

    /// Like [`Self::order`], with its event and its attributes in [`Order::related`], which saves two queries.
    pub async fn order_with_event(&self, id: BookingId) -> Result<Answered<Order>, Error> {
        let query = v1::GetBooking { booking: id.into_wire(), locator: 0, with_event: true };
        self.read(id.slot(), Ask::GetBooking(query), |found| match found {
            Found::BookingWithEvent(all) => {
                let v1::BookingWithEvent { booking, attributes, event } = *all;
                let event = decode(event.ok_or(UNEXPECTED)?)?;
                let attributes = decode(attributes.ok_or(UNEXPECTED)?)?;
                let related = Some(Box::new(Related { event, attributes }));
                Ok(Order { related, ..decode(booking.ok_or(UNEXPECTED)?)? })
            }
            _ => Err(UNEXPECTED),
        })
        .await
    }

    /// Like [`Self::booking_by_locator`].
    pub async fn order_by_locator(
        &self,
        locator: BookingLocator,
    ) -> Result<Answered<Order>, Error> {
        let query = v1::GetBooking { locator: locator.to_bits(), ..v1::GetBooking::default() };
        self.read(locator.slot(), Ask::GetBooking(query), case!(Found::Booking)).await
    }

    /// Like [`Self::bookings`].
    pub async fn orders(
        &self,
        event: EventId,
        after_seq: u32,
        limit: u32,
    ) -> Result<Answered<Page<Order>>, Error> {
        let query =
            v1::ListBookings { event: event.into_wire(), after_seq, limit, season_holds: None };
        let page = case!(Found::Bookings(list) => (list.bookings, list.more));
        self.read(event.slot(), Ask::ListBookings(query), page).await
    }

    /// Returns the restrictions on an event's online buyers.
    pub async fn buyer_rules(&self, event: EventId) -> Result<BuyerRules, Error> {
        let query = Ask::GetBuyerRules(v1::GetBuyerRules { event: event.into_wire() });
        Ok(self.read(event.slot(), query, case!(Found::BuyerRules)).await?.value)
    }

    /// Counts `user`'s hold together with the purchases of guests who gave the address of the user's account. Call it
    /// before the payment. Safe to repeat.
    pub async fn note_account_address(
        &self,
        id: BookingId,
        email: &str,
        user: UserId,
    ) -> Result<Answered<()>, Error> {
        let note = v1::NoteAccountAddress { booking: id.into_wire(), email: email.to_owned() };
        let key = crate::model::key::request_key();
        self.write(id.slot(), user, key, Kind::NoteAccountAddress(note), done).await
    }
}
