//! Fuzz entry points: the decoders of network input, made public.
//!
//! Must not: be used by the node itself, or have decoders of its own.

use bytes::Bytes;
use rowlock_types::Command;

use crate::grpc;
use crate::net::wire;

/// Decodes the command of a client's call, as it would enter the log. `None`: the call is refused.
pub fn command(bytes: &[u8]) -> Option<Command> {
    grpc::decode_command(grpc::decode_message(Bytes::copy_from_slice(bytes)).ok()?).ok()
}

/// Returns true if a client's query is valid.
pub fn query(bytes: &[u8]) -> bool {
    grpc::decode_message(Bytes::copy_from_slice(bytes))
        .is_ok_and(|query| crate::group::Query::decode(query).is_ok())
}

/// Decodes `bytes` as each kind of Raft message. Returns true if at least one kind decodes. An error names a kind that
/// does not survive a round trip.
pub fn raft_message(bytes: &[u8]) -> Result<bool, String> {
    let body = Bytes::copy_from_slice(bytes);
    let mut decodes = false;
    let mut check = |kind: &str, once: Option<Bytes>, again: fn(Bytes) -> Option<Bytes>| {
        let Some(once) = once else { return Ok(()) };
        decodes = true;
        if again(once.clone()) == Some(once) { Ok(()) } else { Err(format!("{kind} changes")) }
    };
    let append = |body| Some(wire::encode_append(&wire::decode_append(body).ok()?));
    let appended = |body| Some(wire::encode_appended(&wire::decode_appended(body).ok()?));
    let vote = |body| Some(wire::encode_vote(&wire::decode_vote(body).ok()?));
    let voted = |body| Some(wire::encode_voted(&wire::decode_voted(body).ok()?));
    let transfer = |body| Some(wire::encode_transfer(&wire::decode_transfer(body).ok()?));
    let transferred = |body| Some(wire::encode_transferred(&wire::decode_transferred(body).ok()?));
    let installed = |body| Some(wire::encode_installed(&wire::decode_installed(body).ok()?));
    check("an append", append(body.clone()), append)?;
    check("an answer to an append", appended(body.clone()), appended)?;
    check("a request for a vote", vote(body.clone()), vote)?;
    check("a vote", voted(body.clone()), voted)?;
    check("a transfer", transfer(body.clone()), transfer)?;
    check("an answer to a transfer", transferred(body.clone()), transferred)?;
    check("an answer to a snapshot", installed(body), installed)?;
    Ok(decodes)
}
