//! The node in memory, as the API server's tests use it.

use std::time::Duration;

use rowlock_proto::version::ClusterVersion;
use rowlock_testkit::node::LocalNode;

/// Raft starts on another thread while the copy still opens, so their steps interleave differently each time.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_of_a_running_node_opens_on_several_threads() {
    let original = LocalNode::new(1_000_000, ClusterVersion::NEWEST);
    original.state().await;

    for number in 0..200 {
        let copy = original.copy();
        let opened = tokio::time::timeout(Duration::from_secs(60), copy.state()).await;
        assert!(opened.is_ok(), "copy {number} did not open");
    }
}
