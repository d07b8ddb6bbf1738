//! Tests of `src/grpc/feeds.rs`.

use prost::Message as _;
use rowlock_node::group::FeedBatch;
use rowlock_node::grpc::feeds::FeedMessage;
use rowlock_proto::v1;

#[test]
fn a_message_reads_as_the_contract_has_it() {
    let change = |revision| v1::Change { revision, ..v1::Change::default() };
    let slice = |revision| {
        let changes = vec![change(revision)];
        v1::WatchBatch { changes, ..v1::WatchBatch::default() }.encode_to_vec().into()
    };
    let changes = vec![slice(7), slice(8)];
    let message = FeedMessage(FeedBatch { changes, revision: 9, log_time_ms: 10 });
    let expected =
        v1::WatchBatch { changes: vec![change(7), change(8)], revision: 9, log_time_ms: 10 };
    assert_eq!(message.decode().unwrap(), expected);
}
