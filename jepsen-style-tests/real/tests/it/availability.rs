//! Tests of `src/availability.rs`.

use std::time::Duration;

use rowlock_jepsen_real::availability::{Sample, latencies, of};
use tokio::time::Instant;

#[test]
fn quantiles_use_only_existing_samples() {
    let waits = (1..=200).map(Duration::from_millis).collect();
    let found = latencies(waits, 3);
    assert_eq!((found.p50_ms, found.p99_ms, found.longest_ms), (100.0, 198.0, 200.0));
    assert_eq!((found.holds, found.failed), (200, 3));
    assert_eq!(latencies(Vec::new(), 0).p99_ms, 0.0);
}

#[test]
fn unanswered_call_counts_as_waiting() {
    let due = Instant::now();
    let sample = |ok, ms| {
        let end = due + Duration::from_millis(ms);
        Sample { shard: 0, due, start: due, end, ok }
    };
    let found = of(&[sample(true, 3), sample(false, 2_500)]);
    assert_eq!((found.holds, found.failed, found.p99_ms), (2, 1, 2_500.0));
}
