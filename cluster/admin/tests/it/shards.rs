//! Tests of `src/shards.rs`.

use rowlock_cluster_admin::shards::{replicas, shards};

use crate::fixture::view;

#[test]
fn move_is_shown_with_its_remaining_entries() {
    let shards = shards(&view());
    let states: Vec<&str> = shards.iter().map(|shard| shard.state.as_str()).collect();
    assert_eq!(states, ["ok", "moving: 700 entries left"]);
    assert_eq!((shards[1].nodes.as_slice(), shards[1].leader), (&[1, 2, 3][..], Some(2)));
    let roles: Vec<_> = replicas(&view(), 1).unwrap().iter().map(|it| it.role).collect();
    assert_eq!(roles, ["follower", "leader", "follower", "learner"]);
    assert!(replicas(&view(), 9).is_err());
}
