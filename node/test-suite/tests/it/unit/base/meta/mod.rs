//! Tests of `src/base/meta`.

mod checked_file;
mod identity;
mod map;

use std::time::Duration;

use rowlock_node::config::{
    CheckPace, ClusterId, Config, DiskLimits, Peers, Placement, TestLimits,
};
use rowlock_proto::NodeId;
use rowlock_proto::version::ClusterVersion;

/// Returns the settings of node 1 in a cluster of `nodes`.
fn example_config(nodes: u64, shards: u32, replicas: u32) -> Config {
    Config {
        data: "d".into(),
        node: NodeId(1),
        cluster: ClusterId([0; 16]),
        listen: ([127, 0, 0, 1], 0).into(),
        metrics_listen: ([127, 0, 0, 1], 0).into(),
        peers: Peers((1..=nodes).map(|node| (NodeId(node), format!("h:{node}"))).collect()),
        shards,
        replicas,
        bootstrap: true,
        initial_version: ClusterVersion::NEWEST,
        clock_bound: Duration::from_millis(250),
        disk: DiskLimits::default(),
        memory: None,
        event_cache_mib: 64,
        user_cache_bytes: 64 << 20,
        archive_pinned_mib: 64,
        client_threads: 0,
        feed_pinned_mib: 64,
        feed_changes: 500_000,
        check: CheckPace::default(),
        test_limits: TestLimits::default(),
        placement: Placement::default(),
        tls: None,
    }
}
