//! Pauses between the attempts of a request, and the warnings meanwhile.
//!
//! `object_store` counts its limit from the start of a request, so it never repeats a long download or a timeout. Here
//! the limit counts from the first failure.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::failure::Failure;

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// A shorter fault is not worth a warning.
const QUIET_MAX: Duration = Duration::from_secs(1);
const WARN_INTERVAL: Duration = Duration::from_secs(20);

/// Limits of waiting for a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retry {
    /// Time from a request's first failure to its last attempt.
    pub(crate) period: Duration,
    /// Longest silence of the server during a read.
    pub(crate) read_timeout: Duration,
    /// Time for one attempt to upload a part, to join the parts, or to delete many files.
    pub(crate) upload_timeout: Duration,
}

impl Retry {
    /// For work that must outlast an outage, such as a backup.
    pub const LONG: Self = Self::of_seconds(300, 30, 300);
    /// For small files that a user is waiting for.
    pub const BRIEF: Self = Self::of_seconds(1, 4, 10);

    const fn of_seconds(period: u64, read_timeout: u64, upload_timeout: u64) -> Self {
        Self {
            period: Duration::from_secs(period),
            read_timeout: Duration::from_secs(read_timeout),
            upload_timeout: Duration::from_secs(upload_timeout),
        }
    }
}

/// Shared by all requests to a bucket, so that they warn as one.
#[derive(Debug)]
pub(crate) struct Backoff {
    pub(crate) retry: Retry,
    warned: Mutex<Option<Instant>>,
}

impl Backoff {
    pub(crate) fn new(retry: Retry) -> Self {
        Self { retry, warned: Mutex::default() }
    }

    /// Waits for the next attempt to reach `target`, which has failed `since` then. Fails if there is to be none.
    pub(crate) async fn pause(
        &self,
        target: &str,
        since: Instant,
        failure: Failure,
    ) -> Result<(), Failure> {
        let waited = since.elapsed();
        let left = self.retry.period.saturating_sub(waited);
        if !failure.is_transient {
            return Err(failure);
        } else if left.is_zero() {
            let text = format!("gave up on {target} after {} s: {failure}", waited.as_secs());
            return Err(Failure { text, ..failure });
        }
        if (waited > QUIET_MAX || failure == Failure::silence()) && self.is_warning_due() {
            tracing::warn!("waiting for {target}, for up to {} s more: {failure}", left.as_secs());
        }
        let pause = waited.clamp(PAUSE_MIN, PAUSE_MAX).mul_f64(rand::random_range(0.5..1.0));
        tokio::time::sleep(pause.min(left)).await;
        Ok(())
    }

    fn is_warning_due(&self) -> bool {
        let mut warned = self.warned.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL);
        if is_due {
            *warned = Some(Instant::now());
        }
        is_due
    }
}
