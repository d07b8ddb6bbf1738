//! A wait for work that the servers do in the background.

use std::time::Duration;

use tokio::time::Instant;

/// Its limit is fixed at its start. [`super::Servers::lag_max`] counts from the present, and shrinks as a run goes on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wait {
    since: Instant,
    limit: Duration,
}

impl Wait {
    pub(super) fn begin(limit: Duration) -> Self {
        Self { since: Instant::now(), limit }
    }

    /// Pauses, longer as the wait goes on. Returns false instead if the time is up.
    pub(super) async fn pause(self) -> bool {
        let waited = self.since.elapsed();
        let has_time = waited < self.limit;
        if has_time {
            let pause = (waited / 4).clamp(Duration::from_millis(50), Duration::from_secs(1));
            tokio::time::sleep(pause).await;
        }
        has_time
    }
}
