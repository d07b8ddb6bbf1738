//! Tests of `src/log.rs`.

mod rebuild;

use anyhow::Context as _;
use rowlock_cluster_admin::log::{Answers, Replica, check};
use rowlock_proto::v1;

pub(crate) fn replica(node: u64, role: &str, applied_index: u64) -> Replica {
    let status = v1::ReplicaStatus {
        role: role.to_owned(),
        applied_index,
        last_log_index: applied_index,
        unapplied_from: applied_index + 1,
        halted_index: (role == "halted").then_some(applied_index + 1),
        ..v1::ReplicaStatus::default()
    };
    Replica { node, addr: String::new(), votes: true, status }
}

fn check_needs_accepted_loss(third: Replica, reason: &str) {
    let replicas = [replica(1, "halted", 8), replica(2, "halted", 8), third];
    let refused = check(&replicas, &[], 0, 9, false).unwrap_err().to_string();
    for part in ["node 3 may have applied", reason, "--accept-loss"] {
        assert!(refused.contains(part), "{refused}");
    }
    check(&replicas, &[], 0, 9, true).unwrap();
}

#[test]
fn p3_skip_with_a_crashed_or_empty_replica_needs_accepted_loss_even_if_it_has_no_vote() {
    for votes in [true, false] {
        let mut crashed = Replica { votes, ..replica(3, "halted", 8) };
        crashed.status.unapplied_from = 10;
        check_needs_accepted_loss(crashed, "crash");
        check_needs_accepted_loss(Replica { votes, ..replica(3, "learner", 0) }, "disk");
    }
}

#[test]
fn p3_skip_with_a_silent_non_voter_needs_accepted_loss() {
    let learner = Replica { votes: false, ..replica(2, "learner", 8) };
    let replicas = [replica(1, "halted", 8), learner];
    check(&replicas, &[], 0, 9, false).unwrap();
    let refused = check(&replicas, &[4], 0, 9, false).unwrap_err().to_string();
    assert!(refused.contains("node 4 does not answer: start it"), "{refused}");
    check(&replicas, &[4], 0, 9, true).unwrap();
}

#[test]
fn p3_node_is_left_out_only_if_it_has_no_vote_and_itself_reports_no_replica() {
    let voter = v1::ReplicaEntry { node: 1, ..Default::default() };
    let entry = v1::ShardEntry { replicas: vec![voter], ..Default::default() };
    // Counts replicas, errors and other silent nodes.
    let count = |node: u64, reply: Option<v1::StatusReply>| {
        let mut answers = Answers::default();
        answers.add(&v1::ClusterMap::default(), &entry, node, reply.context("no answer"));
        let found = answers.replicas.iter().flatten().count();
        [found, answers.replicas.len() - found, answers.silent_others.len()]
    };
    for (node, if_lacking, if_silent) in [(1, [0, 1, 0], [0, 1, 0]), (4, [0; 3], [0, 0, 1])] {
        let lacking = || v1::StatusReply { node, ..Default::default() };
        let having =
            || v1::StatusReply { replicas: vec![v1::ReplicaStatus::default()], ..lacking() };
        assert_eq!(count(node, Some(having())), [1, 0, 0]);
        assert_eq!(count(node, Some(lacking())), if_lacking);
        let other_node = v1::StatusReply { node: 9, ..having() };
        let other_cluster = v1::StatusReply { cluster: vec![7_u8; 16].into(), ..having() };
        for reply in [None, Some(other_node), Some(other_cluster)] {
            assert_eq!(count(node, reply), if_silent);
        }
    }
}

#[test]
fn p3_entry_that_a_learner_has_applied_is_never_skipped() {
    let learner = Replica { votes: false, ..replica(2, "learner", 9) };
    let refused = check(&[replica(1, "halted", 8), learner], &[], 0, 9, true).unwrap_err();
    assert!(refused.to_string().contains("rowctl shard rebuild 0"), "{refused}");
}

#[test]
fn entry_after_a_halt_outside_apply_is_not_skipped() {
    let mut stopped = replica(1, "halted", 8);
    stopped.status.halted_index = None;
    let refused = check(&[stopped], &[], 0, 9, true).unwrap_err().to_string();
    assert!(refused.contains("no replica of shard 0 is halted at entry 9"), "{refused}");
}

#[test]
fn only_an_entry_that_halts_the_shard_may_be_skipped() {
    let halted = [replica(1, "halted", 8), replica(2, "halted", 8), replica(3, "follower", 7)];
    assert!(check(&halted, &[], 0, 9, false).is_ok());
    assert!(check(&halted, &[], 0, 10, false).is_err());
    let one = [replica(1, "halted", 8), replica(2, "leader", 9)];
    let refused = check(&one, &[], 0, 9, false).unwrap_err().to_string();
    assert!(refused.contains("node 2 has applied entry 9"), "{refused}");
    // These two were just started, and may have acknowledged the entry before.
    let started = [replica(1, "halted", 8), replica(2, "leader", 5), replica(3, "follower", 5)];
    let refused = check(&started, &[], 0, 9, false).unwrap_err().to_string();
    assert!(refused.contains("2 of 3 replicas of shard 0 are not halted"), "{refused}");
}
