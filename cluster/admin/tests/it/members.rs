//! Tests of `src/members.rs`.

use rowlock_cluster_admin::members::Standing;

use crate::fixture::view;

#[test]
fn shard_is_healthy_once_its_voters_match_the_placement() {
    let mut view = view();
    assert_eq!([0, 1].map(|it| view.standing(it)), [Standing::Sound, Standing::Moving(Some(700))]);
    assert_eq!([0, 1].map(|it| view.is_on(it, 4)), [false, true]);
    view.up.remove(&4);
    assert_eq!(view.standing(1), Standing::NodeDown(4));
    assert_eq!(view.obstacle(&[1]), "waiting for shard 1: no answer from node 4");
    view.shards.remove(&0);
    assert_eq!(view.standing(0), Standing::NoLeader);
    assert!(view.is_on(0, 4), "who can't be asked may have it");
}
