//! Raft's messages as bytes.
//!
//! Owns: the encoding of a frame's body. Fields are only ever added, so that nodes of adjacent versions understand one
//! another. Entries travel as the bytes that the log stores.

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use prost::Message;

use rowlock_proto::v1;
use rowlock_raft_store::log::history::{Committed, LEADER_STARTS_MAX};
use rowlock_raft_store::raft_bytes;
use rowlock_raft_store::types::{LeaderId, LogId, TypeConfig, Vote};

/// Reason why bytes from another node can't be decoded: it runs something that this version does not understand.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("decode a raft message")]
    Message(#[from] prost::DecodeError),
    #[error("a raft message lacks {0}")]
    Missing(&'static str),
    #[error("decode a log entry")]
    Entry(#[from] raft_bytes::Error),
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct WireVote {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    replica: u64,
    #[prost(bool, tag = "3")]
    committed: bool,
}

pub fn wire_vote(vote: &Vote) -> WireVote {
    let LeaderId { term, node_id } = vote.leader_id;
    WireVote { term, replica: node_id, committed: vote.committed }
}

fn vote_of(wire: WireVote) -> Vote {
    let leader_id = LeaderId { term: wire.term, node_id: wire.replica };
    Vote { leader_id, committed: wire.committed }
}

fn vote(wire: Option<WireVote>) -> Result<Vote, Error> {
    wire.map(vote_of).ok_or(Error::Missing("a vote"))
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct WireLogId {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    replica: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
}

pub fn wire_log_id(id: &LogId) -> WireLogId {
    let LeaderId { term, node_id } = id.leader_id;
    WireLogId { term, replica: node_id, index: id.index }
}

fn log_id_of(wire: WireLogId) -> LogId {
    let leader_id = LeaderId { term: wire.term, node_id: wire.replica };
    LogId { leader_id, index: wire.index }
}

#[derive(Clone, PartialEq, Message)]
pub struct WireAppend {
    #[prost(message, optional, tag = "1")]
    pub vote: Option<WireVote>,
    #[prost(message, optional, tag = "2")]
    pub prev: Option<WireLogId>,
    #[prost(message, optional, tag = "3")]
    pub commit: Option<WireLogId>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub entries: Vec<Bytes>,
}

/// Key of [`WireAppend::entries`]: field 4, with a length.
const ENTRIES_KEY: u8 = (4 << 3) | 2;
/// Room for the key, the length and the head of an entry with commands.
const ENTRY_HEAD_BYTES: usize = 40;

/// Writes the entries itself: through [`WireAppend`], their commands would be copied twice.
pub fn encode_append(request: &AppendEntriesRequest<TypeConfig>) -> Bytes {
    let wire = WireAppend {
        vote: Some(wire_vote(&request.vote)),
        prev: request.prev_log_id.as_ref().map(wire_log_id),
        commit: request.leader_commit.as_ref().map(wire_log_id),
        entries: Vec::new(),
    };
    let sizes = request.entries.iter().map(|it| ENTRY_HEAD_BYTES + raft_bytes::payload_bytes(it));
    let mut body = Vec::with_capacity(wire.encoded_len() + sizes.sum::<usize>());
    wire.encode(&mut body).expect("a vector grows");
    let mut head = Vec::with_capacity(ENTRY_HEAD_BYTES);
    for entry in &request.entries {
        let commands = raft_bytes::put_entry_head(entry, &mut head);
        body.push(ENTRIES_KEY);
        let length = head.len() + commands.len();
        prost::encode_length_delimiter(length, &mut body).expect("a vector grows");
        body.append(&mut head);
        body.extend_from_slice(commands);
    }
    body.into()
}

pub(crate) fn decode_append(body: Bytes) -> Result<AppendEntriesRequest<TypeConfig>, Error> {
    let wire = WireAppend::decode(body)?;
    Ok(AppendEntriesRequest {
        vote: vote(wire.vote)?,
        prev_log_id: wire.prev.map(log_id_of),
        leader_commit: wire.commit.map(log_id_of),
        entries: wire.entries.iter().map(raft_bytes::decode_entry).collect::<Result<_, _>>()?,
    })
}

/// One answer to one append.
#[derive(Clone, Copy, PartialEq, Message)]
struct WireAppended {
    /// If set, the logs match up to here. If all three fields are missing, nothing matches.
    #[prost(message, optional, tag = "1")]
    matched: Option<WireLogId>,
    #[prost(message, optional, tag = "2")]
    conflict: Option<WireLogId>,
    #[prost(message, optional, tag = "3")]
    higher_vote: Option<WireVote>,
}

pub fn encode_appended(result: &AppendResult<TypeConfig>) -> Bytes {
    let mut wire = WireAppended::default();
    match result {
        Ok(matched) => wire.matched = matched.as_ref().map(wire_log_id),
        // Without the hint, the leader finds the last common entry by bisection.
        Err(AppendError::Conflict { log_id, hint: _ }) => wire.conflict = Some(wire_log_id(log_id)),
        Err(AppendError::HigherVote(vote)) => wire.higher_vote = Some(wire_vote(vote)),
    }
    wire.encode_to_vec().into()
}

pub fn decode_appended(body: Bytes) -> Result<AppendResult<TypeConfig>, Error> {
    let wire = WireAppended::decode(body)?;
    Ok(match (wire.higher_vote, wire.conflict) {
        (Some(vote), _) => Err(AppendError::HigherVote(vote_of(vote))),
        (None, Some(id)) => Err(AppendError::Conflict { log_id: log_id_of(id), hint: None }),
        (None, None) => Ok(wire.matched.map(log_id_of)),
    })
}

/// Votes, pre-votes and transfers of leadership, and the answers to them.
#[derive(Clone, PartialEq, Message)]
struct WireVoting {
    #[prost(message, optional, tag = "1")]
    vote: Option<WireVote>,
    #[prost(message, optional, tag = "2")]
    last_log: Option<WireLogId>,
    /// In a request: the leader triggered this election. Without it, a receiver ignores `transfer_from`.
    #[prost(bool, tag = "3")]
    leadership_transfer: bool,
    /// Answer: the vote is given.
    #[prost(bool, tag = "4")]
    granted: bool,
    /// In a transfer: the target replica.
    #[prost(uint64, tag = "5")]
    to: u64,
    /// With `leadership_transfer`: the vote of that leader, whose lease alone the request overrides.
    #[prost(message, optional, tag = "6")]
    transfer_from: Option<WireVote>,
}

pub fn encode_vote(request: &VoteRequest<TypeConfig>) -> Bytes {
    let wire = WireVoting {
        vote: Some(wire_vote(&request.vote)),
        last_log: request.last_log_id.as_ref().map(wire_log_id),
        leadership_transfer: request.leadership_transfer_from.is_some(),
        transfer_from: request.leadership_transfer_from.as_ref().map(wire_vote),
        ..WireVoting::default()
    };
    wire.encode_to_vec().into()
}

pub fn decode_vote(body: Bytes) -> Result<VoteRequest<TypeConfig>, Error> {
    let wire = WireVoting::decode(body)?;
    let mut request = VoteRequest::new(vote(wire.vote)?, wire.last_log.map(log_id_of));
    request.leadership_transfer_from =
        wire.transfer_from.filter(|_| wire.leadership_transfer).map(vote_of);
    Ok(request)
}

pub(crate) fn encode_voted(answer: &VoteResponse<TypeConfig>) -> Bytes {
    let wire = WireVoting {
        vote: Some(wire_vote(&answer.vote)),
        last_log: answer.last_log_id.as_ref().map(wire_log_id),
        granted: answer.vote_granted,
        ..WireVoting::default()
    };
    wire.encode_to_vec().into()
}

pub(crate) fn decode_voted(body: Bytes) -> Result<VoteResponse<TypeConfig>, Error> {
    let wire = WireVoting::decode(body)?;
    Ok(VoteResponse::new(vote(wire.vote)?, wire.last_log.map(log_id_of), wire.granted))
}

pub(crate) fn encode_transfer(request: &TransferLeaderRequest<TypeConfig>) -> Bytes {
    let wire = WireVoting {
        vote: Some(wire_vote(request.from_leader())),
        last_log: request.last_log_id().map(wire_log_id),
        to: *request.to_node_id(),
        ..WireVoting::default()
    };
    wire.encode_to_vec().into()
}

pub(crate) fn decode_transfer(body: Bytes) -> Result<TransferLeaderRequest<TypeConfig>, Error> {
    let wire = WireVoting::decode(body)?;
    let last_log = wire.last_log.map(log_id_of);
    Ok(TransferLeaderRequest::new(vote(wire.vote)?, wire.to, last_log))
}

#[derive(Clone, Copy, PartialEq, Message)]
struct WireTransferred {
    #[prost(bool, tag = "1")]
    done: bool,
    #[prost(message, optional, tag = "2")]
    expected_vote: Option<WireVote>,
    #[prost(message, optional, tag = "3")]
    actual_vote: Option<WireVote>,
    #[prost(message, optional, tag = "4")]
    expected_log: Option<WireLogId>,
    #[prost(message, optional, tag = "5")]
    actual_log: Option<WireLogId>,
}

pub(crate) fn encode_transferred(answer: &TransferLeaderResponse<TypeConfig>) -> Bytes {
    let mut wire = WireTransferred::default();
    match answer {
        Ok(()) => wire.done = true,
        Err(TransferLeaderError::VoteChanged { expected, actual }) => {
            wire.expected_vote = Some(wire_vote(expected));
            wire.actual_vote = Some(wire_vote(actual));
        }
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            wire.expected_log = expected.as_ref().map(wire_log_id);
            wire.actual_log = actual.as_ref().map(wire_log_id);
        }
    }
    wire.encode_to_vec().into()
}

pub(crate) fn decode_transferred(body: Bytes) -> Result<TransferLeaderResponse<TypeConfig>, Error> {
    let wire = WireTransferred::decode(body)?;
    Ok(match (wire.done, wire.expected_vote, wire.actual_vote) {
        (true, _, _) => Ok(()),
        (false, Some(expected), Some(actual)) => Err(TransferLeaderError::VoteChanged {
            expected: vote_of(expected),
            actual: vote_of(actual),
        }),
        (false, _, _) => Err(TransferLeaderError::LogNotFlushed {
            expected: wire.expected_log.map(log_id_of),
            actual: wire.actual_log.map(log_id_of),
        }),
    })
}

#[derive(Clone, Copy, PartialEq, Message)]
struct WireReadIndex {
    /// Missing: the replica that was asked does not lead.
    #[prost(uint64, optional, tag = "1")]
    index: Option<u64>,
}

pub(crate) fn encode_read_index(index: Option<u64>) -> Bytes {
    WireReadIndex { index }.encode_to_vec().into()
}

pub(crate) fn decode_read_index(body: Bytes) -> Result<Option<u64>, Error> {
    Ok(WireReadIndex::decode(body)?.index)
}

pub(crate) fn encode_plain_vote(vote: &Vote) -> Bytes {
    wire_vote(vote).encode_to_vec().into()
}

pub(crate) fn decode_plain_vote(body: Bytes) -> Result<Vote, Error> {
    Ok(vote_of(WireVote::decode(body)?))
}

pub(crate) fn encode_installed(answer: &SnapshotResponse<TypeConfig>) -> Bytes {
    encode_plain_vote(&answer.vote)
}

pub(crate) fn decode_installed(body: Bytes) -> Result<SnapshotResponse<TypeConfig>, Error> {
    Ok(SnapshotResponse::new(decode_plain_vote(body)?))
}

pub fn encode_history(entries: &[Committed]) -> Vec<v1::CommittedEntry> {
    let encode = |entry: &Committed| v1::CommittedEntry {
        term: entry.id.leader_id.term,
        leader: entry.id.leader_id.node_id,
        index: entry.id.index,
        checksum: entry.checksum,
    };
    entries.iter().map(encode).collect()
}

/// Returns no more entries than a replica remembers.
pub fn decode_history(history: &v1::ShardHistory) -> Vec<Committed> {
    let decode = |entry: &v1::CommittedEntry| {
        let leader_id = LeaderId { term: entry.term, node_id: entry.leader };
        Committed { id: LogId { leader_id, index: entry.index }, checksum: entry.checksum }
    };
    history.entries.iter().take(LEADER_STARTS_MAX + 1).map(decode).collect()
}
