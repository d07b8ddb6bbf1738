//! Tests of `src/maintenance.rs`.

use rowlock_cluster_admin::maintenance::without_other_leader;

use crate::fixture::view;

#[test]
fn drain_needs_another_voter_that_is_up_and_not_drained() {
    let mut view = view();
    view.leaders_drained.insert(2);
    assert!(without_other_leader(&view, 1).is_empty());
    view.up.remove(&3);
    assert_eq!(without_other_leader(&view, 1), [0, 1], "node 4 is only a learner");
}
