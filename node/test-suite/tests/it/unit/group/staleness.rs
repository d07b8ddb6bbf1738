//! Tests of `src/group/staleness.rs`.

use std::cell::Cell;
use std::time::Duration;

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
        let (staleness, refreshes) = (Staleness::default(), Cell::new(0));
        let refresh = async || {
            refreshes.set(refreshes.get() + 1);
            tokio::time::sleep(second).await;
            succeeds
        };

        let feeds = (0..100).map(|_| staleness.is_within(second, refresh()));
        assert_eq!(join_all(feeds).await, [succeeds; 100]);
        assert_eq!(refreshes.get(), 1);

        assert_eq!(staleness.is_within(second, refresh()).await, succeeds);
        assert_eq!(refreshes.get(), 2, "a later feed asks again");

        staleness.renew(Instant::now());
        assert!(staleness.is_within(second, refresh()).await);
        assert_eq!(refreshes.get(), 2, "a recent read index is enough");
    }
}
