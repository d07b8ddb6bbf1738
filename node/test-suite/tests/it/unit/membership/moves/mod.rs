//! Tests of `src/membership/moves/mod.rs`.

mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use rowlock_node::base::config::ClusterId;
use rowlock_node::base::meta::{Layout, Map};
use rowlock_node::base::metrics::Metrics;
use rowlock_node::health::Health;
use rowlock_node::membership::host::{Limits, LogLength, Opener, raft_config};
use rowlock_node::membership::moves::{Replicas, preconditions};
use rowlock_proto::v1::{self, ClusterRecord, Placement, ShardMembers};
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::store;
use rowlock_raft_store::types::{LogId, ReplicaLocation};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const HERE: NodeId = NodeId(4);
const SHARD: ShardId = ShardId(0);

fn opener(dir: &std::path::Path) -> Opener {
    let identity = store::Identity { cluster: [0; 16], node: HERE, replicas: BTreeMap::new() };
    let tuning = store::Tuning::default();
    let config = store::Config { dir: dir.to_owned(), identity, tuning };
    Opener {
        here: HERE,
        store: Arc::new(store::Store::open(config).unwrap()),
        transports: Arc::default(),
        raft_config: raft_config(LogLength::default(), Limits::default()).unwrap(),
        limits: Limits::default(),
        clock: Arc::default(),
        admission: Arc::new(Health::new(Duration::from_secs(1), Arc::new(Metrics::new()))),
        metrics: Arc::new(Metrics::new()),
        groups: Arc::default(),
        shutdown: CancellationToken::new(),
    }
}

/// Returns a map whose record places the shard on `node`. The shard's only member is replica 1.
fn map(epoch: u64, node: NodeId) -> Arc<Map> {
    let cluster = ClusterId([0; 16]);
    let layout = Layout { cluster, shards: 1, replicas: 1, clock_bound_ms: 250 };
    let placements = vec![Placement { nodes: vec![node.0] }];
    let record = ClusterRecord { epoch, placements, ..ClusterRecord::default() };
    let mut map = Map::of_record(layout, record);
    let member = v1::ShardMember { replica: 1, node: 1, votes: true, ..Default::default() };
    map.learn(None, &[ShardMembers { shard: SHARD.0, index: 5, members: vec![member] }]);
    Arc::new(map)
}

#[tokio::test]
async fn p10_cleanup_with_an_outdated_record_deletes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let opener = opener(dir.path());
    let groups = Arc::clone(&opener.groups);
    let replicas = Replicas::new(opener);
    replicas.open(SHARD, &[1], 5, NodeId(1)).await.unwrap();
    let (map_sender, current) = watch::channel(map(2, HERE));
    replicas.delete_unwanted(&current, 1).await;
    assert!(groups.get(SHARD).is_some(), "it is wanted by now");
    map_sender.send_replace(map(3, NodeId(1)));
    replicas.delete_unwanted(&current, 2).await;
    assert!(groups.get(SHARD).is_some(), "others may not know yet that it is not wanted");
    replicas.delete_unwanted(&current, 3).await;
    assert!(groups.get(SHARD).is_none());
}

/// A replaced node is refused by its peers, so it can't know whether they have its sales.
#[tokio::test]
async fn p3_removed_replica_is_kept_until_a_member_has_shaken_hands() {
    let dir = tempfile::tempdir().unwrap();
    let opener = opener(dir.path());
    let group = opener.join(SHARD).await.unwrap();
    let (raft, incarnation) = (group.raft(), opener.store.incarnation());
    let here = ReplicaLocation { node: HERE.0, incarnation, addr: String::new() };
    raft.initialize(BTreeMap::from([(group.replica().0, here)])).await.unwrap();
    let wait = raft.wait(Some(Duration::from_secs(60)));
    wait.applied_index_at_least(Some(1), "the first commit").await.unwrap();
    let (groups, replicas) = (Arc::clone(&opener.groups), Replicas::new(opener));
    let is_kept = || groups.get(SHARD).is_some_and(|now| Arc::ptr_eq(&now, &group));

    let (_map_sender, current) = watch::channel(map(3, NodeId(1)));
    replicas.delete_unwanted(&current, 3).await;
    assert!(is_kept(), "the cleanup deleted it");

    let refusal = replicas.open(SHARD, &[1], 5, NodeId(1)).await.unwrap_err();
    assert!(is_kept() && refusal.to_string().contains("has not been compared"), "{refusal}");
}

#[tokio::test]
async fn p10_change_of_members_before_the_leaders_first_commit_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let opener = opener(dir.path());
    let group = opener.join(SHARD).await.unwrap();
    let (raft, incarnation) = (group.raft(), opener.store.incarnation());
    let here = ReplicaLocation { node: HERE.0, incarnation, addr: String::new() };
    raft.initialize(BTreeMap::from([(group.replica().0, here)])).await.unwrap();
    let wait = raft.wait(Some(Duration::from_secs(60)));
    let metrics = wait.applied_index_at_least(Some(1), "the first commit").await.unwrap();
    // The entry with the first members precedes the election.
    let at = *metrics.membership_config.log_id();
    let change = async |committed: Option<LogId>| {
        let leave_joint = ChangeMembers::AddVoterIds(BTreeSet::new());
        let conditions = preconditions(at, committed.unwrap());
        raft.change_membership_if(leave_joint, false, conditions).await.map(drop)
    };
    let refused = change(at).await.unwrap_err().to_string();
    assert!(refused.contains("committed leader id mismatch"), "{refused}");
    change(metrics.local_committed).await.unwrap();
}
