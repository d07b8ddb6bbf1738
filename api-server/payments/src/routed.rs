//! A provider that routes calls to several others. A new payment goes to the provider of its payment method, and a
//! call about an existing payment goes to the provider that created its id. So a shop can offer both cards and PayPal,
//! and can still finish and refund the payments of a former provider.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use crate::provider::{
    Activity, Answer, CardForm, Changes, Charge, Dispute, Error, FraudSignals, Intent, NewIntent,
    NewRefund, Provider, ProviderWebhook, RefundSummary, WebhookError,
};
use crate::saga::METHOD_UNKNOWN;
use crate::traffic::Traffic;

/// Limit of provider switches that are followed when searching the attempts of one booking.
const CHANGES_MAX: usize = 10;

#[derive(Debug)]
pub struct Routed {
    /// The providers that accept new payments, followed by the former providers.
    all: Vec<Arc<dyn Provider>>,
    /// Number of providers that take new payments.
    current_count: usize,
    offered: Vec<(&'static str, &'static str)>,
}

impl Routed {
    /// Combines providers. If several support a payment method, the first one is used. Providers in `former` accept no
    /// new payments.
    pub fn new(current: Vec<Arc<dyn Provider>>, former: Vec<Arc<dyn Provider>>) -> Self {
        let offered = current
            .iter()
            .flat_map(|provider| provider.offered_methods().iter().copied())
            .collect();
        let current_count = current.len();
        let all = current.into_iter().chain(former).collect();
        Self { all, current_count, offered }
    }

    fn current_providers(&self) -> impl Iterator<Item = &Arc<dyn Provider>> {
        self.all.iter().take(self.current_count)
    }

    fn provider_for_method(&self, method: &str) -> Option<&Arc<dyn Provider>> {
        self.current_providers().find(|provider| provider.supports_method(method))
    }

    fn provider_for_id(&self, id: &str) -> Option<&Arc<dyn Provider>> {
        self.all.iter().find(|provider| provider.owns(id))
    }

    /// Calls the provider that created `id`. If none is configured, the call fails with `NoIntent`, and work that
    /// depends on it waits until that provider is configured.
    fn call_owner<'a, T: Send + 'a>(
        &'a self,
        id: &str,
        call: impl FnOnce(&'a dyn Provider) -> Answer<'a, T>,
    ) -> Answer<'a, T> {
        match self.provider_for_id(id) {
            Some(owner) => call(&**owner),
            None => {
                let id = id.to_owned();
                Box::pin(async { Err(Error::NoIntent(id)) })
            }
        }
    }

    /// Lists go through one provider after the other, so a cursor is a provider's name, a colon, and that provider's
    /// cursor. Returns its index and cursor, or the beginning if no configured provider is named.
    fn position_of<'a>(&self, cursor: &'a str) -> (usize, &'a str) {
        let (name, cursor) = cursor.split_once(':').unwrap_or_default();
        let position = self.all.iter().position(|provider| provider.name() == name);
        position.map_or((0, ""), |index| (index, cursor))
    }

    /// Returns the cursor after a page of the provider at `index`, whose own next cursor is `next`.
    fn cursor_after(&self, index: usize, next: Option<String>) -> Option<String> {
        let (index, next) = next.map_or_else(|| (index + 1, String::new()), |next| (index, next));
        self.all.get(index).map(|provider| format!("{}:{next}", provider.name()))
    }

    async fn find_across_providers(&self, request: &str, last: &str) -> Result<Vec<Intent>, Error> {
        let mut found = Vec::new();
        if last.is_empty() {
            // Without a last intent there is no chain to follow. Every current provider is asked instead, since some
            // can search by the request id.
            for provider in self.current_providers() {
                found.extend(provider.find_intents(request, last).await?);
            }
            return Ok(found);
        }

        let mut next = last.to_owned();
        for _ in 0..CHANGES_MAX {
            let Some(owner) = self.provider_for_id(&next) else { break };
            let chain = owner.find_intent_chain(request, &next).await?;
            // The search goes back in time, and the result lists the oldest intent first.
            found.splice(0..0, chain.intents);
            next = chain.continues_at;
            if next.is_empty() {
                break;
            }
        }

        Ok(found)
    }
}

impl Provider for Routed {
    fn name(&self) -> &'static str {
        "several"
    }

    fn is_test(&self) -> bool {
        self.all.iter().any(|provider| provider.is_test())
    }

    fn takes_payments(&self) -> bool {
        self.current_count > 0
    }

    fn supports_method(&self, method: &str) -> bool {
        self.provider_for_method(method).is_some()
    }

    fn can_charge(&self, method: &str, amount: u64, currency: &str) -> bool {
        self.provider_for_method(method)
            .is_some_and(|provider| provider.can_charge(method, amount, currency))
    }

    fn minimum_charge(&self, method: &str, currency: &str) -> u64 {
        self.provider_for_method(method)
            .map_or(0, |provider| provider.minimum_charge(method, currency))
    }

    fn owns(&self, id: &str) -> bool {
        self.provider_for_id(id).is_some()
    }

    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        &self.offered
    }

    fn card_form(&self, amount: u64, currency: &str) -> Option<CardForm> {
        self.current_providers().find_map(|provider| provider.card_form(amount, currency))
    }

    /// Returns false if no configured provider owns the intent, since such an intent has not expired but only can't be
    /// looked up.
    fn expires_unapproved(&self, intent: &str) -> bool {
        self.provider_for_id(intent).is_some_and(|owner| owner.expires_unapproved(intent))
    }

    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        match self.provider_for_method(&new.method) {
            Some(provider) => provider.create(new),
            None => Box::pin(async { Err(Error::Refused(METHOD_UNKNOWN.to_owned())) }),
        }
    }

    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call_owner(intent, |owner| owner.confirm(intent))
    }

    fn capture<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call_owner(intent, |owner| owner.capture(intent))
    }

    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call_owner(intent, |owner| owner.cancel(intent))
    }

    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.call_owner(intent, |owner| owner.retrieve(intent))
    }

    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        Box::pin(self.find_across_providers(request, last))
    }

    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        let intent = new.intent.clone();
        self.call_owner(&intent, |owner| owner.refund(new))
    }

    fn outage_retry_after(&self, method: &str) -> Option<Duration> {
        self.provider_for_method(method)?.outage_retry_after(method)
    }

    fn health(&self) -> Vec<(&'static str, bool)> {
        self.all.iter().flat_map(|provider| provider.health()).collect()
    }

    fn failing_for(&self) -> Duration {
        self.all.iter().map(|provider| provider.failing_for()).max().unwrap_or_default()
    }

    fn traffic(&self) -> Vec<&Traffic> {
        self.all.iter().flat_map(|provider| provider.traffic()).collect()
    }

    fn complete_challenge<'a>(
        &'a self,
        intent: &'a str,
        client_secret: &'a str,
        done: bool,
    ) -> Answer<'a, Intent> {
        self.call_owner(intent, |owner| owner.complete_challenge(intent, client_secret, done))
    }

    fn fetch_webhook_key<'a>(&'a self, of: &'a str, signature: &'a str) -> Answer<'a, ()> {
        match self.all.iter().find(|provider| provider.name() == of) {
            Some(provider) => provider.fetch_webhook_key(of, signature),
            None => Box::pin(async { Ok(()) }),
        }
    }

    fn parse_webhook(
        &self,
        of: &str,
        signature: &str,
        body: &[u8],
        now_s: u64,
    ) -> Result<ProviderWebhook, WebhookError> {
        match self.all.iter().find(|provider| provider.name() == of) {
            Some(provider) => provider.parse_webhook(of, signature, body, now_s),
            None => Err(WebhookError::Unsupported),
        }
    }

    fn dispute<'a>(&'a self, dispute: &'a str) -> Answer<'a, Dispute> {
        self.call_owner(dispute, |owner| owner.dispute(dispute))
    }

    fn fraud_signals<'a>(&'a self, intent: &'a str) -> Answer<'a, FraudSignals> {
        self.call_owner(intent, |owner| owner.fraud_signals(intent))
    }

    fn refund_summary<'a>(&'a self, intent: &'a str) -> Answer<'a, RefundSummary> {
        self.call_owner(intent, |owner| owner.refund_summary(intent))
    }

    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        self.call_owner(intent, |owner| owner.charge_of(intent))
    }

    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        Box::pin(async move {
            let (index, cursor) = self.position_of(cursor);
            let Some(provider) = self.all.get(index) else { return Ok(Activity::default()) };

            let page = provider.activity(since_ms, cursor).await?;
            Ok(Activity { next: self.cursor_after(index, page.next), ..page })
        })
    }

    fn changes<'a>(&'a self, period_ms: Range<u64>, cursor: &'a str) -> Answer<'a, Changes> {
        Box::pin(async move {
            let (index, cursor) = self.position_of(cursor);
            let Some(provider) = self.all.get(index) else { return Ok(Changes::default()) };

            let page = provider.changes(period_ms, cursor).await?;
            Ok(Changes { next: self.cursor_after(index, page.next), ..page })
        })
    }

    fn lists_refunds(&self, intent: Option<&str>) -> bool {
        let mut owners =
            self.all.iter().filter(|provider| intent.is_none_or(|id| provider.owns(id)));
        owners.all(|owner| owner.lists_refunds(intent))
    }
}
