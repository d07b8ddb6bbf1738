//! Tests of `src/group/feed.rs`.

use std::time::Duration;

use rowlock_node::group::feed::{CHANGES_PER_BATCH_MAX, is_due};

#[test]
fn message_interval_grows_with_watchers_unless_messages_are_full() {
    let pace_ms = |watchers, waiting| {
        (0..).find(|&ms| is_due(Duration::from_millis(ms), watchers, waiting)).unwrap()
    };
    assert_eq!([1, 2, 5, 10, 500].map(|it| pace_ms(it, 1)), [50, 50, 100, 200, 200]);
    assert_eq!([1, 500].map(|it| pace_ms(it, CHANGES_PER_BATCH_MAX as u64)), [50, 50]);
}
