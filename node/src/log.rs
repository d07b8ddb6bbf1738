//! Filter of the messages that a node logs.

use tracing_subscriber::EnvFilter;

/// Openraft warns about a follower that is down at each heartbeat: megabytes an hour. The transport reports that once,
/// so only openraft's errors are logged unless the filter names it.
const OPENRAFT: &str = "openraft=error";
const DEFAULT: &str = "info";
/// The audit log is written even by a node that logs warnings alone.
const AUDIT: &str = "audit=info";

/// Returns the filter for the operator's setting, such as `warn` or `info,openraft=debug`.
pub fn filter(wanted: Option<&str>) -> EnvFilter {
    // Of two directives for one target, the later one wins.
    let with = |wanted: &str| format!("{OPENRAFT},{AUDIT},{wanted}");
    wanted
        .and_then(|wanted| EnvFilter::try_new(with(wanted)).ok())
        .unwrap_or_else(|| EnvFilter::new(with(DEFAULT)))
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};

    use super::*;

    /// Checks which are logged: a node's information and warnings, openraft's warnings, and the audit log.
    fn check(wanted: Option<&str>, expected: [bool; 4]) {
        let subscriber = tracing_subscriber::fmt().with_env_filter(filter(wanted)).finish();
        let logged = tracing::subscriber::with_default(subscriber, || {
            [
                enabled!(target: "rowlock_node::run", Level::INFO),
                enabled!(target: "rowlock_node::net", Level::WARN),
                enabled!(target: "openraft::replication", Level::WARN),
                enabled!(target: "audit", Level::INFO),
            ]
        });
        assert_eq!(logged, expected, "{wanted:?}");
    }

    #[test]
    fn warnings_of_openraft_are_logged_only_if_it_is_named() {
        check(None, [true, true, false, true]);
        check(Some("warn"), [false, true, false, true]);
        check(Some("info"), [true, true, false, true]);
        check(Some("warn,openraft=warn"), [false, true, true, true]);
        check(Some("no=such=filter"), [true, true, false, true]);
    }
}
