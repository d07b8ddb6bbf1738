//! Works on stored emails: takes the lease of one that is due, keeps it during the attempt, and records the outcome.

use std::sync::Arc;
use std::time::Duration;

use api_base::email::Email;
use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join, join_all};
use rowlock_client::Client;
use rowlock_client::email_queue::QueuedEmail;
use rowlock_client::types::{OrganisationId, ShardId};
use rowlock_facts::attributes::keys::email_backlog::{DELAYED, DROPPED};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::job::{Content, Job, Priority};
use super::outcome::{DEFERRED_MS_MAX, Outcome, PAUSE_MS_MIN};
use super::sender::{AtStop, Progress, Recheck};
use super::{EmailQueue, backlog, not_stored_problem, store};

pub(super) const LEASE_MS: u64 = 60_000;
const RENEWAL_INTERVAL: Duration = Duration::from_millis(LEASE_MS / 3);
/// Interval at which the main sender looks for emails that are due.
const POLL: Duration = Duration::from_secs(3);
/// Limit of the mean time between two polls by one standby. Each poll also updates the server's metrics.
const STANDBY_POLL_MAX: Duration = Duration::from_secs(5 * 60);

/// A server's part in retrying the emails of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// The server polls often, and works through a backlog.
    Main,
    /// The server takes one page now and then, since the main sender may be dead, lack a key, or fail to reach the mail
    /// server. All standbys among the `servers` together poll about as often as the main sender.
    Standby { servers: u32 },
}

impl Role {
    /// Returns the mean time for which the server skips its polls.
    fn pause(self) -> Duration {
        match self {
            Self::Main => Duration::ZERO,
            Self::Standby { servers } => (POLL * servers.saturating_sub(1)).min(STANDBY_POLL_MAX),
        }
    }
}

/// An entry, just before its attempt.
pub(crate) enum Prepared {
    Email(Box<Email>, Recheck),
    /// There is nothing to send now.
    Ended(Outcome),
}

/// Writes the email of a [`Content::Notice`]. Returns the entry's new JSON too, if that has changed.
pub(crate) type WriteNotice<'a> =
    &'a (dyn Fn(String) -> BoxFuture<'static, (Prepared, Option<String>)> + Sync);

const fn is_personal(entry: &QueuedEmail) -> bool {
    entry.priority == Priority::Personal as u8
}

impl EmailQueue {
    /// Stores a notice, and begins its first attempt without waiting for it. Fails if it can't be stored. `inventory` must
    /// carry no request's attempt.
    pub(crate) async fn enqueue_and_begin(
        self: &Arc<Self>,
        inventory: &Client,
        job: Job,
        write: impl Fn(String) -> BoxFuture<'static, (Prepared, Option<String>)> + Send + Sync + 'static,
    ) -> Result<(), Problem> {
        let stored = Box::pin(self.store.add(inventory, job, time::now_ms())).await;
        let entry = stored.ok_or_else(not_stored_problem)?;

        // The entry is due, so the retries of any server send it if this one is busy or stops.
        let permit = Arc::clone(&self.unawaited).try_acquire_owned().ok();
        let Some(permit) = permit.filter(|_| !self.sender.stop.is_cancelled()) else {
            return Ok(());
        };

        let (queue, inventory, work) = (Arc::clone(self), inventory.clone(), self.begin_work());
        let attempt = async move {
            queue.retry(&inventory, entry, time::now_ms(), &write).await;
            drop((permit, work));
        };
        tokio::spawn(attempt.boxed());
        Ok(())
    }

    /// Retries the emails of one shard until `stop`.
    pub(crate) async fn run(
        self: &Arc<Self>,
        inventory: &Client,
        shard: ShardId,
        current_role: &(dyn Fn() -> Role + Sync),
        write: WriteNotice<'_>,
        stop: &CancellationToken,
    ) {
        let mut polled: Option<Instant> = None;
        // Without jitter, servers that started together would poll together, and want the same emails.
        let jitter: f64 = rand::random_range(0.5..1.5);

        while !stop.is_cancelled() {
            let added = self.added.notified();
            let role = current_role();

            if polled.is_none_or(|at| at.elapsed() >= role.pause().mul_f64(jitter)) {
                let has_retried = self.retry_due(inventory, shard, 0, write, stop).await;
                polled = Some(Instant::now());
                if has_retried && role == Role::Main {
                    continue;
                }
            }
            stop.run_until_cancelled(tokio::time::timeout(POLL, added).map(drop)).await;
        }
    }

    /// Retries the first emails that are due within `ahead_ms`. Returns true if this server got any of them.
    pub(crate) async fn retry_due(
        self: &Arc<Self>,
        inventory: &Client,
        shard: ShardId,
        ahead_ms: u64,
        write: WriteNotice<'_>,
        stop: &CancellationToken,
    ) -> bool {
        let due = stop
            .run_until_cancelled(self.store.due(inventory, shard, time::now_ms() + ahead_ms))
            .await;
        let retry = |entry: QueuedEmail| async move {
            let permits =
                if is_personal(&entry) { &self.personal_retries } else { &self.bulk_retries };
            let _permit = permits.acquire().await;
            !stop.is_cancelled()
                && Box::pin(self.retry(inventory, entry, time::now_ms() + ahead_ms, write)).await
        };
        join_all(due.unwrap_or_default().into_iter().map(retry)).await.contains(&true)
    }

    async fn retry(
        self: &Arc<Self>,
        inventory: &Client,
        mut entry: QueuedEmail,
        now_ms: u64,
        write: WriteNotice<'_>,
    ) -> bool {
        let _work = self.begin_work();
        let is_outdated = entry.due_ms.saturating_add(DEFERRED_MS_MAX) < now_ms;
        let found = self.store.decrypt(&entry);
        let renewed = found.as_ref().filter(|(_, has_older_key)| *has_older_key).map(|it| &it.0);
        if !self.store.postpone(inventory, &mut entry, now_ms + LEASE_MS, renewed).await {
            return false;
        }

        let holder = found.as_ref().and_then(|it| backlog::holder_of(&it.0));
        let (progress, changed) = match found.map(|it| it.0) {
            _ if is_outdated => {
                self.give_up("no server has tried it for five days");
                (Progress::Ended(Outcome::Done), None)
            }
            Some(content) => {
                let priority =
                    if is_personal(&entry) { Priority::Personal } else { Priority::Bulk };
                let attempt = self.attempt_stored(inventory, content, priority, write).boxed();
                self.keep_leased(inventory, &mut entry, attempt).await
            }
            None => {
                tracing::warn!("a queued email can't be decrypted; add its key to --token-key");
                (Progress::Ended(Outcome::Unreadable), None)
            }
        };
        let outcome = match progress {
            Progress::Ended(outcome) => outcome,
            Progress::Waiting(rest) => {
                self.finish_in_background(inventory, entry, rest, changed);
                return true;
            }
        };

        if is_outdated || outcome == Outcome::OverBudget {
            backlog::record(inventory, holder, if is_outdated { DROPPED } else { DELAYED }).await;
        }
        self.finish(inventory, entry, outcome, changed).await;
        if outcome == Outcome::Outage {
            // The permit is kept for a moment, so that a long queue doesn't flood a server that is in trouble.
            sleep(Duration::from_millis(PAUSE_MS_MIN)).await;
        }
        true
    }

    /// Makes an attempt, if the entry has an email to send. Returns its new content too, if that has changed.
    async fn attempt_stored(
        &self,
        inventory: &Client,
        content: Content,
        priority: Priority,
        write: WriteNotice<'_>,
    ) -> (Progress<Outcome>, Option<Content>) {
        let copies = content.copies();
        let (prepared, changed) = match content {
            Content::Notice { json, event, .. } => {
                let (prepared, changed) = write(json).await;
                (prepared, changed.map(|json| Content::Notice { json, event, copies }))
            }
            Content::Email { mut email, seller, .. } => {
                if self.is_within_budget(inventory, seller.map(OrganisationId), &mut email).await {
                    let prepared = Prepared::Email(email.clone(), None);
                    (prepared, seller.map(|_| Content::Email { email, seller: None, copies }))
                } else {
                    (Prepared::Ended(Outcome::OverBudget), None)
                }
            }
        };

        let progress = match prepared {
            Prepared::Email(email, recheck) => {
                match self.sender.attempt(*email, priority, recheck, AtStop::Leave).await {
                    Some(progress) => progress.map(move |sent| Outcome::of(&sent, copies)),
                    None => Progress::Ended(Outcome::Continued),
                }
            }
            Prepared::Ended(outcome) => Progress::Ended(outcome),
        };
        (progress, changed)
    }

    /// Runs `work`, and renews the entry's lease meanwhile.
    async fn keep_leased<T>(
        &self,
        inventory: &Client,
        entry: &mut QueuedEmail,
        work: BoxFuture<'_, T>,
    ) -> T {
        let is_done = CancellationToken::new();
        let work = async {
            let result = work.await;
            is_done.cancel();
            result
        };

        // A renewal changes the entry's token, so one that is under way must not be cancelled.
        let renewals = async {
            while is_done.run_until_cancelled(sleep(RENEWAL_INTERVAL)).await.is_some() {
                self.store.postpone(inventory, entry, time::now_ms() + LEASE_MS, None).await;
            }
        };
        join(work, Box::pin(renewals)).await.0
    }

    /// Leaves the rest of an attempt to a task of its own. This server must have the entry's lease.
    pub(super) fn finish_in_background(
        self: &Arc<Self>,
        inventory: &Client,
        mut entry: QueuedEmail,
        rest: BoxFuture<'static, Outcome>,
        changed: Option<Content>,
    ) {
        // The task may outlive a request, so it is no step of it.
        let (queue, inventory) = (Arc::clone(self), inventory.for_attempt(None));
        let work = self.begin_work();
        let finish = async move {
            let outcome = queue.keep_leased(&inventory, &mut entry, rest).await;
            queue.finish(&inventory, entry, outcome, changed).await;
            drop(work);
        };
        tokio::spawn(finish.boxed());
    }

    async fn finish(
        &self,
        inventory: &Client,
        mut entry: QueuedEmail,
        outcome: Outcome,
        mut changed: Option<Content>,
    ) {
        let Some(due_ms) = outcome.next_ms(entry.queued_ms, time::now_ms()) else {
            if outcome.copies().is_some() {
                self.give_up("the mail server has confirmed none of its copies");
            } else if outcome != Outcome::Done {
                self.give_up("it has waited too long");
            }
            store::remove(inventory, &entry).await;
            return;
        };

        if let Some(copies) = outcome.copies() {
            changed = changed.or_else(|| self.store.decrypt(&entry).map(|(content, _)| content));
            if let Some(content) = &mut changed {
                content.set_copies(copies);
            }
        }
        self.store.postpone(inventory, &mut entry, due_ms, changed.as_ref()).await;
    }
}
