//! The log lines of slow and failed requests.
//!
//! Owns: the [`Record`] of one request, and the limit on lines during an outage. Must not: log the path, query, headers or
//! body of a request, since they may contain secrets and personal data. The route's template stands for the path.
//!
//! Invariants:
//! - A request ends with the head of its response, so an open stream or a download is never slow.
//! - Every slow or failed request gets a line, or is counted in the line about those that were left out.

mod limit;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::timing::{Timing, Waited};
use api_base::trace::Trace;
use http::{HeaderValue, Response, StatusCode};
use rowlock_proto::ErrorCode;
use tokio::time::Instant;

use self::limit::Kind;
pub use self::limit::RequestLog;

const SLOW_AFTER: Duration = Duration::from_secs(1);
/// This route answers 503 by design, to every health check while the server starts or stops.
const READINESS_ROUTE: &str = "/readyz";

/// The parts of a request that may be logged.
#[derive(Debug)]
pub struct Head {
    pub id: HeaderValue,
    pub method: &'static str,
    pub route: &'static str,
    pub trace: Option<Arc<Trace>>,
}

/// A request that has begun. Its work and the wait for its response share it, since either can outlive the other. If the
/// caller was not sent the outcome, that is logged when both have ended.
#[derive(Debug)]
pub struct Record {
    pub head: Head,
    pub started: Instant,
    pub timing: Timing,
    log: RequestLog,
    progress: Mutex<Progress>,
}

#[derive(Clone, Copy, Debug)]
enum Progress {
    Working,
    /// The work has ended, and its response was not sent.
    Ended(Outcome),
    /// The caller was answered. After a timeout, the work may still end.
    Answered,
}

#[derive(Clone, Copy, Debug)]
struct Outcome {
    status: StatusCode,
    code: Option<ErrorCode>,
}

impl Outcome {
    fn of<B>(response: &Response<B>) -> Self {
        Self { status: response.status(), code: response.extensions().get().copied() }
    }
}

impl Record {
    pub fn begin(log: &RequestLog, head: Head) -> Self {
        let started = Instant::now();
        let timing = Timing::starting_at(started);
        Self { head, started, timing, log: log.clone(), progress: Mutex::new(Progress::Working) }
    }

    pub fn work_ended<B>(&self, response: &Response<B>) {
        self.set_progress(Progress::Ended(Outcome::of(response)));
    }

    pub fn answered<B>(&self, response: &Response<B>) {
        self.set_progress(Progress::Answered);
        self.write(Some(Outcome::of(response)), false);
    }

    fn set_progress(&self, progress: Progress) {
        *self.progress.lock().unwrap_or_else(PoisonError::into_inner) = progress;
    }

    /// Without an `outcome`, the work was dropped because its caller had left.
    fn write(&self, outcome: Option<Outcome>, has_caller_left: bool) {
        let Head { id, method, route, trace } = &self.head;
        let id = || id.to_str().unwrap_or("");
        let trace = || trace.as_ref().map(|trace| trace.id());
        let status = outcome.map(|outcome| outcome.status.as_u16());

        let took = self.started.elapsed();
        let kind = if *route == READINESS_ROUTE {
            None
        } else if outcome.is_some_and(|outcome| outcome.status.is_server_error()) {
            Some(Kind::Failed)
        } else {
            (took > SLOW_AFTER).then_some(Kind::Slow)
        };
        let Some(kind) = kind.filter(|&kind| self.log.admit(kind, method, route)) else {
            let took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
            tracing::debug!(method, route, status, took_us, id = id(), trace = trace(), "request");
            return;
        };

        let Waited { cluster, provider, cluster_error } = self.timing.waited();
        let [took_ms, cluster_ms, provider_ms] = [took, cluster, provider].map(milliseconds);
        let message = match kind {
            Kind::Slow => "a request was slow",
            Kind::Failed => "a request failed",
        };
        tracing::warn!(
            id = id(),
            method,
            route,
            status,
            code = outcome.and_then(|outcome| outcome.code).map(|code| code.as_str()),
            took_ms,
            cluster_ms,
            provider_ms,
            rest_ms = took_ms.saturating_sub(cluster_ms + provider_ms),
            caller_left = has_caller_left.then_some(true),
            cluster_error,
            trace = trace(),
            "{message}"
        );
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let progress = *self.progress.get_mut().unwrap_or_else(PoisonError::into_inner);
        match progress {
            Progress::Working => self.write(None, true),
            Progress::Ended(outcome) => self.write(Some(outcome), true),
            Progress::Answered => {}
        }
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
