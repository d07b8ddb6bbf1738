//! Tests of `src/grpc/raft_thread.rs`.

use bytes::Bytes;
use rowlock_node::grpc::raft_thread::{PART_BYTES_MAX, PART_CALLS_MAX, count_in_part};

#[test]
fn part_is_limited_by_calls_and_bytes_but_has_at_least_one_call() {
    let count = |bytes: usize, calls| count_in_part(&vec![Bytes::from(vec![0; bytes]); calls]);
    assert_eq!(count(100, 3), 3);
    assert_eq!(count(100, 2 * PART_CALLS_MAX), PART_CALLS_MAX);
    assert_eq!(count(PART_BYTES_MAX / 4, 9), 4);
    assert_eq!(count(2 * PART_BYTES_MAX, 2), 1);
}
