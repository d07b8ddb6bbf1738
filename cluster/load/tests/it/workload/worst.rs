//! Tests of `src/workload/worst.rs`.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use rowlock_cluster_load::workload::worst::WorstSecond;

#[test]
fn one_bad_second_is_not_lost_among_good_ones() {
    let mut worst = WorstSecond::new(Histogram::new_with_bounds(1, 1_000_000, 3).unwrap());
    let began = Instant::now();
    for call in 0..10_000_u64 {
        let took_us = if (3_000..3_020).contains(&call) { 500_000 } else { 1_000 };
        worst.record(began + Duration::from_millis(call), took_us);
    }
    assert!((499_000..501_000).contains(&worst.p99_us()), "{worst:?}");
    assert_eq!(worst.max_us, 500_000);
}
