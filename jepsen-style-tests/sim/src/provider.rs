//! A payment provider that keeps its own ledger and answers badly: late, out of order, or not at all, even if it did
//! what was asked.
//!
//! Its guarantees are those of a real one: a key creates one intent or refund; an intent is charged once or never; one
//! that is cancelled is never charged, not even by an earlier request that comes later.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use api_payments::provider::{Answer, Error, Intent, IntentState, NewIntent, NewRefund, Provider};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::money::Account;

/// Name of the payment method whose charges are refused.
pub const DECLINED: &str = "declined";
/// Of a thousand calls, the number that are lost on the way, and the number whose answers are lost on the way back.
const LOST: u32 = 60;
/// Of a thousand calls, the number that are done long after they were given up.
const LATE: u32 = 40;
const LATE_MS: std::ops::Range<u64> = 1_000..45_000;
const DELAY_MS: std::ops::Range<u64> = 5..400;

#[derive(Debug, Default)]
struct Ledger {
    intents: BTreeMap<String, Intent>,
    /// Intent by creation key.
    keys: BTreeMap<String, String>,
    /// Intent and amount of each refund, by its key.
    refunds: BTreeMap<String, (String, u64)>,
}

/// See the module. Clones share one provider.
#[derive(Clone, Debug)]
pub struct FlakyProvider {
    ledger: Arc<Mutex<Ledger>>,
    random: Arc<Mutex<StdRng>>,
    /// True: loses nothing, and is never late.
    fair: bool,
}

/// Fate of a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Delivery {
    Answered,
    NotDone,
    DoneUnanswered,
    DoneLate(Duration),
}

impl FlakyProvider {
    pub fn new(seed: u64) -> Self {
        let random = StdRng::seed_from_u64(seed ^ 0x6d6f_6e65_7900);
        Self { ledger: Arc::default(), random: Arc::new(Mutex::new(random)), fair: false }
    }

    /// Returns a provider that never misbehaves, for tests that cause faults of their own.
    pub fn fair() -> Self {
        Self { fair: true, ..Self::new(0) }
    }

    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        lock(&self.ledger)
    }

    /// By booking.
    pub fn accounts(&self) -> BTreeMap<String, Account> {
        let ledger = self.ledger();
        let mut accounts: BTreeMap<String, Account> = BTreeMap::new();
        for intent in ledger.intents.values() {
            let account = accounts.entry(intent.booking.clone()).or_default();
            if intent.state == IntentState::Succeeded {
                account.charges += 1;
                account.charged += intent.amount;
            }
            let refunds = ledger.refunds.values().filter(|(of, _)| *of == intent.id);
            account.refunded += refunds.map(|(_, amount)| amount).sum::<u64>();
        }
        accounts
    }

    fn delivery(&self) -> (Duration, Delivery) {
        let mut random = lock(&self.random);
        let delay = Duration::from_millis(random.random_range(DELAY_MS));
        let late = Duration::from_millis(random.random_range(LATE_MS));
        let delivery = match random.random_range(0..1_000) {
            _ if self.fair => Delivery::Answered,
            drawn if drawn < LOST => Delivery::NotDone,
            drawn if drawn < 2 * LOST => Delivery::DoneUnanswered,
            drawn if drawn < 2 * LOST + LATE => Delivery::DoneLate(late),
            _ => Delivery::Answered,
        };
        (delay, delivery)
    }

    /// Does what is asked, unless the call is lost on the way. The caller may be gone by then.
    async fn call<T: Send + 'static>(
        &self,
        act: impl Fn(&mut Ledger) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let (delay, delivery) = self.delivery();
        tokio::time::sleep(delay).await;
        let silent = || Error::no_response("no answer".to_owned());
        match delivery {
            Delivery::Answered => act(&mut self.ledger()),
            Delivery::NotDone => Err(silent()),
            Delivery::DoneUnanswered => {
                drop(act(&mut self.ledger()));
                std::future::pending().await
            }
            Delivery::DoneLate(after) => {
                let ledger = Arc::clone(&self.ledger);
                drop(tokio::spawn(async move {
                    tokio::time::sleep(after).await;
                    drop(act(&mut lock(&ledger)));
                }));
                Err(silent())
            }
        }
    }
}

impl Ledger {
    fn intent(&mut self, id: &str) -> Result<&mut Intent, Error> {
        self.intents.get_mut(id).ok_or_else(|| Error::NoIntent(id.to_owned()))
    }
}

impl Provider for FlakyProvider {
    fn name(&self) -> &'static str {
        "moody"
    }
    fn is_test(&self) -> bool {
        true
    }
    fn supports_method(&self, _method: &str) -> bool {
        true
    }
    fn offered_methods(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }

    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        Box::pin(self.call(move |ledger| {
            let id = ledger.keys.get(&new.key).cloned().unwrap_or_else(|| {
                let id = format!("in_{}", ledger.intents.len());
                let intent = Intent {
                    id: id.clone(),
                    state: IntentState::RequiresConfirmation,
                    booking: new.booking.clone(),
                    event: new.event.clone(),
                    amount: new.amount,
                    currency: new.currency.clone(),
                    method: new.method.clone(),
                    request: new.request.clone(),
                    fingerprint: new.fingerprint.clone(),
                };
                ledger.intents.insert(id.clone(), intent);
                ledger.keys.insert(new.key.clone(), id.clone());
                id
            });
            Ok(ledger.intent(&id)?.clone())
        }))
    }

    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let id = intent.to_owned();
        Box::pin(self.call(move |ledger| {
            let intent = ledger.intent(&id)?;
            if intent.state == IntentState::RequiresConfirmation {
                intent.state = if intent.method == DECLINED {
                    IntentState::Declined("card_declined".to_owned())
                } else {
                    IntentState::Succeeded
                };
            }
            Ok(intent.clone())
        }))
    }

    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let id = intent.to_owned();
        Box::pin(self.call(move |ledger| {
            let intent = ledger.intent(&id)?;
            if intent.state == IntentState::RequiresConfirmation {
                intent.state = IntentState::Canceled;
            }
            Ok(intent.clone())
        }))
    }

    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let id = intent.to_owned();
        Box::pin(self.call(move |ledger| Ok(ledger.intent(&id)?.clone())))
    }

    fn find_intents<'a>(&'a self, request: &'a str, _last: &'a str) -> Answer<'a, Vec<Intent>> {
        let request = request.to_owned();
        Box::pin(self.call(move |ledger| {
            let found = ledger.intents.values().filter(|intent| intent.request == request);
            Ok(found.cloned().collect())
        }))
    }

    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        Box::pin(self.call(move |ledger| {
            let intent = ledger.intent(&new.intent)?.clone();
            if !ledger.refunds.contains_key(&new.key) {
                let of = ledger.refunds.values().filter(|(of, _)| *of == new.intent);
                let gone: u64 = of.map(|(_, amount)| amount).sum();
                let left = if intent.state == IntentState::Succeeded {
                    intent.amount.saturating_sub(gone)
                } else {
                    0
                };
                let amount = new.amount.unwrap_or(left);
                if amount > left {
                    return Err(Error::Refused("more than was charged".to_owned()));
                }
                ledger.refunds.insert(new.key.clone(), (new.intent.clone(), amount));
            }
            Ok(format!("re_{}", new.key))
        }))
    }
}
