//! Limits of waiting for a bucket. `object_store` repeats the requests, and resumes the downloads.

use std::time::Duration;

use object_store::{BackoffConfig, RetryConfig};

const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Limits of waiting for a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retry {
    /// Time from a request's start to its last attempt. A download that breaks off later is not resumed.
    pub(crate) period: Duration,
    /// Longest silence of the server during a read.
    pub(crate) read_timeout: Duration,
    /// Time for one attempt to upload a part, to join the parts, or to delete many files.
    pub(crate) upload_timeout: Duration,
}

impl Retry {
    /// For work that must outlast an outage, such as a backup. The period has room to repeat what has timed out.
    pub const LONG: Self = Self::of_seconds(300, 30, 280);
    /// For small files that a user is waiting for.
    pub const BRIEF: Self = Self::of_seconds(1, 4, 10);

    const fn of_seconds(period: u64, read_timeout: u64, upload_timeout: u64) -> Self {
        Self {
            period: Duration::from_secs(period),
            read_timeout: Duration::from_secs(read_timeout),
            upload_timeout: Duration::from_secs(upload_timeout),
        }
    }

    pub(crate) fn config(self) -> RetryConfig {
        RetryConfig {
            backoff: BackoffConfig { max_backoff: PAUSE_MAX, ..BackoffConfig::default() },
            max_retries: usize::MAX,
            retry_timeout: self.period,
        }
    }
}
