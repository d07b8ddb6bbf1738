//! Tells systemd that a service has started, for units with `Type=notify`.
//!
//! A service has started once it has accepted its settings and keys, and has opened its ports. It must not wait for a
//! majority, a restore or a long load first: machines are installed one at a time, and a boot waits for the message too.
//! `/readyz` says when a server can serve.

use sd_notify::NotifyState;

/// Reports the start. It may be repeated, and does nothing unless systemd waits for it.
pub fn report_started() {
    if let Err(error) = sd_notify::notify(&[NotifyState::Ready]) {
        tracing::warn!(%error, "failed to report the start to systemd");
    }
}
