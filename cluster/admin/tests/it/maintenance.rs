//! Tests of `src/maintenance.rs`.

use rowlock_cluster_admin::maintenance::{refusal, without_other_leader};
use tonic::Status;

use crate::fixture::view;

#[test]
fn drain_needs_another_voter_that_is_up_and_not_drained() {
    let mut view = view();
    view.leaders_drained.insert(2);
    assert!(without_other_leader(&view, 1).is_empty());
    view.up.remove(&3);
    assert_eq!(without_other_leader(&view, 1), [0, 1], "node 4 is only a learner");
}

#[test]
fn node_without_the_call_is_told_to_upgrade() {
    let error = refusal(Status::unimplemented(""), 2, "compact its store").to_string();
    assert!(error.starts_with("node 2 runs an earlier release"), "{error}");
}
