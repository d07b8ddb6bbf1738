//! Tests of `src/health/integrity/repair.rs`.

use rowlock_node::base::config::ClusterId;
use rowlock_node::base::meta::{Layout, Map};
use rowlock_node::health::integrity::repair::{
    Release, check_automatic, check_peers, check_sender, release,
};
use rowlock_proto::{NodeId, v1};

const HERE: NodeId = NodeId(3);

/// Two shards on all nodes. The store of node `n` has the incarnation `10 n`.
fn record(nodes: u64, discarded: &[u64]) -> v1::ClusterRecord {
    let node = |node| v1::ClusterNode {
        node,
        discarded_stores: discarded.iter().copied().filter(|it| it / 10 == node).collect(),
        ..v1::ClusterNode::default()
    };
    let placements = vec![v1::Placement { nodes: (1..=nodes).collect() }; 2];
    v1::ClusterRecord {
        epoch: 1,
        nodes: (1..=nodes).map(node).collect(),
        last_node: nodes,
        placements,
    }
}

fn check(nodes: u64, discarded: &[u64], change: impl FnOnce(&mut Map)) -> Result<(), String> {
    let layout = Layout { cluster: ClusterId([0; 16]), shards: 2, replicas: 3, clock_bound_ms: 1 };
    let mut map = Map::of_record(layout, record(nodes, discarded));
    let health = |node| v1::StoreHealth { incarnation: node * 10, ..v1::StoreHealth::default() };
    map.stores = (1..=nodes).map(|node| (NodeId(node), health(node))).collect();
    change(&mut map);
    check_peers(&map, NodeId(1), |_| true)
}

fn second(map: &mut Map) -> &mut v1::StoreHealth {
    map.stores.get_mut(&NodeId(2)).unwrap()
}

#[test]
fn p3_repair_needs_a_healthy_majority_without_the_node() {
    check(3, &[], |_| {}).unwrap();
    check(3, &[], |map| drop(map.stores.remove(&NodeId(1)))).unwrap();
    check(5, &[], |map| second(map).damaged_shards.push(1)).unwrap();
    let refused = |result: Result<(), String>, why: &str| {
        let error = result.unwrap_err();
        assert!(error.contains(why), "{error}");
    };
    refused(check(3, &[], |map| drop(map.stores.remove(&NodeId(2)))), "2 does not answer");
    refused(check(3, &[], |map| second(map).damaged_shards.push(1)), "2 is damaged too");
    refused(check(3, &[], |map| second(map).doubtful_shards.push(0)), "2 is halted, or differs");
    refused(check(3, &[], |map| second(map).empty_shards.push(1)), "2 has no data of it");
    refused(check(3, &[20], |_| {}), "2 is being repaired");
    refused(check(2, &[], |_| {}), "1 healthy replicas of 2");
    refused(check(1, &[], |_| {}), "0 healthy replicas of 1");
}

#[test]
fn automatic_repair_waits_for_other_repairs_and_forks_but_not_for_an_upgrade_or_a_silent_node() {
    let obstacle = |discarded: &[u64], change: fn(&mut Map)| {
        let mut found = Ok(());
        check(5, discarded, |map| {
            change(map);
            found = check_automatic(map, NodeId(1));
        })
        .expect("an operator may order it");
        found.err().unwrap_or_default()
    };
    let fork = |map: &mut Map| {
        second(map).suspension =
            Some(v1::Suspension { fork: Some(v1::Fork::default()), ..Default::default() });
    };

    assert_eq!(obstacle(&[], |_| {}), "");
    assert_eq!(obstacle(&[20], |_| {}), "node 2 is being repaired");
    assert_eq!(
        obstacle(&[21], |_| {}),
        "node 2 is being repaired",
        "its new store has no replicas yet"
    );
    assert_eq!(obstacle(&[], |map| second(map).release = "0.3.0".to_owned()), "");
    assert_eq!(obstacle(&[], |map| drop(map.stores.remove(&NodeId(2)))), "");
    assert_eq!(obstacle(&[], fork), "the history of node 2 has forked");
}

#[test]
fn p3_copy_of_a_node_cannot_order_the_repair_of_the_original() {
    let order = |stores: &[u64], change: fn(&mut Map)| {
        let mut found = Ok(());
        check(5, &[], |map| {
            change(map);
            found = check_sender(map, NodeId(2), stores);
        })
        .unwrap();
        found
    };
    let suspend = |map: &mut Map| second(map).suspension = Some(v1::Suspension::default());

    order(&[7, 20], suspend).unwrap();
    order(&[7, 20], |_| {}).expect_err("the original is sound");
    order(&[7, 8], suspend).expect_err("the original is suspended, but another process asks");
    order(&[7, 20], |map| drop(map.stores.remove(&NodeId(2)))).expect_err("it is stopped");
}

/// `shards` has the stores of each shard that has a leader.
fn released(discarded: &[u64], shards: &[&[u64]]) -> Release {
    let member = |&incarnation: &u64| v1::ShardMember {
        node: incarnation / 10,
        incarnation,
        ..v1::ShardMember::default()
    };
    let led = (0..).zip(shards).map(|(shard, stores)| v1::ShardMembers {
        shard,
        index: 1,
        members: stores.iter().map(member).collect(),
    });
    let (record, led) = (Some(record(3, discarded)), led.collect());
    release(HERE, &[v1::LookReply { record, led, ..v1::LookReply::default() }])
}

#[test]
fn p3_store_is_deleted_only_when_every_leader_reports_no_member_in_it() {
    let (with, without): (&[u64], &[u64]) = (&[10, 20, 30], &[10, 20]);
    assert_eq!(released(&[30], &[without, without]), Release::Released(record(3, &[30])));
    assert_eq!(released(&[30], &[without, with]), Release::Pending);
    assert_eq!(released(&[30], &[without]), Release::Pending);
    assert_eq!(released(&[], &[with, with]), Release::Needed);
    assert_eq!(released(&[], &[without]), Release::Needed);
    assert_eq!(released(&[31], &[with, with]), Release::Needed, "that was an earlier repair");
    assert_eq!(release(HERE, &[]), Release::Needed);
}
