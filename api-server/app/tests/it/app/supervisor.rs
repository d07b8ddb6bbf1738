//! Tests of `src/app/supervisor.rs`.

use std::time::Duration;

use rowlock_api_server_app::app::supervisor::{PAUSE_MAX, PAUSE_MIN, next_pause};

#[test]
fn backoff_grows_to_a_limit_and_resets_after_a_long_run() {
    let mut pauses = vec![next_pause(Duration::ZERO, Duration::ZERO)];
    for _ in 0..10 {
        pauses.push(next_pause(pauses[pauses.len() - 1], Duration::from_secs(1)));
    }
    assert_eq!(pauses[..3], [PAUSE_MIN, PAUSE_MIN * 2, PAUSE_MIN * 4]);
    assert_eq!(pauses[10], PAUSE_MAX);
    assert_eq!(next_pause(PAUSE_MAX, PAUSE_MAX), PAUSE_MIN);
}
