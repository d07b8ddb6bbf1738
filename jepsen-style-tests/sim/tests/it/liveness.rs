//! Tests of `src/liveness.rs`.

use std::future::ready;

use rowlock_jepsen_sim::liveness::Probe;
use rowlock_jepsen_sim::{calm, in_virtual_time};
use rowlock_proto::NodeId;
use tokio::time::Instant;

#[test]
fn a_shard_that_takes_no_hold_is_found() {
    let (found, panics) = in_virtual_time(1, async {
        let (world, client) = calm(1).await.unwrap();
        let probe = Probe::open(&client, 1).await.unwrap();
        probe.settle(&world, &client, Instant::now(), ready(false)).await;
        assert_eq!(world.findings(), Vec::<String>::new());
        // One replica of three is left.
        world.cut_power(NodeId(2));
        world.cut_power(NodeId(3));
        probe.settle(&world, &client, Instant::now(), ready(false)).await;
        world.findings()
    });
    assert_eq!(panics, Vec::<String>::new());
    assert!(found.iter().any(|what| what.contains("does not serve")), "{found:?}");
}
