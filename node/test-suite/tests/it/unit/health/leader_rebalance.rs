//! Tests of `src/health/leader_rebalance.rs`.

use std::time::Duration;

use rowlock_node::health::leader_rebalance::Claim;
use tokio::time::Instant;

const SECOND: Duration = Duration::from_secs(1);

/// Leads, loses the shard, and has an alarm, for the given seconds. Returns the seconds from then until it asks.
fn wait_after(claim: &mut Claim, now: &mut Instant, led: u32, alarm: u32) -> u64 {
    assert!(!claim.is_due(*now, true, false));
    *now += led * SECOND;
    assert!(!claim.is_due(*now, false, alarm > 0));
    *now += alarm * SECOND;
    assert!(!claim.is_due(*now, false, alarm > 0));
    let healthy = *now;
    while !claim.is_due(*now, false, false) {
        *now += SECOND;
    }
    (*now - healthy).as_secs()
}

#[test]
fn lost_shard_is_asked_for_again_and_later_each_time_it_is_soon_lost() {
    let mut now = Instant::now();
    let mut claim = Claim::new(now);
    assert!(!claim.is_due(now, false, true));
    assert!(claim.is_due(now, false, false), "a node that has just started asks at once");
    let waits = [(100, 0), (5, 20), (5, 20), (29, 0), (30, 1_000)]
        .map(|(led, alarm)| wait_after(&mut claim, &mut now, led, alarm));
    assert_eq!(waits, [3, 6, 12, 24, 3]);
    assert_eq!((0..20).map(|_| wait_after(&mut claim, &mut now, 1, 0)).max(), Some(600));
}
