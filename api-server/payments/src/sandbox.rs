//! The sandbox: an embedded test provider that understands Stripe's published test payment methods.
//!
//! The ledger is one file of JSON lines that every API server of a playground shares. A call locks the file, reads what
//! others wrote, decides, appends one line, and unlocks. An incomplete line from a server that died is skipped: its
//! call was never answered.

use std::collections::HashMap;
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::secret::Secret;
use serde::{Deserialize, Serialize};

use crate::provider::{
    Action, ActivePayment, Activity, Answer, Charge, Entry, Error, FraudSignals, Intent,
    IntentState, NewIntent, NewRefund, Provider,
};
use crate::refund_plan::Next;

/// Prefix of the sandbox's intent ids. No other provider uses it.
pub(crate) const INTENT: &str = "pi_sandbox_";
/// Number of payments on a page of activity.
const PAGE: usize = 100;

#[derive(Clone, Debug)]
pub struct Sandbox {
    ledger: Arc<Mutex<Ledger>>,
    delay: Duration,
}

#[derive(Debug)]
struct Ledger {
    file: File,
    /// Offset up to which the file was read.
    read: u64,
    intents: HashMap<String, Intent>,
    by_key: HashMap<String, String>,
    by_request: HashMap<String, Vec<String>>,
    /// Refunds by intent.
    refunds: HashMap<String, Vec<Entry>>,
    /// Charges and refunds with their times, in the order of the file.
    activity: Vec<(u64, ActivePayment)>,
}

/// One line of the ledger file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "lowercase")]
enum Line {
    Create {
        intent: String,
        key: String,
        booking: String,
        #[serde(default)]
        event: String,
        amount: u64,
        currency: String,
        method: String,
        #[serde(default)]
        request: String,
        #[serde(default)]
        fingerprint: String,
        at: String,
    },
    /// The bank asks the customer to authenticate.
    Challenge {
        intent: String,
        secret: String,
        at: String,
    },
    Succeed {
        intent: String,
        amount: u64,
        at: String,
    },
    Decline {
        intent: String,
        reason: String,
        at: String,
    },
    Cancel {
        intent: String,
        at: String,
    },
    Refund {
        #[serde(default)]
        refund: String,
        #[serde(default)]
        key: String,
        #[serde(default, skip_serializing_if = "String::is_empty")]
        note: String,
        intent: String,
        amount: u64,
        at: String,
    },
}

impl Sandbox {
    pub fn open(path: &Path) -> std::io::Result<Self> {
        let file = OpenOptions::new().read(true).append(true).create(true).open(path)?;
        let ledger = Ledger {
            file,
            read: 0,
            intents: HashMap::new(),
            by_key: HashMap::new(),
            by_request: HashMap::new(),
            refunds: HashMap::new(),
            activity: Vec::new(),
        };
        Ok(Self { ledger: Arc::new(Mutex::new(ledger)), delay: Duration::ZERO })
    }

    /// Lets each call take this long, as that of a real provider does.
    #[must_use]
    pub fn with_delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    fn with_ledger<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Ledger) -> Result<T, Error> + Send + 'static,
    ) -> Answer<'_, T> {
        let ledger = Arc::clone(&self.ledger);
        Box::pin(async move {
            if !self.delay.is_zero() {
                tokio::time::sleep(self.delay).await;
            }

            // The file lock blocks while another server holds it, so the job must not run on an async worker.
            let work = tokio::task::spawn_blocking(move || {
                let mut ledger = ledger.lock().unwrap_or_else(PoisonError::into_inner);
                ledger.with_file_lock(job)
            });
            work.await.map_err(|error| Error::no_response(error.to_string()))?
        })
    }
}

impl Ledger {
    fn with_file_lock<T>(
        &mut self,
        job: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let no_response =
            |error: std::io::Error| Error::no_response(format!("sandbox ledger: {error}"));

        // The job's error is returned only after the unlock. An early return would lock the other servers out.
        self.file.lock().map_err(no_response)?;
        let result = self.apply_new_lines().map_err(no_response).and_then(|()| job(self));
        self.file.unlock().map_err(no_response)?;
        result
    }

    /// Reads and applies the lines that other servers have appended since the last read.
    fn apply_new_lines(&mut self) -> std::io::Result<()> {
        self.file.seek(SeekFrom::Start(self.read))?;
        let mut text = Vec::new();
        self.file.read_to_end(&mut text)?;

        if text.last().is_some_and(|&byte| byte != b'\n') {
            // A server died while writing: the next entry begins on a new line.
            self.file.write_all(b"\n")?;
            text.push(b'\n');
        }

        self.read += text.len() as u64;
        for line in text.split(|&byte| byte == b'\n').filter(|line| !line.is_empty()) {
            match serde_json::from_slice(line) {
                Ok(line) => self.apply(line),
                Err(error) => {
                    tracing::warn!(%error, "skipping an invalid line of the sandbox ledger")
                }
            }
        }
        Ok(())
    }

    fn write(&mut self, line: Line) -> Result<(), Error> {
        let no_response = |error: String| Error::no_response(format!("sandbox ledger: {error}"));
        let mut text = serde_json::to_vec(&line).map_err(|error| no_response(error.to_string()))?;
        text.push(b'\n');

        self.file.write_all(&text).map_err(|error| no_response(error.to_string()))?;
        self.read += text.len() as u64;
        self.apply(line);
        Ok(())
    }

    fn apply(&mut self, line: Line) {
        match line {
            Line::Create {
                intent,
                key,
                booking,
                event,
                amount,
                currency,
                method,
                request,
                fingerprint,
                at: _,
            } => {
                self.by_key.insert(key, intent.clone());
                if !request.is_empty() {
                    self.by_request.entry(request.clone()).or_default().push(intent.clone());
                }

                let created = Intent {
                    id: intent.clone(),
                    state: IntentState::RequiresConfirmation,
                    booking,
                    event,
                    amount,
                    currency,
                    method,
                    request,
                    fingerprint,
                };
                self.intents.insert(intent, created);
            }
            Line::Challenge { intent, secret, at: _ } => {
                let redirect_url = format!("/sandbox/challenges/{intent}?secret={secret}");
                let action = Action { redirect_url, client_secret: Secret::new(secret) };
                self.set_state(&intent, IntentState::RequiresAction(action));
            }
            Line::Succeed { intent, at, amount: _ } => {
                self.set_state(&intent, IntentState::Succeeded);

                let charged_for = self.intents.get(&intent).map(|charged| charged.booking.clone());
                let at_ms = api_base::time::parse(&at).unwrap_or(u64::MAX);
                self.activity.push((at_ms, ActivePayment { intent, charged_for }));
            }
            Line::Decline { intent, reason, .. } => {
                self.set_state(&intent, IntentState::Declined(reason));
            }
            Line::Cancel { intent, .. } => self.set_state(&intent, IntentState::Canceled),
            Line::Refund { refund: id, key: name, note, intent, amount, at } => {
                let created_ms = api_base::time::parse(&at);
                let entry = Entry {
                    id,
                    name,
                    note,
                    amount,
                    created_ms,
                    is_effective: true,
                    is_pending: false,
                    failure_reason: String::new(),
                };
                self.refunds.entry(intent.clone()).or_default().push(entry);

                let payment = ActivePayment { intent, charged_for: None };
                self.activity.push((created_ms.unwrap_or(u64::MAX), payment));
            }
        }
    }

    fn set_state(&mut self, intent: &str, state: IntentState) {
        if let Some(known) = self.intents.get_mut(intent) {
            known.state = state;
        }
    }

    fn get(&self, intent: &str) -> Result<Intent, Error> {
        self.intents.get(intent).cloned().ok_or_else(|| Error::NoIntent(intent.to_owned()))
    }

    fn create(&mut self, new: NewIntent) -> Result<Intent, Error> {
        if let Some(id) = self.by_key.get(&new.key) {
            return self.get(id);
        }

        let intent = format!("{INTENT}{}", hex::encode(rand::random::<[u8; 12]>()));
        let NewIntent {
            key, booking, event, amount, currency, method, request, fingerprint, ..
        } = new;
        self.write(Line::Create {
            intent: intent.clone(),
            key,
            booking,
            event,
            amount,
            currency,
            method,
            request,
            fingerprint,
            at: now_rfc3339(),
        })?;
        self.get(&intent)
    }

    fn confirm(&mut self, id: &str) -> Result<Intent, Error> {
        let intent = self.get(id)?;
        if intent.state != IntentState::RequiresConfirmation {
            return Ok(intent);
        }

        if requires_authentication(&intent.method) {
            let secret = hex::encode(rand::random::<[u8; 16]>());
            self.write(Line::Challenge { intent: intent.id, secret, at: now_rfc3339() })?;
        } else {
            self.charge(&intent)?;
        }
        self.get(id)
    }

    fn charge(&mut self, known: &Intent) -> Result<(), Error> {
        let intent = known.id.clone();
        self.write(match decline_reason(&known.method) {
            Some(reason) => Line::Decline { intent, reason: reason.to_owned(), at: now_rfc3339() },
            None => Line::Succeed { intent, amount: known.amount, at: now_rfc3339() },
        })
    }

    /// Records the result of the customer's 3-D Secure challenge.
    fn complete_challenge(&mut self, id: &str, secret: &str, done: bool) -> Result<Intent, Error> {
        let intent = self.get(id)?;
        match &intent.state {
            IntentState::RequiresAction(action) if action.client_secret.reveal() == secret => {}
            IntentState::RequiresAction(_) => return Err(Error::NoIntent(id.to_owned())),
            // The challenge has already ended, so the intent is returned unchanged.
            IntentState::RequiresConfirmation
            | IntentState::Approved
            | IntentState::Processing
            | IntentState::Refused(_)
            | IntentState::Authorized
            | IntentState::Succeeded
            | IntentState::Declined(_)
            | IntentState::Canceled => return Ok(intent),
        }

        if done {
            self.charge(&intent)?;
        } else {
            let reason = "authentication_failed".to_owned();
            self.write(Line::Decline { intent: intent.id, reason, at: now_rfc3339() })?;
        }
        self.get(id)
    }

    fn cancel(&mut self, id: &str) -> Result<Intent, Error> {
        let intent = self.get(id)?;
        match intent.state {
            IntentState::RequiresConfirmation
            | IntentState::RequiresAction(_)
            | IntentState::Approved
            | IntentState::Processing
            | IntentState::Refused(_)
            | IntentState::Authorized => {
                self.write(Line::Cancel { intent: intent.id, at: now_rfc3339() })?;
            }
            IntentState::Succeeded | IntentState::Declined(_) | IntentState::Canceled => {}
        }
        self.get(id)
    }

    fn charge_of(&self, intent: &str) -> Result<Charge, Error> {
        let Intent { state, amount, currency, .. } = self.get(intent)?;
        if state != IntentState::Succeeded {
            return Err(Error::Refused(format!("{intent} was not charged")));
        }

        let refunds = self.refunds.get(intent).cloned().unwrap_or_default();
        Ok(Charge { amount, currency, amount_step: 1, refunds, lists_chargebacks: false })
    }

    fn refund(&mut self, new: &NewRefund) -> Result<String, Error> {
        let charge = self.charge_of(&new.intent)?;
        let planned = match charge.next_step(new, false) {
            Next::Settle(reference) | Next::Wait(reference) => return Ok(reference),
            Next::GiveUp(reason) => return Err(Error::RefusedForGood(reason)),
            Next::Request(planned) => planned,
        };

        let left = charge.amount.saturating_sub(charge.refunded());
        let amount = planned.amount.unwrap_or(left);
        if amount > left {
            return Err(Error::Refused(format!(
                "only {left} of {} can still be refunded, but {amount} was requested",
                new.intent
            )));
        }

        let id = format!("re_{}", hex::encode(rand::random::<[u8; 12]>()));
        self.write(Line::Refund {
            refund: id.clone(),
            key: new.key.clone(),
            note: new.note.clone(),
            intent: new.intent.clone(),
            amount,
            at: now_rfc3339(),
        })?;

        let entry = Entry { id, amount, is_effective: true, ..Entry::default() };
        charge.settlement_reference(new, &entry)
    }

    /// Returns the newest page of the activity before position `end`. Going backwards ends although the file grows.
    fn activity(&self, since_ms: u64, end: usize) -> Activity {
        let earlier = self.activity.iter().enumerate().take(end).rev();
        let page: Vec<_> =
            earlier.filter(|(_, (at_ms, _))| *at_ms >= since_ms).take(PAGE).collect();

        let next = page.get(PAGE - 1).map(|(position, _)| position.to_string());
        let payments = page.into_iter().map(|(_, (_, payment))| payment.clone()).collect();
        Activity { payments, next }
    }
}

fn now_rfc3339() -> String {
    api_base::time::rfc3339(api_base::time::now_ms())
}

impl Provider for Sandbox {
    fn name(&self) -> &'static str {
        "sandbox"
    }

    fn is_test(&self) -> bool {
        true
    }

    fn supports_method(&self, method: &str) -> bool {
        is_known_method(method)
    }

    fn owns(&self, id: &str) -> bool {
        id.starts_with(INTENT)
    }

    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        &[
            ("pm_card_visa", "Test Visa card: succeeds"),
            ("pm_card_mastercard", "Test Mastercard: succeeds"),
            ("pm_card_visa_chargeDeclined", "Test card: declined"),
            ("pm_card_visa_chargeDeclinedInsufficientFunds", "Test card: insufficient funds"),
            ("pm_card_visa_chargeDeclinedProcessingError", "Test card: processing error"),
            ("pm_card_threeDSecure2Required", "Test card: needs 3-D Secure"),
        ]
    }

    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        self.with_ledger(move |ledger| ledger.create(new))
    }

    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let intent = intent.to_owned();
        self.with_ledger(move |ledger| ledger.confirm(&intent))
    }

    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let intent = intent.to_owned();
        self.with_ledger(move |ledger| ledger.cancel(&intent))
    }

    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let intent = intent.to_owned();
        self.with_ledger(move |ledger| ledger.get(&intent))
    }

    fn find_intents<'a>(&'a self, request: &'a str, _last: &'a str) -> Answer<'a, Vec<Intent>> {
        let request = request.to_owned();
        self.with_ledger(move |ledger| {
            let ids = ledger.by_request.get(&request).cloned().unwrap_or_default();
            ids.iter().map(|id| ledger.get(id)).collect()
        })
    }

    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        self.with_ledger(move |ledger| ledger.refund(&new))
    }

    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        let intent = intent.to_owned();
        self.with_ledger(move |ledger| ledger.charge_of(&intent))
    }

    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        // The first page has an empty cursor, and starts at the newest entry.
        let end = cursor.parse().unwrap_or(usize::MAX);
        self.with_ledger(move |ledger| Ok(ledger.activity(since_ms, end)))
    }

    fn fraud_signals<'a>(&'a self, intent: &'a str) -> Answer<'a, FraudSignals> {
        let intent = intent.to_owned();
        self.with_ledger(move |ledger| {
            let is_elevated = ledger.get(&intent)?.method == "pm_card_riskLevelElevated";
            Ok(FraudSignals { risk: is_elevated.then_some(70), card: None })
        })
    }

    fn complete_challenge<'a>(
        &'a self,
        intent: &'a str,
        client_secret: &'a str,
        done: bool,
    ) -> Answer<'a, Intent> {
        let intent = intent.to_owned();
        let secret = client_secret.to_owned();
        self.with_ledger(move |ledger| ledger.complete_challenge(&intent, &secret, done))
    }
}

/// Cards on Stripe's published test list that are charged without authentication.
const ACCEPTED: &[&str] = &[
    "visa",
    "visa_debit",
    "mastercard",
    "mastercard_debit",
    "mastercard_prepaid",
    "amex",
    "discover",
    "diners",
    "jcb",
    "unionpay",
    "us",
    "gb",
    "de",
    "fr",
    "nl",
    "es",
    "it",
    "at",
    "be",
    "ch",
    "se",
    "dk",
    "no",
    "fi",
    "ie",
    "pl",
    "pt",
    "ca",
    "mx",
    "br",
    "au",
    "nz",
    "jp",
    "cn",
    "hk",
    "sg",
    "in",
    "createDispute",
    "createDisputeInquiry",
    "createDisputeProductNotReceived",
    "threeDSecureOptional",
    "avsFail",
    "avsZipFail",
    "avsLine1Fail",
    "avsUnchecked",
    "cvcCheckFail",
    "bypassPending",
    "pendingRefund",
    "refundFail",
    "riskLevelElevated",
];

/// True for a method of the sandbox: `pm_card_…` of the published list, or `pm_` and then only letters and digits.
fn is_known_method(method: &str) -> bool {
    match method.strip_prefix("pm_card_") {
        Some(card) => {
            ACCEPTED.contains(&card)
                || card_decline_reason(card).is_some()
                || CHALLENGED.contains(&without_brand(card))
        }
        None => method.strip_prefix("pm_").is_some_and(|rest| {
            !rest.is_empty()
                && rest.len() <= 64
                && rest.bytes().all(|byte| byte.is_ascii_alphanumeric())
        }),
    }
}

fn decline_reason(method: &str) -> Option<&'static str> {
    card_decline_reason(method.strip_prefix("pm_card_")?)
}

/// Cards that require 3-D Secure.
const CHALLENGED: &[&str] = &[
    "authenticationRequired",
    "authenticationRequiredOnSetup",
    "authenticationRequiredSetupForOffSession",
    "authenticationRequiredChargeDeclinedInsufficientFunds",
    "threeDSecureRequired",
    "threeDSecure2Required",
    "threeDSecureRequiredChargeDeclined",
];

fn requires_authentication(method: &str) -> bool {
    method.strip_prefix("pm_card_").is_some_and(|card| CHALLENGED.contains(&without_brand(card)))
}

fn without_brand(card: &str) -> &str {
    card.strip_prefix("visa_").unwrap_or(card)
}

fn card_decline_reason(card: &str) -> Option<&'static str> {
    Some(match without_brand(card) {
        "chargeDeclined" | "chargeCustomerFail" | "threeDSecureRequiredChargeDeclined" => {
            "generic_decline"
        }
        "chargeDeclinedInsufficientFunds" => "insufficient_funds",
        "chargeDeclinedLostCard" => "lost_card",
        "chargeDeclinedStolenCard" => "stolen_card",
        "chargeDeclinedExpiredCard" => "expired_card",
        "chargeDeclinedIncorrectCvc" => "incorrect_cvc",
        "chargeDeclinedProcessingError" => "processing_error",
        "chargeDeclinedVelocityLimitExceeded" => "card_velocity_exceeded",
        "chargeDeclinedFraudulent" | "radarBlock" | "riskLevelHighest" => "fraudulent",
        "authenticationRequiredChargeDeclinedInsufficientFunds" => "insufficient_funds",
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
