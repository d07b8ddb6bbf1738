//! Makes single attempts, and tells an outage of the mail server from an email that fails alone.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::email::{Confirmation, Email, Failure, Fault, Mailer};
use api_base::fault_log::{self, FaultLog};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::connections::{Connection, Connections};
use super::job::Priority;
use crate::telemetry::metrics::EmailMetrics;

const OUTAGE: fault_log::Fault = fault_log::Fault::warning(
    "sending emails failed; they will be retried",
    "sending emails works again",
);

/// Timeout of an attempt that has a connection, until the mail server asks for the content.
const BEGIN_TIME_MAX: Duration = Duration::from_secs(45);
/// A caller waits this long for the mail server to confirm an email. The rest of the wait holds up no other email.
const FOREGROUND_TIME_MAX: Duration = Duration::from_secs(2);
/// An email with an unclear failure holds up the feed this long if no other email shows that the server works.
const HOLD_UP_TIME_MAX: Duration = Duration::from_secs(5 * 60);
const SUSPECTS_MAX: usize = 65_536;
/// An email that has waited this long for a connection is checked again before it leaves.
const RECHECK_AFTER: Duration = Duration::from_secs(1);

/// Finds out whether an email still applies; `None` for one that always does.
pub(crate) type Recheck = Option<BoxFuture<'static, bool>>;

/// The treatment of an email whose dialogue has not begun when the server stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AtStop {
    /// The email is left to another server. The process could end before its confirmation, which causes a second copy.
    Leave,
    /// The email is still sent, because no other server can get it.
    Send,
}

/// The end of an email's wait for a connection.
enum Start {
    Begun(Connection, Result<Confirmation, Failure>),
    /// The email no longer applies.
    Outdated,
    Stopped,
}

/// A failed attempt that is to be repeated.
#[derive(Debug)]
pub(super) struct Unsent {
    pub(super) failure: Failure,
    /// True if other emails should not wait for this one.
    pub(super) fails_alone: bool,
}

/// The state of an attempt when its caller stops waiting.
pub(super) enum Progress<T> {
    Ended(T),
    /// The mail server has yet to confirm the email. Dropping the future closes the connection.
    Waiting(BoxFuture<'static, T>),
}

impl<T: 'static> Progress<T> {
    pub(super) fn map<U>(self, convert: impl FnOnce(T) -> U + Send + 'static) -> Progress<U> {
        match self {
            Self::Ended(result) => Progress::Ended(convert(result)),
            Self::Waiting(rest) => Progress::Waiting(rest.map(convert).boxed()),
        }
    }
}

/// The earlier attempts of an email, as far as this server knows them.
#[derive(Debug)]
struct History {
    key: String,
    first_failure: Option<Suspect>,
    /// True if the mail server has accepted another email since that failure.
    was_passed: bool,
}

/// The first failure of an email.
#[derive(Clone, Copy, Debug)]
struct Suspect {
    since: Instant,
    /// Number of emails that had been accepted by then.
    accepted: u64,
}

#[derive(Debug)]
pub(super) struct Sender {
    mailer: Arc<dyn Mailer>,
    pub(super) connections: Arc<Connections>,
    metrics: EmailMetrics,
    /// Number of emails that the mailer has accepted.
    accepted: AtomicU64,
    is_failing: AtomicBool,
    faults: FaultLog,
    suspects: Mutex<HashMap<String, Suspect>>,
    /// Cancelled when the server stops.
    pub(super) stop: CancellationToken,
}

impl Sender {
    pub(super) fn new(mailer: Arc<dyn Mailer>, metrics: EmailMetrics) -> Self {
        let (accepted, is_failing, faults, suspects, stop) = Default::default();
        let connections = Connections::new(mailer.concurrency());
        Self { mailer, connections, metrics, accepted, is_failing, faults, suspects, stop }
    }

    /// True if the last attempt suggests an outage.
    pub(super) fn is_failing(&self) -> bool {
        self.is_failing.load(Ordering::Relaxed)
    }

    fn lock_suspects(&self) -> MutexGuard<'_, HashMap<String, Suspect>> {
        self.suspects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes one attempt. `Ok` means that the email was accepted, was rejected for good, or no longer applies. Returns
    /// `None` if the server stops first: the mail server then has nothing, and the caller must keep the email.
    pub(super) async fn attempt(
        self: &Arc<Self>,
        email: Email,
        priority: Priority,
        recheck: Recheck,
        at_stop: AtStop,
    ) -> Option<Progress<Result<(), Unsent>>> {
        let history = self.take_history(&email);
        let (connection, begun) = match self.begin(email, priority, recheck, at_stop).await {
            Start::Begun(connection, begun) => (connection, begun),
            Start::Outdated => return Some(Progress::Ended(Ok(()))),
            Start::Stopped => return None,
        };

        let sender = Arc::clone(self);
        let rest = async move {
            let outcome = match begun {
                Ok(confirmation) => confirmation.await,
                Err(failure) => Err(failure),
            };
            if outcome.is_ok() {
                connection.widen();
            }
            sender.record(history, outcome)
        };
        let mut rest = rest.boxed();

        let ended = timeout(FOREGROUND_TIME_MAX, &mut rest).await;
        Some(match ended {
            Ok(result) => Progress::Ended(result),
            Err(_) => Progress::Waiting(rest),
        })
    }

    fn take_history(&self, email: &Email) -> History {
        let key = email.dedup_key.clone().unwrap_or_default();
        let first_failure = self.lock_suspects().remove(&key);
        let accepted = self.accepted.load(Ordering::Relaxed);
        let was_passed = first_failure.is_some_and(|first| first.accepted < accepted);
        History { key, first_failure, was_passed }
    }

    /// Waits for a connection, and begins the dialogue. If the mail server allows fewer connections, the email waits for
    /// one of those.
    async fn begin(
        &self,
        email: Email,
        priority: Priority,
        mut recheck: Recheck,
        at_stop: AtStop,
    ) -> Start {
        let stop = match at_stop {
            AtStop::Leave => self.stop.clone(),
            AtStop::Send => CancellationToken::new(),
        };

        let written = Instant::now();
        loop {
            let granted = stop.run_until_cancelled(self.connections.acquire(priority)).await;
            let Some(connection) = granted else { return Start::Stopped };
            if written.elapsed() >= RECHECK_AFTER
                && let Some(still_applies) = recheck.take()
                && !still_applies.await
            {
                return Start::Outdated;
            }
            // The stop may have come together with the connection, or during the check.
            if stop.is_cancelled() {
                return Start::Stopped;
            }

            let begun = timeout(BEGIN_TIME_MAX, self.mailer.begin_sending(email.clone())).await;
            let begun =
                begun.unwrap_or_else(|_| Err(Fault::Unavailable.because("no answer in time")));

            let is_refused =
                begun.as_ref().is_err_and(|failure| failure.fault == Fault::ConnectionRefused);
            if !is_refused || !connection.narrow() {
                return Start::Begun(connection, begun);
            }
        }
    }

    /// Counts and classifies the end of an attempt.
    fn record(&self, history: History, outcome: Result<(), Failure>) -> Result<(), Unsent> {
        let History { key, first_failure: first, was_passed } = history;
        let Err(mut failure) = outcome else {
            self.metrics.count("sent");
            self.accepted.fetch_add(1, Ordering::Relaxed);
            self.is_failing.store(false, Ordering::Relaxed);
            self.faults.succeeded(OUTAGE, "");
            return Ok(());
        };
        if failure.fault == Fault::Unclear && was_passed {
            failure.fault = Fault::Deferred;
        }
        let fails_alone = match failure.fault {
            Fault::Rejected => {
                self.metrics.count("rejected");
                tracing::warn!(about = key, %failure, "an email was refused");
                return Ok(());
            }
            Fault::Deferred | Fault::Unconfirmed => true,
            Fault::Unclear => first.is_some_and(|it| it.since.elapsed() >= HOLD_UP_TIME_MAX),
            Fault::Unavailable | Fault::ConnectionRefused => was_passed,
        };
        let is_outage = failure.fault != Fault::Deferred;
        self.metrics.count(if is_outage { "failed" } else { "deferred" });
        self.is_failing.store(is_outage, Ordering::Relaxed);

        // An outage is one fault, however many emails it holds up.
        if !fails_alone {
            self.faults.failed(OUTAGE, "", &failure);
        } else if first.is_none() {
            tracing::warn!(%failure, "an email will be retried");
        }

        let first = first.unwrap_or_else(|| Suspect {
            since: Instant::now(),
            accepted: self.accepted.load(Ordering::Relaxed),
        });
        let mut suspects = self.lock_suspects();
        // An entry stays behind if its email no longer applies, or another server sends it.
        if suspects.len() >= SUSPECTS_MAX {
            suspects.clear();
        }
        suspects.insert(key, first);
        Err(Unsent { failure, fails_alone })
    }
}
