//! Tests of `src/survivor.rs`.

use rowlock_cluster_backup::source::LogId;
use rowlock_cluster_backup::survivor::histories::{Selection, Source, select};
use rowlock_cluster_backup::survivor::{check_complete, cluster_of, ranked};
use rowlock_proto::v1;

/// Returns the survey of a node whose logs end at these shards, terms and indexes.
fn survey(node: u64, ends: &[(u32, u64, u64)]) -> v1::SurveyReply {
    let replica = |&(shard, term, index): &(u32, u64, u64)| v1::SurvivingReplica {
        shard,
        term,
        index,
        ..Default::default()
    };
    let replicas = ends.iter().map(replica).collect();
    v1::SurveyReply {
        node,
        cluster: vec![7; 16].into(),
        shards: 4,
        replicas,
        incarnation: node,
        ..v1::SurveyReply::default()
    }
}

#[test]
fn later_term_ranks_above_longer_log() {
    let (one, two) = (survey(1, &[(0, 2, 90), (1, 5, 40)]), survey(2, &[(0, 3, 80), (1, 5, 39)]));
    assert_eq!(ranked(&[&one, &two], 0), [1, 0]);
    assert_eq!(ranked(&[&one, &two], 1), [0, 1]);
}

#[test]
fn shards_without_a_readable_replica_are_named() {
    let mut one = survey(1, &[(0, 1, 9), (1, 1, 9), (2, 0, 0)]);
    one.replicas[2].error = "checksum mismatch".to_owned();
    let refused = check_complete(&[&one], 4).unwrap_err().to_string();
    assert!(
        refused.contains("of shards 2, 3 (node 1 can't be read: checksum mismatch)"),
        "{refused}"
    );
    check_complete(&[&one, &survey(2, &[(2, 1, 5), (3, 1, 5)])], 4).unwrap();
}

#[test]
fn survivors_of_two_clusters_are_refused() {
    let other = v1::SurveyReply { cluster: vec![8; 16].into(), ..survey(2, &[]) };
    let refused = cluster_of(&[&survey(1, &[]), &other]).unwrap_err().to_string();
    assert!(refused.contains("node 2 to cluster 0808"), "{refused}");
}

/// Returns a survey of shard 0, with the term and index of its committed entries and of its last one.
fn log(committed: &[(u64, u64)], (term, index): (u64, u64)) -> v1::SurveyReply {
    let entry =
        |&(term, index): &(u64, u64)| v1::CommittedEntry { term, index, ..Default::default() };

    let mut survey = survey(1, &[(0, term, index)]);
    survey.replicas[0].committed = committed.iter().map(entry).collect();
    survey
}

fn node(committed: &[(u64, u64)], last: (u64, u64)) -> Source {
    Source::of_node(&log(committed, last))
}

fn archive(term: u64, index: u64) -> Source {
    Source::of_location([(LogId { term, leader: Some(0), index }, true)])
}

fn preferred(mut source: Source) -> Source {
    source.preference = Some(0);
    source
}

fn contested(sources: &[Source]) -> Vec<usize> {
    select(sources, 0).contested
}

#[test]
fn deposed_leader_with_a_longer_uncommitted_log_needs_no_choice() {
    let deposed = node(&[(1, 1), (1, 20)], (1, 90));
    let successor = node(&[(1, 1), (2, 22), (2, 30)], (2, 31));

    assert_eq!(select(&[deposed, successor, archive(2, 25)], 0), Selection::default());
}

#[test]
fn nodes_that_report_no_committed_entries_need_no_choice() {
    assert_eq!(select(&[node(&[], (1, 90)), node(&[], (2, 31))], 0), Selection::default());
}

#[test]
fn p3_old_copy_with_a_later_term_does_not_replace_committed_entries() {
    let sound = node(&[(1, 1), (1, 29)], (1, 29));
    let has_led = node(&[(1, 1), (2, 18)], (2, 18));
    let was_only_elected = node(&[(1, 1), (1, 17)], (2, 18));
    let has_overtaken = node(&[(1, 1), (2, 18), (2, 50)], (2, 50));

    for old_copy in [has_led, was_only_elected, has_overtaken] {
        assert_eq!(contested(&[sound.clone(), old_copy.clone()]), [0, 1]);
        assert_eq!(contested(&[old_copy, archive(1, 29)]), [0, 1]);
    }
}

#[test]
fn p3_old_copy_that_led_the_same_term_is_told_by_checksums() {
    let with_checksum = |checksum, last| {
        let mut survey = log(&[(2, 18), (2, last)], (2, last));
        survey.replicas[0].committed[0].checksum = checksum;
        Source::of_node(&survey)
    };
    assert_eq!(contested(&[with_checksum(7, 29), with_checksum(8, 50)]), [0, 1]);
    assert!(contested(&[with_checksum(7, 29), with_checksum(7, 50)]).is_empty());

    let mut old_copy = with_checksum(8, 50);
    old_copy.set_differs_from_archive(0);
    assert_eq!(contested(&[old_copy, archive(2, 29)]), [0, 1]);
}

#[test]
fn p3_store_in_doubt_wins_only_if_it_continues_the_sound_log() {
    let in_doubt = |committed: &[(u64, u64)], last| {
        Source::of_node(&v1::SurveyReply { doubt: "old".to_owned(), ..log(committed, last) })
    };
    let sound = node(&[(1, 1), (1, 17)], (1, 18));

    assert_eq!(contested(&[sound.clone(), in_doubt(&[(1, 1), (2, 18)], (2, 18))]), [0, 1]);
    assert!(contested(&[sound, in_doubt(&[(1, 1), (2, 19)], (2, 19))]).is_empty());
}

#[test]
fn p3_forked_store_is_not_overruled_by_a_replica_that_knows_no_earlier_leaders() {
    let forked = v1::SurveyReply { is_forked: true, ..log(&[(1, 1), (1, 29)], (1, 29)) };
    let rebuilt = node(&[(3, 200)], (3, 200));

    assert_eq!(contested(&[Source::of_node(&forked), rebuilt]), [0, 1]);
}

#[test]
fn p3_store_in_doubt_is_overruled_only_by_a_node_that_knows_its_last_leader() {
    let survey =
        v1::SurveyReply { doubt: "old".to_owned(), ..log(&[(1, 1), (2, 12), (2, 20)], (2, 20)) };
    let old_copy = Source::of_node(&survey);
    let rebuilt = node(&[(8, 55), (8, 60)], (8, 60));
    let founder = node(&[(1, 1), (2, 12), (3, 25), (3, 60)], (3, 60));

    assert_eq!(contested(&[old_copy.clone(), rebuilt.clone()]), [0, 1]);
    assert_eq!(select(&[old_copy.clone(), preferred(rebuilt)], 0).left_out, [0]);
    assert!(contested(&[old_copy, founder]).is_empty());
}

#[test]
fn preferred_node_leaves_out_all_that_are_not_sure_to_continue_it() {
    let sources = [
        node(&[(1, 1), (2, 18)], (2, 18)),
        preferred(node(&[(1, 1), (1, 29)], (1, 29))),
        node(&[(1, 1), (1, 31)], (1, 31)),
        node(&[(3, 200)], (3, 200)),
    ];

    assert_eq!(select(&sources, 0), Selection { left_out: vec![0, 3], contested: Vec::new() });
}

#[test]
fn preferred_node_without_the_shard_decides_nothing() {
    let elsewhere = preferred(Source::of_node(&survey(3, &[(1, 1, 5)])));

    assert_eq!(
        contested(&[elsewhere, node(&[(1, 29)], (1, 29)), node(&[(2, 18)], (2, 18))]),
        [1, 2]
    );
}
