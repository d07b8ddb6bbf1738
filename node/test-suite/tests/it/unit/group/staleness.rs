//! Tests of `src/group/staleness.rs`.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use rowlock_node::group::staleness::{Consistency, Staleness};
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn staleness_counts_from_the_latest_read_index_request() {
    let second = Duration::from_secs(1);
    let staleness = Staleness::default();
    let is_enough = |consistency: Consistency| consistency.allows(staleness.age());
    assert!(!is_enough(Consistency::Within(second)) && is_enough(Consistency::Any));

    let asked = Instant::now();
    staleness.renew(asked);
    assert!(is_enough(Consistency::Within(second)) && !is_enough(Consistency::Leader));
    assert!(!is_enough(Consistency::Within(Duration::ZERO)), "it may lack what came a moment ago");

    tokio::time::advance(second).await;
    assert!(!is_enough(Consistency::Within(second)));
    // The response to an older request arrives late.
    staleness.renew(asked - second);
    assert_eq!(staleness.age(), Some(second));
}

#[tokio::test(start_paused = true)]
async fn feeds_that_ask_together_share_one_refresh_whether_it_succeeds_or_fails() {
    let second = Duration::from_secs(1);
    for succeeds in [true, false] {
        let staleness = Arc::new(Staleness::default());
        let refreshes = Arc::new(AtomicU32::new(0));
        let refresh = || {
            let refreshes = Arc::clone(&refreshes);
            async move {
                refreshes.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(second).await;
                succeeds
            }
        };

        let feeds = (0..100).map(|_| staleness.is_within(second, refresh()));
        assert_eq!(join_all(feeds).await, [succeeds; 100]);
        assert_eq!(refreshes.load(Ordering::Relaxed), 1);

        assert_eq!(staleness.is_within(second, refresh()).await, succeeds);
        assert_eq!(refreshes.load(Ordering::Relaxed), 2, "a later feed asks again");

        staleness.renew(Instant::now());
        assert!(staleness.is_within(second, refresh()).await);
        assert_eq!(refreshes.load(Ordering::Relaxed), 2, "a recent read index is enough");
    }
}

#[tokio::test(start_paused = true)]
async fn feed_whose_watcher_stopped_reading_does_not_block_other_feeds() {
    let second = Duration::from_secs(1);
    let staleness = Arc::new(Staleness::default());
    let refresh = || tokio::task::yield_now().map(|()| true);

    let mut unread = pin!(staleness.is_within(second, refresh()));
    assert_eq!(unread.as_mut().now_or_never(), None);

    let other = tokio::time::timeout(60 * second, staleness.is_within(second, refresh()));
    assert_eq!(other.await, Ok(true));
}
