//! Decides how long lanes read ahead: until the first moment at which none of them is sending, or the server stops.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The automatic lane reads ahead for this long after the batch's tickets and mailings are sent.
const OVERTIME_MAX: Duration = Duration::from_secs(30);

/// The handling of one batch of the consumer. All lanes run in one task, so none begins to send after the end.
#[derive(Debug)]
pub(super) struct Round {
    working: AtomicUsize,
    overtime_began: OnceLock<Instant>,
    end: CancellationToken,
}

/// Keeps a round going, until it is dropped.
#[derive(Debug)]
pub(super) struct Work<'a>(&'a Round);

impl Round {
    pub(super) fn new(stop: &CancellationToken) -> Self {
        Self {
            working: AtomicUsize::new(0),
            overtime_began: OnceLock::new(),
            end: stop.child_token(),
        }
    }

    pub(super) fn begin_work(&self) -> Work<'_> {
        self.working.fetch_add(1, Ordering::Relaxed);
        Work(self)
    }

    /// Notes that the tickets and mailings of the consumer's batch are sent.
    pub(super) fn begin_overtime(&self) {
        self.overtime_began.get_or_init(Instant::now);
    }

    /// True if reading ahead has kept the consumer from its next batch for too long.
    pub(super) fn is_overdue(&self) -> bool {
        self.overtime_began.get().is_some_and(|began| began.elapsed() >= OVERTIME_MAX)
    }

    pub(super) fn is_over(&self) -> bool {
        self.end.is_cancelled()
    }

    /// Returns the result of `waiting`; `None` as soon as the round is over.
    pub(super) async fn unless_over<F: Future>(&self, waiting: F) -> Option<F::Output> {
        let result = self.end.run_until_cancelled(waiting).await;
        if self.is_over() { None } else { result }
    }
}

impl Drop for Work<'_> {
    fn drop(&mut self) {
        if self.0.working.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.0.end.cancel();
        }
    }
}
