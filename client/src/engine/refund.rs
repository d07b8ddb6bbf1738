//! Refunds: the cluster frees the places and records the debt, the provider pays it, and the cluster records that.
//!
//! The code handles these failures:
//! - A crash or an error before the provider has paid: the refund stays owed, and `recover` finds it.
//! - A crash after it has paid, or two processes at once: they ask under one key, and get the same refund.
//! - The order was paid elsewhere: it is refused before any place is freed.

use std::sync::Arc;

use rowlock_proto::saga::NOTHING_TO_PAY;

use super::command::{Action, Command};
use super::error::Error;
use super::identity::Key;
use super::labels::Seat;
use super::order::Order;
use super::provider::{Provider, Refund, ask, check_name, split_intent};
use super::step::Step;
use crate::inventory::life::LATE_REFUND;
use crate::model::types::{Booking, BookingState, ErrorCode};

/// Returns the refunds that a shop's provider has to pay.
pub(super) fn owed_refunds(booking: &Booking) -> Vec<Refund> {
    let Some((_, payment)) = split_intent(&booking.intent) else { return Vec::new() };
    let at_desk = booking.extras.money.as_ref().map_or(&[][..], |it| &it.desk_refunds);
    let decided = (0..).zip(&booking.extras.refunds);
    let unpaid =
        decided.filter(|(number, it)| it.reference.is_empty() && !at_desk.contains(number));
    let late = booking.owes_late().then_some((LATE_REFUND, booking.total));
    let refund = |(number, amount)| Refund {
        key: format!("{}:refund:{number}", booking.id),
        order: booking.id,
        number,
        payment: payment.to_owned(),
        amount,
        currency: booking.currency.clone(),
    };
    unpaid.map(|(number, it)| (number, it.amount)).chain(late).map(refund).collect()
}

impl Order {
    /// Puts all the order's places back on sale, and pays their price back. Your program decides who may ask for that:
    /// the event's refund policy is not applied.
    ///
    /// If the provider fails, the refund stays in [`Self::owed`] until a repeat or
    /// [`Engine::recover`](super::Engine::recover) pays it.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order, provider: impl Provider) -> Result<(), BoxError> {
    /// if order.refund(&provider).await?.owed.is_empty() {
    ///     println!("the money is on its way");
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused with `booking-state-conflict` if it was not paid; `not-allowed` if it was not paid through this provider;
    ///   or `ticket-redeemed` if a ticket was used.
    /// - [`Error::NotDone`] or [`Error::InDoubt`] if the cluster does not answer.
    pub async fn refund(&self, provider: &impl Provider) -> Result<Self, Error> {
        Box::pin(self.refund_by_index(provider, self.key_for("refund"), Vec::new())).await
    }

    /// Like [`Self::refund`], for some of the order's seats. The key belongs to this order.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(order: Order, provider: impl Provider) -> Result<(), BoxError> {
    /// let rest = order.refund_seats(&provider, Key::of("return-7"), &order.seats[..1]).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Self::refund`]. Also refused with `no-seats` for an empty list, `seat-unknown` for a seat that the order does
    /// not have, and `idempotency-key-reused` if the key refunded other seats.
    pub async fn refund_seats(
        &self,
        provider: &impl Provider,
        key: Key,
        seats: &[Arc<Seat>],
    ) -> Result<Self, Error> {
        let indexes: Vec<u32> = seats.iter().map(|seat| seat.index).collect();
        if indexes.is_empty() {
            return Err(Error::refused(ErrorCode::NoSeats, ""));
        }
        if self.scope.labels.seats_at(&indexes) != seats {
            return Err(Error::refused(
                ErrorCode::SeatUnknown,
                "a seat belongs to another seat map",
            ));
        }
        Box::pin(self.refund_by_index(provider, key, indexes)).await
    }

    async fn refund_by_index(
        &self,
        provider: &impl Provider,
        key: Key,
        seats: Vec<u32>,
    ) -> Result<Self, Error> {
        check_name(provider.name())?;
        let is_whole = seats.is_empty();
        let command =
            Command { user: self.details.user, key, action: Action::Refund(self.id, seats) };
        let scope = Arc::clone(&self.scope);
        let mut order = match self.reload().await {
            Ok(order) => order,
            Err(error) => return Err(command.failure(scope, error.into())),
        };
        if !order.state.was_paid() {
            return Err(Error::refused(ErrorCode::BookingStateConflict, "the order is not paid"));
        }
        let is_free = order.total == 0 && order.details.intent.is_empty();
        if !is_free && order.payment_at(provider.name()).is_none() {
            let detail = format!("the order was not paid through {}", provider.name());
            return Err(Error::refused(ErrorCode::NotAllowed, detail));
        }
        if !is_whole || order.state == BookingState::Confirmed {
            order = command.start(scope).await?;
        }
        Ok(order.pay_owed(provider).await)
    }

    /// Pays the refunds that this provider owes. One that fails stays owed, and does not block the others.
    pub(super) async fn pay_owed(mut self, provider: &impl Provider) -> Self {
        if self.payment_at(provider.name()).is_none() {
            return self;
        }
        for refund in self.owed.clone() {
            let paid = match refund.amount {
                0 => Some(NOTHING_TO_PAY.to_owned()),
                _ => ask(provider, self.id, provider.refund(&refund)).await,
            };
            let Some(reference) = paid else { continue };
            match self
                .step(provider.name(), Step::Settle { refund: refund.number, reference })
                .await
            {
                Ok(order) => self = order,
                Err(error) => tracing::warn!(order = %self.id, %error, "recording a refund failed"),
            }
        }
        self
    }
}
