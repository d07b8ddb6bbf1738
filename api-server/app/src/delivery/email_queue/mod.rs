//! Retries emails until the mail server accepts them. Every email of this server passes through here, and only those
//! that are not accepted at once are stored.
//!
//! ```text
//!   from the feed --attempt--> mailer            on an outage the email waits in the feed
//!                     '--deferred, slow, budget-.
//!   any other -----submit----> mailer           v
//!                     '--not accepted in 2 s--> queue in the cluster --retry, by any server--> mailer
//! ```
//!
//! The code handles these failures:
//! - The mail server is down, silent or over its quota: emails are retried for as long as that lasts.
//! - The mail server is slow to confirm an email: the attempt goes on in the background, and keeps the email leased in the
//!   queue. Nobody repeats it meanwhile, and the feed moves on. If the cluster does not take the email, the feed waits.
//! - The mail server gets a whole email, and never confirms it: it gets at most five copies.
//! - The mail server allows fewer connections than are set: `connections` lowers their number.
//! - An offer expires, or an order changes, while its email waits for a connection: a `Recheck` drops the email.
//! - A recipient does not exist: the email is dropped. One that is deferred is retried for five days.
//! - This server is lost with its disk: `submit` returns only once the email is accepted or stored. An email that the
//!   server was sending is due again when its lease ends.
//! - This server stops: it begins no further dialogue, and waits for the open ones as long as it may (`until_finished`).
//!   Emails without a connection go to the cluster's queue, and are due at once. They can't simply stay in the feed,
//!   since later ones may have been sent.
//! - The cluster does not take an email, on a low disk, in an outage or because the queue is full: one from the feed stays
//!   there. Any other is sent if the mail server accepts it, and otherwise `submit` fails.
//! - Two servers want the same email: the cluster leases it to one. That is rare, since only one server polls a shard
//!   often (`retries::Role`).
//! - The reply that accepts an email is lost, or its removal fails: the repeat has the same Message-ID.
//! - An earlier release has left emails in this server's folder: `folder` moves them to the cluster.
//! - The token key is rotated: an email under an older key is encrypted again at its next attempt. A server that lacks
//!   the key leaves the email to the others.
//! - An old backup is restored: emails that were due more than five days ago are dropped, not sent.
//! - An account, a buyer or a friend is deleted: their emails are erased.
//! - An email waits for its budget, for as long as that takes: its organiser sees that in the [`Backlog`].
//! - The queue grows: further emails are kept as text alone, so that more fit.
//! - Organisers or anonymous callers flood the queue: each has a share of it. Organisers can't take all connections.

mod backlog;
pub mod connections;
mod folder;
mod job;
mod outcome;
mod retries;
mod sender;
mod store;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use api_base::email::{Email, Failure, Fault, Mailer, unique_name};
use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use rowlock_client::email_queue::QueuedEmail;
use rowlock_client::transport::requests::Attempt;
use rowlock_client::types::{EventId, OrganisationId};
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::keys::email_backlog::DELAYED;
use rowlock_facts::attributes::names::EmailBacklog;
use rowlock_proto::ErrorCode;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, timeout_at};

pub use self::backlog::Backlog;
use self::connections::Connections;
pub use self::job::Priority;
pub(crate) use self::job::{Job, Recipient};
pub use self::outcome::Outcome;
use self::retries::LEASE_MS;
pub(crate) use self::retries::{Prepared, Role};
pub(crate) use self::sender::Recheck;
use self::sender::{AtStop, Progress, Sender};
use self::store::Store;
use super::email_budget::EmailBudget;
use crate::telemetry::metrics::EmailMetrics;
use crate::tokens::Tokens;

/// Limit of concurrent retries of personal emails, and of all others.
const RETRIES_MAX: usize = 3;
/// Limit of concurrent first attempts of the personal emails that requests cause.
const PERSONAL_MAX: usize = 10;
/// Limit of concurrent first attempts that no request waits for. Further entries are left to the retries.
const UNAWAITED_MAX: usize = 64;
/// A request waits this long for the first attempt, which paces whoever sends many emails.
const SUBMIT_TIME_MAX: Duration = Duration::from_secs(2);

/// The queue keeps no client. It uses its caller's, so that the commands for a request's emails are steps of its attempt.
#[derive(Debug)]
pub struct EmailQueue {
    sender: Arc<Sender>,
    store: Store,
    /// The folder in which an earlier release may have left emails.
    folder: Option<PathBuf>,
    budget: Arc<EmailBudget>,
    metrics: EmailMetrics,
    personal_retries: Semaphore,
    bulk_retries: Semaphore,
    messages: Arc<Semaphore>,
    personal: Arc<Semaphore>,
    unawaited: Arc<Semaphore>,
    added: Notify,
    /// Has a receiver for each piece of work that a stopping server waits for.
    open_work: watch::Sender<()>,
}

fn not_stored_problem() -> Problem {
    Problem::new(ErrorCode::Unavailable, "the email queue is full or unavailable; try again later")
}

impl EmailQueue {
    pub(crate) fn new(
        tokens: &Tokens,
        mailer: Arc<dyn Mailer>,
        budget: Arc<EmailBudget>,
        metrics: EmailMetrics,
        folder: Option<PathBuf>,
    ) -> Self {
        let connections = mailer.concurrency();
        Self {
            sender: Arc::new(Sender::new(mailer, metrics.clone())),
            store: Store::new(tokens, metrics.clone()),
            folder,
            budget,
            metrics,
            personal_retries: Semaphore::new(RETRIES_MAX),
            bulk_retries: Semaphore::new(RETRIES_MAX),
            messages: Arc::new(Semaphore::new(connections)),
            personal: Arc::new(Semaphore::new(PERSONAL_MAX)),
            unawaited: Arc::new(Semaphore::new(UNAWAITED_MAX)),
            added: Notify::new(),
            open_work: watch::Sender::new(()),
        }
    }

    /// Leaves all emails whose dialogue has not begun to other servers.
    pub(crate) fn stop(&self) {
        self.sender.stop.cancel();
    }

    /// Makes [`Self::until_finished`] wait until the result is dropped.
    pub(crate) fn begin_work(&self) -> watch::Receiver<()> {
        self.open_work.subscribe()
    }

    /// Waits until no batch of the feed and no attempt is under way, and their outcomes are recorded.
    pub async fn until_finished(&self) {
        self.open_work.closed().await;
    }

    #[doc(hidden)]
    pub fn connections(&self) -> &Arc<Connections> {
        &self.sender.connections
    }

    /// Deletes the emails of a recipient.
    pub(crate) async fn erase(
        &self,
        inventory: &Client,
        recipient: Recipient,
    ) -> Result<(), Error> {
        Box::pin(inventory.erase_emails(recipient.key())).await.map(drop)
    }

    /// Sends an email, or else queues it. Fails if it can't be stored.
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
        Box::pin(self.submit_as(inventory, email, job, None)).await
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
        self.delay(inventory, job).await
    }

    /// Queues a job until its seller's budget allows it. Fails if it can't be stored.
    pub(crate) async fn delay(&self, inventory: &Client, job: Job) -> Result<(), Problem> {
        self.add(inventory, job, Outcome::OverBudget).await
    }

    /// Shows an event's organiser that emails which are kept outside the queue wait for the budget.
    pub(crate) async fn report_delay(inventory: &Client, event: EventId) {
        backlog::record(inventory, Some(EmailBacklog::of(event.0)), DELAYED).await;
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
        recheck: Recheck,
    ) -> Result<(), Problem> {
        if inventory.attempt().is_some_and(Attempt::is_replay) {
            return Ok(());
        }

        let _work = self.begin_work();
        let is_stopping = self.sender.stop.is_cancelled();
        if is_stopping && self.leave_to_others(inventory, job.clone()).await {
            return Ok(());
        }
        let at_stop = if is_stopping { AtStop::Send } else { AtStop::Leave };

        let deadline = Instant::now() + SUBMIT_TIME_MAX;
        let permits = if job.priority == Priority::Bulk { &self.messages } else { &self.personal };

        // The mail server may be back, so an email that the cluster does not take gets an attempt after all.
        if self.sender.is_failing()
            && self.add(inventory, job.clone(), Outcome::Continued).await.is_ok()
        {
            return Ok(());
        }
        let Ok(permit) = timeout_at(deadline, Arc::clone(permits).acquire_owned()).await else {
            return self.add(inventory, job, Outcome::Continued).await;
        };

        let (sender, priority) = (Arc::clone(&self.sender), job.priority);
        let attempt = async move {
            let progress = sender.attempt(email, priority, recheck, at_stop).await;
            drop(permit);
            let sent = match progress {
                Some(Progress::Ended(sent)) => sent,
                Some(Progress::Waiting(rest)) => rest.await,
                None => return Outcome::Continued,
            };
            Outcome::of(&sent, 0)
        };
        let mut attempt = tokio::spawn(attempt.boxed()).map(|it| it.unwrap_or(Outcome::Outage));
        if let Ok(outcome) = timeout_at(deadline, &mut attempt).await {
            return self.add(inventory, job, outcome).await;
        }

        if let Some(entry) = self.add_leased(inventory, job.clone()).await {
            self.finish_in_background(inventory, entry, attempt.boxed(), None);
            return Ok(());
        }

        // The attempt goes on. A failure now would make the caller send a second copy beside it.
        let outcome = self.sender.stop.run_until_cancelled(attempt).await;
        self.add(inventory, job, outcome.ok_or_else(not_stored_problem)?).await
    }

    /// Sends an email that a change in the feed has caused, or queues `job` in its place. Fails if the mail server seems
    /// to be down, or if the cluster does not take `job`. The feed must then deliver the change again.
    pub(crate) async fn send_from_feed(
        self: &Arc<Self>,
        inventory: &Client,
        email: Email,
        job: Job,
        recheck: Recheck,
    ) -> Result<(), Failure> {
        let attempt = self.sender.attempt(email, job.priority, recheck, AtStop::Leave).await;
        let Some(progress) = attempt else {
            if self.leave_to_others(inventory, job).await {
                return Ok(());
            }
            return Err(Fault::Unavailable.because("the server is stopping"));
        };

        let sent = match progress {
            Progress::Ended(sent) => sent,
            Progress::Waiting(rest) => {
                if let Some(entry) = self.add_leased(inventory, job.clone()).await {
                    let rest = rest.map(|sent| Outcome::of(&sent, 0)).boxed();
                    self.finish_in_background(inventory, entry, rest, None);
                    return Ok(());
                }
                // Only the feed would still have the email if this server were lost, so it has to wait.
                rest.await
            }
        };

        let outcome = Outcome::of(&sent, 0);
        let Err(unsent) = sent else { return Ok(()) };

        let needs_queue = outcome != Outcome::Outage || unsent.fails_alone;
        let is_queued = needs_queue && self.add(inventory, job, outcome).await.is_ok();
        if is_queued { Ok(()) } else { Err(unsent.failure) }
    }

    /// Queues a job in the cluster, where it is due at once. Returns false if it may not be stored.
    async fn leave_to_others(&self, inventory: &Client, job: Job) -> bool {
        Box::pin(self.store.add(inventory, job, time::now_ms())).await.is_some()
    }

    /// Stores a job whose attempt is under way. `None`: it was not stored.
    async fn add_leased(&self, inventory: &Client, job: Job) -> Option<QueuedEmail> {
        Box::pin(self.store.add(inventory, job, time::now_ms() + LEASE_MS)).await
    }

    /// Queues a job that is due at once. Fails if it can't be stored.
    pub(crate) async fn enqueue(&self, inventory: &Client, job: Job) -> Result<(), Problem> {
        if inventory.attempt().is_some_and(Attempt::is_replay) {
            return Ok(());
        }
        self.add(inventory, job, Outcome::Continued).await
    }

    /// Queues a job for the attempt that follows `outcome`, if there is to be one. Fails if it can't be stored.
    async fn add(&self, inventory: &Client, mut job: Job, outcome: Outcome) -> Result<(), Problem> {
        let now_ms = time::now_ms();
        let Some(due_ms) = outcome.next_ms(now_ms, now_ms) else { return Ok(()) };
        if let Some(copies) = outcome.copies() {
            job.content.set_copies(copies);
        }

        let holder = backlog::holder_of(&job.content);
        Box::pin(self.store.add(inventory, job, due_ms)).await.ok_or_else(not_stored_problem)?;

        if outcome == Outcome::OverBudget {
            backlog::record(inventory, holder, DELAYED).await;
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
}
