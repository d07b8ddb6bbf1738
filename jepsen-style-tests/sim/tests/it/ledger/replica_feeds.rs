//! Tests of `src/ledger/replica_feeds.rs`.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_checker::feed::{self, Evidence};
use rowlock_jepsen_sim::ledger::replica_feeds::ReplicaFeeds;
use rowlock_proto::{RequestKey, ShardId};
use rowlock_types::{Change, ChangeKind, CommandCode, SYSTEM};

fn change(revision: u64) -> Change {
    Change {
        revision,
        index: revision + 10,
        time_ms: revision,
        principal: SYSTEM,
        command: CommandCode::default(),
        key: RequestKey(revision.into()),
        kind: ChangeKind::HoldsExpired { holds: Vec::new() },
    }
}

#[test]
fn what_replicas_have_is_shown_as_to_a_follower() {
    let shard = ShardId(2);
    let known = (1..=3).map(change).collect();
    let mut replica_feeds =
        ReplicaFeeds { shards: BTreeMap::from([(shard, known)]), ..ReplicaFeeds::default() };
    let shown = |replica_feeds: &ReplicaFeeds| replica_feeds.shown(&BTreeSet::new());
    let lines = shown(&replica_feeds);
    assert_eq!(feed::check(&lines, &[], &BTreeMap::from([(2, 3)])), []);
    let evidence = Evidence::of(&lines);
    assert!(evidence.knows(2, 3) && !evidence.knows(2, 4));
    replica_feeds.broken.insert(shard, change(3));
    assert_eq!(shown(&replica_feeds), lines, "the hole was filled");
    assert!(replica_feeds.shards().all(|(_, _, is_whole)| is_whole));
    replica_feeds.broken.insert(shard, change(9));
    let found = feed::check(&shown(&replica_feeds), &[], &BTreeMap::new());
    assert!(found.len() == 1 && found[0].undecided, "{found:?}");
    assert!(!Evidence::of(&shown(&replica_feeds)).knows(2, 9));
}

#[test]
fn requests_are_named_that_somebody_asks_about() {
    let known = (1..=2).map(change).collect();
    let replica_feeds =
        ReplicaFeeds { shards: BTreeMap::from([(ShardId(0), known)]), ..ReplicaFeeds::default() };
    let key = RequestKey(2).to_string();
    let keys = replica_feeds.shown(&BTreeSet::from([key.clone()])).into_iter().map(|line| line.key);
    assert_eq!(keys.collect::<Vec<_>>(), [None, Some(key)]);
}
