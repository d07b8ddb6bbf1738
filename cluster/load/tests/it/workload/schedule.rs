//! Tests of `src/workload/schedule.rs`.

use std::time::{Duration, Instant};

use rowlock_cluster_load::workload::schedule::Schedule;

#[test]
fn requests_are_due_at_the_same_distance() {
    let began = Instant::now();
    let schedule = Schedule::new(began, 4, 1);
    let due = std::iter::from_fn(|| schedule.next(began));
    let due: Vec<u128> = due.map(|due| (due - began).as_millis()).collect();
    assert_eq!(due, [0, 250, 500, 750]);
    assert_eq!(schedule.end(began + Duration::from_secs(1)), 0);
}

#[test]
fn requests_that_find_no_client_are_counted() {
    let began = Instant::now();
    let at = |ms| began + Duration::from_millis(ms);
    let schedule = Schedule::new(began, 10, 5);
    assert_eq!(schedule.next(began), Some(began));
    // Late, but sent: its latency begins when it was due.
    assert_eq!(schedule.next(at(1_100)), Some(at(100)));
    // Requests that were due at 200 to 900 ms are given up.
    assert_eq!(schedule.next(at(2_000)), Some(at(1_000)));
    assert_eq!(schedule.end(at(5_000)), 8 + 39);
    assert_eq!(schedule.next(at(2_000)), None);
}
