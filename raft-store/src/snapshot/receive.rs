//! Receives a snapshot: takes its chunks, and writes the rows of a new generation.

use std::sync::Arc;

use rowlock_core::RecordKey;
use rowlock_core::codec::VersionRecord;
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_core::rows::INDEXED_TAGS;
use rowlock_proto::version::ClusterVersion;

use super::{END, Error, FEED, HEAD, ROWS, SnapshotData, VERSION, state_prefix};
use crate::engine::failpoint::{self, Point};
use crate::engine::keys::{self, Generation, KeyRange, Space};
use crate::engine::{Batch, checksum};
use crate::feed;
use crate::raft::raft_bytes;
use crate::raft::types::SnapshotMeta;
use crate::state::group::Group;
use crate::state::index;

/// Writes a snapshot's rows as they arrive, and deletes them if dropped before the end.
#[derive(Debug)]
pub struct SnapshotReceiver {
    rows: Received,
    head: Option<(u64, SnapshotMeta)>,
    version: ClusterVersion,
    count: u64,
    crc: crc32fast::Hasher,
    ended: bool,
    /// The rows come in the rounds of a division.
    pub(super) is_divided: bool,
    /// An earlier round may have written the same rows.
    amends: bool,
}

/// Rows under a generation that is not current. They are deleted if dropped before they are installed.
#[derive(Debug)]
pub struct Received {
    pub(super) group: Arc<Group>,
    pub(super) generation: Generation,
    pub(super) revision: u64,
    pub(super) meta: SnapshotMeta,
    pub(super) index: index::Builder,
    /// Present if feed rows came with the state.
    pub(super) feed: Option<feed::Rows>,
    pub(super) installed: bool,
}

impl Drop for Received {
    fn drop(&mut self) {
        if !self.installed {
            let mut batch = Batch::default();
            let prefix = state_prefix(self.group.id, self.generation);
            batch.delete_range(Space::State, &KeyRange::prefix(&prefix));
            if self.feed.is_some() {
                batch.delete_range(Space::Feed, &KeyRange::prefix(&prefix));
            }
            batch.delete_range(Space::Meta, &self.index.range());
            // If this fails, the node stops, and the next opening deletes the rows.
            self.group.disk.write("delete a snapshot's rows", &batch).ok();
        }
    }
}

fn split<const N: usize>(bytes: &[u8]) -> Result<([u8; N], &[u8]), Error> {
    let (head, rest) = bytes.split_first_chunk().ok_or(Error::Chunk("ends early"))?;
    Ok((*head, rest))
}

/// Removes the first row from `body`, and returns its key and value.
fn take_row<'a>(body: &mut &'a [u8]) -> Result<(&'a [u8], &'a [u8]), Error> {
    let (key_len, rest) = split::<4>(body)?;
    let (value_len, rest) = split::<4>(rest)?;
    let too_long = || Error::Chunk("ends within a row");
    let len = |len| usize::try_from(u32::from_be_bytes(len)).map_err(|_| too_long());
    let (key, rest) = rest.split_at_checked(len(key_len)?).ok_or_else(too_long)?;
    let (value, rest) = rest.split_at_checked(len(value_len)?).ok_or_else(too_long)?;
    *body = rest;
    Ok((key, value))
}

impl SnapshotReceiver {
    pub(crate) fn new(group: Arc<Group>) -> Self {
        let generation = group.fresh_generation();
        Self {
            rows: Received {
                index: index::Builder::new(group.id, generation),
                group,
                generation,
                revision: 0,
                meta: SnapshotMeta::default(),
                feed: None,
                installed: false,
            },
            head: None,
            version: ClusterVersion::V1,
            count: 0,
            crc: crc32fast::Hasher::new(),
            ended: false,
            is_divided: false,
            amends: false,
        }
    }

    /// Returns the cluster version of the state, which is certain once the last chunk is here.
    pub const fn version(&self) -> ClusterVersion {
        self.version
    }

    /// Prepares for the chunks of a division's next round, which amend the rows so far.
    pub fn start_round(&mut self) {
        self.head = None;
        self.count = 0;
        self.crc = crc32fast::Hasher::new();
        self.ended = false;

        // The first round has nothing to amend.
        self.amends = self.is_divided;
        self.is_divided = true;
    }

    /// Takes the next chunk. Returns true if it was the last.
    pub fn push(&mut self, chunk: &[u8]) -> Result<bool, Error> {
        let ([kind], body) = split::<1>(checksum::verify(VERSION, chunk)?)?;
        if self.ended {
            return Err(Error::Chunk("comes after the end"));
        }

        match (kind, self.head.is_some()) {
            (HEAD, false) => {
                let (revision, meta) = split(body)?;
                let meta = raft_bytes::decode_snapshot_meta(meta)?;
                self.head = Some((u64::from_be_bytes(revision), meta));
            }
            (ROWS, true) => self.rows(body)?,
            (FEED, true) => self.feed_rows(body)?,
            (END, true) => self.end(body)?,
            _ => return Err(Error::Chunk("is out of order")),
        }
        Ok(self.ended)
    }

    fn rows(&mut self, mut body: &[u8]) -> Result<(), Error> {
        self.crc.update(body);

        let prefix = state_prefix(self.rows.group.id, self.rows.generation);
        let mut row = prefix.to_vec();
        let mut batch = Batch::default();
        let version_key = RecordKey::Version.to_bytes();
        while !body.is_empty() {
            let (key, value) = take_row(&mut body)?;
            let is_deleted = self.is_divided && value.is_empty();
            if *key == *version_key && !is_deleted {
                self.version = VersionRecord::decode(value)?.check(self.rows.group.version_max)?;
            }

            row.truncate(prefix.len());
            row.extend_from_slice(key);
            if self.amends && key.first().is_some_and(|tag| INDEXED_TAGS.contains(tag)) {
                self.unindex(key, &row, &mut batch)?;
            }
            if is_deleted {
                batch.delete(Space::State, &row);
            } else if !is_injected(Bug::SnapshotRowLost) || !body.is_empty() {
                batch.put(Space::State, &row, value);
            }
            if !is_deleted {
                self.rows.index.add(key, value, &mut batch).map_err(Error::Row)?;
            }
            self.count += 1;
        }

        self.rows.group.disk.write("write a snapshot's rows", &batch)?;
        failpoint::pass(Point::SnapshotPart);
        Ok(())
    }

    fn feed_rows(&mut self, body: &[u8]) -> Result<(), Error> {
        self.crc.update(body);
        let (floor, mut body) = split(body)?;
        let Received { group, generation, feed, .. } = &mut self.rows;
        let floor = u64::from_be_bytes(floor);
        let feed = feed.get_or_insert_with(|| feed::Rows::at(group.retention, floor));

        let mut batch = Batch::default();
        if self.amends {
            feed.move_floor(group.id, *generation, floor, &mut batch);
        }
        while !body.is_empty() {
            let (key, value) = take_row(&mut body)?;
            self.count += 1;
            match key.try_into().map(u64::from_be_bytes) {
                Ok(last) if last > feed.newest() => {
                    batch.put(Space::Feed, &keys::feed(group.id, *generation, last), value);
                    feed.push(last, value.len() as u64);
                }
                // A round that broke off is sent again from its beginning.
                Ok(_) if self.amends => {}
                Ok(_) | Err(_) => return Err(Error::Chunk("has a feed row that is out of order")),
            }
        }

        group.disk.write("write a snapshot's rows", &batch)?;
        failpoint::pass(Point::SnapshotPart);
        Ok(())
    }

    /// Removes a row of an earlier round from the index.
    fn unindex(&mut self, key: &[u8], row: &[u8], batch: &mut Batch) -> Result<(), Error> {
        let Received { group, index, .. } = &mut self.rows;
        let Some(old) = group.disk.get(Space::State, row)? else { return Ok(()) };

        // The address of a deleted user may belong to a new one by now, whose row came first.
        group.disk.write("write a snapshot's rows", batch)?;
        batch.clear();
        for (key, value) in index.remove(key, &old).map_err(Error::Row)? {
            if group.disk.get(Space::Meta, &key)? == Some(value) {
                batch.delete(Space::Meta, &key);
            }
        }
        Ok(())
    }

    fn end(&mut self, body: &[u8]) -> Result<(), Error> {
        let (rows, rest) = split(body)?;
        let (crc, rest) = split(rest)?;
        let is_complete = u64::from_be_bytes(rows) == self.count
            && u32::from_be_bytes(crc) == self.crc.clone().finalize()
            && rest.is_empty();
        if !is_complete {
            return Err(Error::Chunk("has a row count or checksum that does not match the rows"));
        }

        // A divided shard has the greatest revision of all old ones, and the feed of only one.
        let revision = self.head.as_ref().map_or(0, |&(revision, _)| revision);
        let newest = self.rows.feed.as_ref().map_or(revision, feed::Rows::newest);
        if newest > revision || (newest < revision && !self.is_divided) {
            return Err(Error::Chunk("ends a feed that does not reach the state's revision"));
        }

        self.ended = true;
        Ok(())
    }

    /// Returns the rows so far, for a state that is made here instead of being received.
    pub(super) fn into_rows(self) -> Received {
        self.rows
    }

    /// Returns the snapshot for openraft, once the last chunk is here.
    pub fn finish(self) -> Result<(SnapshotMeta, SnapshotData), Error> {
        let Self { mut rows, head, ended, .. } = self;
        match head {
            Some((revision, meta)) if ended => {
                rows.revision = revision;
                rows.meta = meta.clone();
                Ok((meta, SnapshotData::Received(rows)))
            }
            Some(_) | None => Err(Error::Chunk("is missing")),
        }
    }
}
