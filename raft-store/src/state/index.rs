//! A group's index: rows that the core derives from the state, such as the user of each email address.
//!
//! Each replica keeps its own index, outside the state. So the index is in no snapshot, backup or digest, and a program
//! that does not know it can open the store. Every batch that moves the applied record also writes the index rows that
//! changed, and a *stamp* with the same position. An index whose stamp differs from the applied record is built again.
//!
//! The code handles these cases:
//! - The stored data was last written without an index: the stamp is missing or behind, and the index is built at the
//!   start.
//! - The node crashes while the index is built: the first batch deletes the stamp, and only the last writes it.
//! - A snapshot arrives: its rows are indexed on the way, under its generation. The batch that installs it writes the
//!   stamp. Until then, its index rows are orphans, which are deleted with its other rows.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rowlock_core::rows::{
    EVENT_INDEX_TAG, Family, INDEX_VERSION, INDEXED_TAGS, Indexer, Row, RowSource as _,
};
use rowlock_core::{PAGE_MAX, State, codec};
use rowlock_proto::ids::EventId;
use rowlock_proto::shard::ShardId;

use crate::engine::failpoint::{self, Point};
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Generation, KeyRange, Meta, Space};
use crate::engine::{Batch, checksum};
use crate::state::applied::Applied;
use crate::state::group::Group;
use crate::state::residency;
use crate::state::stored_rows::{self, StoredRows};

const BUILD: &str = "build the index";
/// Rows between two log lines about the progress of a build: a few seconds.
const PROGRESS_ROWS: u64 = 500_000;

fn stamp(applied: &Applied) -> Vec<u8> {
    // The log index is stored plus one, so that 0 means that no entry was applied.
    let (term, index) = applied.log_id.map_or((0, 0), |id| (id.leader_id.term, id.index + 1));

    let mut stamp = Vec::new();
    checksum::wrap(INDEX_VERSION, &mut stamp, |out| {
        out.extend_from_slice(&applied.generation.0.to_be_bytes());
        for number in [term, index, applied.revision] {
            out.extend_from_slice(&number.to_be_bytes());
        }
    });
    stamp
}

/// Declares that the index reflects the state at `applied`, once the batch is written.
pub(crate) fn put_stamp(group: ShardId, applied: &Applied, batch: &mut Batch) {
    batch.put(Space::Meta, &keys::meta(group, Meta::IndexStamp), &stamp(applied));
}

/// Adds the write of an index row to the batch. `None` deletes the row.
pub(crate) fn put(prefix: [u8; 9], key: &[u8], value: Option<&[u8]>, batch: &mut Batch) {
    let row = [&prefix[..], key].concat();
    match value {
        Some(value) => batch.put(Space::Meta, &row, value),
        None => batch.delete(Space::Meta, &row),
    }
}

/// Builds the index of a generation from its rows, in constant memory.
#[derive(Debug)]
pub(crate) struct Builder {
    prefix: [u8; 9],
    indexer: Indexer,
}

impl Builder {
    pub(crate) fn new(group: ShardId, generation: Generation) -> Self {
        Self { prefix: keys::index(group, generation), indexer: Indexer::default() }
    }

    /// Indexes a row that is new in the generation.
    pub(crate) fn add(
        &mut self,
        key: &[u8],
        value: &[u8],
        batch: &mut Batch,
    ) -> Result<(), codec::Error> {
        let prefix = self.prefix;
        self.indexer.add(key, value, &mut |key, value| put(prefix, key, Some(value), batch))
    }

    /// Forgets a row that was added, and returns its index rows. Another row may have taken one of them over.
    pub(crate) fn remove(&mut self, key: &[u8], value: &[u8]) -> Result<Vec<Row>, codec::Error> {
        let prefix = self.prefix;
        let mut rows = Vec::new();
        self.indexer.remove(key, value, &mut |key, value| {
            rows.push(([&prefix[..], key].concat(), value.to_vec()));
        })?;
        Ok(rows)
    }

    /// Writes the index rows that depend on all rows.
    pub(crate) fn finish(&self, batch: &mut Batch) {
        self.indexer.finish(&mut |key, value| put(self.prefix, key, Some(value), batch));
    }

    /// Returns the range of all index rows of the generation.
    pub(crate) fn range(&self) -> KeyRange {
        KeyRange::prefix(&self.prefix)
    }
}

/// Builds the index of the state on disk, unless it is current.
pub(crate) fn ensure(disk: &Disk, group: ShardId, applied: &Applied) -> Result<(), Fault> {
    let stamp_key = keys::meta(group, Meta::IndexStamp);
    if applied.log_id.is_none() || disk.get(Space::Meta, &stamp_key)? == Some(stamp(applied)) {
        return Ok(());
    }

    let shard = group.0;
    tracing::info!(shard, "building the index of users, since another release wrote this state");
    let mut builder = Builder::new(group, applied.generation);
    let mut stored = StoredRows::of_view(disk.view()?, group, applied.generation);

    // The stamp is deleted first and written last, so that a build that crashes is repeated at the next start.
    let mut batch = Batch::default();
    batch.delete(Space::Meta, &stamp_key);
    batch.delete_range(Space::Meta, &builder.range());

    let mut rows = 0_u64;
    for &tag in INDEXED_TAGS {
        let mut from = vec![tag];
        loop {
            let page = stored.page(Family::Records, &from, &[tag + 1]);
            let page = page.map_err(|error| error.raise(disk, BUILD))?;
            let Some((last_key, _)) = page.last() else { break };
            // Appending a zero byte gives the smallest key after this one.
            from = [last_key.as_slice(), &[0]].concat();

            for (key, value) in &page {
                let added = builder.add(key, value, &mut batch);
                added.map_err(|error| stored_rows::Error::from(error).raise(disk, BUILD))?;
                rows += 1;
                if rows.is_multiple_of(PROGRESS_ROWS) {
                    tracing::info!(shard, rows, "building the index of users");
                }
            }

            disk.write(BUILD, &batch)?;
            batch.clear();
            failpoint::pass(Point::IndexPart);
        }
    }

    builder.finish(&mut batch);
    put_stamp(group, applied, &mut batch);
    disk.write(BUILD, &batch)?;
    tracing::info!(shard, rows, "built the index of users");
    Ok(())
}

impl Group {
    /// Returns a page of event IDs from memory and from the index, and whether there are more.
    pub(crate) fn event_ids_after(
        &self,
        after: Option<EventId>,
        limit: usize,
    ) -> Result<(Vec<EventId>, bool), residency::Error> {
        let limit = limit.min(PAGE_MAX);
        let generation = self.read().generation;

        // An event leaves memory only after a flush. So one that is not in memory now is in the index afterwards.
        let in_memory = |state: &State| state.event_ids_after(after).take(limit + 1).collect();
        let mut ids: BTreeSet<EventId> = self.read_of(None, in_memory)?;

        let prefix = [&keys::index(self.id, generation)[..], &[EVENT_INDEX_TAG]].concat();
        let mut range = KeyRange::prefix(&prefix);
        if let Some(after) = after {
            range.from = [&prefix[..], &after.to_bytes(), &[0]].concat();
        }

        // Both sources give up to one ID beyond the limit, which shows that there is another page.
        let mut rows = 0;
        self.disk.scan(Space::Meta, &range, &mut |key, _| {
            ids.extend(key.strip_prefix(&prefix[..]).and_then(EventId::from_slice));
            rows += 1;
            if rows > limit { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;

        self.check_generation(generation)?;

        let page = ids.iter().copied().take(limit).collect();
        let has_more = ids.len() > limit;
        Ok((page, has_more))
    }

    /// Fails if the rows that were just read without a lock may have been deleted.
    pub(super) fn check_generation(&self, generation: Generation) -> Result<(), residency::Error> {
        let live = self.read();
        // An installation deletes the old generation, even if it then fails.
        self.disk.check()?;
        if live.installing || live.generation != generation {
            return Err(residency::Error::Installing);
        }
        Ok(())
    }
}
