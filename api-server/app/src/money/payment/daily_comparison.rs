//! Once a day, reads all that has changed at the payment provider, and handles it like a webhook. So webhooks only speed
//! things up.
//!
//! The comparison is one operation that never ends, which gives it to one server at a time, and stores its cursor. It
//! begins when the upgrade is finalised, and first looks at the month before that.
//!
//! It refunds no charge by itself, but only lists it: a copy of this cluster, such as a rehearsal, would take the real
//! cluster's sales for unexpected charges.
//!
//! The code handles these failures:
//! - The server dies, or the provider does not answer: the page is read again, and handling a change twice does no harm.
//! - One change can't be handled: it gets an operation of its own, which is retried, and the comparison goes on.
//! - The provider lists a change hours late: consecutive periods overlap.
//! - The provider refuses a list: the other lists are read, and the next comparison covers the same period again.
//! - The server lacks a provider that others have, or a restore is not reconciled yet: the comparison waits.
//! - An on-sale needs the provider's quota: each call waits for its turn, as that of a webhook does.

use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_payments::provider::{Changes, ProviderWebhook, RefundReport, with_timeout};
use api_payments::traffic::Work;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::CLUSTER;
use rowlock_client::types::ShardId;
use rowlock_proto::lost_sales::page_name;
use rowlock_proto::{ErrorCode, RequestKey};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::reconcile::consumer_with_more_providers;
use super::unmatched::{self, Source};
use super::{after_restore, provider_webhooks, quota};
use crate::app::App;
use crate::operations::{self, Goal, Next, Origin, Run, ShortChange, Subject};

const HOUR_MS: u64 = 60 * 60 * 1_000;
const INTERVAL_MS: u64 = 24 * HOUR_MS;
/// PayPal lists a transaction up to three hours late, and its clock may differ from ours.
const LAG_MS: u64 = 4 * HOUR_MS;
/// Stripe keeps events for 30 days, and PayPal searches 31 at a time.
const PERIOD_MS_MAX: u64 = 29 * INTERVAL_MS;
/// Pause while the comparison can't run on this server.
const POSTPONEMENT_MS: u64 = 2 * HOUR_MS;
/// A step stores its progress after this time, so that a page which waits for the quota does not look overdue.
const STEP_TIME_MAX: Duration = Duration::from_secs(20);
/// Limit of the changes that are retried by themselves. So many fail only in an outage, for which the comparison waits.
const RETRIED_MAX: usize = 100;
/// All servers begin the operation under this key, so there is only one.
const KEY: RequestKey = RequestKey(1);

fn subject() -> Subject {
    Subject::new(unmatched::slot(), u128::from_be_bytes(page_name(0)))
}

const fn source_of(is_history: bool) -> Source {
    if is_history { Source::History } else { Source::Comparison }
}

/// Begins the comparison, once the shard of the list can store it.
pub(crate) async fn adopt(app: App, shard: ShardId) -> Result<(), Problem> {
    let goal = ComparePayments { since_ms: time::now_ms() };
    let subject = subject();

    // The sandbox makes no HTTP calls, and moves no money.
    if app.provider.traffic().is_empty()
        || app.inventory.shard_of(subject.slot) != shard
        || !operations::is_available(&app, subject.slot).await?
    {
        return Ok(());
    }

    if app.inventory.operation(subject.operation_of(KEY)).await?.value.is_none() {
        operations::start(&app, Origin { key: KEY, by: CLUSTER }, goal).await?;
    }
    Ok(())
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ComparePayments {
    /// The time from which the list is kept. Earlier changes are history.
    since_ms: u64,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Progress {
    has_waited: bool,
    has_history: bool,
    /// All changes before this time were handled, if the provider listed them by then.
    compared_until_ms: u64,
    pass: Option<Pass>,
}

/// One reading of a period.
#[derive(Debug, Default, Deserialize, Serialize)]
struct Pass {
    is_history: bool,
    start_ms: u64,
    end_ms: u64,
    cursor: String,
    /// Number of the changes at `cursor` that were handled.
    handled: usize,
    /// Number of the changes that the pass has handled.
    total: u32,
    is_incomplete: bool,
}

impl Goal for ComparePayments {
    const KIND: &'static str = "compare-payments";
    type State = Progress;
    type Outcome = ();

    fn subject(&self) -> Subject {
        subject()
    }

    fn advance<'a>(
        &'a self,
        progress: &'a mut Progress,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        // Its commands belong to other bookings each day, and recognise their own repeats.
        async move { Box::pin(self.step(&run.app.for_attempt(None), progress)).await }.boxed()
    }
}

impl ComparePayments {
    async fn step(&self, app: &App, progress: &mut Progress) -> Result<Next<()>, Problem> {
        let now_ms = time::now_ms();

        // The history is read only once, so the provider must have listed all of it.
        if !std::mem::replace(&mut progress.has_waited, true) {
            return Ok(Next::WaitUntil { due_ms: self.since_ms + LAG_MS });
        }

        // The comparison after a restore must record the lost refunds first, or they would be listed here.
        if after_restore::has_marker(app).await
            || consumer_with_more_providers(app).await?.is_some()
        {
            return Ok(Next::WaitUntil { due_ms: now_ms + POSTPONEMENT_MS });
        }

        let mut pass = progress.pass.take().unwrap_or_else(|| self.first_pass(progress, now_ms));
        if !Box::pin(pass.advance(app)).await? {
            let done = pass.total;
            progress.pass = Some(pass);
            return Ok(Next::Continue { done, total: done });
        }

        if pass.is_history {
            progress.has_history = !pass.is_incomplete;
            progress.pass = Some(self.recent_pass(progress, now_ms));
            return Ok(Next::Continue { done: 0, total: 0 });
        }

        let Pass { total, is_incomplete, .. } = pass;
        tracing::info!(changes = total, is_incomplete, "compared the payments with the provider's");
        if !is_incomplete {
            progress.compared_until_ms = pass.end_ms;
        }
        Ok(Next::WaitUntil { due_ms: now_ms + INTERVAL_MS })
    }

    /// Returns the pass with which a day's comparison begins.
    fn first_pass(&self, progress: &Progress, now_ms: u64) -> Pass {
        let start_ms = now_ms.saturating_sub(PERIOD_MS_MAX);
        if progress.has_history || start_ms >= self.since_ms {
            return self.recent_pass(progress, now_ms);
        }
        Pass { is_history: true, start_ms, end_ms: self.since_ms, ..Pass::default() }
    }

    fn recent_pass(&self, progress: &Progress, now_ms: u64) -> Pass {
        let overlapping_ms = progress.compared_until_ms.saturating_sub(LAG_MS);
        let start_ms = overlapping_ms.max(self.since_ms).max(now_ms.saturating_sub(PERIOD_MS_MAX));

        // Providers count in whole seconds.
        Pass { start_ms, end_ms: now_ms + 1_000, ..Pass::default() }
    }
}

impl Pass {
    /// Handles changes of the page at the cursor. Returns true once the last page is done.
    async fn advance(&mut self, app: &App) -> Result<bool, Problem> {
        let deadline = Instant::now() + STEP_TIME_MAX;

        let turn = quota::await_turn(app, Work::Comparison).await;
        let listing = with_timeout(app.provider.changes(self.start_ms..self.end_ms, &self.cursor));
        let page = unmatched::none_if_missing(turn.run(listing).await)?;
        let page = page.unwrap_or_else(|| Changes { is_incomplete: true, ..Changes::default() });
        self.is_incomplete |= page.is_incomplete;

        while let Some(webhook) = page.webhooks.get(self.handled) {
            // One change often has several events.
            if !page.webhooks[..self.handled].contains(webhook) {
                Box::pin(self.handle(app, webhook)).await?;
            }

            self.handled += 1;
            self.total = self.total.saturating_add(1);
            if Instant::now() >= deadline {
                return Ok(false);
            }
        }

        let Some(next) = page.next else { return Ok(true) };
        (self.cursor, self.handled) = (next, 0);
        Ok(false)
    }

    /// Handles one change, or else leaves it to an operation of its own.
    async fn handle(&self, app: &App, webhook: &ProviderWebhook) -> Result<(), Problem> {
        let source = source_of(self.is_history);
        let handling = provider_webhooks::handle_listed(app, webhook.clone(), source);
        let Err(problem) = Box::pin(handling).await else { return Ok(()) };
        let Some(object) = ProviderObject::of(webhook) else { return Err(problem) };

        if operations::open_for(app, subject()).await?.len() > RETRIED_MAX {
            return Err(problem);
        }

        let code = problem.code().as_str();
        tracing::warn!(?object, code, "comparing a change at the provider failed, and is retried");

        // A page that is read again finds the operation under the same key.
        let goal = CompareChange { object, is_history: self.is_history };
        let key = RequestKey(operations::fingerprint(&(self.end_ms, &goal)).into());
        operations::start(app, Origin { key, by: CLUSTER }, goal).await.map(drop)
    }
}

/// The object at the provider that a change is about.
#[derive(Clone, Debug, Deserialize, Serialize)]
enum ProviderObject {
    Intent(String),
    Dispute(String),
    /// The refunds of an intent, and the id of one that is said to have failed.
    Refunds {
        intent: String,
        failed: Option<String>,
    },
}

impl ProviderObject {
    fn of(webhook: &ProviderWebhook) -> Option<Self> {
        Some(match webhook.clone() {
            ProviderWebhook::Intent { id, .. } => Self::Intent(id),
            ProviderWebhook::Dispute(id) => Self::Dispute(id),
            ProviderWebhook::Refunds { intent, report: Some(RefundReport::Failed { id }) } => {
                Self::Refunds { intent, failed: Some(id) }
            }
            ProviderWebhook::Refunds { intent, .. } => Self::Refunds { intent, failed: None },
            ProviderWebhook::Other => return None,
        })
    }

    /// Returns a webhook that makes a server read the object.
    fn into_webhook(self) -> ProviderWebhook {
        match self {
            Self::Intent(id) => {
                ProviderWebhook::Intent { id, booking: String::new(), may_be_charged: true }
            }
            Self::Dispute(id) => ProviderWebhook::Dispute(id),
            Self::Refunds { intent, failed } => {
                let report = failed.map(|id| RefundReport::Failed { id });
                ProviderWebhook::Refunds { intent, report }
            }
        }
    }
}

/// Handles one change that has failed in a comparison. If it keeps failing, it is reported as overdue.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct CompareChange {
    object: ProviderObject,
    is_history: bool,
}

impl ShortChange for CompareChange {
    const NAME: &'static str = "compare-change";
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        subject()
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let (app, webhook) = (&run.app.for_attempt(None), self.object.clone().into_webhook());
        let handling = provider_webhooks::handle_listed(app, webhook, source_of(self.is_history));

        // Nobody waits for the outcome, so a refusal would end the operation unseen.
        Box::pin(handling).await.map_err(|problem| match problem.status().is_server_error() {
            true => problem,
            false => Problem::new(ErrorCode::Unavailable, problem.detail),
        })
    }
}
