//! The node's log: its filter, and the recent lines that a debug bundle gets (`recent`).

pub mod recent;

use std::sync::OnceLock;

use recent::Recent;
use rowlock_process::log::Level;

/// Openraft warns about a follower that is down at each heartbeat: megabytes an hour. The transport reports that once,
/// so only openraft's errors are logged unless the filter names it. The audit log is written even by a node that logs
/// warnings alone.
pub const BASE: &str = "openraft=error,audit=info";

/// A process has one log. It is not set in nodes that run inside a test.
static LOG: OnceLock<(Level, Recent)> = OnceLock::new();

/// Starts the log with the operator's filter from the environment, such as `warn` or `info,openraft=debug`.
pub fn start() {
    LOG.get_or_init(|| {
        let recent = Recent::default();
        (rowlock_process::log::start(BASE, recent.clone()), recent)
    });
}

pub(crate) fn level() -> Option<&'static Level> {
    LOG.get().map(|(level, _)| level)
}

/// Returns the latest lines, without secrets and personal data.
pub(crate) fn recent_lines() -> Vec<String> {
    LOG.get().map(|(_, recent)| recent.lines()).unwrap_or_default()
}
