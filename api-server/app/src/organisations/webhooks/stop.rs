//! Delays the end of a loop until its calls are answered and recorded. A consumer or job drops its work when it ends, and
//! the next server would repeat all calls of that work.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// Time that a call gets for its answer after the signal.
pub const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);
/// Time that a loop gets after the signal, for answers and for recording them.
const FINISH_TIME_MAX: Duration = Duration::from_secs(15);

/// The stop of one loop. The default never stops.
#[derive(Clone, Debug, Default)]
pub(super) struct Stop {
    /// Cancelled when the server is told to stop.
    pub(super) signal: CancellationToken,
    /// Cancelled when the loop is to give back its lease.
    pub(super) leave: CancellationToken,
    busy: Arc<Mutex<()>>,
}

impl Stop {
    pub(super) fn new(signal: &CancellationToken) -> Self {
        Self { signal: signal.clone(), ..Self::default() }
    }

    /// Keeps the loop from leaving until the result is dropped. Never returns after the signal.
    pub(super) async fn begin_calls(&self) -> OwnedMutexGuard<()> {
        let busy = Arc::clone(&self.busy).lock_owned().await;
        if !self.signal.is_cancelled() {
            return busy;
        }

        // The loop drops this call when it leaves. It would log an error as a failure, and try again.
        drop(busy);
        std::future::pending().await
    }

    /// Waits until the calls that were open at the signal have had their time.
    pub(super) async fn until_answers_are_overdue(&self) {
        self.signal.cancelled().await;
        tokio::time::sleep(ANSWER_TIME_MAX).await;
    }

    /// Waits for the signal and for the loop's open calls, and then tells the loop to leave.
    pub(super) async fn finish(self) {
        self.signal.cancelled().await;
        let is_idle = timeout(FINISH_TIME_MAX, self.busy.lock()).await.is_ok();
        if !is_idle {
            tracing::warn!("recording webhook calls timed out; they may be repeated");
        }
        self.leave.cancel();
    }
}
