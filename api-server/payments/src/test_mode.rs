//! Test mode: wraps a test provider, and prefixes its ids. Test payments stay recognisable after the shop goes live, so
//! their tickets are never admitted.
//!
//! The prefix is needed because providers tell test payments from real ones by the API key, not by their ids.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use crate::provider::{
    Activity, Answer, CardForm, Changes, Charge, Dispute, Error, FraudSignals, Intent, IntentChain,
    NewIntent, NewRefund, Provider, ProviderWebhook, RefundSummary, WebhookError,
};
use crate::sandbox;
use crate::traffic::Traffic;

/// Prefix of the ids of test payments. The sandbox's own ids need none: they are recognisable.
const TEST_PREFIX: &str = "test_";

/// Returns true if the payment with this intent was paid in test mode.
pub fn is_test_payment(intent: &str) -> bool {
    intent.starts_with(TEST_PREFIX) || intent.starts_with(sandbox::INTENT)
}

/// Returns an id without the test prefix, as the provider knows it and its dashboard shows it.
pub fn strip_test_prefix(id: &str) -> &str {
    id.strip_prefix(TEST_PREFIX).unwrap_or(id)
}

pub fn add_test_prefix(id: String) -> String {
    if id.is_empty() || is_test_payment(&id) { id } else { format!("{TEST_PREFIX}{id}") }
}

fn prefix_intent(intent: Intent) -> Intent {
    Intent { id: add_test_prefix(intent.id), ..intent }
}

/// Wraps the provider if it is in test mode, so that its payment ids get the test prefix.
pub fn wrap_if_test(provider: Arc<dyn Provider>) -> Arc<dyn Provider> {
    if provider.is_test() { Arc::new(TestMode { inner: provider }) } else { provider }
}

#[derive(Debug)]
struct TestMode {
    inner: Arc<dyn Provider>,
}

impl TestMode {
    fn with_prefixed_id<'a>(&'a self, answer: Answer<'a, Intent>) -> Answer<'a, Intent> {
        Box::pin(async move { answer.await.map(prefix_intent) })
    }
}

fn mark_webhook(webhook: ProviderWebhook) -> ProviderWebhook {
    match webhook {
        ProviderWebhook::Intent { id, booking, may_be_charged } => {
            ProviderWebhook::Intent { id: add_test_prefix(id), booking, may_be_charged }
        }
        ProviderWebhook::Dispute(id) => ProviderWebhook::Dispute(add_test_prefix(id)),
        ProviderWebhook::Refunds { intent, report } => {
            ProviderWebhook::Refunds { intent: add_test_prefix(intent), report }
        }
        ProviderWebhook::Other => ProviderWebhook::Other,
    }
}

impl Provider for TestMode {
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
        id.strip_prefix(TEST_PREFIX).is_some_and(|id| self.inner.owns(id))
    }
    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        self.inner.offered_methods()
    }
    fn card_form(&self, amount: u64, currency: &str) -> Option<CardForm> {
        self.inner.card_form(amount, currency)
    }
    fn expires_unapproved(&self, intent: &str) -> bool {
        self.inner.expires_unapproved(strip_test_prefix(intent))
    }
    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        let previous = strip_test_prefix(&new.previous).to_owned();
        self.with_prefixed_id(self.inner.create(NewIntent { previous, ..new }))
    }
    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.with_prefixed_id(self.inner.confirm(strip_test_prefix(intent)))
    }
    fn capture<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.with_prefixed_id(self.inner.capture(strip_test_prefix(intent)))
    }
    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.with_prefixed_id(self.inner.cancel(strip_test_prefix(intent)))
    }
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.with_prefixed_id(self.inner.retrieve(strip_test_prefix(intent)))
    }
    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        let found = self.inner.find_intents(request, strip_test_prefix(last));
        Box::pin(async move { Ok(found.await?.into_iter().map(prefix_intent).collect()) })
    }
    fn find_intent_chain<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, IntentChain> {
        let found = self.inner.find_intent_chain(request, strip_test_prefix(last));
        Box::pin(async move {
            let IntentChain { intents, continues_at: rest } = found.await?;
            let intents = intents.into_iter().map(prefix_intent).collect();
            Ok(IntentChain { intents, continues_at: add_test_prefix(rest) })
        })
    }
    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        let intent = strip_test_prefix(&new.intent).to_owned();
        self.inner.refund(NewRefund { intent, ..new })
    }
    fn outage_retry_after(&self, method: &str) -> Option<Duration> {
        self.inner.outage_retry_after(method)
    }
    fn health(&self) -> Vec<(&'static str, bool)> {
        self.inner.health()
    }
    fn failing_for(&self) -> Duration {
        self.inner.failing_for()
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
        self.with_prefixed_id(self.inner.complete_challenge(
            strip_test_prefix(intent),
            client_secret,
            done,
        ))
    }
    fn fetch_webhook_key<'a>(&'a self, of: &'a str, signature: &'a str) -> Answer<'a, ()> {
        self.inner.fetch_webhook_key(of, signature)
    }
    fn parse_webhook(
        &self,
        of: &str,
        signature: &str,
        body: &[u8],
        now_s: u64,
    ) -> Result<ProviderWebhook, WebhookError> {
        self.inner.parse_webhook(of, signature, body, now_s).map(mark_webhook)
    }
    fn dispute<'a>(&'a self, dispute: &'a str) -> Answer<'a, Dispute> {
        let found = self.inner.dispute(strip_test_prefix(dispute));
        Box::pin(async move {
            let dispute: Result<Dispute, Error> = found.await;
            dispute.map(|it| Dispute {
                id: add_test_prefix(it.id),
                intent: add_test_prefix(it.intent),
                ..it
            })
        })
    }
    fn fraud_signals<'a>(&'a self, intent: &'a str) -> Answer<'a, FraudSignals> {
        self.inner.fraud_signals(strip_test_prefix(intent))
    }
    fn refund_summary<'a>(&'a self, intent: &'a str) -> Answer<'a, RefundSummary> {
        self.inner.refund_summary(strip_test_prefix(intent))
    }
    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        self.inner.charge_of(strip_test_prefix(intent))
    }
    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        Box::pin(async move {
            let mut page = self.inner.activity(since_ms, cursor).await?;
            for payment in &mut page.payments {
                payment.intent = add_test_prefix(std::mem::take(&mut payment.intent));
            }
            Ok(page)
        })
    }
    fn changes<'a>(&'a self, period_ms: Range<u64>, cursor: &'a str) -> Answer<'a, Changes> {
        Box::pin(async move {
            let page = self.inner.changes(period_ms, cursor).await?;
            Ok(Changes { webhooks: page.webhooks.into_iter().map(mark_webhook).collect(), ..page })
        })
    }
    fn lists_refunds(&self, intent: Option<&str>) -> bool {
        self.inner.lists_refunds(intent.map(strip_test_prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_prefix_is_added_once_and_recognised() {
        assert_eq!(add_test_prefix("pi_1".to_owned()), "test_pi_1");
        assert_eq!(add_test_prefix("test_pi_1".to_owned()), "test_pi_1");
        assert_eq!(add_test_prefix("pi_sandbox_1".to_owned()), "pi_sandbox_1");
        assert_eq!(add_test_prefix(String::new()), "");
        assert!(is_test_payment("test_pi_1") && is_test_payment("pi_sandbox_1"));
        assert!(!is_test_payment("pi_1") && !is_test_payment(""));
        assert_eq!((strip_test_prefix("test_5O19"), strip_test_prefix("pi_1")), ("5O19", "pi_1"));
    }
}
