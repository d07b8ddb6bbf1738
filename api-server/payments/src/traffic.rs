//! Counts and paces the HTTP calls to a provider, retries included. Each call restarts its operation's `call_timeout`.
//!
//! Background work runs in a [`Turn`], for which it has taken one token of a [`TokenBucket`]. A token pays for four calls,
//! and at Stripe for only one call to each endpoint. Each further call is charged to the bucket as it is made, and the
//! unused part is returned: all of it if the circuit breaker is open. Calls outside a turn belong to a request, and never
//! wait.
//!
//! The first token is taken before the work reads its booking, so that it does not act on old data after a long wait.
//! Later waits are short, since at Stripe they count towards the timeout of their call. A debt that is left delays the
//! next turn instead.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::Method;
use tokio::time::Instant;

use crate::call_timeout;
use crate::token_bucket::TokenBucket;

const CALLS_PER_TOKEN: f64 = 4.0;
/// Limit of the time for which the calls of one turn wait, all together.
const TURN_WAIT_MAX: Duration = Duration::from_secs(2);
/// A provider counts as limiting our rate for this long after it has answered 429.
const RATE_LIMITED_FOR: Duration = Duration::from_secs(10);

tokio::task_local! {
    static TURN: Turn;
}

/// The kind of work that makes a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// A sale, or anything else that a person waits for.
    Request,
    /// The reconciler's check of an open payment.
    PaymentCheck,
    /// A refund that the reconciler pays.
    Refund,
    Webhook,
    /// The comparison of payments after a restore.
    Restore,
    LostSale,
    /// The daily comparison of payments.
    Comparison,
}

impl Work {
    /// Returns the label of metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::PaymentCheck => "payment_check",
            Self::Refund => "refund",
            Self::Webhook => "webhook",
            Self::Restore => "restore",
            Self::LostSale => "lost_sale",
            Self::Comparison => "comparison",
        }
    }
}

/// An endpoint of a provider's API, with the name that it has in metrics.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Operation {
    pub(crate) name: &'static str,
    is_post: bool,
}

impl Operation {
    pub(crate) const fn get(name: &'static str) -> Self {
        Self { name, is_post: false }
    }

    pub(crate) const fn post(name: &'static str) -> Self {
        Self { name, is_post: true }
    }

    pub(crate) const fn method(self) -> Method {
        if self.is_post { Method::POST } else { Method::GET }
    }
}

/// The kinds of rate limit that a provider has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limits {
    Total,
    /// Each endpoint may also use only a quarter of the total.
    TotalAndEndpoints,
}

/// One piece of work, such as a refund, and the calls that it has made so far.
#[derive(Debug)]
pub struct Turn {
    work: Work,
    bucket: Option<Arc<TokenBucket>>,
    spent: Mutex<Spent>,
}

#[derive(Debug, Default)]
struct Spent {
    calls: u32,
    /// Calls to the endpoints that have a limit of their own.
    by_endpoint: BTreeMap<&'static str, u32>,
    tokens_taken: f64,
    waited: Duration,
}

impl Spent {
    /// Returns the price of the calls in tokens.
    fn cost(&self) -> f64 {
        let busiest_endpoint = self.by_endpoint.values().copied().max().unwrap_or(0);
        (f64::from(self.calls) / CALLS_PER_TOKEN).max(busiest_endpoint.into())
    }
}

impl Turn {
    /// Returns a turn for which the caller has taken one token of `bucket`.
    pub fn prepaid(work: Work, bucket: Arc<TokenBucket>) -> Self {
        let spent = Spent { tokens_taken: 1.0, ..Spent::default() };
        Self { work, bucket: Some(bucket), spent: Mutex::new(spent) }
    }

    /// Returns a turn for work that is not expected to call a provider. It pays for any call that it makes after all.
    pub fn on_credit(work: Work, bucket: Arc<TokenBucket>) -> Self {
        Self { work, bucket: Some(bucket), spent: Mutex::default() }
    }

    /// Returns a turn whose calls are only counted.
    pub fn unpaced(work: Work) -> Self {
        Self { work, bucket: None, spent: Mutex::default() }
    }

    /// Runs `work`, whose calls then belong to this turn. Those of tasks that it spawns don't.
    pub fn run<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        TURN.scope(self, Box::pin(work))
    }

    /// Pays for one more call, and returns how long that call has to wait.
    fn charge(&self, operation: &'static str, limits: Limits) -> Duration {
        let Some(bucket) = &self.bucket else { return Duration::ZERO };
        let mut spent = lock(&self.spent);
        spent.calls += 1;
        if limits == Limits::TotalAndEndpoints {
            *spent.by_endpoint.entry(operation).or_default() += 1;
        }

        let due = spent.cost() - spent.tokens_taken;
        if due <= 0.0 {
            return Duration::ZERO;
        }
        spent.tokens_taken += due;

        let wait_left = TURN_WAIT_MAX.saturating_sub(spent.waited);
        let wait = bucket.overdraw(due, Instant::now()).min(wait_left);
        spent.waited += wait;
        wait
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let spent = lock(&self.spent);
        if let Some(bucket) = &self.bucket {
            bucket.give_back(spent.tokens_taken - spent.cost());
        }
    }
}

/// The calls of one provider.
#[derive(Debug)]
pub struct Traffic {
    pub provider: &'static str,
    limits: Limits,
    counts: Mutex<Counts>,
    last_rate_limit: Mutex<Option<Instant>>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Numbers of calls, by operation and kind of work.
    pub calls: BTreeMap<(&'static str, Work), u64>,
    /// Number of calls that were answered with 429.
    pub rate_limited: u64,
}

impl Traffic {
    pub(crate) fn new(provider: &'static str, limits: Limits) -> Self {
        Self { provider, limits, counts: Mutex::default(), last_rate_limit: Mutex::default() }
    }

    /// Waits until the current turn may make this call, and counts it.
    pub(crate) async fn admit(&self, operation: Operation) {
        let charged = TURN.try_with(|turn| turn.charge(operation.name, self.limits));
        let wait = charged.unwrap_or_default();
        if !wait.is_zero() {
            // The wait must not use up the time of the previous call, which was answered.
            call_timeout::restart();
            tokio::time::sleep(wait).await;
        }
        self.count(operation.name);
    }

    /// Counts a call that must not wait, because sales wait for its answer too.
    pub(crate) fn count(&self, operation: &'static str) {
        call_timeout::restart();

        let work = TURN.try_with(|turn| turn.work).unwrap_or(Work::Request);
        *lock(&self.counts).calls.entry((operation, work)).or_default() += 1;
    }

    pub(crate) fn note_rate_limit(&self) {
        lock(&self.counts).rate_limited += 1;
        *lock(&self.last_rate_limit) = Some(Instant::now());
    }

    /// True if the provider has recently answered any call of this server with 429.
    pub fn is_rate_limited(&self) -> bool {
        lock(&self.last_rate_limit).is_some_and(|at| at.elapsed() < RATE_LIMITED_FOR)
    }

    /// Returns the counts since they were last taken.
    pub fn take_counts(&self) -> Counts {
        std::mem::take(&mut *lock(&self.counts))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
