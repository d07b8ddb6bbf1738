//! Tests of `src/health/integrity/check.rs`.

use std::time::{Duration, Instant};

use rowlock_node::base::config::CheckPace;
use rowlock_node::health::integrity::check::{BUSY_CHANGES, Checks, pause_until_quiet};

#[tokio::test(start_paused = true)]
async fn check_waits_for_the_end_of_a_rush_but_not_for_ever() {
    let (pause, more_max) = (Duration::from_secs(60), Duration::from_secs(600));
    // Each case: changes a second, the second at which they end, and that of the check.
    for (rate, until_s, expected_s) in
        [(BUSY_CHANGES, 999, 60), (5_000, 30, 60), (5_000, 200, 201), (5_000, 999, 660)]
    {
        let began = tokio::time::Instant::now();
        let changes = || began.elapsed().as_secs().min(until_s) * rate;
        pause_until_quiet(pause, more_max, changes).await;
        assert_eq!(began.elapsed().as_secs(), expected_s, "{rate} until {until_s}");
    }
}

#[test]
fn readers_share_one_rate_and_save_up_nothing() {
    let checks = Checks::new(CheckPace { check_mib_per_second: 2, ..CheckPace::default() });
    let (now, second) = (Instant::now(), Duration::from_secs(1));
    assert_eq!(checks.pay(now, 2 << 20), now + second);
    assert_eq!(checks.pay(now, 4 << 20), now + second * 3);
    assert_eq!(checks.pay(now + second * 60, 2 << 20), now + second * 61);
}
