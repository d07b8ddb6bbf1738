//! Tests of `src/workload/ending.rs`.

use std::time::{Duration, Instant};

use rowlock_cluster_load::workload::ending::Ends;

#[test]
fn gaps_are_told_apart_by_when_they_were() {
    let began = Instant::now();
    let at = |ms: u64| began + Duration::from_millis(ms);
    let ends = Ends { count: 9, first: at(1_000), last: at(1_400) };
    // Out of order, as clients bring them.
    let found = ends.look([0, 700, 20_030, 1_100, 20_000, 1_020, 4_300].map(at).to_vec());
    assert_eq!((found.longest_gap_ending_ms, found.ending_within_ms), (15_700.0, 400));
    assert_eq!(found.longest_gap_else_ms, 700.0);
}
