//! Tests of `src/log/rebuild.rs`.

use rowlock_cluster_admin::log::rebuild::next_copy;

use crate::log::replica;

#[test]
fn source_is_a_running_replica_that_has_applied_the_entry() {
    let next = |roles: [(&str, u64); 3]| {
        let all: Vec<_> = (1..).zip(roles).map(|(node, it)| replica(node, it.0, it.1)).collect();
        next_copy(&all).map(|(to, from)| (to.node, Vec::from_iter(from.iter().map(|it| it.node))))
    };
    assert_eq!(next([("candidate", 9), ("halted", 8), ("halted", 8)]), Some((2, vec![1])));
    assert_eq!(next([("halted", 8), ("follower", 9), ("leader", 12)]), Some((1, vec![3, 2])));
    assert_eq!(next([("halted", 11), ("halted", 8), ("follower", 10)]), Some((2, vec![3])));
    assert_eq!(next([("halted", 11), ("halted", 8), ("follower", 8)]), None);
}
