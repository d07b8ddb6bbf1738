//! Retries emails until the mail server accepts them. Every email of this server passes through here, and only those
//! that are not accepted at once are stored.
//!
//! ```text
//!   from the feed --attempt--> mailer            on an outage the email waits in the feed
//!                     '--deferred, over budget--.
//!   any other -----submit----> mailer           v
//!                     '--not accepted in 2 s--> queue in the cluster --retry, by any server--> mailer
//! ```
//!
//! The code handles these failures:
//! - The mail server is down, silent or over its quota: emails are retried for as long as that lasts.
//! - A recipient does not exist: the email is dropped. One that is deferred is retried for five days.
//! - This server is lost with its disk: `submit` returns only once the email is accepted or stored. An email that the
//!   server was sending is due again when its lease ends.
//! - Two servers want the same email: the cluster leases it to one.
//! - The reply that accepts an email is lost, or its removal fails: the repeat has the same Message-ID.
//! - The cluster does not take an email, before version 3, on a low disk or in an outage: this server keeps it in its
//!   folder, retries it, and hands it over as soon as it can. It is deleted here only after that.
//! - The token key is rotated: an email under an older key is encrypted again at its next attempt. A server that lacks
//!   the key leaves the email to the others.
//! - An old backup is restored: emails that were due more than five days ago are dropped, not sent.
//! - An account, a buyer or a friend is deleted: their emails are erased.
//! - An email waits for its budget, or is dropped while it does: its organiser sees that in the [`Backlog`].
//! - The queue grows: further emails are kept as text alone, so that more fit.
//! - The queue is full: new emails are refused. Organisers can't fill it, or take all connections.

mod backlog;
mod job;
mod local;
mod sender;
mod store;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use api_base::email::{Email, Fault, Mailer, unique_name};
use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use rowlock_client::budgets::DAY_MS;
use rowlock_client::email_queue::QueuedEmail;
use rowlock_client::transport::requests::Attempt;
use rowlock_client::types::OrganisationId;
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::keys::email_backlog::{DELAYED, DROPPED};
use rowlock_proto::ErrorCode;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

pub use self::backlog::Backlog;
pub use self::job::Priority;
pub(crate) use self::job::{Content, Job, Recipient};
pub(crate) use self::sender::Unsent;
use self::sender::{ATTEMPT_TIME_MAX, Sender};
pub(crate) use self::store::Place;
use self::store::Store;
use super::email_budget::EmailBudget;
use crate::telemetry::metrics::EmailMetrics;
use crate::tokens::Tokens;

/// Limits of concurrent attempts. Retries and messages leave some of the mailer's connections to other emails.
const RETRIES_MAX: usize = 3;
const MESSAGES_MAX: usize = 4;
const PERSONAL_MAX: usize = 10;
/// The pause before a retry is a quarter of the email's age, within these limits.
const PAUSE_MS_MIN: u64 = 1_000;
const OUTAGE_PAUSE_MS_MAX: u64 = 25_000;
const DEFERRED_PAUSE_MS_MAX: u64 = 10 * 60_000;
/// RFC 5321 recommends four to five days.
const DEFERRED_MS_MAX: u64 = 5 * DAY_MS;
/// An email that is over its budget is tried at midnight, and a few times before, in case the limit was raised.
const DELAYED_PAUSE_MS_MIN: u64 = 60_000;
const DELAYED_MS_MAX: u64 = 30 * DAY_MS;
/// A request waits this long for the first attempt, which paces whoever sends many emails.
const SUBMIT_TIME_MAX: Duration = Duration::from_secs(2);
const LEASE_MS: u64 = 60_000;
const _: () = assert!(ATTEMPT_TIME_MAX.as_millis() < LEASE_MS as u128);
/// Interval at which a server looks for emails that are due.
const POLL: Duration = Duration::from_secs(3);

/// The result of working on an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The email was accepted or rejected, or no longer applies.
    Done,
    /// A part of its work is done, and the next is due.
    Continued,
    Deferred,
    Outage,
    OverBudget,
    /// This server lacks its key, or is too old to understand it.
    Unreadable,
}

impl Outcome {
    pub(crate) fn of(attempt: &Result<(), Unsent>) -> Self {
        match attempt {
            Ok(()) => Self::Done,
            Err(unsent) if unsent.failure.fault == Fault::Deferred => Self::Deferred,
            Err(_) => Self::Outage,
        }
    }

    /// Returns the time of the next attempt; `None` if there is to be none.
    pub fn next_ms(self, queued_ms: u64, now_ms: u64) -> Option<u64> {
        let age_ms = now_ms.saturating_sub(queued_ms);
        let pause_ms = match self {
            Self::Continued => 0,
            Self::Outage => (age_ms / 4).clamp(PAUSE_MS_MIN, OUTAGE_PAUSE_MS_MAX),
            Self::Deferred | Self::Unreadable if age_ms < DEFERRED_MS_MAX => {
                (age_ms / 4).clamp(PAUSE_MS_MIN, DEFERRED_PAUSE_MS_MAX)
            }
            // The second allows for the difference to the cluster's clock.
            Self::OverBudget if age_ms < DELAYED_MS_MAX => {
                age_ms.max(DELAYED_PAUSE_MS_MIN).min(DAY_MS - now_ms % DAY_MS + 1_000)
            }
            Self::Done | Self::Deferred | Self::Unreadable | Self::OverBudget => return None,
        };
        Some(now_ms + pause_ms)
    }
}

/// Sends the email of a [`Content::Notice`]. Returns the entry's new JSON too, if that has changed.
pub(crate) type SendNotice<'a> =
    &'a (dyn Fn(String) -> BoxFuture<'static, (Outcome, Option<String>)> + Sync);

/// The queue keeps no client. It uses its caller's, so that the commands for a request's emails are steps of its attempt.
#[derive(Debug)]
pub struct EmailQueue {
    sender: Sender,
    store: Store,
    budget: Arc<EmailBudget>,
    metrics: EmailMetrics,
    retries: Semaphore,
    messages: Arc<Semaphore>,
    personal: Arc<Semaphore>,
    added: Notify,
}

fn full_problem() -> Problem {
    Problem::new(ErrorCode::Unavailable, "the email queue is full; try again later")
}

impl EmailQueue {
    pub(crate) fn new(
        tokens: &Tokens,
        mailer: Arc<dyn Mailer>,
        budget: Arc<EmailBudget>,
        metrics: EmailMetrics,
        directory: Option<PathBuf>,
    ) -> Self {
        Self {
            sender: Sender::new(mailer, metrics.clone()),
            store: Store::new(tokens, directory, metrics.clone()),
            budget,
            metrics,
            retries: Semaphore::new(RETRIES_MAX),
            messages: Arc::new(Semaphore::new(MESSAGES_MAX)),
            personal: Arc::new(Semaphore::new(PERSONAL_MAX)),
            added: Notify::new(),
        }
    }

    /// Takes over the emails that an earlier run left in the folder. Call it before any email is sent.
    pub async fn resume(&self) -> std::io::Result<()> {
        self.store.resume().await
    }

    /// Moves the emails that only this server has to the cluster, as far as it takes them.
    pub async fn hand_over(&self, inventory: &Client) {
        self.store.hand_over(inventory).await;
    }

    /// Returns the number of emails that only this server has.
    pub fn unshared(&self) -> i64 {
        self.metrics.queued()
    }

    /// Deletes the emails of a recipient.
    pub(crate) async fn erase(
        &self,
        inventory: &Client,
        recipient: Recipient,
    ) -> Result<(), Error> {
        Box::pin(self.store.erase(inventory, recipient.key())).await
    }

    /// Sends an email, or else queues it. Fails only if the queue is full.
    pub async fn submit(
        self: &Arc<Self>,
        inventory: &Client,
        email: Email,
        priority: Priority,
    ) -> Result<(), Problem> {
        self.submit_to(inventory, Recipient::Address(email.to.clone()), email, priority).await
    }

    /// Like [`Self::submit`], for an email that is erased with `recipient`.
    pub(crate) async fn submit_to(
        self: &Arc<Self>,
        inventory: &Client,
        recipient: Recipient,
        mut email: Email,
        priority: Priority,
    ) -> Result<(), Problem> {
        email.dedup_key.get_or_insert_with(unique_name);
        let job = Job { recipient: recipient.key(), ..Job::email(email.clone(), priority, None) };
        Box::pin(self.submit_as(inventory, email, job)).await
    }

    /// Like [`Self::submit`]. If a `seller`'s staff have caused the email, it waits until their budget allows it.
    pub async fn submit_for(
        self: &Arc<Self>,
        inventory: &Client,
        seller: Option<OrganisationId>,
        mut email: Email,
    ) -> Result<(), Problem> {
        if self.is_within_budget(inventory, seller, &mut email).await {
            return self.submit(inventory, email, Priority::Personal).await;
        }
        let job = Job::email(email, Priority::Delayed, seller);
        self.add(inventory, job, Outcome::OverBudget).await
    }

    async fn is_within_budget(
        &self,
        inventory: &Client,
        seller: Option<OrganisationId>,
        email: &mut Email,
    ) -> bool {
        let Some(seller) = seller else { return true };
        self.budget.admit(inventory, seller, email.dedup_key.get_or_insert_with(unique_name)).await
    }

    /// Sends an email, or else queues `job` in its place.
    pub(crate) async fn submit_as(
        self: &Arc<Self>,
        inventory: &Client,
        email: Email,
        job: Job,
    ) -> Result<(), Problem> {
        if inventory.attempt().is_some_and(Attempt::is_replay) {
            return Ok(());
        }
        let deadline = Instant::now() + SUBMIT_TIME_MAX;
        let permits = if job.priority == Priority::Bulk { &self.messages } else { &self.personal };
        if self.sender.is_failing() {
            return self.add(inventory, job, Outcome::Continued).await;
        }
        let Ok(permit) = timeout_at(deadline, Arc::clone(permits).acquire_owned()).await else {
            return self.add(inventory, job, Outcome::Continued).await;
        };
        let queue = Arc::clone(self);
        let attempt = async move {
            let _permit = permit;
            Outcome::of(&queue.attempt(email).await)
        };
        let mut attempt = tokio::spawn(attempt.boxed()).map(|it| it.unwrap_or(Outcome::Outage));
        if let Ok(outcome) = timeout_at(deadline, &mut attempt).await {
            return self.add(inventory, job, outcome).await;
        }
        let entry = self
            .store
            .add(inventory, job, time::now_ms() + LEASE_MS)
            .await
            .ok_or_else(full_problem)?;

        // The rest outlives the request, so it is no step of it.
        let (queue, inventory) = (Arc::clone(self), inventory.for_attempt(None));
        tokio::spawn(
            async move { queue.finish(&inventory, entry, attempt.await, None).await }.boxed(),
        );
        Ok(())
    }

    /// Makes one attempt. `Ok` means that the email was accepted, or rejected for good.
    pub(crate) async fn attempt(&self, email: Email) -> Result<(), Unsent> {
        self.sender.attempt(email).await
    }

    /// Queues a job for the attempt that follows `outcome`. Fails only if the queue is full.
    pub(crate) async fn add(
        &self,
        inventory: &Client,
        job: Job,
        outcome: Outcome,
    ) -> Result<(), Problem> {
        let now_ms = time::now_ms();
        if let Some(due_ms) = outcome.next_ms(now_ms, now_ms) {
            let holder = backlog::holder_of(&job.content);
            if Box::pin(self.store.add(inventory, job, due_ms)).await.is_none() {
                // After an outage, the feed delivers the email's change again.
                if outcome != Outcome::Outage {
                    backlog::record(inventory, holder, DROPPED).await;
                }
                return Err(full_problem());
            }
            if outcome == Outcome::OverBudget {
                backlog::record(inventory, holder, DELAYED).await;
            }
        }
        if outcome == Outcome::Continued {
            self.added.notify_waiters();
        }
        Ok(())
    }

    pub(crate) fn give_up(&self, reason: &str) {
        self.metrics.count("dropped");
        tracing::warn!(reason, "an email was dropped");
    }

    /// Retries the emails of one place until `stop`.
    pub(crate) async fn run(
        &self,
        inventory: &Client,
        place: Place,
        send: SendNotice<'_>,
        stop: &CancellationToken,
    ) {
        while !stop.is_cancelled() {
            let added = self.added.notified();
            if !self.retry_due(inventory, place, 0, send, stop).await {
                stop.run_until_cancelled(tokio::time::timeout(POLL, added).map(drop)).await;
            }
        }
    }

    /// Retries the first emails that are due within `ahead_ms`. Returns true if this server got any of them.
    pub(crate) async fn retry_due(
        &self,
        inventory: &Client,
        place: Place,
        ahead_ms: u64,
        send: SendNotice<'_>,
        stop: &CancellationToken,
    ) -> bool {
        let due = stop
            .run_until_cancelled(self.store.due(inventory, place, time::now_ms() + ahead_ms))
            .await;
        let retry = |entry| async move {
            let _permit = self.retries.acquire().await;
            !stop.is_cancelled()
                && self.retry(inventory, entry, time::now_ms() + ahead_ms, send).await
        };
        join_all(due.unwrap_or_default().into_iter().map(retry)).await.contains(&true)
    }

    async fn retry(
        &self,
        inventory: &Client,
        mut entry: QueuedEmail,
        now_ms: u64,
        send: SendNotice<'_>,
    ) -> bool {
        let is_outdated = entry.due_ms.saturating_add(DEFERRED_MS_MAX) < now_ms;
        let found = self.store.decrypt(&entry);
        let renewed = found.as_ref().filter(|(_, has_older_key)| *has_older_key).map(|it| &it.0);
        if !self.store.postpone(inventory, &mut entry, now_ms + LEASE_MS, renewed).await {
            return false;
        }
        let holder = found.as_ref().and_then(|it| backlog::holder_of(&it.0));
        let (outcome, changed) = match found.map(|it| it.0) {
            _ if is_outdated => {
                self.give_up("no server has tried it for five days");
                (Outcome::Done, None)
            }
            Some(Content::Notice { json, event }) => {
                let (outcome, changed) = send(json).await;
                (outcome, changed.map(|json| Content::Notice { json, event }))
            }
            Some(Content::Email { mut email, seller }) => {
                if self.is_within_budget(inventory, seller.map(OrganisationId), &mut email).await {
                    let outcome = Outcome::of(&self.attempt(Email::clone(&email)).await);
                    (outcome, seller.map(|_| Content::Email { email, seller: None }))
                } else {
                    (Outcome::OverBudget, None)
                }
            }
            None => {
                tracing::warn!("a queued email can't be decrypted; add its key to --token-key");
                (Outcome::Unreadable, None)
            }
        };
        if is_outdated || outcome == Outcome::OverBudget {
            let waits = outcome.next_ms(entry.queued_ms, time::now_ms()).is_some();
            backlog::record(inventory, holder, if waits { DELAYED } else { DROPPED }).await;
        }
        self.finish(inventory, entry, outcome, changed).await;
        if outcome == Outcome::Outage {
            // The permit is kept for a moment, so that a long queue doesn't flood a server that is in trouble.
            tokio::time::sleep(Duration::from_millis(PAUSE_MS_MIN)).await;
        }
        true
    }

    async fn finish(
        &self,
        inventory: &Client,
        mut entry: QueuedEmail,
        outcome: Outcome,
        changed: Option<Content>,
    ) {
        if let Some(due_ms) = outcome.next_ms(entry.queued_ms, time::now_ms()) {
            self.store.postpone(inventory, &mut entry, due_ms, changed.as_ref()).await;
            return;
        }
        if outcome != Outcome::Done {
            self.give_up("it has waited too long");
        }
        self.store.remove(inventory, &entry).await;
    }
}
