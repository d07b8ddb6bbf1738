//! Tests of `src/admin.rs`.

use rowlock_jepsen_real::admin::Places;
use rowlock_proto::v1;

#[test]
fn placement_is_settled_once_record_and_leaders_agree() {
    let placements = vec![v1::Placement { nodes: vec![3, 1] }];
    let record = |epoch| v1::ClusterRecord {
        epoch,
        nodes: vec![v1::ClusterNode::default()],
        placements: placements.clone(),
        ..v1::ClusterRecord::default()
    };
    let member = |node, votes| v1::ShardMember { replica: node, node, votes, ..Default::default() };
    let said = |epoch, index, members| v1::LookReply {
        record: Some(record(epoch)),
        led: vec![v1::ShardMembers { shard: 0, index, members }],
        ..v1::LookReply::default()
    };
    let mut places = Places::default();
    places.learn(said(1, 5, vec![member(1, true), member(2, true), member(3, false)]));
    assert!(places.check(1).unwrap_err().to_string().contains("{1, 2}"));
    places.learn(said(2, 9, vec![member(1, true), member(3, true)]));
    places.learn(said(1, 7, vec![member(1, true), member(2, true)]));
    assert_eq!(places.record.epoch, 2, "an older record changes nothing");
    places.check(2).unwrap();
    assert!(places.check(3).is_err(), "it may say otherwise");
}
