//! Tests of `src/base/panics.rs`.

use rowlock_node::base::metrics::TaskLabel;
use rowlock_node::base::panics::Panics;

#[tokio::test(start_paused = true)]
async fn panicking_task_is_restarted_and_counted() {
    let (panics, mut turns) = (Panics::default(), 0);
    while panics.catch("test", async { assert!(turns >= 2, "not yet") }).await {
        turns += 1;
    }
    assert_eq!(turns, 2);
    assert_eq!(panics.0.get_or_create(&TaskLabel { task: "test" }).get(), 2);
}
