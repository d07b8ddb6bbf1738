//! Supervises a node's background loops: a panic is counted, and the loop restarts after a pause.

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures_util::FutureExt as _;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use super::metrics::TaskLabel;

/// Pause after a panic, so that a loop that always panics does not starve the others.
const PAUSE: Duration = Duration::from_secs(1);

/// Panic counters by task. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Panics(pub Family<TaskLabel, Counter>);

impl Panics {
    /// Runs `work` to its end. Returns true if it panicked: then the caller has to start it again.
    pub async fn catch(&self, task: &'static str, work: impl Future<Output = ()>) -> bool {
        // Created at 0 before any panic: otherwise the first one would not show as an increase.
        let panics = self.0.get_or_create_owned(&TaskLabel { task });
        if AssertUnwindSafe(work).catch_unwind().await.is_ok() {
            return false;
        }
        panics.inc();
        // Without the panic's message, which may contain a user's data.
        tracing::error!(task, "a background task panicked; restarting it");
        tokio::time::sleep(PAUSE).await;
        true
    }
}
