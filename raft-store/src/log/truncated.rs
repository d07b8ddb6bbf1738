//! Keeps the commands that a new leader has replaced.
//!
//! Nearly always, nobody was told that they succeeded. But a replica can acknowledge an entry and crash before it has
//! recorded the commit. If the shard's history then forks, this copy is all that is left of it.
//!
//! A row's body is `expiry_ms:8 entry`. The store has no clock, so the expiry is 0 until the node sets it.

use std::ops::ControlFlow;

use bytes::Bytes;
use openraft::EntryPayload as Payload;

use super::{GroupLog, READ_BYTES_MAX, VERSION};
use crate::engine::fault::Fault;
use crate::engine::keys::{self, KeyRange, Meta, Space};
use crate::engine::{Batch, checksum};
use crate::raft::raft_bytes;
use crate::raft::types::{Entry, LogId};

const KEPT_MS: u64 = 7 * 24 * 3_600_000;
/// Bytes that one truncation keeps. A shard has one entry in flight, and only uploaded seat maps make that larger.
const KEPT_BYTES_MAX: usize = 512 << 10;

fn decode(stored: &[u8]) -> Option<(u64, Entry)> {
    let (expiry_ms, entry) = checksum::verify(VERSION, stored).ok()?.split_first_chunk()?;
    let entry = raft_bytes::decode_entry(&Bytes::copy_from_slice(entry)).ok()?;
    Some((u64::from_be_bytes(*expiry_ms), entry))
}

impl GroupLog {
    fn truncated_range(&self) -> KeyRange {
        KeyRange::prefix(&keys::meta(self.shared.group, Meta::Truncated))
    }

    fn put_truncated(&self, entry: &Entry, expiry_ms: u64, batch: &mut Batch) {
        let LogId { leader_id, index } = entry.log_id;
        let mut key = self.truncated_range().from;
        key.extend(
            [index, leader_id.term, leader_id.node_id].into_iter().flat_map(u64::to_be_bytes),
        );

        batch.put_with(Space::Meta, &key, |out| {
            checksum::wrap(VERSION, out, |out| {
                out.extend_from_slice(&expiry_ms.to_be_bytes());
                raft_bytes::put_entry(entry, out);
            });
        });
    }

    /// Adds copies of the entries from this index on to the batch that deletes them.
    pub(super) fn keep_truncated(&self, from: u64, batch: &mut Batch) -> Result<(), Fault> {
        let end = self.indexes().end;
        if from >= end {
            return Ok(());
        }
        tracing::info!(shard = %self.shared.group, from, entries = end - from, "a new leader replaces the end of the log");

        for entry in self.read(from, end, KEPT_BYTES_MAX)? {
            if matches!(&entry.payload, Payload::Normal(commands) if commands.bytes().len() <= KEPT_BYTES_MAX)
            {
                self.put_truncated(&entry, 0, batch);
            }
        }
        Ok(())
    }

    /// Returns kept entries from this index on, up to a limit in bytes.
    pub(crate) fn truncated(&self, from: u64) -> Result<Vec<Entry>, Fault> {
        let mut range = self.truncated_range();
        range.from.extend_from_slice(&from.to_be_bytes());

        let mut entries = Vec::new();
        let mut bytes = 0;
        self.shared.disk.scan(Space::Meta, &range, &mut |_, stored| {
            entries.extend(decode(stored).map(|(_, entry)| entry));
            bytes += stored.len();
            if bytes < READ_BYTES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok(entries)
    }

    /// Gives newly kept entries their expiry, and deletes those that have reached it.
    pub(crate) fn expire_truncated(&self, now_ms: u64) -> Result<(), Fault> {
        let mut batch = Batch::default();
        self.shared.disk.scan(Space::Meta, &self.truncated_range(), &mut |key, stored| {
            match decode(stored) {
                Some((0, entry)) => self.put_truncated(&entry, now_ms + KEPT_MS, &mut batch),
                Some((expiry_ms, _)) if expiry_ms > now_ms => {}
                Some(_) | None => batch.delete(Space::Meta, key),
            }
            ControlFlow::Continue(())
        })?;

        if batch.ops().next().is_none() {
            return Ok(());
        }
        self.shared.disk.write("expire truncated entries", &batch)
    }
}
