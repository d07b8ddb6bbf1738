//! Tests of `src/base/clock/mod.rs`.

mod checker;
mod saved;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use rowlock_node::base::clock::{CHECK_AGE_MAX, Clock, OffsetEstimate, Sample, estimate_offset};

const BOUND: Duration = Duration::from_millis(250);

fn sample(offset_ms: i64) -> Sample {
    Sample { offset_us: offset_ms * 1000, error_us: 100 }
}

fn offset_ms(samples: &[Sample], nodes: usize) -> Option<i64> {
    estimate_offset(samples, nodes, BOUND).map(|estimate| estimate.offset_us / 1000)
}

#[test]
fn single_node_trusts_its_own_clock() {
    assert_eq!(offset_ms(&[], 1), Some(0));
}

#[test]
fn isolated_node_has_no_estimate() {
    assert_eq!(offset_ms(&[], 3), None);
}

#[test]
fn clock_that_agrees_with_a_majority_is_not_corrected() {
    assert_eq!(offset_ms(&[sample(100), sample(-100)], 3), Some(0));
    assert_eq!(offset_ms(&[sample(3_600_000), sample(10)], 3), Some(0));
}

#[test]
fn skewed_clock_is_corrected_to_the_nearest_majority_clock() {
    assert_eq!(offset_ms(&[sample(3_600_000), sample(3_600_040)], 3), Some(3_600_000));
    assert_eq!(offset_ms(&[sample(-9000), sample(-9100)], 3), Some(-9000));
}

#[test]
fn disagreeing_clocks_give_no_estimate() {
    assert_eq!(offset_ms(&[sample(2000), sample(-2000)], 3), None);
    assert_eq!(offset_ms(&[sample(2000)], 3), None);
}

#[test]
fn an_offset_is_taken_at_the_middle_of_the_round_trip() {
    let sample = Sample::of_round_trip(1_000_000, 1_000_700, Duration::from_micros(1000));
    assert_eq!(sample, Sample { offset_us: 200, error_us: 500 });
}

/// Returns the stamp by the time of a majority of all nodes.
fn stamp_ms(clock: &Clock, now: Instant) -> Option<u64> {
    clock.stamp_ms(now, &BTreeSet::new())
}

fn with_offset(offset_us: i64) -> OffsetEstimate {
    OffsetEstimate { offset_us, error_us: 0 }
}

#[test]
fn stamp_requires_a_recent_check() {
    let (clock, start) = (Clock::default(), Instant::now());
    assert_eq!(stamp_ms(&clock, start), None);
    clock.adopt(start, 5_000_000, with_offset(0));
    assert_eq!(stamp_ms(&clock, start + Duration::from_millis(20)), Some(5020));
    assert_eq!(stamp_ms(&clock, start + CHECK_AGE_MAX), Some(15_000));
    assert_eq!(stamp_ms(&clock, start + CHECK_AGE_MAX + Duration::from_millis(1)), None);
    assert!(!clock.reading(start + CHECK_AGE_MAX * 2).checked);
}

#[test]
fn stamps_do_not_go_back_with_the_wall_clock() {
    let (clock, start) = (Clock::default(), Instant::now());
    clock.adopt(start, 5_000_000, with_offset(0));
    let later = start + Duration::from_secs(1);
    assert_eq!(stamp_ms(&clock, later), Some(6000));
    // The wall clock lost two seconds, and the majority's offset corrects that.
    clock.adopt(later, 4_000_000, with_offset(2_000_000));
    assert_eq!(stamp_ms(&clock, later), Some(6000));
    // Even if the majority's time goes back, stamps don't: they stay until it has caught up.
    clock.adopt(later, 4_000_000, with_offset(0));
    assert_eq!(stamp_ms(&clock, later + Duration::from_secs(1)), Some(6000));
    assert_eq!(stamp_ms(&clock, later + Duration::from_millis(2500)), Some(6500));
}

#[test]
fn a_wall_clock_that_jumps_ahead_is_corrected_by_the_majority() {
    let (clock, start) = (Clock::default(), Instant::now());
    clock.adopt(start, 5_000_000, with_offset(0));
    let later = start + Duration::from_secs(1);
    clock.adopt(later, 3_606_000_000, with_offset(-3_600_000_000));
    assert_eq!(stamp_ms(&clock, later), Some(6000));
}
