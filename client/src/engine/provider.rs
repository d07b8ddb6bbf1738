//! The interface of a shop's payment provider, and the form in which the cluster stores its ids.

use std::time::Duration;

use super::error::{BoxError, Error};
use crate::model::types::{BookingId, EXTERNAL_INTENT_PREFIX, ErrorCode};

const NAME_BYTES_MAX: usize = 64;
const ID_BYTES_MAX: usize = 255;

/// A payment to prepare.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Payment {
    /// Idempotency key for your provider. Each attempt of each order has its own.
    pub key: String,
    #[cfg_attr(feature = "serde", serde(with = "super::text"))]
    pub order: BookingId,
    /// In minor units.
    pub amount: u64,
    pub currency: String,
}

/// Money to pay back.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Refund {
    /// Idempotency key for your provider. Each refund has its own.
    pub key: String,
    #[cfg_attr(feature = "serde", serde(with = "super::text"))]
    pub order: BookingId,
    /// Its number in the order, from 0.
    pub number: u32,
    /// Your provider's id of the payment.
    pub payment: String,
    /// In minor units. It may be a part of the payment.
    pub amount: u64,
    pub currency: String,
}

/// State of a payment at the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Status {
    /// Ready to be charged.
    Created,
    /// The customer must first act at this URL, as for 3-D Secure.
    Action(String),
    /// The bank has not decided yet.
    Processing,
    /// The money is reserved, and waits for [`Provider::capture`].
    Authorized,
    /// The money was taken. A refund does not change this state.
    Charged,
    /// Not charged, for this reason. The engine then cancels the payment.
    Declined(String),
    /// Not charged, and it never will be.
    Canceled,
}

/// Your payment provider. The engine keeps charges and seats together if it follows three rules:
///
/// 1. `create` moves no money.
/// 2. A payment is charged at most once, and never after it was cancelled. A refund is paid once for each key.
/// 3. If you don't know what happened, return an error. Never report a timeout as `Declined`.
///
/// Any call may be repeated, also by two processes at once. To pay with a customer's card, put its token into the value
/// that you give to [`Order::pay`](super::Order::pay), and use it in `create`: only `pay` calls that.
///
/// This one keeps its payments in memory:
///
/// ```
/// use std::collections::HashMap;
/// use std::sync::Mutex;
///
/// use rowlock_client::engine::{BoxError, Payment, Provider, Refund, Status};
///
/// #[derive(Default)]
/// struct Bank(Mutex<HashMap<String, Status>>);
///
/// impl Bank {
///     /// The first decision about a payment is final.
///     fn decide(&self, id: &str, status: Status) -> Status {
///         self.0.lock().unwrap().entry(id.to_owned()).or_insert(status).clone()
///     }
/// }
///
/// impl Provider for Bank {
///     fn name(&self) -> &str {
///         "my-shop.bank"
///     }
///     async fn create(&self, payment: &Payment) -> Result<String, BoxError> {
///         Ok(payment.key.clone())
///     }
///     async fn charge(&self, id: &str) -> Result<Status, BoxError> {
///         Ok(self.decide(id, Status::Charged))
///     }
///     async fn status(&self, id: &str) -> Result<Status, BoxError> {
///         Ok(self.0.lock().unwrap().get(id).cloned().unwrap_or(Status::Created))
///     }
///     async fn cancel(&self, id: &str) -> Result<Status, BoxError> {
///         Ok(self.decide(id, Status::Canceled))
///     }
///     async fn refund(&self, refund: &Refund) -> Result<String, BoxError> {
///         Ok(refund.key.clone())
///     }
/// }
/// ```
///
/// The example of each method is a test that your provider should pass. Errors are logged with `tracing`.
pub trait Provider: Sync {
    /// A call that takes longer is dropped, and counts as an error. [`Engine::recover`](super::Engine::recover) also
    /// waits this long after a hold's end before it cancels a payment.
    const TIMEOUT: Duration = Duration::from_secs(30);

    /// Names your account at this provider. It is stored with each payment, and the engine touches only payments under
    /// this name. So it must never change, and no other shop on the cluster may use it.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider) -> Result<(), BoxError> {
    /// assert_eq!(provider.name(), "my-shop.stripe");
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The engine's calls are refused with `invalid` unless it has 1 to 64 of `A-Z a-z 0-9 . _ -`.
    fn name(&self) -> &str;

    /// Prepares a payment without charging it, and returns its id of 1 to 255 bytes.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider, payment: Payment) -> Result<(), BoxError> {
    /// let id = provider.create(&payment).await?;
    /// assert_eq!(provider.status(&id).await?, Status::Created);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The attempt is declined with `provider_down`, and the hold goes on.
    fn create(&self, payment: &Payment) -> impl Future<Output = Result<String, BoxError>> + Send;

    /// Charges or authorises a payment, unless it is decided already. Returns its state.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider, id: &str) -> Result<(), BoxError> {
    /// assert_eq!(provider.charge(id).await?, provider.charge(id).await?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The payment stays open, and the order keeps its seats. A declined card is a [`Status`], not an error.
    fn charge(&self, id: &str) -> impl Future<Output = Result<Status, BoxError>> + Send;

    /// Returns the state of a payment, and changes nothing.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider, id: &str) -> Result<(), BoxError> {
    /// assert_eq!(provider.charge(id).await?, provider.status(id).await?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The payment stays open. Return an error for an unknown id, too.
    fn status(&self, id: &str) -> impl Future<Output = Result<Status, BoxError>> + Send;

    /// Makes sure that a payment is never charged, and returns `Canceled` or `Declined`. If it is too late for that,
    /// returns the payment's state.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider, id: &str) -> Result<(), BoxError> {
    /// if provider.cancel(id).await? == Status::Canceled {
    ///     assert_eq!(provider.charge(id).await?, Status::Canceled);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The payment stays open.
    fn cancel(&self, id: &str) -> impl Future<Output = Result<Status, BoxError>> + Send;

    /// Pays money back, and returns the refund's id of 1 to 255 bytes.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider, refund: Refund) -> Result<(), BoxError> {
    /// assert_eq!(provider.refund(&refund).await?, provider.refund(&refund).await?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The refund stays owed, and is asked for again under the same key.
    fn refund(&self, refund: &Refund) -> impl Future<Output = Result<String, BoxError>> + Send;

    /// Takes authorised money. Implement it if your payments can be [`Status::Authorized`].
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider, id: &str) -> Result<(), BoxError> {
    /// if provider.charge(id).await? == Status::Authorized {
    ///     assert_eq!(provider.capture(id).await?, Status::Charged);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The payment stays open. The default always fails.
    fn capture(&self, id: &str) -> impl Future<Output = Result<Status, BoxError>> + Send {
        async move { Err(format!("payment {id} is authorised; implement Provider::capture").into()) }
    }
}

/// Awaits a provider's call. Returns `None` if its outcome is unknown.
pub(super) async fn ask<P: Provider, T>(
    provider: &P,
    order: BookingId,
    call: impl Future<Output = Result<T, BoxError>>,
) -> Option<T> {
    let error = match tokio::time::timeout(P::TIMEOUT, call).await {
        Ok(Ok(answer)) => return Some(answer),
        Ok(Err(error)) => error,
        Err(elapsed) => elapsed.into(),
    };
    tracing::warn!(provider = provider.name(), %order, %error, "a call to the payment provider failed");
    None
}

pub(super) fn check_name(name: &str) -> Result<(), Error> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    let detail = format!("a provider's name must have 1 to {NAME_BYTES_MAX} of A-Z a-z 0-9 . _ -");
    Err(Error::refused(ErrorCode::Invalid, detail))
}

pub(super) fn check_id(id: &str) -> Result<(), Error> {
    if !id.trim().is_empty() && id.len() <= ID_BYTES_MAX {
        return Ok(());
    }
    let detail = format!("the id of a payment or refund must have 1 to {ID_BYTES_MAX} bytes");
    Err(Error::refused(ErrorCode::Invalid, detail))
}

/// Returns the text under which the cluster stores a payment.
pub(super) fn intent(provider: &str, payment: &str) -> String {
    format!("{EXTERNAL_INTENT_PREFIX}{provider}:{payment}")
}

/// Returns the provider and the payment of an [`intent`].
pub(super) fn split_intent(intent: &str) -> Option<(&str, &str)> {
    intent.strip_prefix(EXTERNAL_INTENT_PREFIX)?.split_once(':')
}
