//! The request for a hold.

use std::future::ready;
use std::pin::Pin;
use std::sync::Arc;

use super::command::{Action, Command};
use super::error::Error;
use super::event::Event;
use super::identity::{Customer, Key};
use super::labels::Scope;
use super::order::Order;
use crate::model::types::{Cart, ErrorCode, EventId};

/// The places that a hold asks for; see [`Event::hold`]. Await it to send it.
#[derive(Clone, Debug)]
#[must_use = "nothing is held until it is awaited"]
pub struct HoldRequest {
    /// The places so far. Change it for ticket types, or to limit the best seats to a section or a price.
    pub cart: Cart,
    scope: Arc<Scope>,
    event: EventId,
    customer: Customer,
    key: Key,
    code: String,
    /// The first mistake, which is reported instead of sending anything.
    mistake: Option<(ErrorCode, String)>,
}

impl Event {
    /// Holds all the places that you then name, or none, until [`Order::expires_at`].
    ///
    /// A key belongs to this customer and event. A repeat under it returns the order as it is now, which may be paid
    /// already. A refusal is repeated too, so a new try needs a new key.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event) -> Result<(), BoxError> {
    /// let alice = Customer::new("my-shop", "4711");
    /// match show.hold(alice, Key::of("order-88")).seat("Stalls", "A", "12").await {
    ///     Ok(order) => println!("{} costs {}", order.id, order.total),
    ///     Err(Error::Refused(refusal)) => println!("{refusal}"),
    ///     Err(error) => return Err(error.into()),
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - Refused by the event's rules, as with `seat-taken`, `limit-exceeded`, `sale-not-open` or `sale-paused`; with
    ///   `no-seats` if nothing is named; and with `idempotency-key-reused` if the key asked for other places.
    /// - [`Error::Ended`] if the key's order no longer has its seats.
    /// - [`Error::NotDone`] or [`Error::InDoubt`] if the cluster does not answer.
    pub fn hold(&self, customer: Customer, key: Key) -> HoldRequest {
        let mistake = (customer == Customer::ANY).then(|| {
            (ErrorCode::Invalid, "Customer::ANY can't hold seats; use Customer::new".to_owned())
        });

        let cart = Cart::default();
        let scope = Arc::clone(&self.scope);
        let code = String::new();
        HoldRequest { cart, scope, event: self.id, customer, key, code, mistake }
    }
}

impl HoldRequest {
    /// Adds a seat by its label, spelled exactly as in the map.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event, alice: Customer, key: Key) -> Result<(), BoxError> {
    /// let pair = show.hold(alice, key).seat("Stalls", "A", "11").seat("Stalls", "A", "12").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The hold is refused with `seat-unknown`, `seat-repeated`, `seat-taken` or `seat-kept`, and names the seat.
    pub fn seat(mut self, section: &str, row: &str, number: &str) -> Self {
        match self.scope.labels.index_of([section, row, number]) {
            Some(index) => self.cart.seats.push(index),
            None => {
                let detail =
                    format!("there is no seat {number:?} in row {row:?} of section {section:?}");
                self.mistake.get_or_insert((ErrorCode::SeatUnknown, detail));
            }
        }
        self
    }

    /// Adds the best `count` seats that are free, side by side if possible.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event, alice: Customer, key: Key) -> Result<(), BoxError> {
    /// for seat in show.hold(alice, key).best(4).await?.seats {
    ///     println!("{seat}");
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The hold is refused with `not-enough-seats` or `too-many-seats`.
    pub fn best(mut self, count: u32) -> Self {
        let best = self.cart.best.get_or_insert_default();
        best.quantity = best.quantity.saturating_add(count);
        self
    }

    /// Adds `count` places in an area without seats.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event, alice: Customer, key: Key) -> Result<(), BoxError> {
    /// let standing = show.hold(alice, key).area("Pit", 3).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The hold is refused with `not-enough-seats`, or with `area-unknown` unless exactly one area has this name.
    pub fn area(mut self, name: &str, count: u32) -> Self {
        let mut named =
            (0..).zip(&self.scope.labels.map.areas).filter(|(_, area)| area.name == name);
        match (named.next(), named.next()) {
            (Some((index, _)), None) => {
                match self.cart.areas.iter_mut().find(|entry| entry.0 == index) {
                    Some((_, sum)) => *sum = sum.saturating_add(count),
                    None => self.cart.areas.push((index, count)),
                }
            }
            (first, _) => {
                let number = if first.is_some() { "more than one" } else { "no" };
                let detail = format!("there is {number} area {name:?}");
                self.mistake.get_or_insert((ErrorCode::AreaUnknown, detail));
            }
        }
        self
    }

    /// Uses an access code, which opens a presale or the places of another sales channel.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event, alice: Customer, key: Key) -> Result<(), BoxError> {
    /// let presale = show.hold(alice, key).best(2).code("FANCLUB").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The hold is refused with `access-code-unknown`, `access-code-used-up` or `channel-full`.
    pub fn code(mut self, code: &str) -> Self {
        code.clone_into(&mut self.code);
        self
    }
}

impl IntoFuture for HoldRequest {
    type Output = Result<Order, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { cart, scope, event, customer, key, code, mistake } = self;
        if let Some((code, detail)) = mistake {
            return Box::pin(ready(Err(Error::refused(code, detail))));
        }

        Command { user: customer.into(), key, action: Action::Hold { event, cart, code } }
            .start(scope)
    }
}
