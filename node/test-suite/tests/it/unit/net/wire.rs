//! Tests of `src/net/wire.rs`.

use openraft::EntryPayload as Payload;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, ConflictHint, VoteRequest};
use prost::Message;
use rowlock_node::net::wire::{
    WireAppend, decode_appended, decode_vote, encode_append, encode_appended, encode_vote,
    wire_log_id, wire_vote,
};
use rowlock_raft_store::raft_bytes;
use rowlock_raft_store::types::{
    Entry, EntryPayload, LeaderId, LogId, Membership, TypeConfig, Vote,
};

/// Replica 2 asks for a vote in term 4, as the previous release writes it. Its log ends at [`LAST`].
const RELEASED_REQUEST: &[u8] = &[0x0a, 4, 8, 4, 16, 2, 0x12, 6, 8, 3, 16, 1, 24, 9];
/// The previous release reads the leader of a handover only if the request has this flag.
const RELEASED_TRANSFER_FLAG: &[u8] = &[0x18, 1];
const LAST: LogId = LogId { leader_id: LeaderId { term: 3, node_id: 1 }, index: 9 };

fn vote_request(leadership_transfer_from: Option<Vote>) -> VoteRequest<TypeConfig> {
    VoteRequest { vote: Vote::new(4, 2), last_log_id: Some(LAST), leadership_transfer_from }
}

#[test]
fn plain_vote_request_has_the_released_bytes_and_overrides_no_lease() {
    assert_eq!(encode_vote(&vote_request(None)), RELEASED_REQUEST);

    let decoded = decode_vote(RELEASED_REQUEST.into());
    assert_eq!(decoded.unwrap(), vote_request(None));
}

#[test]
fn handover_that_names_no_leader_overrides_no_lease() {
    let body = [RELEASED_REQUEST, RELEASED_TRANSFER_FLAG].concat();

    assert_eq!(decode_vote(body.into()).unwrap(), vote_request(None));
}

#[test]
fn handover_keeps_the_released_flag_and_names_its_own_leader() {
    let request = vote_request(Some(Vote::new_committed(3, 1)));
    let body = encode_vote(&request);

    let leader: &[u8] = &[0x32, 6, 8, 3, 16, 1, 24, 1];
    assert_eq!(body, [RELEASED_REQUEST, RELEASED_TRANSFER_FLAG, leader].concat());
    assert_eq!(decode_vote(body).unwrap(), request);
}

#[test]
fn answers_to_appends_have_the_released_bytes() {
    let conflict = |hint| Err(AppendError::Conflict { log_id: LAST, hint });
    let cases: [(AppendResult<TypeConfig>, &[u8]); 4] = [
        (Ok(None), &[]),
        (Ok(Some(LAST)), &[0x0a, 6, 8, 3, 16, 1, 24, 9]),
        (conflict(None), &[0x12, 6, 8, 3, 16, 1, 24, 9]),
        (Err(AppendError::HigherVote(Vote::new(4, 2))), &[0x1a, 4, 8, 4, 16, 2]),
    ];
    for (answer, bytes) in cases {
        assert_eq!(encode_appended(&answer), bytes);
        assert_eq!(decode_appended(bytes.into()).unwrap(), answer);
    }

    let hinted = conflict(Some(ConflictHint::new(vec![LAST])));
    assert_eq!(encode_appended(&hinted), encode_appended(&conflict(None)));
}

#[test]
fn append_has_the_bytes_that_prost_would_write() {
    let at = |index| LogId { leader_id: LeaderId { term: 3, node_id: 2 }, index };
    let commands = Payload::Normal(EntryPayload::new(9, vec![7; 20_000].into()));
    let payloads = [Payload::Blank, commands, Payload::Membership(Membership::default())];
    let entries = (5..).zip(payloads).map(|(no, payload)| Entry { log_id: at(no), payload });
    let request = AppendEntriesRequest::<TypeConfig> {
        vote: Vote::new(3, 2),
        prev_log_id: Some(at(4)),
        leader_commit: Some(at(3)),
        entries: entries.collect(),
    };
    let expected = WireAppend {
        vote: Some(wire_vote(&request.vote)),
        prev: Some(wire_log_id(&at(4))),
        commit: Some(wire_log_id(&at(3))),
        entries: request.entries.iter().map(raft_bytes::encode_entry).collect(),
    };
    assert_eq!(encode_append(&request), expected.encode_to_vec());
}
