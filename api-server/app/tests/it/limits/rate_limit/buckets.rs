//! Tests of `src/limits/rate_limit/buckets.rs`.

use rowlock_api_server_app::limits::rate_limit::buckets::{Buckets, Taken};
use rowlock_api_server_app::limits::rate_limit::policy::Quota;

const SECOND: u64 = 1_000_000;
const QUOTA: Quota = Quota::new(6, 60);

#[test]
fn bucket_allows_its_quota_and_refills() {
    let mut buckets = Buckets::new(10);
    for left in (0..6).rev() {
        let taken = buckets.take("alice", QUOTA, SECOND);
        assert_eq!((taken.left, taken.wait_s), (left, None));
    }
    let refused = buckets.take("alice", QUOTA, SECOND);
    assert_eq!(refused, Taken { left: 0, full_in_s: 60, wait_s: Some(10) });
    // A refused request costs nothing.
    assert_eq!(buckets.take("alice", QUOTA, 6 * SECOND).wait_s, Some(5));
    assert_eq!(buckets.take("alice", QUOTA, 11 * SECOND).wait_s, None);
    assert!(buckets.take("alice", QUOTA, 11 * SECOND).wait_s.is_some());
    assert_eq!(buckets.take("bob", QUOTA, 11 * SECOND).left, 5);
    assert_eq!(buckets.take("alice", QUOTA, 500 * SECOND).left, 5);
    buckets.refund("alice", QUOTA);
    assert_eq!(buckets.take("alice", QUOTA, 500 * SECOND).left, 5);
}

#[test]
fn sustained_rate_stays_within_the_quota() {
    let mut buckets = Buckets::new(10);
    let passed: Vec<u64> = (0..3_000)
        .map(|tenth| tenth * SECOND / 10)
        .filter(|&now| buckets.take((), QUOTA, now).wait_s.is_none())
        .collect();
    // A window allows one full bucket plus its refill.
    for (at, first) in passed.iter().enumerate() {
        let within = passed[at..].iter().take_while(|now| *now - first < 60 * SECOND).count();
        assert!(within <= 12, "{within} from {first}");
    }
    assert!(passed.len() <= 6 + 30, "{}", passed.len());
}

#[test]
fn eviction_bounds_memory_and_keeps_active_buckets() {
    let mut buckets = Buckets::new(100);
    for _ in 0..6 {
        buckets.take(0, QUOTA, SECOND);
    }
    for other in 1..10_000 {
        buckets.take(other, QUOTA, SECOND);
        assert!(buckets.0.key_count() <= 200);
        if other % 50 == 0 {
            assert!(buckets.take(0, QUOTA, SECOND).wait_s.is_some(), "forgotten at {other}");
        }
    }
}
