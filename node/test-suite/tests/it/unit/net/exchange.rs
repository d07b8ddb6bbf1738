//! Tests of `src/net/exchange.rs`.

use openraft::Vote;
use openraft::raft::AppendEntriesRequest;
use rowlock_node::net::exchange::{IN_FLIGHT_BYTES_MAX, InFlight, MISSING_ENTRIES_MAX, missing};
use rowlock_raft_store::types::{LeaderId, LogId};

#[test]
fn lag_limit_is_exceeded_only_by_a_follower_far_behind() {
    let at = |index| LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
    let request = |before: Option<u64>, commit| AppendEntriesRequest {
        vote: Vote::new(1, 1),
        prev_log_id: before.map(at),
        entries: Vec::new(),
        leader_commit: Some(at(commit)),
    };
    assert_eq!(missing(&request(Some(7), 7)), 0);
    assert_eq!(missing(&request(Some(8), 7)), 0);
    assert!(missing(&request(None, 30_000)) <= MISSING_ENTRIES_MAX, "the log that is kept");
    assert!(missing(&request(Some(7), 100_008)) > MISSING_ENTRIES_MAX);
}

#[test]
fn answers_free_the_send_window() {
    let mut in_flight = InFlight::default();
    in_flight.sent(IN_FLIGHT_BYTES_MAX - 1);
    assert!(!in_flight.is_full());
    // While the window is not full, a request of any size may be sent.
    in_flight.sent(IN_FLIGHT_BYTES_MAX);
    assert!(in_flight.is_full());
    in_flight.answered();
    assert!(in_flight.is_full());
    in_flight.answered();
    assert!(!in_flight.is_full());
}
