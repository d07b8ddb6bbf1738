//! A payment provider's ledger, and its possible answers.
//!
//! As strict as Stripe: an intent that was refused can be confirmed again until it is cancelled, and one that the bank
//! is still processing can't be cancelled.

use api_payments::provider::{Action, Intent, IntentState};

/// Attempts to pay that one model can have.
pub(super) const ATTEMPTS_MAX: usize = 3;

/// Answer of the bank to a request for money.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Word {
    Pays,
    Refuses,
    /// The customer must approve first.
    Asks,
    /// The answer comes later.
    Thinks,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Money {
    Unconfirmed,
    Asking,
    Thinking,
    Refused,
    Authorized,
    Charged,
    Canceled,
    GivenBack,
}

impl Money {
    /// Returns true if it can still be charged.
    pub(super) const fn lives(self) -> bool {
        match self {
            Self::Unconfirmed
            | Self::Asking
            | Self::Thinking
            | Self::Refused
            | Self::Authorized => true,
            Self::Charged | Self::Canceled | Self::GivenBack => false,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct IntentRecord {
    pub(super) money: Money,
    /// The intent was attached in the log at some time.
    pub(super) logged: bool,
}

/// The intents of one booking, by attempt. An intent's name contains its attempt.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Ledger([Option<IntentRecord>; ATTEMPTS_MAX]);

const PREFIX: &str = "pi_";

impl Ledger {
    fn record(&mut self, intent: &str) -> Option<&mut IntentRecord> {
        let attempt: usize = intent.strip_prefix(PREFIX)?.parse().ok()?;
        self.0.get_mut(attempt.checked_sub(1)?)?.as_mut()
    }

    pub(super) fn name(attempt: u32) -> String {
        format!("{PREFIX}{attempt}")
    }

    pub(super) fn records(&self) -> impl Iterator<Item = (u32, IntentRecord)> {
        (1..).zip(self.0).filter_map(|(attempt, record)| Some((attempt, record?)))
    }

    pub(super) fn money(&self, intent: &str) -> Option<Money> {
        let mut ledger = *self;
        ledger.record(intent).map(|record| record.money)
    }

    /// Returns the provider's state of an intent. `None`: there is none of this name.
    pub(super) fn show(&self, intent: &str) -> Option<Intent> {
        let state = match self.money(intent)? {
            Money::Unconfirmed => IntentState::RequiresConfirmation,
            Money::Asking => IntentState::RequiresAction(Action::default()),
            Money::Thinking => IntentState::Processing,
            Money::Refused => IntentState::Refused("card_declined".to_owned()),
            Money::Authorized => IntentState::Authorized,
            Money::Charged | Money::GivenBack => IntentState::Succeeded,
            Money::Canceled => IntentState::Canceled,
        };
        Some(Intent {
            id: intent.to_owned(),
            state,
            booking: String::new(),
            event: String::new(),
            amount: 0,
            currency: String::new(),
            method: String::new(),
            request: String::new(),
            fingerprint: String::new(),
        })
    }

    /// Creates the intent of an attempt. The same attempt gets the same intent.
    pub(super) fn create(&mut self, attempt: u32) -> Option<Intent> {
        let place = usize::try_from(attempt).ok()?.checked_sub(1)?;
        let record = self.0.get_mut(place)?;
        record.get_or_insert(IntentRecord { money: Money::Unconfirmed, logged: false });
        self.show(&Self::name(attempt))
    }

    pub(super) fn log(&mut self, intent: &str) {
        if let Some(record) = self.record(intent) {
            record.logged = true;
        }
    }

    /// `apart`: money is authorised first, and captured later.
    pub(super) fn confirm(&mut self, intent: &str, word: Word, apart: bool) {
        self.turn(intent, |money| match money {
            Money::Unconfirmed | Money::Refused => said(word, apart),
            other => other,
        });
    }

    /// Applies a later answer of the bank, or of the customer whom it asked.
    pub(super) fn answer(&mut self, intent: &str, word: Word, apart: bool) {
        self.turn(intent, |money| match money {
            Money::Asking | Money::Thinking => said(word, apart),
            other => other,
        });
    }

    /// Captures authorised money. The authorisation may have expired.
    pub(super) fn capture(&mut self, intent: &str, word: Word) {
        self.turn(intent, |money| match (money, word) {
            (Money::Authorized, Word::Pays) => Money::Charged,
            (Money::Authorized, _) => Money::Canceled,
            (other, _) => other,
        });
    }

    pub(super) fn cancel(&mut self, intent: &str) {
        self.turn(intent, |money| match money {
            Money::Unconfirmed | Money::Asking | Money::Refused | Money::Authorized => {
                Money::Canceled
            }
            other => other,
        });
    }

    /// Gives a charge back. Returns false if there was none.
    pub(super) fn refund(&mut self, intent: &str) -> bool {
        self.turn(intent, |money| match money {
            Money::Charged => Money::GivenBack,
            other => other,
        });
        self.money(intent) == Some(Money::GivenBack)
    }

    fn turn(&mut self, intent: &str, into: impl FnOnce(Money) -> Money) {
        if let Some(record) = self.record(intent) {
            record.money = into(record.money);
        }
    }
}

const fn said(word: Word, apart: bool) -> Money {
    match word {
        Word::Pays if apart => Money::Authorized,
        Word::Pays => Money::Charged,
        Word::Refuses => Money::Refused,
        Word::Asks => Money::Asking,
        Word::Thinks => Money::Thinking,
    }
}
