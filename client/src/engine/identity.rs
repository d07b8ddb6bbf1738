//! Customers and idempotency keys, both derived from the shop's own texts.

use sha2::{Digest as _, Sha256};

use crate::model::principal::CLUSTER;
use crate::model::subject;
use crate::model::types::{RequestKey, UserId};

/// A customer of your shop. An event's limits and waiting room apply to each customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Customer(UserId);

impl Customer {
    /// Lets [`Engine::order`](super::Engine::order) read anybody's order, for your staff and background jobs. It can't
    /// hold seats.
    pub const ANY: Self = Self(CLUSTER);

    /// Names the customer with your own `id`. Both texts are hashed, so no chosen text can pose as another user, and the
    /// cluster stores neither.
    ///
    /// ```
    /// # use rowlock_client::engine::Customer;
    /// assert_ne!(Customer::new("my-shop", "4711"), Customer::new("your-shop", "4711"));
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    pub fn new(shop: &str, id: &str) -> Self {
        Self(subject::customer_id(shop, id))
    }
}

impl From<Customer> for UserId {
    fn from(customer: Customer) -> Self {
        customer.0
    }
}

/// An idempotency key: a command that is repeated under its key has no second effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Key(pub(super) RequestKey);

impl Key {
    /// Derives a key from a text that you still have after a crash, such as your order number.
    ///
    /// ```
    /// # use rowlock_client::engine::Key;
    /// assert_eq!(Key::of("order-88"), Key::of(format!("order-{}", 88)));
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    pub fn of(text: impl AsRef<str>) -> Self {
        Self::hash("key:", text.as_ref())
    }

    /// Derives a key for the engine's own use, which no caller's key equals. Keys outlive a process, so the texts that
    /// they are derived from must never change.
    pub(super) fn internal(text: &str) -> Self {
        Self::hash("engine:", text)
    }

    fn hash(domain: &str, text: &str) -> Self {
        let digest = Sha256::new().chain_update(domain).chain_update(text).finalize();
        Self(RequestKey::from_bytes(*digest.first_chunk().expect("a digest has 32 bytes")))
    }
}

impl From<RequestKey> for Key {
    fn from(key: RequestKey) -> Self {
        Self(key)
    }
}

impl From<Key> for RequestKey {
    fn from(key: Key) -> Self {
        key.0
    }
}
