//! Tests of `src/staleness.rs`.

use std::time::Duration;

use rowlock_jepsen_sim::staleness::{Commit, Read};
use rowlock_proto::NodeId;
use tokio::time::Instant;

#[test]
fn p9_read_older_than_its_bound_or_its_reported_age_is_found() {
    let at = Instant::now();
    let commits = [Commit { shard: 1, revision: 9, at }, Commit { shard: 0, revision: 5, at }];
    let sent = at + Duration::from_millis(500);
    let fails = |revision, bound_ms, age_ms| {
        let read = Read { node: NodeId(1), shard: 0, revision, sent, bound_ms, age_ms };
        read.check(&commits, at).inspect(|it| assert_eq!(it.at_ns, Some(500_000_000))).is_some()
    };
    assert!(!fails(5, Some(0), Some(0)));
    assert!(!fails(4, Some(900), Some(500)) && !fails(4, None, None));
    assert!(fails(4, Some(900), Some(499)) && fails(4, None, Some(499)));
    assert!(fails(4, Some(499), Some(600)) && fails(4, Some(499), None));
}
