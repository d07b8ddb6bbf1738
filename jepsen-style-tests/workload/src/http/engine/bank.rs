//! A shop's own payment provider, in memory. It pays any refund, so that the checker sees one too many.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::engine::{BoxError, Payment, Provider, Refund, Status};
use rowlock_jepsen_base::sync::lock;

pub(super) struct Bank {
    random: Mutex<StdRng>,
    payments: Mutex<BTreeMap<String, Entry>>,
}

struct Entry {
    booking: String,
    amount: u64,
    status: Status,
    /// Amounts by idempotency key.
    refunds: BTreeMap<String, u64>,
}

impl Bank {
    pub(super) fn new(random: StdRng) -> Self {
        Self { random: Mutex::new(random), payments: Mutex::default() }
    }

    pub(super) fn open(&self, booking: String, amount: u64) -> String {
        let mut payments = lock(&self.payments);
        let id = format!("pay-{}", payments.len());
        payments.insert(
            id.clone(),
            Entry { booking, amount, status: Status::Created, refunds: BTreeMap::new() },
        );
        id
    }

    /// Moves a payment that is in one of the states `from`. Returns its state.
    pub(super) fn change(&self, id: &str, from: &[Status], to: Status) -> Status {
        let mut payments = lock(&self.payments);
        let Some(entry) = payments.get_mut(id) else { return Status::Canceled };
        if from.contains(&entry.status) {
            entry.status = to;
        }
        entry.status.clone()
    }

    pub(super) fn state(&self, id: &str) -> Status {
        self.change(id, &[], Status::Created)
    }

    /// Charges, authorises or declines a new payment.
    pub(super) fn decide(&self, id: &str) -> Status {
        let to = match lock(&self.random).random_range(0..4) {
            0 => Status::Declined("no funds".to_owned()),
            1 => Status::Authorized,
            _ => Status::Charged,
        };
        self.change(id, &[Status::Created], to)
    }

    pub(super) fn void(&self, id: &str) -> Status {
        self.change(id, &[Status::Created, Status::Authorized], Status::Canceled)
    }

    /// Refunds `amount`, or else all, once for each key.
    pub(super) fn pay_back(&self, id: &str, key: &str, amount: Option<u64>) {
        if let Some(entry) = lock(&self.payments).get_mut(id) {
            entry.refunds.entry(key.to_owned()).or_insert(amount.unwrap_or(entry.amount));
        }
    }

    /// Returns the sums that were taken for a booking, and paid back.
    pub(super) fn account(&self, booking: &str) -> (u64, u64) {
        let payments = lock(&self.payments);
        let own = || payments.values().filter(|it| it.booking == booking);
        let taken = own().filter(|it| matches!(it.status, Status::Charged | Status::Authorized));
        (taken.map(|it| it.amount).sum(), own().flat_map(|it| it.refunds.values()).sum())
    }

    /// Loses some requests, and some answers.
    fn call<T>(&self, act: impl FnOnce() -> T) -> Result<T, BoxError> {
        let roll = lock(&self.random).random_range(0..20);
        (roll != 0).then(act).filter(|_| roll != 1).ok_or_else(|| "injected timeout".into())
    }
}

impl Provider for Bank {
    fn name(&self) -> &'static str {
        "bank"
    }

    async fn create(&self, payment: &Payment) -> Result<String, BoxError> {
        self.call(|| self.open(payment.order.to_string(), payment.amount))
    }

    async fn charge(&self, id: &str) -> Result<Status, BoxError> {
        self.call(|| self.decide(id))
    }

    async fn status(&self, id: &str) -> Result<Status, BoxError> {
        self.call(|| self.state(id))
    }

    async fn cancel(&self, id: &str) -> Result<Status, BoxError> {
        self.call(|| self.void(id))
    }

    async fn capture(&self, id: &str) -> Result<Status, BoxError> {
        self.call(|| self.change(id, &[Status::Authorized], Status::Charged))
    }

    async fn refund(&self, refund: &Refund) -> Result<String, BoxError> {
        self.call(|| self.pay_back(&refund.payment, &refund.key, Some(refund.amount)))?;
        Ok(refund.key.clone())
    }
}
