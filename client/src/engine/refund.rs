//! Refunds: the cluster frees the places and records the debt, the provider pays it, and the cluster records that.
//!
//! An order that was paid elsewhere is refused before any place is freed. [`Checkout`] pays the debt.

use std::sync::Arc;

use super::checkout::{Checkout, Goal};
use super::command::{Action, Command};
use super::error::Error;
use super::identity::Key;
use super::labels::Seat;
use super::order::Order;
use super::provider::{Provider, Refund, RefundState, check_name, split_intent};
use crate::inventory::life::LATE_REFUND;
use crate::model::types::{BookingState, ErrorCode};
use crate::sales::buyers;

/// A refund that has failed this many times is not requested again: the customer's card is probably closed.
pub(super) const REFUND_TRIES_MAX: usize = 3;

/// Returns the refunds that a shop's provider has to pay.
pub(super) fn payable_refunds(order: &buyers::Order) -> Vec<Refund> {
    let Some((_, payment)) = split_intent(&order.intent) else { return Vec::new() };

    let at_desk = order.extras.money.as_ref().map_or(&[][..], |it| &it.desk_refunds);
    let decided = (0..).zip(&order.extras.refunds);
    let unpaid =
        decided.filter(|(number, it)| it.reference.is_empty() && !at_desk.contains(number));
    let late = order.owes_late().then_some((LATE_REFUND, order.total));

    let owed = unpaid.map(|(number, it)| (number, it.amount)).chain(late);
    owed.map(|(number, amount)| owed_refund(order, payment, number, amount)).collect()
}

/// Returns the refunds that the organiser's staff have to pay, since the money was taken at the desk.
pub(super) fn desk_refunds(order: &buyers::Order) -> impl Iterator<Item = Refund> {
    let numbers = order.extras.money.iter().flat_map(|money| &money.desk_refunds);
    numbers.filter_map(|&number| {
        let stored = order.extras.refunds.get(number as usize)?;
        let is_owed = stored.reference.is_empty() && stored.amount > 0;
        let refund = Refund::new("", order.id, number, "", stored.amount, &order.currency);
        is_owed.then_some(Refund { state: RefundState::Desk, ..refund })
    })
}

fn owed_refund(order: &buyers::Order, payment: &str, number: u32, amount: u64) -> Refund {
    let ledger = &order.ledger;
    let state = match ledger.pending_refund(number) {
        Some(_) => RefundState::Pending,
        None if ledger.refund_failures(number) >= REFUND_TRIES_MAX => RefundState::Failed,
        None => RefundState::Owed,
    };

    let key = ledger.refund_key(order.id, number);
    Refund { state, ..Refund::new(key, order.id, number, payment, amount, &order.currency) }
}

impl Order {
    /// Puts all the order's places back on sale, and pays their price back. Your program decides who may ask for that:
    /// the event's refund policy is not applied.
    ///
    /// If the provider fails, or the refund is pending there, it stays in [`Self::owed`] until a repeat or
    /// [`Engine::recover`](super::Engine::recover) finds it paid. Money that was taken at the desk, such as the difference
    /// of an exchange, stays there until staff have paid it back.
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
    /// - Refused with `booking-state-conflict` if it was not paid, or was moved to another date; `not-allowed` if it was
    ///   not paid through this provider; or `ticket-redeemed` if a ticket was used.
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
        if let Some(new) = order.moved_to().filter(|_| order.was_moved()) {
            let detail = format!("the order was moved to {new}; refund that one");
            return Err(Error::refused(ErrorCode::BookingStateConflict, detail));
        }
        let is_free = order.total == 0 && order.details.intent.is_empty();
        if !is_free && order.payment_at(provider.name()).is_none() {
            let detail = format!("the order was not paid through {}", provider.name());
            return Err(Error::refused(ErrorCode::NotAllowed, detail));
        }
        if !is_whole || order.state == BookingState::Confirmed {
            order = command.start(scope).await?;
        }

        // The cluster has recorded the debt, so after any error `recover` pays it.
        let mut checkout = Checkout::new(order, provider, Goal::Refund);
        if let Err(error) = checkout.run(provider).await {
            tracing::warn!(order = %self.id, %error, "a refund stays owed");
        }
        Ok(checkout.order)
    }
}
