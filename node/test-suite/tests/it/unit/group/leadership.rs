//! Tests of `src/group/leadership.rs`.

use std::time::Duration;

use rowlock_node::group::leadership::{DOWN, SILENCE_MAX, UNKNOWN, leader_state};
use rowlock_proto::NodeId;

#[test]
fn long_silent_leader_counts_as_down() {
    let moment = Duration::from_millis(1);
    let leader = Some(NodeId(3));
    assert_eq!(leader_state(leader, SILENCE_MAX), 3);
    assert_eq!(leader_state(leader, SILENCE_MAX + moment), DOWN);
    assert_eq!(leader_state(None, SILENCE_MAX + moment), UNKNOWN, "an election is under way");
}
