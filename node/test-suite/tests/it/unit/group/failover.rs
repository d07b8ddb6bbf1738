//! Tests of `src/group/failover.rs`.

use std::time::Duration;

use rowlock_node::group::failover::{TURN, turns};
use rowlock_proto::{ReplicaId, ShardId};

#[test]
fn followers_take_turns_in_an_order_that_differs_by_shard() {
    let followers = [ReplicaId(2), ReplicaId(5)];
    let of = |replica, shard| turns(&followers, ReplicaId(replica), ShardId(shard));
    let (first, second) = (Some((Duration::ZERO, 2 * TURN)), Some((TURN, 2 * TURN)));
    assert_eq!([of(2, 0), of(5, 0)], [first, second]);
    assert_eq!([of(2, 1), of(5, 1)], [second, first]);
    assert_eq!(of(9, 0), None, "a learner has no turn");
}
