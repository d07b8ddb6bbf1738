//! The interface of payment providers, and the types that it is called with.

use std::ops::Range;
use std::time::Duration;

use api_base::secret::Secret;
use api_base::timing::{Service, wait_for};
use api_base::trace;
use futures_util::future::BoxFuture;

use crate::call_timeout;
use crate::traffic::Traffic;

/// Timeout of each call that an operation makes to a provider. After it, the outcome of the operation is unknown.
const PROVIDER_TIME_MAX: Duration = Duration::from_secs(8);
/// Timeout of all calls of an operation together. The circuit breaker does not count it, since the provider answers.
///
/// P6: it is shorter than the pause between two of Stripe's hourly keys. Otherwise a refund that began before staff paid
/// it themselves could go on under the next hour's key.
const OPERATION_TIME_MAX: Duration = Duration::from_secs(45);
/// Time that callers are told to wait for an operator to grant a permission.
const FORBIDDEN_PAUSE: Duration = Duration::from_secs(60);
/// PayPal keeps 127 characters of a description, and Stripe more.
pub const DESCRIPTION_BYTES_MAX: usize = 127;

/// Settings of the provider's own card form. Customers enter their card there, so this server sees no card numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CardForm {
    /// URL of the provider's script, which must not be served from anywhere else.
    pub script_url: &'static str,
    /// The publishable key that identifies this shop to the provider.
    pub key: String,
    /// The price, in the unit that the provider counts in.
    pub amount: u64,
    /// The provider's name of the capture method.
    pub capture: &'static str,
    /// Content security policy that a page with this form needs.
    pub policy: &'static str,
}

/// A planned charge: created unconfirmed, and confirmed once it is in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Intent {
    pub id: String,
    pub state: IntentState,
    /// Empty if another program made the intent, in the same account.
    pub booking: String,
    /// The id of the booking's event. Empty if the provider has no field for it.
    pub event: String,
    /// Amount in minor units.
    pub amount: u64,
    pub currency: String,
    pub method: String,
    /// Identity of the caller's request, if it can be repeated; otherwise empty.
    pub request: String,
    /// Hash of that request's body.
    pub fingerprint: String,
}

pub type IntentState = rowlock_proto::saga::IntentState<Action>;

impl rowlock_proto::saga::Intent for Intent {
    type Action = Action;

    fn into_parts(self) -> (String, IntentState) {
        (self.id, self.state)
    }
}

/// Action that the customer has to take.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Action {
    /// URL at which the customer takes the action. If it is empty, the provider's scripts handle it with
    /// `client_secret`.
    pub redirect_url: String,
    /// The secret with which the customer's browser talks to the provider about this intent. Nobody else may have it.
    pub client_secret: Secret,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewIntent {
    /// Idempotency key: the same key creates the same intent.
    pub key: String,
    pub booking: String,
    /// The event's id, which says whose charge this is if a restore loses the booking.
    pub event: String,
    /// Only for display in the provider's dashboard.
    pub user: String,
    /// The booking's reference, by which staff find it at the desk.
    pub reference: String,
    /// Says what is bought, in at most [`DESCRIPTION_BYTES_MAX`] bytes. The provider may show it to the buyer.
    pub description: String,
    pub amount: u64,
    pub currency: String,
    pub method: String,
    pub request: String,
    pub fingerprint: String,
    /// The intent of the booking's previous attempt; empty if there is none.
    pub previous: String,
}

/// The intents that one provider has for a request.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct IntentChain {
    /// The intents of the request's attempts at this provider, oldest first.
    pub intents: Vec<Intent>,
    /// Id of the next earlier intent if it belongs to another provider, where the search continues; otherwise empty.
    pub continues_at: String,
}

/// Dispute of a charge: a bank takes money back because the customer objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dispute {
    pub id: String,
    pub intent: String,
    /// The money that the dispute has taken from the seller by now, in minor units of the charge. It leaves out fees, and
    /// the seller's refunds that have ended the dispute. It can rise and fall.
    pub taken: u64,
    pub reason: String,
}

/// The refunds of a charged intent, as the provider records them.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RefundSummary {
    /// Refunded amount in minor units.
    pub amount: u64,
    /// True if `amount` contains chargebacks too.
    pub lists_chargebacks: bool,
    /// Refunds that the provider could not carry out.
    pub failed: Vec<String>,
}

/// A provider's own signs that a payment may be fraud.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FraudSignals {
    /// The provider's own estimate, 0 to 100.
    pub risk: Option<u32>,
    /// A fingerprint of the card, which is the same for every user who pays with it. It is not the card number.
    pub card: Option<String>,
}

/// A request to refund a charge, fully or in part.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct NewRefund {
    /// Idempotency key: the same key pays the same refund.
    pub key: String,
    pub intent: String,
    /// Amount in minor units; `None` refunds all that is left of the charge.
    pub amount: Option<u64>,
    pub before: PriorRefunds,
    /// Text that the provider stores with the refund, so that its tickets are known after a restore. May be empty.
    pub note: String,
    /// The provider's refunds that the booking has recorded, each with its number there. After a restore, that may
    /// differ from the number in its key.
    pub recorded: Vec<(String, u32)>,
    /// The number and amount of each later refund of the booking that has deducted a manual refund.
    pub deducting_later: Vec<(u32, u64)>,
    /// True if the booking can have no later refund.
    pub is_last: bool,
    /// Present if the booking has only a share of the charge.
    pub shared: Option<SharedCharge>,
}

/// The bookings that share a charge, each by the text that the keys of its refunds begin with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedCharge {
    pub own: String,
    pub others: Vec<String>,
    /// Sum of all their chargebacks that were not reversed.
    pub charged_back: u64,
    /// Sum of the other bookings' refunds that precede the one to be paid.
    pub earlier_amount: u64,
    /// The keys of those refunds, and their ids at the provider.
    pub earlier_names: Vec<String>,
}

/// A refund in a provider's ledger.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Entry {
    pub id: String,
    /// Our idempotency key, if we requested the refund. Other refunds can have any text here.
    pub name: String,
    /// The [`NewRefund::note`], if we requested the refund.
    pub note: String,
    /// Refunded amount in minor units.
    pub amount: u64,
    /// Time at which the refund was requested; `None` if the provider does not say.
    pub created_ms: Option<u64>,
    /// True if the refund is paid or pending; false if it has failed.
    pub is_effective: bool,
    /// True if the refund is accepted but not paid yet, and may still fail.
    pub is_pending: bool,
    /// The provider's code for the cause of a failure; empty if it names none.
    pub failure_reason: String,
}

impl Entry {
    /// True if the refund pays one that a booking has decided, whose key is `BOOKING:refund:NUMBER`.
    pub(crate) fn is_requested_by_us(&self) -> bool {
        self.name.contains(":refund:")
    }

    /// Returns the cause of a failed refund, for staff.
    pub fn failure(&self) -> &str {
        if self.failure_reason.is_empty() { "refund_failed" } else { &self.failure_reason }
    }
}

/// A charge in a provider's ledger, with all its refunds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charge {
    /// Charged amount in minor units.
    pub amount: u64,
    pub currency: String,
    /// The smallest unit that the provider pays in this currency, in minor units. Every amount must be a multiple of
    /// it.
    pub amount_step: u64,
    pub refunds: Vec<Entry>,
    /// True if `refunds` contains chargebacks too.
    pub lists_chargebacks: bool,
}

/// A page of the payments that were charged or refunded since some time.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Activity {
    /// Ids for [`Provider::retrieve`]. An id may occur more than once.
    pub payments: Vec<ActivePayment>,
    /// Cursor of the next page: at most 64 bytes, without spaces. `None` on the last page.
    pub next: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActivePayment {
    pub intent: String,
    /// The intent's booking, if the provider lists the payment only because it was charged, and names the booking.
    pub charged_for: Option<String>,
}

/// A page of the charges, refunds and disputes that have changed in some period.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Changes {
    /// Each change as the webhook that reports it, whether or not that was sent.
    pub webhooks: Vec<ProviderWebhook>,
    /// Cursor of the next page. `None` on the last page.
    pub next: Option<String>,
    /// True if the provider has refused one of its lists, probably for lack of a permission. An error is logged then.
    pub is_incomplete: bool,
}

/// Refunds and chargebacks of a charge that precede a refund, in minor units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct PriorRefunds {
    /// Sum of the earlier refunds, whether they are paid yet or not.
    pub refunded: u64,
    /// Sum of the chargebacks that were not reversed.
    pub charged_back: u64,
}

/// A provider's webhook. It names an object to fetch. Its content may show that there is nothing to do, but is never
/// recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProviderWebhook {
    /// An intent has changed.
    Intent {
        id: String,
        /// The booking that the webhook names, or empty.
        booking: String,
        /// False if the event's type says that no money was authorised or charged.
        may_be_charged: bool,
    },
    /// A dispute has changed.
    Dispute(String),
    /// The refunds of an intent have changed.
    Refunds { intent: String, report: Option<RefundReport> },
    /// An event type that needs no action.
    Other,
}

/// Details of a webhook about refunds, by which a server can recognise its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RefundReport {
    /// One refund, which is paid or pending.
    Refund {
        id: String,
        /// See [`Entry::name`].
        name: String,
        /// False if the event only says that the refund was requested, or that its note was stored.
        has_new_status: bool,
    },
    /// One refund, which has failed or was cancelled.
    Failed { id: String },
    /// The refunded total of a booking's charge, in minor units.
    Total { booking: String, amount: u64 },
}

/// Reason why a message is not accepted as a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WebhookError {
    /// This provider is not configured for such webhooks.
    Unsupported,
    Unreadable(&'static str),
    NotSigned(&'static str),
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The provider did not answer, or the answer made no sense. The request may have been carried out.
    #[error("the payment provider does not answer: {0}")]
    NoResponse(Failure),
    #[error("payment intent {0} was not found at the payment provider")]
    NoIntent(String),
    /// A call is useless for this long: the circuit breaker is open, or the provider limits our rate.
    #[error("calls to the payment provider are paused for {0:?}")]
    Down(Duration),
    /// This refund has no usable idempotency key for this long, and another request may be paying it. Others are not affected.
    #[error("the refund can be requested again in {0:?}")]
    Postponed(Duration),
    /// The provider has accepted the refund with this id, but not paid it yet: perhaps the organiser's account is short
    /// of money.
    #[error("the payment provider has accepted refund {0}, and not paid it yet")]
    Pending(String),
    /// The provider has refused the request, with this code. A refund may succeed later, for example after a dispute.
    #[error("the payment provider refused the request: {0}")]
    Refused(String),
    /// The provider will never pay this refund, for the reason with this code.
    #[error("the payment provider refused the refund for good: {0}")]
    RefusedForGood(String),
}

/// The cause of a call without a usable answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{detail}")]
pub struct Failure {
    /// The HTTP status, if the call itself was answered with an error.
    pub status: Option<u16>,
    detail: String,
}

impl Error {
    pub const fn no_response(detail: String) -> Self {
        Self::NoResponse(Failure { status: None, detail })
    }

    pub(crate) const fn is_forbidden(&self) -> bool {
        matches!(self, Self::NoResponse(Failure { status: Some(403), .. }))
    }

    /// Logs the `permission` that is missing, if the provider has forbidden a call. The error then becomes `Down`, since
    /// the provider answers: repeated webhooks would otherwise open the circuit breaker, and stop all sales.
    pub(crate) fn naming_permission(self, permission: &str) -> Self {
        if !self.is_forbidden() {
            return self;
        }
        tracing::error!(
            permission,
            "the payment provider forbids a call; grant this permission there"
        );
        Self::Down(FORBIDDEN_PAUSE)
    }

    pub(crate) fn of_status(status: u16, detail: &str) -> Self {
        Self::NoResponse(Failure { status: Some(status), detail: format!("{status} {detail}") })
    }
}

pub type Answer<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// Awaits an operation of a provider in a tracing span. Returns `NoResponse` if one of its calls takes longer than
/// `PROVIDER_TIME_MAX`, or all of them longer than `OPERATION_TIME_MAX`.
pub async fn with_timeout<T>(answer: Answer<'_, T>) -> Result<T, Error> {
    let _wait = wait_for(Service::Provider);
    let answer = async {
        let calls = call_timeout::run(PROVIDER_TIME_MAX, answer);
        let answer = Box::pin(tokio::time::timeout(OPERATION_TIME_MAX, calls)).await.ok().flatten();
        answer.unwrap_or_else(|| Err(Error::no_response("no answer in time".to_owned())))
    };
    trace::client_span(|| "payment provider".into(), answer).await
}

/// A payment provider. Every call is safe to retry.
pub trait Provider: Send + Sync + std::fmt::Debug {
    fn name(&self) -> &'static str;
    /// True if the provider is in test mode. Its tickets are then marked as test tickets.
    fn is_test(&self) -> bool;
    /// False if the server has no provider for new payments.
    fn takes_payments(&self) -> bool {
        true
    }
    fn supports_method(&self, method: &str) -> bool;
    /// Returns true if the provider can charge exactly `amount` minor units. Some providers accept certain currencies
    /// only in whole units.
    fn can_charge(&self, _method: &str, _amount: u64, _currency: &str) -> bool {
        true
    }
    /// Returns the smallest amount that can be charged, in minor units.
    fn minimum_charge(&self, _method: &str, _currency: &str) -> u64 {
        0
    }
    /// Returns true if the id of an intent or dispute has this provider's form. Another program may have made it.
    fn owns(&self, _id: &str) -> bool {
        true
    }
    /// Returns the payment methods that a page may offer, as (method, display name). Cards that the customer enters in
    /// the provider's own form are not listed.
    fn offered_methods(&self) -> &[(&'static str, &'static str)];
    /// Returns the settings of the provider's own card form, if it has one.
    fn card_form(&self, _amount: u64, _currency: &str) -> Option<CardForm> {
        None
    }
    /// Returns true if the provider deletes this intent when no customer approves it. If such a provider no longer has
    /// an intent, that intent was never authorised.
    fn expires_unapproved(&self, _intent: &str) -> bool {
        false
    }
    fn create(&self, new: NewIntent) -> Answer<'_, Intent>;
    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent>;
    /// Captures the authorised money. Only for providers whose intents become `Authorized`.
    fn capture<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(async move {
            Err(Error::Refused(format!("{intent} does not support a separate capture")))
        })
    }
    /// Cancels an intent that is not charged. An intent that is already charged is returned unchanged.
    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent>;
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent>;
    /// Returns the intents that were created for an API request, oldest first. `last` is the booking's latest intent
    /// in the log, or empty. A provider that can't search by request follows the chain of previous intents from
    /// `last`.
    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>>;
    /// Like `find_intents`, for use with several providers: returns this provider's intents, and the intent of another
    /// provider at which the search continues.
    fn find_intent_chain<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, IntentChain> {
        Box::pin(async move {
            Ok(IntentChain {
                intents: self.find_intents(request, last).await?,
                continues_at: String::new(),
            })
        })
    }
    /// Refunds money of a charge, and returns the provider's id of the refund. Never pays more than was charged, and
    /// deducts what was refunded manually. Another program's charge is [`Error::NoIntent`].
    fn refund(&self, new: NewRefund) -> Answer<'_, String>;

    /// Returns how long to wait before calling the provider of this method, or `None` if it can be called now.
    fn outage_retry_after(&self, _method: &str) -> Option<Duration> {
        None
    }
    /// Returns the name of this provider, or of each one that it routes to, and whether it can be called now.
    fn health(&self) -> Vec<(&'static str, bool)> {
        vec![(self.name(), self.outage_retry_after("").is_none())]
    }
    /// Returns the time from the first to the last of the calls that have failed since the last answer. It is zero if
    /// that last failure is long ago. With several providers, the longest such time counts.
    fn failing_for(&self) -> Duration {
        Duration::ZERO
    }
    /// Returns the HTTP calls of this provider, or of each one that it routes to.
    fn traffic(&self) -> Vec<&Traffic> {
        Vec::new()
    }
    /// Completes the customer's 3-D Secure challenge, successfully if `done` is set. Only test providers without a
    /// real bank implement this.
    fn complete_challenge<'a>(
        &'a self,
        intent: &'a str,
        _client_secret: &'a str,
        _done: bool,
    ) -> Answer<'a, Intent> {
        Box::pin(async move { Err(Error::NoIntent(intent.to_owned())) })
    }
    /// Fetches the signing key for a webhook of the provider named `of`, unless the key is cached.
    fn fetch_webhook_key<'a>(&'a self, _of: &'a str, _signature: &'a str) -> Answer<'a, ()> {
        Box::pin(async { Ok(()) })
    }
    /// Verifies a webhook's signature at the time `now_s`, and parses its body. `of` names the provider that sent it.
    fn parse_webhook(
        &self,
        _of: &str,
        _signature: &str,
        _body: &[u8],
        _now_s: u64,
    ) -> Result<ProviderWebhook, WebhookError> {
        Err(WebhookError::Unsupported)
    }
    fn dispute<'a>(&'a self, dispute: &'a str) -> Answer<'a, Dispute> {
        Box::pin(async move { Err(Error::Refused(format!("there is no dispute {dispute}"))) })
    }
    /// Returns the provider's signs of fraud, if it has any.
    fn fraud_signals<'a>(&'a self, _intent: &'a str) -> Answer<'a, FraudSignals> {
        Box::pin(async { Ok(FraudSignals::default()) })
    }
    /// Returns the refunds of an intent, as the provider records them.
    fn refund_summary<'a>(&'a self, intent: &'a str) -> Answer<'a, RefundSummary> {
        Box::pin(async move { Err(Error::NoIntent(intent.to_owned())) })
    }
    /// Returns the charge of an intent, with each of its refunds.
    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        Box::pin(async move { Err(Error::NoIntent(intent.to_owned())) })
    }
    /// Returns a page of the payments that were charged or refunded since `since_ms`. The first page has an empty
    /// `cursor`.
    fn activity<'a>(&'a self, _since_ms: u64, _cursor: &'a str) -> Answer<'a, Activity> {
        Box::pin(async { Ok(Activity::default()) })
    }
    /// Returns a page of the changes in a period of the last 30 days. The first page has an empty `cursor`.
    fn changes<'a>(&'a self, _period_ms: Range<u64>, _cursor: &'a str) -> Answer<'a, Changes> {
        Box::pin(async { Ok(Changes::default()) })
    }
    /// Returns true if `activity` would list a refund of this intent, or with `None` of any intent. Otherwise each
    /// charge has to be read.
    fn lists_refunds(&self, _intent: Option<&str>) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::traffic::{Limits, Operation};

    /// Returns true if an operation whose calls take these times ends before its timeout.
    async fn ends_in_time(seconds_of_calls: &[u64]) -> bool {
        let traffic = Traffic::new("paypal", Limits::Total);
        let operation: Answer<'_, ()> = Box::pin(async {
            for seconds in seconds_of_calls {
                traffic.admit(Operation::get("read")).await;
                tokio::time::sleep(Duration::from_secs(*seconds)).await;
            }
            Ok(())
        });
        with_timeout(operation).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn each_call_of_an_operation_has_its_own_timeout() {
        assert!(ends_in_time(&[7, 7, 7, 7]).await);
        assert!(!ends_in_time(&[9]).await);
        assert!(!ends_in_time(&[1, 9, 1]).await);
    }

    #[tokio::test(start_paused = true)]
    async fn p6_operation_of_many_slow_calls_ends_within_a_minute() {
        assert!(!ends_in_time(&[6; 10]).await);
    }
}
