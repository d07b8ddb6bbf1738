//! The request for a hold.

use std::future::ready;
use std::pin::Pin;
use std::sync::Arc;

use serde_json::Value;

use super::command::{Action, Command};
use super::error::Error;
use super::event::Event;
use super::identity::{Customer, Key};
use super::labels::Scope;
use super::order::Order;
use super::reference::{Claim, Reference};
use super::shop_data::ShopData;
use crate::model::types::{Cart, ErrorCode, EventId, OrganisationId, UserId};

// The limits of the HTTP API. Both values fit into an order's attributes.
const REFERENCE_BYTES_MAX: usize = 128;
const METADATA_BYTES_MAX: usize = 640;

/// The places that a hold asks for; see [`Event::hold`]. Await it to send it.
#[derive(Clone, Debug)]
#[must_use = "nothing is held until it is awaited"]
pub struct HoldRequest {
    /// The places so far. Change it for ticket types, or to limit the best seats to a section or a price.
    pub cart: Cart,
    scope: Arc<Scope>,
    event: EventId,
    organisation: Option<OrganisationId>,
    customer: Customer,
    key: Key,
    code: String,
    reference: Option<Reference>,
    /// The text of a JSON object.
    metadata: Option<String>,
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

        HoldRequest {
            cart: Cart::default(),
            scope: Arc::clone(&self.scope),
            event: self.id,
            organisation: self.organisation,
            customer,
            key,
            code: String::new(),
            reference: None,
            metadata: None,
            mistake,
        }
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

    /// Gives the order your own number, for [`Order::reference`] and
    /// [`Engine::order_by_reference`](super::Engine::order_by_reference). It is free again if the hold ends unpaid. It is
    /// never deleted, so keep personal data out of it.
    ///
    /// A reference is unique among the events of one organisation. Those without an organisation count as one, so begin
    /// their references with your shop's name.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event, alice: Customer, key: Key) -> Result<(), BoxError> {
    /// let order = show.hold(alice, key).best(2).reference("my-shop/88").await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The hold is refused with `already-exists` if another order has the reference; with `idempotency-key-reused` if the
    /// key's order has another; and with `invalid` unless it has 1 to 128 bytes, without control characters or spaces at
    /// its ends. If an earlier call with this key was interrupted, its seats may stay held until they expire.
    pub fn reference(self, reference: &str) -> Self {
        self.with_reference(Reference { text: reference.to_owned(), is_shared: false })
    }

    /// Like [`Self::reference`], for one of up to 32 dates of a purchase. The customer's orders for other events may
    /// have the reference too.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(friday: Event, saturday: Event, alice: Customer, key: Key) -> Result<(), BoxError> {
    /// for date in [friday, saturday] {
    ///     date.hold(alice, key).best(2).shared_reference("my-shop/88").await?;
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Self::reference`]. An order of another customer, or for the same event, causes `already-exists`.
    pub fn shared_reference(self, reference: &str) -> Self {
        self.with_reference(Reference { text: reference.to_owned(), is_shared: true })
    }

    /// Stores a JSON object of your own with the order, for [`Order::metadata`]. It is never deleted, so keep personal
    /// data out of it.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(show: Event, alice: Customer, key: Key) -> Result<(), BoxError> {
    /// use rowlock_client::dependencies::serde_json::json;
    ///
    /// let order = show.hold(alice, key).best(2).metadata(json!({ "campaign": "spring" })).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The hold is refused with `invalid` unless it is an object of at most 640 bytes, and with
    /// `idempotency-key-reused` if the key's order has other metadata.
    pub fn metadata(mut self, metadata: Value) -> Self {
        let text = metadata.to_string();
        if !metadata.is_object() || text.len() > METADATA_BYTES_MAX {
            let detail =
                format!("metadata must be a JSON object of at most {METADATA_BYTES_MAX} bytes");
            self.mistake.get_or_insert((ErrorCode::Invalid, detail));
        }

        self.metadata = Some(text);
        self
    }

    fn with_reference(mut self, reference: Reference) -> Self {
        let text = reference.text.as_str();
        let is_valid = (1..=REFERENCE_BYTES_MAX).contains(&text.len())
            && text.trim() == text
            && !text.contains(char::is_control);
        if !is_valid {
            let detail = format!(
                "a reference must have 1 to {REFERENCE_BYTES_MAX} bytes, \
                 without control characters or spaces at its ends"
            );
            self.mistake.get_or_insert((ErrorCode::Invalid, detail));
        }

        self.reference = Some(reference);
        self
    }
}

impl IntoFuture for HoldRequest {
    type Output = Result<Order, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    fn into_future(self) -> Self::IntoFuture {
        let Self {
            cart,
            scope,
            event,
            organisation,
            customer,
            key,
            code,
            reference,
            metadata,
            mistake,
        } = self;
        if let Some((code, detail)) = mistake {
            return Box::pin(ready(Err(Error::refused(code, detail))));
        }

        let user = UserId::from(customer);
        let claim =
            reference.map(|reference| Claim::new(reference, organisation, event, user, key));
        let has_data = claim.is_some() || metadata.is_some();
        let data = has_data.then(|| Box::new(ShopData { claim, metadata }));

        Command { user, key, action: Action::Hold { event, cart, code, data } }.start(scope)
    }
}
