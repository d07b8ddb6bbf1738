//! Tests of `src/net/snapshot.rs`.

use std::time::Duration;

use rowlock_node::net::snapshot::{INSTALL_WAIT_MAX, TAKEN_WAIT_MAX, answer};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// Runs `answer` with this many chunks, each taken after `pace`, and an answer that comes `install` after the
/// last. Returns whether it got the answer, and after how long.
async fn check(chunks: u32, pace: Duration, install: Duration) -> (bool, Duration) {
    let (taken, progress) = watch::channel(());
    let began = Instant::now();
    let answered = async move {
        for _ in 0..chunks {
            sleep(pace).await;
            taken.send_replace(());
        }
        drop(taken);
        sleep(install).await;
    };
    let is_there = answer(answered, progress).await.is_some();
    (is_there, began.elapsed())
}

#[tokio::test(start_paused = true)]
async fn slow_transfer_succeeds_and_stalled_transfer_times_out() {
    let (second, minutes) = (Duration::from_secs(1), Duration::from_secs(60 * 20));
    assert_eq!(check(600, second, minutes).await, (true, second * 600 + minutes));
    let (hangs, slow) = (TAKEN_WAIT_MAX * 2, Duration::from_secs(50));
    assert_eq!(check(1, hangs, second).await, (false, TAKEN_WAIT_MAX));
    assert_eq!(check(10, slow, 2 * INSTALL_WAIT_MAX).await, (false, slow * 10 + INSTALL_WAIT_MAX));
}
