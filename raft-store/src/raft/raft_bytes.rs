//! Raft's own values as bytes: votes, log ids, memberships, entries.
//!
//! The format on disk and, for entries and snapshot metadata, on the wire. It is independent of openraft's own, so
//! that an update of openraft changes no format. Numbers are big endian.
//!
//! ```text
//! log id             term:8 replica:8 index:8
//! option             0, or 1 and the value
//! vote               term:8 replica:8 committed:1
//! membership         n:2 of voters (n:2 of replica:8), n:2 of (replica:8 node:8 n:2 address)
//!                    with 8000 added to the second n, if any member has an incarnation:
//!                      (replica:8 node:8 incarnation:8 n:2 address)
//! stored membership  option of log id, membership
//! entry              log id, kind:1, payload
//!                      0 blank     nothing
//!                      1 commands  count:4 and the encoded batch, to the end
//!                      2 members   membership
//! snapshot meta      option of log id, stored membership
//! ```
//!
//! A membership is a list of voter sets (two while it changes) and all members' locations, each in the order of replica
//! ids, so that the encoding is canonical. The bytes have no version: code that stores or sends them puts one in front.
//! Members without an incarnation are written as before incarnations were introduced, since nodes of both builds read
//! the log while a cluster is updated.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::EntryPayload as Payload;

use crate::raft::types::{
    Entry, EntryPayload, Incarnation, LeaderId, LogId, Membership, ReplicaLocation, SnapshotMeta,
    StoredMembership, Vote,
};

/// Flag in the member count: each member is encoded with an incarnation.
const WITH_INCARNATIONS: u16 = 0x8000;

/// Reason why bytes can't be decoded.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    #[error("{0} ends early")]
    Short(&'static str),
    #[error("{0} has trailing bytes")]
    Long(&'static str),
    #[error("{what} has the unknown tag {tag}")]
    Tag { what: &'static str, tag: u8 },
    #[error("replica {0} of a membership is out of order or repeated")]
    Order(u64),
    #[error("an address is not UTF-8")]
    Address,
    #[error("a membership has the incarnation flag but no incarnation")]
    Incarnations,
    #[error("invalid membership: {0}")]
    Membership(String),
}

/// Reads values off the front of a slice.
struct Reader<'a> {
    rest: &'a [u8],
    what: &'static str,
}

impl<'a> Reader<'a> {
    fn take(&mut self, len: usize) -> Result<&'a [u8], Error> {
        let (head, rest) = self.rest.split_at_checked(len).ok_or(Error::Short(self.what))?;
        self.rest = rest;
        Ok(head)
    }
    fn array<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let (head, rest) = self.rest.split_first_chunk().ok_or(Error::Short(self.what))?;
        self.rest = rest;
        Ok(*head)
    }
    fn u8(&mut self) -> Result<u8, Error> {
        Ok(u8::from_be_bytes(self.array()?))
    }
    fn u16(&mut self) -> Result<u16, Error> {
        Ok(u16::from_be_bytes(self.array()?))
    }
    fn u64(&mut self) -> Result<u64, Error> {
        Ok(u64::from_be_bytes(self.array()?))
    }
    fn flag(&mut self) -> Result<bool, Error> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            tag => Err(Error::Tag { what: self.what, tag }),
        }
    }
    fn leader_id(&mut self) -> Result<LeaderId, Error> {
        Ok(LeaderId { term: self.u64()?, node_id: self.u64()? })
    }
    fn log_id(&mut self) -> Result<LogId, Error> {
        Ok(LogId { leader_id: self.leader_id()?, index: self.u64()? })
    }
    fn optional_log_id(&mut self) -> Result<Option<LogId>, Error> {
        if self.flag()? { Ok(Some(self.log_id()?)) } else { Ok(None) }
    }
    /// Reads an id that must be greater than `last`.
    fn next_id(&mut self, last: Option<&u64>) -> Result<u64, Error> {
        let id = self.u64()?;
        if last.is_some_and(|&last| id <= last) { Err(Error::Order(id)) } else { Ok(id) }
    }
    fn membership(&mut self) -> Result<Membership, Error> {
        let mut configs = Vec::new();
        for _ in 0..self.u16()? {
            let mut voters = BTreeSet::new();
            for _ in 0..self.u16()? {
                voters.insert(self.next_id(voters.last())?);
            }
            configs.push(voters);
        }
        let count = self.u16()?;
        let with_incarnations = count & WITH_INCARNATIONS != 0;
        let mut locations = BTreeMap::new();
        for _ in 0..count & !WITH_INCARNATIONS {
            let replica = self.next_id(locations.keys().next_back())?;
            let node = self.u64()?;
            let incarnation =
                if with_incarnations { Incarnation(self.u64()?) } else { Incarnation::LEGACY };
            let len = usize::from(self.u16()?);
            let addr = std::str::from_utf8(self.take(len)?).map_err(|_| Error::Address)?;
            locations.insert(replica, ReplicaLocation { node, incarnation, addr: addr.to_owned() });
        }
        if with_incarnations && !has_incarnations(locations.values()) {
            return Err(Error::Incarnations);
        }
        if configs.is_empty() && locations.is_empty() {
            // A replica that does not know its members yet.
            return Ok(Membership::default());
        }
        if configs.iter().any(BTreeSet::is_empty) {
            return Err(Error::Membership("a set of voters is empty".to_owned()));
        }
        Membership::new(configs, locations).map_err(|error| Error::Membership(error.to_string()))
    }
    fn stored_membership(&mut self) -> Result<StoredMembership, Error> {
        Ok(StoredMembership::new(self.optional_log_id()?, self.membership()?))
    }
    fn end<T>(self, value: T) -> Result<T, Error> {
        if self.rest.is_empty() { Ok(value) } else { Err(Error::Long(self.what)) }
    }
}

fn has_incarnations<'a>(mut locations: impl Iterator<Item = &'a ReplicaLocation>) -> bool {
    locations.any(|location| location.incarnation != Incarnation::LEGACY)
}

fn put_count(count: usize, out: &mut Vec<u8>) {
    let count = u16::try_from(count).expect("members are few and addresses short");
    out.extend_from_slice(&count.to_be_bytes());
}

pub fn put_log_id(id: &LogId, out: &mut Vec<u8>) {
    out.extend_from_slice(&id.leader_id.term.to_be_bytes());
    out.extend_from_slice(&id.leader_id.node_id.to_be_bytes());
    out.extend_from_slice(&id.index.to_be_bytes());
}

pub fn put_optional_log_id(id: Option<&LogId>, out: &mut Vec<u8>) {
    out.push(u8::from(id.is_some()));
    if let Some(id) = id {
        put_log_id(id, out);
    }
}

pub fn put_vote(vote: &Vote, out: &mut Vec<u8>) {
    out.extend_from_slice(&vote.leader_id.term.to_be_bytes());
    out.extend_from_slice(&vote.leader_id.node_id.to_be_bytes());
    out.push(u8::from(vote.committed));
}

pub fn put_membership(membership: &Membership, out: &mut Vec<u8>) {
    put_count(membership.get_joint_config().len(), out);
    for voters in membership.get_joint_config() {
        put_count(voters.len(), out);
        for voter in voters {
            out.extend_from_slice(&voter.to_be_bytes());
        }
    }
    let with_incarnations = has_incarnations(membership.nodes().map(|(_, location)| location));
    let mark = if with_incarnations { usize::from(WITH_INCARNATIONS) } else { 0 };
    put_count(membership.nodes().count() + mark, out);
    for (replica, location) in membership.nodes() {
        out.extend_from_slice(&replica.to_be_bytes());
        out.extend_from_slice(&location.node.to_be_bytes());
        if with_incarnations {
            out.extend_from_slice(&location.incarnation.0.to_be_bytes());
        }
        put_count(location.addr.len(), out);
        out.extend_from_slice(location.addr.as_bytes());
    }
}

pub fn put_stored_membership(membership: &StoredMembership, out: &mut Vec<u8>) {
    put_optional_log_id(membership.log_id().as_ref(), out);
    put_membership(membership.membership(), out);
}

pub fn put_entry(entry: &Entry, out: &mut Vec<u8>) {
    let commands = put_entry_head(entry, out);
    out.extend_from_slice(commands);
}

/// Writes an entry up to its commands, and returns those: they are the rest of its bytes.
pub fn put_entry_head<'a>(entry: &'a Entry, out: &mut Vec<u8>) -> &'a [u8] {
    put_log_id(&entry.log_id, out);
    match &entry.payload {
        Payload::Blank => out.push(0),
        Payload::Normal(batch) => {
            out.push(1);
            out.extend_from_slice(&batch.count().to_be_bytes());
            return batch.bytes();
        }
        Payload::Membership(membership) => {
            out.push(2);
            put_membership(membership, out);
        }
    }
    &[]
}

pub fn put_snapshot_meta(meta: &SnapshotMeta, out: &mut Vec<u8>) {
    put_optional_log_id(meta.last_log_id.as_ref(), out);
    put_stored_membership(&meta.last_membership, out);
}

/// Encodes an entry into a new buffer.
pub fn encode_entry(entry: &Entry) -> Bytes {
    let mut out = Vec::with_capacity(64 + payload_bytes(entry));
    put_entry(entry, &mut out);
    out.into()
}

/// Returns the size of an entry's commands.
pub fn payload_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        Payload::Normal(batch) => batch.bytes().len(),
        Payload::Blank | Payload::Membership(_) => 0,
    }
}

pub fn decode_log_id(bytes: &[u8]) -> Result<LogId, Error> {
    let mut reader = Reader { rest: bytes, what: "log id" };
    let id = reader.log_id()?;
    reader.end(id)
}

pub fn decode_vote(bytes: &[u8]) -> Result<Vote, Error> {
    let mut reader = Reader { rest: bytes, what: "vote" };
    let vote = Vote { leader_id: reader.leader_id()?, committed: reader.flag()? };
    reader.end(vote)
}

pub fn decode_snapshot_meta(bytes: &[u8]) -> Result<SnapshotMeta, Error> {
    let mut reader = Reader { rest: bytes, what: "snapshot meta" };
    let meta = SnapshotMeta {
        last_log_id: reader.optional_log_id()?,
        last_membership: reader.stored_membership()?,
    };
    reader.end(meta)
}

/// The log id of an encoded entry.
pub fn entry_log_id(bytes: &[u8]) -> Result<LogId, Error> {
    Reader { rest: bytes, what: "entry" }.log_id()
}

/// Decodes an entry. Its payload shares `bytes` without a copy.
pub fn decode_entry(bytes: &Bytes) -> Result<Entry, Error> {
    let mut reader = Reader { rest: bytes, what: "entry" };
    let log_id = reader.log_id()?;
    let payload = match reader.u8()? {
        0 => reader.end(Payload::Blank)?,
        1 => {
            let count = u32::from_be_bytes(reader.array()?);
            let batch = bytes.slice(bytes.len() - reader.rest.len()..);
            Payload::Normal(EntryPayload::new(count, batch))
        }
        2 => {
            let membership = reader.membership()?;
            reader.end(Payload::Membership(membership))?
        }
        tag => return Err(Error::Tag { what: "entry", tag }),
    };
    Ok(Entry { log_id, payload })
}

#[cfg(test)]
mod tests;
