//! Tests of `src/group/staleness.rs`.

use std::time::Duration;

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
