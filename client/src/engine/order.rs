//! An order, from its hold to its end.

use std::sync::Arc;
use std::time::SystemTime;

use super::command::{Action, Command, Found};
use super::connect::Engine;
use super::error::Error;
use super::event::time_at;
use super::identity::{Customer, Key};
use super::labels::{Scope, Seat};
use super::provider::{Refund, split_intent};
use super::refund::{desk_refunds, payable_refunds};
use crate::model::types::{Booking, BookingId, BookingState, ErrorCode, EventId, Position};
use crate::sales::buyers;

/// An order as it was last seen. It begins as a hold. Its methods act on the present state, and return that.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Order {
    /// Store it as text, and `parse` it for [`Engine::order`]. It is not a secret.
    #[cfg_attr(feature = "serde", serde(with = "super::text"))]
    pub id: BookingId,
    #[cfg_attr(feature = "serde", serde(with = "super::text"))]
    pub event: EventId,
    /// Its tickets are valid only while it is `Confirmed`.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::variant"))]
    pub state: BookingState,
    /// Its seats. An order that has ended lists those that it had last.
    pub seats: Vec<Arc<Seat>>,
    /// Its places without seats: the area's name and a count.
    pub areas: Vec<(String, u32)>,
    /// The price of these places with fees, taxes and discounts, in minor units.
    pub total: u64,
    pub currency: String,
    /// The end of the hold. A payment that has begun keeps the seats beyond it.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::time"))]
    pub expires_at: SystemTime,
    /// The latest attempt to pay.
    pub attempt: Option<Attempt>,
    /// All refunds that are not paid yet. Each one's `state` says who has to act.
    pub owed: Vec<Refund>,
    /// The refunds in `owed` that the shop's provider has to pay.
    #[cfg_attr(feature = "serde", serde(skip))]
    #[doc(hidden)]
    pub payable: Vec<Refund>,
    /// The cluster's whole record, a [`buyers::Order`] with the desk flag, the ledger, taxes and tickets.
    ///
    /// It has no barcodes, since only API servers have the key that signs them. Print your own for [`Self::tickets`], or
    /// read the order from an API server to get Rowlock's.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub details: buyers::Order,
    /// The point in its shard's history at which it was seen.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub at: Position,
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(super) scope: Arc<Scope>,
}

/// One attempt to pay an order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Attempt {
    /// Counts from 1.
    pub number: u32,
    /// True until it is confirmed or has failed. Meanwhile the order keeps its seats.
    pub is_open: bool,
    /// The provider's name, once a payment is attached. `None` for the providers of `rowlock-api`.
    pub provider: Option<String>,
    /// The provider's id of the payment.
    pub payment: Option<String>,
    /// The provider's reason for a failure, or one such as `provider_down`, `canceled` or `abandoned`.
    pub decline_reason: Option<String>,
}

pub(super) const fn is_in_payment(booking: &Booking) -> bool {
    matches!(booking.state, BookingState::Paying | BookingState::Capturing)
}

impl Attempt {
    fn of(booking: &Booking) -> Self {
        let parts = split_intent(&booking.intent);
        Self {
            number: booking.attempt,
            is_open: is_in_payment(booking),
            provider: parts.map(|it| it.0.to_owned()),
            payment: parts.map(|it| it.1.to_owned()),
            decline_reason: Some(booking.decline_reason.clone()).filter(|it| !it.is_empty()),
        }
    }
}

impl Engine {
    /// Reads an order of this customer, or with [`Customer::ANY`] anybody's.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine, id: &str) -> Result<(), BoxError> {
    /// let order = engine.order(Customer::new("my-shop", "4711"), id.parse()?).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Refused with `booking-not-found`, also if it is another customer's. [`Error::NotDone`] if the cluster does not
    /// answer.
    pub async fn order(&self, customer: Customer, id: BookingId) -> Result<Order, Error> {
        let mut found = self.read(|| self.client.order_with_event(id)).await?;
        if customer != Customer::ANY && found.value.user != customer.into() {
            return Err(Error::refused(ErrorCode::BookingNotFound, ""));
        }

        let related = found.value.related.take().expect("the order was read with its event");
        let scope = self.scope_of(&related.event).await?;
        Ok(Order::new(scope, found))
    }
}

impl Order {
    /// Gives a hold's places back. It also succeeds if the hold has ended already.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order) -> Result<(), BoxError> {
    /// assert!(!order.release().await?.state.owns_seats());
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `booking-state-conflict` if the order was paid, or its payment is open.
    /// - [`Error::NotDone`] or [`Error::InDoubt`] if the cluster does not answer.
    pub async fn release(&self) -> Result<Self, Error> {
        self.send(self.key_for("release"), Action::Release(self.id)).await
    }

    /// Gives a hold its whole time again. That works once: a second call only returns the order as it is.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order) -> Result<(), BoxError> {
    /// assert!(order.extend().await?.expires_at >= order.expires_at);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `booking-expired` or `booking-state-conflict` unless the order is a live hold.
    /// - [`Error::NotDone`] or [`Error::InDoubt`] if the cluster does not answer.
    pub async fn extend(&self) -> Result<Self, Error> {
        let order = self.send(self.key_for("extend"), Action::Extend(self.id)).await?;
        // The cluster accepts a repeat whatever has become of the hold.
        match order.state {
            BookingState::Expired => Err(Error::refused(ErrorCode::BookingExpired, "")),
            state if state.owns_seats() => Ok(order),
            _ => Err(Error::refused(ErrorCode::BookingStateConflict, "")),
        }
    }

    pub(super) fn new(scope: Arc<Scope>, Found { value: details, at }: Found) -> Self {
        let areas = details.extras.areas.iter().filter_map(|line| {
            Some((scope.labels.map.areas.get(line.area as usize)?.name.clone(), line.count))
        });
        let payable = payable_refunds(&details);
        Self {
            id: details.id,
            event: details.event,
            state: details.state,
            seats: scope.labels.seats_at(&details.seats),
            areas: areas.collect(),
            total: details.total,
            currency: details.currency.clone(),
            expires_at: time_at(details.expires_ms),
            attempt: (details.attempt != 0).then(|| Attempt::of(&details)),
            owed: payable.iter().cloned().chain(desk_refunds(&details)).collect(),
            payable,
            details,
            at,
            scope,
        }
    }

    pub(super) fn key_for(&self, purpose: &str) -> Key {
        Key::internal(&format!("{}:{purpose}", self.id))
    }

    pub(super) async fn send(&self, key: Key, action: Action) -> Result<Self, Error> {
        Command { user: self.details.user, key, action }.start(Arc::clone(&self.scope)).await
    }

    pub(super) async fn reload(&self) -> Result<Self, Error> {
        let engine = &self.scope.engine;
        let found = engine.read(|| engine.client.order(self.id)).await?;
        Ok(Self::new(Arc::clone(&self.scope).covering(&found.value).await?, found))
    }

    /// Returns the id of the attached payment, if it is this provider's.
    pub(super) fn payment_at(&self, provider: &str) -> Option<&str> {
        split_intent(&self.details.intent).filter(|it| it.0 == provider).map(|it| it.1)
    }
}
