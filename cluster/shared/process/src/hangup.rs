//! Keeps a service running at SIGHUP.
//!
//! Hooks that rotate logs or renew certificates often send this signal. By default it ends the process, and systemd
//! takes that for a clean exit, which `Restart=on-failure` does not restart.

use tokio::runtime;
use tokio::signal::unix::{SignalKind, signal};

/// Ignores SIGHUP for the rest of the process's life. Must be called outside a Tokio runtime.
pub fn ignore() {
    // Tokio never removes a signal's handler, so neither the listener nor its runtime has to stay.
    let listener = runtime::Builder::new_current_thread()
        .enable_io()
        .build()
        .and_then(|runtime| runtime.block_on(async { signal(SignalKind::hangup()) }));

    if let Err(error) = listener {
        tracing::warn!(%error, "failed to ignore SIGHUP");
    }
}
