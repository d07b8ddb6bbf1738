//! Circuit breaker around a provider. After too many unanswered calls, the provider is not called for a while, and
//! payments are refused at once instead of timing out.

mod failures;
mod state;

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::fault_log::{Fault, FaultLog};
use tokio::time::Instant;

use self::failures::Failures;
use self::state::Breaker;
use crate::call_timeout;
use crate::provider::{
    Activity, Answer, CardForm, Changes, Charge, Dispute, Error, FraudSignals, Intent, IntentChain,
    NewIntent, NewRefund, Provider, ProviderWebhook, RefundSummary, WebhookError,
};
use crate::traffic::Traffic;

/// Timeout of each HTTP call of an operation. Shorter than the time that the saga gives a provider.
const CALL_TIME_MAX: Duration = Duration::from_millis(7_500);
const OUTAGE: Fault = Fault::error(
    "the payment provider does not respond; the circuit breaker is open",
    "the payment provider responds again",
);

#[derive(Debug)]
pub struct CircuitBreaker {
    inner: Arc<dyn Provider>,
    breaker: Mutex<Breaker>,
    failures: Mutex<Failures>,
    faults: FaultLog,
    started: Instant,
}

impl CircuitBreaker {
    pub fn new(inner: Arc<dyn Provider>) -> Self {
        Self {
            inner,
            breaker: Mutex::default(),
            failures: Mutex::default(),
            faults: FaultLog::default(),
            started: Instant::now(),
        }
    }

    fn breaker(&self) -> MutexGuard<'_, Breaker> {
        self.breaker.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn failures(&self) -> MutexGuard<'_, Failures> {
        self.failures.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    fn call<'a, T: Send + 'a>(&'a self, call: Answer<'a, T>) -> Answer<'a, T> {
        Box::pin(async move {
            self.breaker().admit(self.now()).map_err(Error::Down)?;
            let late = || Err(Error::no_response(format!("no answer in {CALL_TIME_MAX:?}")));
            let answer = call_timeout::run(CALL_TIME_MAX, call).await.unwrap_or_else(late);
            match &answer {
                Err(Error::NoResponse(failure)) => {
                    self.failures().record_failure(self.now());
                    if self.breaker().record_failure(self.now()) {
                        self.faults.failed(OUTAGE, self.inner.name(), failure);
                    }
                }
                Ok(_)
                | Err(
                    Error::NoIntent(_)
                    | Error::Refused(_)
                    | Error::RefusedForGood(_)
                    | Error::Pending(_)
                    | Error::Postponed(_)
                    | Error::Down(_),
                ) => {
                    self.breaker().record_success();
                    self.failures().record_success();
                    self.faults.succeeded(OUTAGE, self.inner.name());
                }
            }
            answer
        })
    }

    /// Like `call`, for a search through earlier intents that starts at `last`. If `last` belongs to another provider,
    /// the search sends no request to this provider, and so bypasses the breaker.
    fn call_if_owner<'a, T: Send + 'a>(&'a self, last: &str, call: Answer<'a, T>) -> Answer<'a, T> {
        if self.inner.owns(last) { self.call(call) } else { call }
    }
}

impl Provider for CircuitBreaker {
    fn name(&self) -> &'static str {
        self.inner.name()
    }
    fn is_test(&self) -> bool {
        self.inner.is_test()
    }
    fn supports_method(&self, method: &str) -> bool {
        self.inner.supports_method(method)
    }
    fn can_charge(&self, method: &str, amount: u64, currency: &str) -> bool {
        self.inner.can_charge(method, amount, currency)
    }
    fn minimum_charge(&self, method: &str, currency: &str) -> u64 {
        self.inner.minimum_charge(method, currency)
    }
    fn owns(&self, id: &str) -> bool {
        self.inner.owns(id)
    }
    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        self.inner.offered_methods()
    }
    fn card_form(&self, amount: u64, currency: &str) -> Option<CardForm> {
        self.inner.card_form(amount, currency)
    }
    fn outage_retry_after(&self, _method: &str) -> Option<Duration> {
        self.breaker().retry_after(self.now())
    }
    fn failing_for(&self) -> Duration {
        self.failures().duration(self.now())
    }
    fn expires_unapproved(&self, intent: &str) -> bool {
        self.inner.expires_unapproved(intent)
    }
    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        self.call(self.inner.create(new))
    }
    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call(self.inner.confirm(intent))
    }
    fn capture<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call(self.inner.capture(intent))
    }
    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call(self.inner.cancel(intent))
    }
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call(self.inner.retrieve(intent))
    }
    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        self.call_if_owner(last, self.inner.find_intents(request, last))
    }
    fn find_intent_chain<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, IntentChain> {
        self.call_if_owner(last, self.inner.find_intent_chain(request, last))
    }
    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        self.call(self.inner.refund(new))
    }
    fn traffic(&self) -> Vec<&Traffic> {
        self.inner.traffic()
    }
    fn complete_challenge<'a>(
        &'a self,
        intent: &'a str,
        client_secret: &'a str,
        done: bool,
    ) -> Answer<'a, Intent> {
        self.call(self.inner.complete_challenge(intent, client_secret, done))
    }
    fn fetch_webhook_key<'a>(&'a self, of: &'a str, signature: &'a str) -> Answer<'a, ()> {
        // This call bypasses the breaker, because anybody can trigger it and its outcome must not affect payments.
        self.inner.fetch_webhook_key(of, signature)
    }
    fn parse_webhook(
        &self,
        of: &str,
        signature: &str,
        body: &[u8],
        now_s: u64,
    ) -> Result<ProviderWebhook, WebhookError> {
        self.inner.parse_webhook(of, signature, body, now_s)
    }
    fn dispute<'a>(&'a self, dispute: &'a str) -> Answer<'a, Dispute> {
        self.call(self.inner.dispute(dispute))
    }
    fn fraud_signals<'a>(&'a self, intent: &'a str) -> Answer<'a, FraudSignals> {
        self.call(self.inner.fraud_signals(intent))
    }
    fn refund_summary<'a>(&'a self, intent: &'a str) -> Answer<'a, RefundSummary> {
        self.call(self.inner.refund_summary(intent))
    }
    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        self.call(self.inner.charge_of(intent))
    }
    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        // This call bypasses the breaker, because a slow report must not stop payments.
        self.inner.activity(since_ms, cursor)
    }
    fn changes<'a>(&'a self, period_ms: Range<u64>, cursor: &'a str) -> Answer<'a, Changes> {
        // This is a report too.
        self.inner.changes(period_ms, cursor)
    }
    fn lists_refunds(&self, intent: Option<&str>) -> bool {
        self.inner.lists_refunds(intent)
    }
}
