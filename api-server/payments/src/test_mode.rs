//! A provider of play money that marks its ids for good. What was paid with play money stays marked when the shop
//! takes real money, and its tickets never open a door.
//!
//! Providers tell test payments from real ones by the key of the request, and not by their ids.

use std::sync::Arc;
use std::time::Duration;

use crate::provider::{
    Answer, CardForm, Dispute, Error, Facts, Intent, NewIntent, NewRefund, Notice, NoticeRefused,
    PaidBack, Provider, Trail,
};
use crate::sandbox;

/// Prefix of the ids of test payments. The sandbox's own ids need none: they are recognisable.
const MARK: &str = "test_";

/// Returns true if the payment with this intent was made with play money.
pub fn is_play_money(intent: &str) -> bool {
    intent.starts_with(MARK) || intent.starts_with(sandbox::INTENT)
}

/// An id as the provider's own pages show it.
pub fn plain(id: &str) -> &str {
    id.strip_prefix(MARK).unwrap_or(id)
}

pub fn marked(id: String) -> String {
    if id.is_empty() || is_play_money(&id) { id } else { format!("{MARK}{id}") }
}

fn marked_intent(intent: Intent) -> Intent {
    Intent { id: marked(intent.id), ..intent }
}

/// Wraps a provider that takes play money, so that the ids of its payments say so.
pub fn told_apart(provider: Arc<dyn Provider>) -> Arc<dyn Provider> {
    if provider.is_test() { Arc::new(Marked { inner: provider }) } else { provider }
}

#[derive(Debug)]
struct Marked {
    inner: Arc<dyn Provider>,
}

impl Marked {
    fn intent<'a>(&'a self, answer: Answer<'a, Intent>) -> Answer<'a, Intent> {
        Box::pin(async move { answer.await.map(marked_intent) })
    }
}

impl Provider for Marked {
    fn name(&self) -> &'static str {
        self.inner.name()
    }
    fn is_test(&self) -> bool {
        self.inner.is_test()
    }
    fn knows_method(&self, method: &str) -> bool {
        self.inner.knows_method(method)
    }
    fn can_charge(&self, method: &str, amount: u64, currency: &str) -> bool {
        self.inner.can_charge(method, amount, currency)
    }
    fn least_charge(&self, method: &str, currency: &str) -> u64 {
        self.inner.least_charge(method, currency)
    }
    fn owns(&self, id: &str) -> bool {
        id.strip_prefix(MARK).is_some_and(|id| self.inner.owns(id))
    }
    fn offered(&self) -> &[(&'static str, &'static str)] {
        self.inner.offered()
    }
    fn card_form(&self, amount: u64, currency: &str) -> Option<CardForm> {
        self.inner.card_form(amount, currency)
    }
    fn forgets(&self, intent: &str) -> bool {
        self.inner.forgets(plain(intent))
    }
    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        let previous = plain(&new.previous).to_owned();
        self.intent(self.inner.create(NewIntent { previous, ..new }))
    }
    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.intent(self.inner.confirm(plain(intent)))
    }
    fn capture<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.intent(self.inner.capture(plain(intent)))
    }
    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.intent(self.inner.cancel(plain(intent)))
    }
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.intent(self.inner.retrieve(plain(intent)))
    }
    fn find<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        let found = self.inner.find(request, plain(last));
        Box::pin(async move { Ok(found.await?.into_iter().map(marked_intent).collect()) })
    }
    fn trail<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Trail> {
        let found = self.inner.trail(request, plain(last));
        Box::pin(async move {
            let Trail { intents, rest } = found.await?;
            let intents = intents.into_iter().map(marked_intent).collect();
            Ok(Trail { intents, rest: marked(rest) })
        })
    }
    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        let intent = plain(&new.intent).to_owned();
        self.inner.refund(NewRefund { intent, ..new })
    }
    fn down_for(&self, method: &str) -> Option<Duration> {
        self.inner.down_for(method)
    }
    fn up(&self) -> Vec<(&'static str, bool)> {
        self.inner.up()
    }
    fn authenticate<'a>(
        &'a self,
        intent: &'a str,
        client_secret: &'a str,
        done: bool,
    ) -> Answer<'a, Intent> {
        self.intent(self.inner.authenticate(plain(intent), client_secret, done))
    }
    fn learn<'a>(&'a self, of: &'a str, signature: &'a str) -> Answer<'a, ()> {
        self.inner.learn(of, signature)
    }
    fn notice(
        &self,
        of: &str,
        signature: &str,
        body: &[u8],
        now_s: u64,
    ) -> Result<Notice, NoticeRefused> {
        self.inner.notice(of, signature, body, now_s).map(|notice| match notice {
            Notice::Intent { id, booking } => Notice::Intent { id: marked(id), booking },
            Notice::Dispute(id) => Notice::Dispute(marked(id)),
            Notice::PaidBack(id) => Notice::PaidBack(marked(id)),
            Notice::Other => Notice::Other,
        })
    }
    fn dispute<'a>(&'a self, dispute: &'a str) -> Answer<'a, Dispute> {
        let found = self.inner.dispute(plain(dispute));
        Box::pin(async move {
            let dispute: Result<Dispute, Error> = found.await;
            dispute.map(|it| Dispute { id: marked(it.id), intent: marked(it.intent), ..it })
        })
    }
    fn facts<'a>(&'a self, intent: &'a str) -> Answer<'a, Facts> {
        self.inner.facts(plain(intent))
    }
    fn paid_back<'a>(&'a self, intent: &'a str) -> Answer<'a, PaidBack> {
        self.inner.paid_back(plain(intent))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_play_money_is_marked_and_only_once() {
        assert_eq!(marked("pi_1".to_owned()), "test_pi_1");
        assert_eq!(marked("test_pi_1".to_owned()), "test_pi_1");
        assert_eq!(marked("pi_sandbox_1".to_owned()), "pi_sandbox_1");
        assert_eq!(marked(String::new()), "");
        assert!(is_play_money("test_pi_1") && is_play_money("pi_sandbox_1"));
        assert!(!is_play_money("pi_1") && !is_play_money(""));
        assert_eq!((plain("test_5O19"), plain("pi_1")), ("5O19", "pi_1"));
    }
}
