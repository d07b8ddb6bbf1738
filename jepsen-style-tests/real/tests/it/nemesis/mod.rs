//! Tests of `src/nemesis/mod.rs`.

mod damage;
mod schedule;
mod upgrade;

use std::time::Duration;

use rowlock_jepsen_real::nemesis::Aim;

#[test]
fn a_minority_is_as_large_as_it_may_be() {
    let minority = |nodes: u64, replicas: u32| {
        let aim = Aim { ids: (1..=nodes).collect(), replicas, pick: 2, lasts: Duration::ZERO };
        aim.minority()
    };
    assert_eq!(minority(1, 1), [1]);
    assert_eq!(minority(3, 3), [3]);
    // Two neighbouring nodes may have two of a shard's three replicas.
    assert_eq!(minority(5, 3), [3]);
    assert_eq!(minority(5, 5), [3, 4]);
}
