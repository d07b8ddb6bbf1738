//! Logs a lasting fault when it begins, when its cause changes, and when it ends, however often the work is retried.
//!
//! Invariants:
//! - Causes that alternate, such as a timeout and a refused connection, are each logged once.
//! - An end is logged only if the beginning was.
//! - Memory and lines stay bounded if each error has another text, or subjects are never retried.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Causes that are remembered for one fault. After so many, a new one is logged only every `FURTHER_CAUSE_INTERVAL`.
const CAUSES_MAX: usize = 8;
const FURTHER_CAUSE_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// A fault without a failure for this long is forgotten: another server has taken the work over, or it is not needed
/// any more. The next failure is then news again.
const FORGET_AFTER: Duration = Duration::from_secs(2 * 60 * 60);
/// Faults that are remembered at once. Further subjects of a kind share one entry, named `OTHER_SUBJECTS`.
const OPEN_MAX: usize = 1_000;
const OTHER_SUBJECTS: &str = "others";

/// A kind of fault, with the messages for its beginning and its end.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    began: &'static str,
    ended: &'static str,
    is_error: bool,
    failures_min: u64,
}

impl Fault {
    pub const fn warning(began: &'static str, ended: &'static str) -> Self {
        Self { began, ended, is_error: false, failures_min: 1 }
    }

    /// A fault that a person must look at.
    pub const fn error(began: &'static str, ended: &'static str) -> Self {
        Self { is_error: true, ..Self::warning(began, ended) }
    }

    /// Logs nothing until so many tries in a row have failed.
    #[must_use]
    pub const fn after_failures(self, failures_min: u64) -> Self {
        Self { failures_min, ..self }
    }
}

/// The faults that have begun and not ended. Clones share them.
///
/// A *subject*, such as `shard 3`, tells apart the faults of one kind. It is empty if there is only one.
#[derive(Clone, Debug, Default)]
pub struct FaultLog(Arc<Mutex<OpenFaults>>);

/// By the message of the kind, and the subject.
type OpenFaults = BTreeMap<(&'static str, String), Open>;

#[derive(Debug)]
struct Open {
    began: Instant,
    failures: u64,
    last_failure: Instant,
    last_line: Instant,
    /// The causes that were logged, oldest first.
    causes: Vec<String>,
}

impl Open {
    const fn new(now: Instant) -> Self {
        Self { began: now, failures: 0, last_failure: now, last_line: now, causes: Vec::new() }
    }

    fn is_forgotten(&self, now: Instant) -> bool {
        now - self.last_failure >= FORGET_AFTER
    }

    /// Counts a failure. Returns true if it is to be logged.
    fn count(&mut self, fault: Fault, cause: &str, now: Instant) -> bool {
        if self.is_forgotten(now) {
            *self = Self::new(now);
        }
        self.failures += 1;
        self.last_failure = now;

        if self.failures < fault.failures_min || self.causes.iter().any(|known| known == cause) {
            return false;
        }
        if self.causes.len() == CAUSES_MAX {
            if now - self.last_line < FURTHER_CAUSE_INTERVAL {
                return false;
            }
            self.causes.remove(0);
        }

        self.causes.push(cause.to_owned());
        self.last_line = now;
        true
    }
}

impl FaultLog {
    pub fn record<T, E: Display>(
        &self,
        fault: Fault,
        subject: impl Display,
        result: &Result<T, E>,
    ) {
        match result {
            Ok(_) => self.succeeded(fault, subject),
            Err(error) => self.failed(fault, subject, error),
        }
    }

    pub fn failed(&self, fault: Fault, subject: impl Display, error: impl Display) {
        let (subject, error) = (subject.to_string(), error.to_string());
        let is_news = self.count(fault, &subject, &error);

        let subject = Some(subject.as_str()).filter(|it| !it.is_empty());
        match (is_news, fault.is_error) {
            (true, true) => tracing::error!(subject, %error, "{}", fault.began),
            (true, false) => tracing::warn!(subject, %error, "{}", fault.began),
            (false, _) => tracing::debug!(subject, %error, "{}", fault.began),
        }
    }

    pub fn succeeded(&self, fault: Fault, subject: impl Display) {
        let Some((subject, open)) = self.end(fault, &subject) else { return };

        let subject = Some(subject.as_str()).filter(|it| !it.is_empty());
        let lasted_s = open.began.elapsed().as_secs();
        tracing::info!(subject, failures = open.failures, lasted_s, "{}", fault.ended);
    }

    /// Counts a failure. Returns true if it is to be logged.
    fn count(&self, fault: Fault, subject: &str, cause: &str) -> bool {
        let now = Instant::now();
        let mut faults = self.lock();

        let mut key = (fault.began, subject.to_owned());
        if faults.len() >= OPEN_MAX && !faults.contains_key(&key) {
            faults.retain(|_, open| !open.is_forgotten(now));
            if faults.len() >= OPEN_MAX {
                OTHER_SUBJECTS.clone_into(&mut key.1);
            }
        }
        faults.entry(key).or_insert_with(|| Open::new(now)).count(fault, cause, now)
    }

    /// Removes the fault, and returns it with its subject if its beginning was logged.
    fn end(&self, fault: Fault, subject: &dyn Display) -> Option<(String, Open)> {
        let mut faults = self.lock();
        // Nearly every call finds no fault, and should not format its subject.
        if faults.is_empty() {
            return None;
        }

        let ((_, subject), open) = faults.remove_entry(&(fault.began, subject.to_string()))?;
        (!open.causes.is_empty()).then_some((subject, open))
    }

    fn lock(&self) -> MutexGuard<'_, OpenFaults> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const FAULT: Fault = Fault::warning("reading failed", "reading works again");

    #[test]
    fn each_cause_is_logged_once_until_the_fault_ends() {
        let log = FaultLog::default();
        let causes = ["timeout", "timeout", "sealed", "timeout", "sealed"];
        let logged = causes.map(|cause| log.count(FAULT, "shard 0", cause));
        assert_eq!(logged, [true, false, true, false, false]);
        assert!(log.count(FAULT, "shard 1", "timeout"));

        assert_eq!(log.end(FAULT, &"shard 0").unwrap().1.failures, 5);
        assert!(log.end(FAULT, &"shard 0").is_none());
        assert!(log.count(FAULT, "shard 0", "timeout"));
        assert!(!log.count(FAULT, "shard 1", "timeout"));
    }

    #[test]
    fn short_fault_below_its_minimum_leaves_no_line() {
        let (log, fault) = (FaultLog::default(), FAULT.after_failures(3));
        assert!(!log.count(fault, "", "election"));
        assert!(log.end(fault, &"").is_none());

        let logged = [(); 4].map(|()| log.count(fault, "", "down"));
        assert_eq!(logged, [false, false, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn errors_that_all_differ_do_not_flood_the_log_or_hide_a_later_cause() {
        let log = FaultLog::default();
        let logged = (0..100).filter(|call| log.count(FAULT, "", &format!("call {call} failed")));
        assert_eq!(logged.count(), CAUSES_MAX);

        advance(FURTHER_CAUSE_INTERVAL).await;
        assert!(log.count(FAULT, "", "access denied"));
    }

    #[tokio::test(start_paused = true)]
    async fn subjects_that_are_never_retried_are_bounded_and_forgotten() {
        let log = FaultLog::default();
        let logged = (0..OPEN_MAX + 50).filter(|it| log.count(FAULT, &it.to_string(), "down"));
        assert_eq!(logged.count(), OPEN_MAX + 1);

        advance(FORGET_AFTER).await;
        assert!(log.count(FAULT, "0", "down"));
        assert!(log.count(FAULT, "new", "down"));
        assert_eq!(log.lock().len(), 2);
    }
}
