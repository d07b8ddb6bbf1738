//! A Stripe double for tests and fault runs: an HTTP server with Stripe's API, a ledger, and injectable faults.
//!
//! It honours idempotency keys, declines, asks for 3-D Secure, authorises money, charges without answering, and reports
//! everything by signed events, which the test delivers when it chooses. Must not: be used in production.

mod answers;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::secret::Secret;
use api_payments::stripe::wire::BOOKING;
use api_payments::stripe::{CALL_TIME_MAX, Config, Stripe};
use hmac::{Hmac, KeyInit, Mac};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use sha2::Sha256;

/// Secret that its webhooks are signed with.
pub const WEBHOOK_SECRET: &str = "whsec_of_the_fake";
pub const OLD_WEBHOOK_SECRET: &str = "whsec_of_yesterday";
pub const PUBLISHABLE_KEY: &str = "pk_test_of_the_fake";
pub const API_KEY: &str = "sk_test_of_the_fake";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Status {
    RequiresPaymentMethod,
    RequiresConfirmation,
    RequiresAction,
    RequiresCapture,
    Succeeded,
    Canceled,
}

#[derive(Clone, Debug)]
pub struct PspIntent {
    pub id: String,
    pub status: Status,
    pub amount: u64,
    currency: String,
    method: String,
    manual: bool,
    pub metadata: BTreeMap<String, String>,
    return_url: Option<String>,
    error: Option<&'static str>,
}

#[derive(Clone, Debug)]
struct PspRefund {
    id: String,
    intent: String,
    amount: u64,
    status: &'static str,
    metadata: BTreeMap<String, String>,
}

/// Fault of one call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The call is not carried out, and the connection breaks.
    Lost,
    /// The call is carried out, and the connection breaks.
    DoneUnanswered,
    /// The call is carried out, and never answered.
    DoneHung,
    /// The answer is a server error.
    Broken,
    /// The answer is that there are too many calls.
    TooMany,
    /// The call is carried out at once, and answered so much later.
    Slow(Duration),
    /// The connection breaks, and the call is carried out so much later: after newer ones.
    Late(Duration),
}

/// Random faults, drawn for each call.
#[derive(Debug)]
struct RandomFaults {
    random: StdRng,
    /// Number of calls in a thousand that have each fault.
    faults: Vec<(u32, Fault)>,
}

impl RandomFaults {
    fn draw(&mut self) -> Option<Fault> {
        let mut drawn = self.random.random_range(0..1_000_u32);
        for &(share, fault) in &self.faults {
            match drawn.checked_sub(share) {
                Some(rest) => drawn = rest,
                None => return Some(fault),
            }
        }
        None
    }
}

#[derive(Debug, Default)]
struct Ledger {
    intents: Vec<PspIntent>,
    refunds: Vec<PspRefund>,
    disputes: BTreeMap<String, Value>,
    /// Answers by idempotency key, each with its request.
    keys: BTreeMap<String, (String, u16, Value)>,
    /// The present answer repeats an earlier one, under the same key.
    replayed: bool,
    /// Number of refunds to refuse.
    refuse_refunds: u32,
    /// The account has no money: refunds wait for it.
    lacks_funds: bool,
    faults: VecDeque<(&'static str, Fault)>,
    random_faults: Option<RandomFaults>,
    down: bool,
    calls: u32,
    events: Vec<Value>,
}

/// Totals of a booking in the ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Account {
    pub charges: u32,
    pub charged: u64,
    pub refunded: u64,
    /// Authorised, and neither captured nor released.
    pub authorised: u64,
}

/// A cheap handle.
#[derive(Clone, Debug)]
pub struct Psp {
    ledger: Arc<Mutex<Ledger>>,
    pub url: String,
}

impl Psp {
    /// Serves on a free port until the runtime ends.
    pub async fn start() -> std::io::Result<Self> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let psp = Self { ledger: Arc::default(), url };
        let router = answers::router(psp.clone());
        drop(tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                tracing::error!(%error, "the provider's double ended");
            }
        }));
        Ok(psp)
    }

    /// Returns a client for this provider, as a server has one.
    pub fn client(&self, manual_capture: bool) -> Stripe {
        stripe_at(&self.url, manual_capture)
    }

    fn with_ledger<T>(&self, access: impl FnOnce(&mut Ledger) -> T) -> T {
        access(&mut self.ledger.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Makes the next call of this kind fail.
    pub fn fail_next(&self, operation: &'static str, fault: Fault) {
        self.with_ledger(|ledger| ledger.faults.push_back((operation, fault)));
    }

    /// Refuses so many refunds, each under its key.
    pub fn refuse_refunds(&self, refunds: u32) {
        self.with_ledger(|ledger| ledger.refuse_refunds = refunds);
    }

    /// Makes refunds wait for money in the account from now on.
    pub fn set_insufficient_funds(&self) {
        self.with_ledger(|ledger| ledger.lacks_funds = true);
    }

    /// Ends the pending refunds with this status.
    pub fn end_refunds(&self, status: &'static str) {
        self.with_ledger(|ledger| {
            ledger.lacks_funds = false;
            ledger.end_refunds(status);
        });
    }

    /// Gives so many of a thousand calls each fault from now on. Empty: none.
    pub fn fail_randomly(&self, seed: u64, faults: &[(u32, Fault)]) {
        let random_faults =
            RandomFaults { random: StdRng::seed_from_u64(seed), faults: faults.to_vec() };
        self.with_ledger(|ledger| ledger.random_faults = Some(random_faults));
    }

    /// Answers all calls with a server error while `down` is set.
    pub fn set_down(&self, down: bool) {
        self.with_ledger(|ledger| ledger.down = down);
    }

    pub fn calls(&self) -> u32 {
        self.with_ledger(|ledger| ledger.calls)
    }

    pub fn intents(&self) -> Vec<PspIntent> {
        self.with_ledger(|ledger| ledger.intents.clone())
    }

    pub fn account(&self, booking: &str) -> Account {
        self.accounts().remove(booking).unwrap_or_default()
    }

    /// By booking.
    pub fn accounts(&self) -> BTreeMap<String, Account> {
        self.with_ledger(|ledger| {
            let mut accounts: BTreeMap<String, Account> = BTreeMap::new();
            for intent in &ledger.intents {
                let booking = intent.metadata.get(BOOKING).cloned().unwrap_or_default();
                let account = accounts.entry(booking).or_default();
                match intent.status {
                    Status::Succeeded => {
                        account.charges += 1;
                        account.charged += intent.amount;
                    }
                    Status::RequiresCapture => account.authorised += intent.amount,
                    Status::RequiresPaymentMethod
                    | Status::RequiresConfirmation
                    | Status::RequiresAction
                    | Status::Canceled => {}
                }
                account.refunded += ledger.refunded(&intent.id);
            }
            accounts
        })
    }

    /// Lets the customers of all waiting intents answer their bank.
    pub fn authenticate_all(&self, done: bool) {
        self.with_ledger(|ledger| {
            for number in 0..ledger.intents.len() {
                if ledger.intents[number].status == Status::RequiresAction {
                    ledger.authenticated(number, done);
                }
            }
        });
    }

    /// Makes a charge for `booking` that no server asked for. Returns its id.
    pub fn charge_manually(&self, booking: &str, amount: u64) -> String {
        self.with_ledger(|ledger| ledger.charge_manually(booking, amount))
    }

    /// Charges an intent that was given up, after all.
    pub fn charge_abandoned(&self, intent: &str) {
        self.with_ledger(|ledger| ledger.charge_abandoned(intent));
    }

    /// Makes a refund as if in the provider's own pages.
    pub fn refund_manually(&self, intent: &str, amount: u64) {
        self.with_ledger(|ledger| {
            let metadata = BTreeMap::new();
            ledger.record_refund(intent, amount, metadata);
        });
    }

    /// Lets a customer's bank take money back, or return it.
    pub fn dispute(&self, id: &str, intent: &str, amount: u64, status: &str) {
        let dispute = json!({"id": id, "object": "dispute", "payment_intent": intent,
            "amount": amount, "reason": "fraudulent", "status": status, "charge": "ch_1"});
        self.with_ledger(|ledger| {
            let kind = match ledger.disputes.contains_key(id) {
                false => "charge.dispute.created",
                true => "charge.dispute.closed",
            };
            ledger.disputes.insert(id.to_owned(), dispute.clone());
            ledger.event(kind, dispute);
        });
    }

    /// Returns the events so far, oldest first.
    pub fn events(&self) -> Vec<Value> {
        self.events_after(0)
    }

    /// Returns the events after the first `seen`.
    pub fn events_after(&self, seen: usize) -> Vec<Value> {
        self.with_ledger(|ledger| ledger.events.iter().skip(seen).cloned().collect())
    }
}

pub fn stripe_at(url: &str, manual_capture: bool) -> Stripe {
    Stripe::new(Config {
        url: url.to_owned(),
        key: Secret::new(API_KEY),
        publishable_key: PUBLISHABLE_KEY.to_owned(),
        manual_capture,
        return_url: String::new(),
        call_time_max: CALL_TIME_MAX,
        webhook_secrets: vec![Secret::new(WEBHOOK_SECRET), Secret::new(OLD_WEBHOOK_SECRET)],
    })
    .expect("a client that needs no roots")
}

/// Returns the header that signs `body` at the time `at_s`.
pub fn signature(secret: &str, at_s: u64, body: &str) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("any length is a key");
    mac.update(format!("{at_s}.{body}").as_bytes());
    format!("t={at_s},v1={}", hex::encode(mac.finalize().into_bytes()))
}
