//! Tests of `src/recovery/turn.rs`.

use std::sync::Arc;
use std::time::Duration;

use rowlock_jepsen_real::recovery::turn::Turn;
use tokio::sync::Mutex;
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn take_over_waits_for_the_first_round_and_for_one_that_has_begun() {
    let (lock, minute) = (Arc::new(Mutex::new(())), Duration::from_secs(60));
    let mut turn = Turn::reserve(Arc::clone(&lock), Some(Instant::now())).await;
    assert!(lock.try_lock().is_err());
    assert!(turn.take().is_some());
    assert!(turn.take().is_none());

    turn.ends_at = Some(Instant::now() + minute);
    let hanging = turn.take();
    tokio::time::advance(2 * minute).await;
    assert!(lock.try_lock().is_err());
    drop(hanging);
    assert!(lock.try_lock().is_ok());
}
