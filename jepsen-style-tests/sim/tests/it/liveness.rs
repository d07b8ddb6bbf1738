//! Tests of `src/liveness.rs`.

use std::future::ready;

use rowlock_jepsen_sim::liveness::{Probe, is_current_leader};
use rowlock_jepsen_sim::{calm, in_virtual_time};
use rowlock_node::simulated::ReplicaStatus;
use rowlock_proto::NodeId;
use tokio::time::Instant;

use crate::quorum::replica;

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

/// These are the leaders of seed 927012140725. Node 1 is cut off for good, and node 3 has won the same term.
#[test]
fn leader_is_deposed_by_a_higher_replica_of_its_own_term() {
    let leader =
        |id, term| (NodeId(id), ReplicaStatus { term, leads: true, ..replica(id, 1, &[1, 2, 3]) });
    let both = [leader(1, 3), leader(3, 3)];

    assert!(!is_current_leader(NodeId(1), Some(3), &both));
    assert!(is_current_leader(NodeId(3), Some(3), &both));

    assert!(is_current_leader(NodeId(1), Some(3), &[leader(1, 3), leader(3, 2)]));
    assert!(!is_current_leader(NodeId(1), Some(3), &[leader(1, 2)]));
}
