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

impl Payment {
    /// Makes a payment for a test of your provider.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # fn example(order: Order) {
    /// let payment = Payment::new("test-1", order.id, 4500, "EUR");
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    pub fn new(
        key: impl Into<String>,
        order: BookingId,
        amount: u64,
        currency: impl Into<String>,
    ) -> Self {
        Self { key: key.into(), order, amount, currency: currency.into() }
    }
}

/// Money to pay back.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Refund {
    /// Idempotency key for your provider. Each refund has its own, and gets a new one after it has failed.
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
    #[cfg_attr(feature = "serde", serde(default))]
    pub state: RefundState,
}

impl Refund {
    /// Makes a refund for a test of your provider.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # fn example(order: Order) {
    /// let refund = Refund::new("test-2", order.id, 0, "pay_1", 4500, "EUR");
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    pub fn new(
        key: impl Into<String>,
        order: BookingId,
        number: u32,
        payment: impl Into<String>,
        amount: u64,
        currency: impl Into<String>,
    ) -> Self {
        let (key, payment, currency) = (key.into(), payment.into(), currency.into());
        Self { key, order, number, payment, amount, currency, state: RefundState::Owed }
    }
}

/// The progress of a refund that an order owes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum RefundState {
    /// The provider has yet to accept it.
    #[default]
    Owed,
    /// The provider has accepted it, and not paid it yet.
    Pending,
    /// It has failed three times, and is not requested again. Your staff must pay it in another way.
    Failed,
    /// The money was taken at the desk, so staff pay it back there. The refund has no `key` and no `payment`, and never
    /// reaches your provider.
    Desk,
}

/// A payment as the provider has it; see [`Provider::describe_payment`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct PaymentDetails {
    /// The id that [`Provider::create`] returned.
    pub id: String,
    /// The [`Payment::key`] that `create` got. It names the order and the attempt.
    pub key: String,
    /// In minor units, before any refund.
    pub amount: u64,
    pub currency: String,
    pub status: Status,
    /// All refunds of the payment, including those that have failed.
    pub refunds: Vec<RefundDetails>,
}

/// A refund as the provider has it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct RefundDetails {
    /// The id that [`Provider::refund`] returned.
    pub id: String,
    /// The [`Refund::key`] that `refund` got. It is `None` for a refund that was made elsewhere, as in the provider's
    /// dashboard. The engine deducts those from the refunds that it pays.
    pub key: Option<String>,
    /// In minor units.
    pub amount: u64,
    pub status: RefundStatus,
}

/// State of a refund at the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum RefundStatus {
    Pending,
    /// The money has gone back. The refund may still fail, if the customer's bank returns it.
    Paid,
    /// The money is yours again, and this refund will never pay it.
    Failed,
}

impl PaymentDetails {
    /// Describes a payment without refunds.
    ///
    /// ```
    /// # use rowlock_client::engine::*;
    /// # let key_from_metadata = "";
    /// let payment = PaymentDetails::new("pay_1", key_from_metadata, 4500, "EUR", Status::Charged);
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    pub fn new(
        id: impl Into<String>,
        key: impl Into<String>,
        amount: u64,
        currency: impl Into<String>,
        status: Status,
    ) -> Self {
        let (id, key, currency) = (id.into(), key.into(), currency.into());
        Self { id, key, amount, currency, status, refunds: Vec::new() }
    }

    /// Adds a refund.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # fn example(payment: PaymentDetails, key_from_metadata: Option<String>) {
    /// let payment = payment.refund("re_1", key_from_metadata, 1500, RefundStatus::Pending);
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    #[must_use]
    pub fn refund(
        mut self,
        id: impl Into<String>,
        key: Option<String>,
        amount: u64,
        status: RefundStatus,
    ) -> Self {
        self.refunds.push(RefundDetails { id: id.into(), key, amount, status });
        self
    }

    /// Returns true if the payment is for this sum, and nobody has begun to refund it.
    pub(super) fn can_buy(&self, amount: u64, currency: &str) -> bool {
        self.amount == amount
            && self.currency.eq_ignore_ascii_case(currency)
            && self.refunds.is_empty()
    }

    pub(super) const fn has_money(&self) -> bool {
        matches!(self.status, Status::Charged | Status::Authorized)
    }

    pub(super) fn refund_status(&self, id: &str) -> Option<RefundStatus> {
        let refund = self.refunds.iter().find(|refund| refund.id == id && !id.is_empty())?;
        Some(refund.status)
    }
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
    /// The money is reserved, or the customer has approved the payment. It waits for [`Provider::capture`].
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
    /// The call is repeated three times under the same key. Then the attempt is declined with `provider_down`, and the
    /// hold goes on.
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

    /// Pays money back, and returns the refund's id of 1 to 255 bytes. The refund counts as paid, unless
    /// [`Self::describe_payment`] gives its status.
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

    /// Fetches a payment with its refunds. Implement it for [`Engine::resume`](super::Engine::resume), and if refunds
    /// can be pending or fail. `create` must then store the [`Payment::key`] with the payment, as in its metadata,
    /// and `refund` the [`Refund::key`] with the refund.
    ///
    /// The id may come from a customer, so encode it in a URL. Return `None` if the provider doesn't know it, or if
    /// `create` has not made that payment.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(provider: impl Provider, payment: Payment) -> Result<(), BoxError> {
    /// let id = provider.create(&payment).await?;
    /// assert_eq!(provider.describe_payment(&id).await?.map(|it| it.key), Some(payment.key));
    /// assert_eq!(provider.describe_payment("../x").await?, None);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// `resume` fails, and a refund stays pending. The default fails with the error of [`lacks_describe_payment`].
    fn describe_payment(
        &self,
        _id: &str,
    ) -> impl Future<Output = Result<Option<PaymentDetails>, BoxError>> + Send {
        async { Err(NoDescribePayment.into()) }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the provider does not implement describe_payment")]
struct NoDescribePayment;

/// Returns true for the error of a provider that does not implement [`Provider::describe_payment`].
///
/// ```
/// # use rowlock_client::engine::*;
/// assert!(!lacks_describe_payment(&"the provider is down".into()));
/// ```
///
/// # Errors
///
/// None.
pub fn lacks_describe_payment(error: &BoxError) -> bool {
    error.is::<NoDescribePayment>()
}

/// Returns the [`Payment::key`] of an attempt. Providers store it, so its form must never change.
pub(super) fn payment_key(order: BookingId, attempt: u32) -> String {
    format!("{order}:{attempt}")
}

/// Returns the order that a [`payment_key`] names.
pub(super) fn order_of_key(key: &str) -> Option<BookingId> {
    key.split_once(':')?.0.parse().ok()
}

/// Returns the attempt that a [`payment_key`] names, unless it is another order's.
pub(super) fn attempt_of_key(key: &str, order: BookingId) -> Option<u32> {
    let attempt = key.rsplit_once(':')?.1.parse().ok()?;
    (attempt != 0 && key == payment_key(order, attempt)).then_some(attempt)
}

/// Like [`check_name`], for a name that may have the prefix of shops that sell over HTTP.
pub(super) fn check_stored_name(name: &str) -> Result<(), Error> {
    check_name(name.strip_prefix("http/").unwrap_or(name))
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
