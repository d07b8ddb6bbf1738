//! Tests of `src/status.rs`.

use rowlock_cluster_admin::status::build;
use rowlock_proto::v1;

fn replica(shard: u32, role: &str) -> v1::ReplicaStatus {
    v1::ReplicaStatus { shard, role: role.to_owned(), ..v1::ReplicaStatus::default() }
}

/// A node that leads the only shard, and nothing is wrong with.
fn sound(node: u64) -> v1::StatusReply {
    let replicas = vec![replica(0, if node == 1 { "leader" } else { "follower" })];
    v1::StatusReply { node, clock_checked: true, replicas, ..v1::StatusReply::default() }
}

fn check(change: impl FnOnce(&mut [Option<v1::StatusReply>; 3]), expected: &[&str]) {
    let mut nodes = [1, 2, 3].map(|node| Some(sound(node)));
    change(&mut nodes);
    let entry = |node| v1::NodeEntry { node, ..v1::NodeEntry::default() };
    let place = |node| v1::ReplicaEntry { replica: node, node };
    let replicas = [1, 2, 3].map(place).to_vec();
    let map = v1::ClusterMap {
        nodes: [1, 2, 3].map(entry).to_vec(),
        shards: vec![v1::ShardEntry { shard: 0, replicas, leader_node: 0 }],
        ..v1::ClusterMap::default()
    };
    let status = build(&map, &(1..).zip(nodes).collect());
    assert_eq!(status.problems, expected);
}

#[test]
fn seal_on_any_node_is_one_problem() {
    let seal = |nodes: &mut [Option<v1::StatusReply>; 3]| {
        let alarm = v1::Alarm { kind: "sealed".into(), detail: "no sales".into(), shard: None };
        nodes[1..].iter_mut().flatten().for_each(|it| it.alarms.push(alarm.clone()));
    };
    check(seal, &["the cluster is sealed on nodes 2, 3: no sales; see rowctl doctor"]);
}

#[test]
fn take_over_is_a_problem_until_its_shards_have_begun() {
    let at = |applied_index| {
        move |nodes: &mut [Option<v1::StatusReply>; 3]| {
            let node = nodes[0].as_mut().unwrap();
            node.take_over = Some(v1::TakeOver::default());
            node.replicas[0].applied_index = applied_index;
        }
    };
    check(at(0), &["a take-over into this cluster is not finished; see rowctl doctor"]);
    check(at(1), &[]);
}

#[test]
fn status_is_clean_only_without_problems() {
    check(|_| (), &[]);
    check(|nodes| nodes[1] = None, &["node 2 does not answer"]);
    let refuse = |node: &mut Option<v1::StatusReply>, it| {
        let reason = "came back without its data".to_owned();
        node.as_mut().unwrap().refused_nodes =
            vec![v1::RefusedNode { node: it, reason, wiped_node: None }];
    };
    check(|nodes| refuse(&mut nodes[0], 3), &["nodes 1 and 3: came back without its data"]);
    let lose = |nodes: &mut [Option<v1::StatusReply>; 3]| {
        nodes[0].as_mut().unwrap().replicas = vec![replica(0, "candidate")];
    };
    check(lose, &["shard 0 has no leader"]);
    let halt = |nodes: &mut [Option<v1::StatusReply>; 3]| {
        nodes[2].as_mut().unwrap().replicas[0].fault = "group is halted".to_owned();
    };
    check(halt, &["shard 0 on node 3: group is halted"]);
    check(
        |nodes| nodes[1].as_mut().unwrap().clock_checked = false,
        &["node 2: no majority confirms its clock"],
    );
    check(
        |nodes| nodes[1].as_mut().unwrap().clock_jump_us = 86_400_000_000,
        &["node 2: its clocks jumped 86400 seconds ahead: see rowctl clock"],
    );
}
