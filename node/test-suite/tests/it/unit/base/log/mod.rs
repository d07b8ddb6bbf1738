//! Tests of `src/base/log/mod.rs`.

mod recent;

use rowlock_node::base::log::BASE;
use rowlock_process::log::Level;
use tracing::enabled;
use tracing_subscriber::layer::SubscriberExt as _;

/// Checks which are logged: a node's information and warnings, openraft's warnings, and the audit log.
fn check(wanted: Option<&str>, expected: [bool; 4]) {
    let (filter, _) = Level::new(BASE, wanted.map(str::to_owned));
    let subscriber = tracing_subscriber::registry().with(filter);
    let logged = tracing::subscriber::with_default(subscriber, || {
        [
            enabled!(target: "rowlock_node::run", tracing::Level::INFO),
            enabled!(target: "rowlock_node::net", tracing::Level::WARN),
            enabled!(target: "openraft::replication", tracing::Level::WARN),
            enabled!(target: "audit", tracing::Level::INFO),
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
