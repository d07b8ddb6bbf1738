//! A provider that keeps a ledger, and can stop or fail before and after each call.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard};

use tokio::sync::Notify;

use super::*;

pub(super) struct Bank {
    pub(super) name: &'static str,
    ledger: Mutex<Ledger>,
    stopped: Notify,
    resumed: Notify,
}

pub(super) struct Ledger {
    /// The result of a charge.
    pub(super) card: Status,
    /// Ids are indexes. `create` ignores its key, which the engine must not depend on.
    pub(super) payments: Vec<(u64, Status)>,
    pub(super) fail_at: Option<&'static str>,
    pub(super) stop_at: Option<&'static str>,
    refunds: BTreeMap<String, u64>,
}

impl Bank {
    pub(super) fn new(card: Status) -> Self {
        let ledger = Ledger {
            card,
            payments: Vec::new(),
            fail_at: None,
            stop_at: None,
            refunds: BTreeMap::new(),
        };
        Self { name: "bank", ledger: ledger.into(), stopped: Notify::new(), resumed: Notify::new() }
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap()
    }

    pub(super) fn balance(&self) -> u64 {
        let ledger = self.ledger();
        let taken = ledger
            .payments
            .iter()
            .filter(|it| matches!(it.1, Status::Charged | Status::Authorized));
        taken.map(|it| it.0).sum::<u64>() - ledger.refunds.values().sum::<u64>()
    }

    /// Runs `call` up to a point such as "after charge". Await the result to go on, or drop it to crash.
    pub(super) async fn run_until<F: Future>(&self, point: &'static str, call: F) -> Pin<Box<F>> {
        self.ledger().stop_at = Some(point);
        let mut call = Box::pin(call);
        tokio::select! {
            _ = &mut call => panic!("{point} was not reached"),
            () = self.stopped.notified() => self.resumed.notify_waiters(),
        }
        call
    }

    async fn pass(&self, point: String) -> Result<(), BoxError> {
        if self.ledger().stop_at.take_if(|it| *it == point).is_some() {
            self.stopped.notify_one();
            self.resumed.notified().await;
        }
        self.ledger().fail_at.take_if(|it| *it == point).map_or(Ok(()), |it| Err(it.into()))
    }

    async fn call<T>(
        &self,
        name: &str,
        work: impl FnOnce(&mut Ledger) -> T,
    ) -> Result<T, BoxError> {
        self.pass(format!("before {name}")).await?;
        let answer = work(&mut self.ledger());
        self.pass(format!("after {name}")).await.map(|()| answer)
    }

    async fn change(
        &self,
        name: &str,
        id: &str,
        from: fn(&Status) -> bool,
        to: Status,
    ) -> Result<Status, BoxError> {
        self.call(name, |ledger| {
            let status = &mut ledger.payments[id.parse::<usize>().unwrap()].1;
            if from(status) {
                *status = to;
            }
            status.clone()
        })
        .await
    }
}

impl Provider for Bank {
    fn name(&self) -> &str {
        self.name
    }

    async fn create(&self, payment: &Payment) -> Result<String, BoxError> {
        self.call("create", |ledger| {
            ledger.payments.push((payment.amount, Status::Created));
            (ledger.payments.len() - 1).to_string()
        })
        .await
    }

    async fn charge(&self, id: &str) -> Result<Status, BoxError> {
        let card = self.ledger().card.clone();
        self.change("charge", id, |it| matches!(it, Status::Created | Status::Declined(_)), card)
            .await
    }

    async fn status(&self, id: &str) -> Result<Status, BoxError> {
        self.change("status", id, |_| false, Status::Created).await
    }

    async fn cancel(&self, id: &str) -> Result<Status, BoxError> {
        self.change(
            "cancel",
            id,
            |it| !matches!(it, Status::Charged | Status::Processing),
            Status::Canceled,
        )
        .await
    }

    async fn capture(&self, id: &str) -> Result<Status, BoxError> {
        self.change("capture", id, |it| *it == Status::Authorized, Status::Charged).await
    }

    async fn refund(&self, refund: &Refund) -> Result<String, BoxError> {
        self.call("refund", |ledger| ledger.refunds.insert(refund.key.clone(), refund.amount))
            .await?;
        Ok(refund.key.clone())
    }
}
