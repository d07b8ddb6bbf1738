//! Tests of `src/organisations/webhooks/dispatcher.rs`.

use rowlock_api_server_app::organisations::webhooks::dispatcher::{
    Dispatcher, SLOW_TIME, STEP_TIME_MAX, was_slow,
};
use rowlock_client::consume::Handle as _;

#[test]
fn merged_backlog_does_not_make_a_fast_endpoint_slow() {
    const { assert!(Dispatcher::MERGES_BACKLOG) };
    assert!(!was_slow(STEP_TIME_MAX, 60));
    assert!(was_slow(SLOW_TIME, 1));
    assert!(was_slow(STEP_TIME_MAX, 0));
}
