//! Tests of `src/cluster.rs`.

use rowlock_cluster_apply::cluster::{Answer, Cluster, NodeState};
use rowlock_proto::v1;

/// Returns the answers of three nodes with one quiet shard, which node 1 leads.
fn answers() -> Vec<Answer> {
    let ids = [1, 2, 3];
    let record = v1::ClusterRecord {
        nodes: ids.map(|node| v1::ClusterNode { node, ..Default::default() }).to_vec(),
        placements: vec![v1::Placement { nodes: ids.to_vec() }],
        ..Default::default()
    };
    let members =
        ids.map(|node| v1::ShardMember { node, replica: node, votes: true, ..Default::default() });

    let answer = |node: u64| {
        let role = if node == 1 { "leader" } else { "follower" };
        let replica = v1::ReplicaStatus {
            replica: node,
            role: role.to_owned(),
            applied_index: 9_000,
            ..Default::default()
        };
        let led = v1::ShardMembers { members: members.to_vec(), ..Default::default() };

        let status = v1::StatusReply {
            node,
            clock_checked: true,
            replicas: vec![replica],
            ..Default::default()
        };
        let look = v1::LookReply {
            node,
            record: Some(record.clone()),
            led: if node == 1 { vec![led] } else { Vec::new() },
            reached: ids.to_vec(),
            ..Default::default()
        };
        (status, look)
    };
    ids.map(answer).to_vec()
}

fn cluster(answers: Vec<Answer>) -> Cluster {
    Cluster::of(&v1::ClusterMap::default(), answers).unwrap()
}

#[test]
fn node_may_stop_only_while_the_others_have_caught_up() {
    assert_eq!(cluster(answers()).lack_of_majority(Some(2)), None);

    let faults: [fn(&mut Vec<Answer>); 7] = [
        |all| all.truncate(2),
        |all| all[0].1.led[0].members[2].missing = 500,
        |all| all[0].1.reached.truncate(2),
        |all| all[2].0.replicas[0].role = "halted".to_owned(),
        |all| all[2].0.replicas[0].applied_index = 1,
        |all| all[2].0.replicas[0].replica = 7,
        |all| all[2].0.suspension = Some(v1::Suspension::default()),
    ];
    for fault in faults {
        let mut all = answers();
        fault(&mut all);
        let cluster = cluster(all);

        assert_eq!(cluster.lack_of_majority(Some(2)).unwrap(), "shard 0 needs node 3 to catch up");
        assert_eq!(cluster.lack_of_majority(Some(3)), None);
    }
}

#[test]
fn no_node_may_stop_during_a_joint_configuration_and_a_learner_does_not_count() {
    let mut joint = answers();
    joint[0].1.led.clear();
    assert!(cluster(joint).lack_of_majority(Some(3)).unwrap().contains("changing its members"));

    let mut learning = answers();
    learning[0].1.led[0].members[2].votes = false;
    let cluster = cluster(learning);
    assert!(cluster.lack_of_majority(Some(2)).is_some() && cluster.is_unfilled(3));
}

#[test]
fn node_that_the_others_refuse_for_its_lost_data_does_not_work() {
    let mut all = answers();
    all[0].0.refused_nodes.push(v1::RefusedNode {
        node: 3,
        wiped_node: Some(3),
        ..Default::default()
    });
    all[0].1.reached.truncate(2);

    let cluster = cluster(all);
    assert!(cluster.state_of(3) == NodeState::Wiped && !cluster.is_working(3));
}

#[test]
fn of_two_leaders_in_one_term_the_higher_replica_leads() {
    let mut all = answers();
    all[0].0.replicas[0].replica = 4;
    all[1].0.replicas[0].role = "leader".to_owned();
    all[1].1.led = all[0].1.led.clone();

    assert_eq!(cluster(all).shards[0].leader, Some(1));
}

#[test]
fn replica_that_lags_does_not_put_its_shard_below_the_minimum_version() {
    for (versions, is_below) in [([3, 3, 3], true), ([4, 3, 1], false)] {
        let mut all = answers();
        for (answer, version) in all.iter_mut().zip(versions) {
            answer.0.replicas[0].cluster_version = version;
        }
        assert_eq!(cluster(all).is_below_minimum, is_below, "{versions:?}");
    }
}
