//! Tests of `src/limits/overload.rs`.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rowlock_api_server_app::limits::overload::{Overload, Queue};
use tokio::time::Instant;

#[test]
fn standing_queue_is_an_overload_but_a_burst_is_not() {
    let (mut queue, began) = (Queue::default(), Instant::now());
    let mut at = |ms, delay_ms| {
        queue.is_standing(began + Duration::from_millis(ms), Duration::from_millis(delay_ms))
    };
    assert!(!at(0, 5_000), "the machine was suspended");
    assert!(!at(10, 0));
    assert!(!at(100, 40), "late for the first time");
    assert!(!at(250, 40));
    assert!(at(300, 40), "late for a whole window");
    assert!(!at(310, 30), "back in time");
    assert!(!at(350, 40), "counted anew");
}

#[test]
fn overload_flag_makes_the_server_shed() {
    let overload = Overload::default();
    assert!(!overload.should_shed());
    overload.0.store(true, Ordering::Relaxed);
    assert!(overload.should_shed());
}
