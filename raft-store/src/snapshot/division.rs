//! Divides the states of a scratch store among the shards of a new cluster, in rounds (decision 0076).
//!
//! ```text
//!   backup + archived log --> old shards --round 0: all rows--------> a stream of chunks for each new shard
//!                                        --round n: changed rows----> (snapshot.rs; an empty value deletes its row)
//! ```
//!
//! `rowlock_core::division` decides where a record goes. This module finds the rows of a round, and adds those that
//! carry the audit chains across.
//!
//! Feeds are not divided. The id of a message names its change's shard and revision, as do the positions of consumers
//! and of lagging webhooks. So the owed changes of an old shard stay together in the new shard of the same number, whose
//! consumers find each booking by its id.
//!
//! Invariants:
//! - After any round, the streams so far give each new shard a whole state.
//! - A later round costs time for the rows that changed, and for no others. Their keys are kept on disk, in the same
//!   batch as the change, so memory does not grow with them.
//! - Every new shard has the greatest log index of the old ones, since bookings are compared with policies by index.

use std::collections::BTreeMap;
use std::io;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rowlock_core::RecordKey;
use rowlock_core::division::{Division, Shards, shard_of};
use rowlock_proto::shard::ShardId;
use rowlock_proto::version::ClusterVersion;

use super::backup::{feed_floor, has_feed};
use super::{
    BackupPoint, BuiltSnapshot, CHUNK_BYTES_MAX, END, Error, FEED, HEAD, ROWS, chunk, put_row,
    state_prefix,
};
use crate::engine::keys::{self, KeyRange, STORE, Space};
use crate::engine::{self, Batch, Engine, Op, View, Visit};
use crate::feed::audit;
use crate::raft::raft_bytes;
use crate::state::handle::StateHandle;

/// Memory for the unfinished chunks of all new shards.
const BUFFERS_BYTES_MAX: usize = 64 << 20;
/// Space for the keys of changed rows. No group has the prefix under which they are.
const CHANGED: Space = Space::Feed;

/// Takes the next chunk of a new shard.
pub type Sink<'a> = dyn FnMut(ShardId, &[u8]) -> io::Result<()> + 'a;

fn changed_key(row: &[u8]) -> Vec<u8> {
    [&STORE.0.to_be_bytes()[..], row].concat()
}

/// An engine that records which rows of the state are written.
#[derive(Debug)]
struct Recorder {
    inner: Arc<dyn Engine>,
    is_recording: AtomicBool,
}

impl Engine for Recorder {
    fn write(&self, batch: &Batch) -> Result<(), engine::Error> {
        if !self.is_recording.load(Ordering::Relaxed) {
            return self.inner.write(batch);
        }
        let mut recorded = batch.clone();
        for op in batch.ops() {
            match op {
                Op::Put { space: Space::State, key, .. }
                | Op::Delete { space: Space::State, key } => {
                    recorded.put(CHANGED, &changed_key(key), &[]);
                }
                Op::DeleteRange { space: Space::State, from, to } => {
                    let range = KeyRange { from: from.to_vec(), to: to.to_vec() };
                    self.inner.scan(Space::State, &range, &mut |key, _| {
                        recorded.put(CHANGED, &changed_key(key), &[]);
                        ControlFlow::Continue(())
                    })?;
                }
                Op::Put { .. } | Op::Delete { .. } | Op::DeleteRange { .. } => {}
            }
        }
        self.inner.write(&recorded)
    }

    fn sync(&self) -> Result<(), engine::Error> {
        self.inner.sync()
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, engine::Error> {
        self.inner.get(space, key)
    }

    fn scan(
        &self,
        space: Space,
        range: &KeyRange,
        visit: &mut Visit<'_>,
    ) -> Result<(), engine::Error> {
        self.inner.scan(space, range, visit)
    }

    fn view(&self) -> Result<Box<dyn View>, engine::Error> {
        self.inner.view()
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), engine::Error> {
        self.inner.checkpoint(dir)
    }
}

/// Result of a round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Round {
    /// Rows that were written or deleted.
    pub rows: u64,
    /// Revision of every new shard, before a restore skips any.
    pub revision: u64,
    pub version: ClusterVersion,
    /// Position of each old shard.
    pub old: Vec<BackupPoint>,
}

/// Divides the groups of one store.
#[derive(Debug)]
pub struct Divider {
    recorder: Arc<Recorder>,
    division: Division,
    shards: u32,
    /// For each old shard, the floor and the last revision of the feed that the rounds so far have written.
    feeds: BTreeMap<ShardId, RangeInclusive<u64>>,
}

impl Divider {
    /// Prepares to divide `from` shards among `to`. Open the store of the old shards on [`Self::engine`].
    pub fn new(engine: Arc<dyn Engine>, from: u32, to: u32) -> Result<Self, Error> {
        let recorder = Arc::new(Recorder { inner: engine, is_recording: AtomicBool::new(false) });
        let division = Division::new(from, to)?;
        Ok(Self { recorder, division, shards: to, feeds: BTreeMap::new() })
    }

    pub fn engine(&self) -> Arc<dyn Engine> {
        Arc::<Recorder>::clone(&self.recorder)
    }

    /// Writes the rows that changed since the last round, or all in the first. `old` has the old shards in order, and
    /// nothing may be applied to them meanwhile. After an error the divider is of no further use.
    pub fn round(&mut self, old: &[StateHandle], sink: &mut Sink<'_>) -> Result<Round, Error> {
        let (mut points, mut saved) = (Vec::new(), Vec::new());
        for state in old {
            let (point, reader) = state.save()?;
            points.push(point);
            saved.push(reader.built);
        }

        let revision = points.iter().map(|point| point.revision).max().unwrap_or(0);
        let latest =
            saved.iter().map(|it| &it.applied).max_by_key(|it| it.log_id.map(|id| id.index));
        let meta = latest.ok_or(Error::Uninitialized)?.meta();
        let head = chunk(HEAD, |out| {
            out.extend_from_slice(&revision.to_be_bytes());
            raft_bytes::put_snapshot_meta(&meta, out);
        });
        let new = || (0..self.shards).map(ShardId);
        new().try_for_each(|shard| sink(shard, &head)).map_err(Error::Sink)?;

        let engine = &*self.recorder.inner;
        let prefixes: Vec<_> =
            saved.iter().map(|it| state_prefix(it.group, it.applied.generation)).collect();
        let mut streams = Streams {
            engine,
            prefixes: &prefixes,
            new: new().map(|_| Stream::default()).collect(),
            chunk_bytes: (BUFFERS_BYTES_MAX / self.shards as usize).min(CHUNK_BYTES_MAX),
            sink,
        };
        let is_first = !self.recorder.is_recording.swap(true, Ordering::Relaxed);
        for (shard, prefix) in (0..).map(ShardId).zip(&prefixes) {
            for_each_row(engine, prefix, is_first, &mut |key, value| {
                self.division.move_record(&mut streams, shard, key, value)?;
                match audit::copy_at_restore(key) {
                    Some((slot, copy)) => streams.put_new(shard_of(slot, self.shards), copy, value),
                    None => Ok(()),
                }
            })?;
        }

        let version = self.division.merge_shard_records(&mut streams)?;
        let ends: Vec<u64> = points.iter().map(|point| point.revision).collect();
        for (key, value) in audit::division_rows(&mut streams, &ends)? {
            new().try_for_each(|shard| streams.put_new(shard, key, Some(&value)))?;
        }

        if has_feed(version) {
            for (shard, built) in (0..).map(ShardId).zip(&mut saved) {
                let number = shard.0 as usize;
                let floor = feed_floor(&old[number].group.disk, built, points[number].clock_ms)?;
                let before = self.feeds.insert(shard, floor..=built.applied.revision);
                let after = before.filter(|it| it.contains(&floor)).map_or(floor, |it| *it.end());
                streams.put_feed(shard, built, floor, after)?;
            }
        }

        let rows = streams.finish()?;
        let mut batch = Batch::default();
        batch.delete_range(CHANGED, &KeyRange::prefix(&changed_key(&[])));
        engine.write(&batch)?;
        Ok(Round { rows, revision, version, old: points })
    }
}

/// Takes a row, or the key of one that was deleted.
type VisitRow<'a> = dyn FnMut(RecordKey, Option<&[u8]>) -> Result<(), Error> + 'a;

/// Visits `all` rows under `prefix`, or else those that changed, in the order of their keys.
fn for_each_row(
    engine: &dyn Engine,
    prefix: &[u8],
    all: bool,
    visit: &mut VisitRow<'_>,
) -> Result<(), Error> {
    let (space, start) =
        if all { (Space::State, prefix.to_vec()) } else { (CHANGED, changed_key(prefix)) };
    let (mut view, mut rest) = (engine.view()?, KeyRange::prefix(&start));
    loop {
        let page = view.rows(space, &rest, CHUNK_BYTES_MAX)?;
        for (row, value) in page.rows {
            let key = &row[start.len()..];
            let value = if all {
                Some(value)
            } else {
                engine.get(Space::State, &[prefix, key].concat())?
            };
            let key = RecordKey::from_bytes(key).ok_or(Error::Chunk("has an unknown key"))?;
            visit(key, value.as_deref())?;
        }
        let Some(next) = page.next else { return Ok(()) };
        rest.from = next;
    }
}

/// The stream of one new shard in one round.
#[derive(Default)]
struct Stream {
    /// Rows for the next chunk.
    body: Vec<u8>,
    rows: u64,
    crc: crc32fast::Hasher,
}

impl Stream {
    fn flush(&mut self, shard: ShardId, sink: &mut Sink<'_>) -> Result<(), Error> {
        self.crc.update(&self.body);
        let rows = chunk(ROWS, |out| out.append(&mut self.body));
        sink(shard, &rows).map_err(Error::Sink)
    }
}

struct Streams<'a, 'b> {
    engine: &'a dyn Engine,
    /// Prefix of each old shard's rows.
    prefixes: &'a [[u8; 8]],
    new: Vec<Stream>,
    chunk_bytes: usize,
    sink: &'a mut Sink<'b>,
}

impl Shards for Streams<'_, '_> {
    type Error = Error;

    fn get_old(&mut self, shard: ShardId, key: RecordKey) -> Result<Option<Vec<u8>>, Error> {
        let prefix = self.prefixes.get(shard.0 as usize).ok_or(Error::Uninitialized)?;
        Ok(self.engine.get(Space::State, &[&prefix[..], &key.to_bytes()[..]].concat())?)
    }

    fn put_new(
        &mut self,
        shard: ShardId,
        key: RecordKey,
        value: Option<&[u8]>,
    ) -> Result<(), Error> {
        // No record is empty, since each begins with a version byte.
        let (key, value) = (key.to_bytes(), value.unwrap_or_default());
        let stream = &mut self.new[shard.0 as usize];
        put_row(&key, value, &mut stream.body);
        stream.rows += 1;
        if stream.body.len() >= self.chunk_bytes {
            stream.flush(shard, self.sink)?;
        }
        Ok(())
    }
}

impl Streams<'_, '_> {
    /// Writes the feed rows of an old shard that follow the revision `after`. There is a chunk even without any, since
    /// it tells the new shard the `floor`.
    fn put_feed(
        &mut self,
        shard: ShardId,
        old: &mut BuiltSnapshot,
        floor: u64,
        after: u64,
    ) -> Result<(), Error> {
        let stream = &mut self.new[shard.0 as usize];
        let prefix = state_prefix(old.group, old.applied.generation);
        let mut rest = keys::feed_after(old.group, old.applied.generation, after);
        loop {
            let page = old.view.rows(Space::Feed, &rest, CHUNK_BYTES_MAX)?;
            let mut body = floor.to_be_bytes().to_vec();
            for (key, value) in &page.rows {
                put_row(&key[prefix.len()..], value, &mut body);
            }

            stream.rows += page.rows.len() as u64;
            stream.crc.update(&body);
            (self.sink)(shard, &chunk(FEED, |out| out.append(&mut body))).map_err(Error::Sink)?;

            let Some(next) = page.next else { return Ok(()) };
            rest.from = next;
        }
    }

    /// Ends every stream, and returns the number of rows in all.
    fn finish(self) -> Result<u64, Error> {
        let Self { new, sink, .. } = self;
        let mut rows = 0;
        for (shard, mut stream) in (0..).map(ShardId).zip(new) {
            stream.flush(shard, sink)?;
            rows += stream.rows;
            let end = chunk(END, |out| {
                out.extend_from_slice(&stream.rows.to_be_bytes());
                out.extend_from_slice(&stream.crc.finalize().to_be_bytes());
            });
            sink(shard, &end).map_err(Error::Sink)?;
        }
        Ok(rows)
    }
}
