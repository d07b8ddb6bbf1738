//! The audit chain of each event: a hash over all its changes, which reveals a removed or edited change.
//!
//! ```text
//! head 0     = 32 zero bytes
//! head n + 1 = SHA-256(head n || SHA-256(bytes of the change))
//! ```
//!
//! A change is in the chain of every event that it is about. It is hashed in its wire encoding (decision 0010), so that
//! anyone who has the feed from one head to another can compute the second from the first.
//!
//! Heads are computed when the state is flushed, from the changes of that flush: a head depends only on the changes
//! before it, not on when they were flushed. Heads are rows of the state, in the same batch, so a snapshot contains
//! them and a restart continues from them.
//!
//! A restore keeps a copy of each head, since the new cluster lacks most changes before it. The copies are
//! chain rows under slot numbers that no event has. No rule reads them, so a restore can write them under any version.
//!
//! After a division, an event's earlier changes are in the feeds of other shards than its own. So every new shard gets
//! a row for each old shard and each restore so far, and an event's slot selects among them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::ControlFlow;
use std::sync::Arc;

use ring::digest::{SHA256, digest};
use rowlock_core::codec::ChainRecord;
use rowlock_core::codec::record_key::EventNo;
use rowlock_core::division::{self, Shards, shard_of};
use rowlock_core::{RecordKey, codec};
use rowlock_proto::backup::restores;
use rowlock_proto::ids::EventId;
use rowlock_proto::shard::{SLOTS, ShardId};
use rowlock_types::{About, Change};

use crate::engine::Batch;
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Generation, KeyRange, Space};
pub use crate::feed::ChangeBytes;
use crate::feed::{Encoded, Run};

/// Heads that are kept in memory between two flushes.
const HEADS_MAX: usize = 4_096;

/// Added to an event's slot in the key of its head at the last restore.
const AT_RESTORE: u16 = 0x8000;
/// Slot of the rows that list the restores. Row n has the last revision of the backup that the nth restore began with.
const RESTORES: u16 = u16::MAX;
/// Slot of the rows whose heads begin with the id of the cluster that the nth restore continues.
const CLUSTERS: u16 = u16::MAX - 1;

/// Added to the number of an old shard in the key of its part in a restore: see [`OldShard`].
const OLD_SHARDS: u16 = 0xc000;

const _: () = assert!(SLOTS <= AT_RESTORE && AT_RESTORE + SLOTS <= OLD_SHARDS);
const _: () = assert!(OLD_SHARDS + SLOTS < CLUSTERS);

/// Head of an event's audit chain, as of a revision of its shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Head {
    pub head: [u8; 32],
    /// Number of changes in the chain.
    pub changes: u64,
    /// Revision of the shard up to which the chain has all changes of the event.
    pub revision: u64,
}

/// The restores of a shard, and an event's chain at the last one.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Restores {
    /// The last revision of each backup that was restored, oldest first. For a division it is the greatest of all shards.
    pub backup_revisions: Vec<u64>,
    /// For each restore, the last revision of the shard that had the event's slot before.
    pub origin_revisions: Vec<u64>,
    /// For every restore, the id of the cluster that was backed up, if it is known.
    pub backup_clusters: Vec<Option<[u8; 16]>>,
    /// Empty if the event was created since.
    pub chain: ChainRecord,
}

/// A shard before a restore.
#[derive(Clone, Copy, Debug)]
struct OldShard {
    /// Number of shards in its cluster.
    shards: u32,
    last_revision: u64,
    /// Revision after which the restore skipped.
    backup_revision: u64,
}

impl OldShard {
    /// Returns `None` for the empty chain, which stands for an absent row.
    fn of(row: ChainRecord) -> Option<Self> {
        let shards = u32::try_from(row.changes).ok().filter(|shards| *shards > 0)?;
        let backup_revision = u64::from_be_bytes(*row.head.first_chunk()?);
        Some(Self { shards, last_revision: row.revision, backup_revision })
    }

    fn encode(self) -> Vec<u8> {
        let mut head = [0; 32];
        head[..8].copy_from_slice(&self.backup_revision.to_be_bytes());
        ChainRecord { head, changes: self.shards.into(), revision: self.last_revision }.encode()
    }

    fn key(shard: ShardId, restore: u32) -> EventNo {
        (OLD_SHARDS + u16::try_from(shard.0).expect("there are no more shards than slots"), restore)
    }
}

/// On processors without SHA instructions, `ring` has vector code, and `sha2` has none.
fn sha256(bytes: &[u8]) -> [u8; 32] {
    digest(&SHA256, bytes).as_ref().try_into().expect("SHA-256 has 32 bytes")
}

/// Returns the head after one more change, given that change's hash.
pub fn fold(head: &[u8; 32], change: &[u8; 32]) -> [u8; 32] {
    sha256([*head, *change].as_flattened())
}

/// Heads of recently changed events.
#[derive(Debug, Default)]
pub(crate) struct Chains {
    heads: BTreeMap<EventNo, ChainRecord>,
    /// Reused for the bytes of changes that no watcher needs.
    scratch: Encoded,
}

#[derive(Debug, thiserror::Error)]
#[error("the audit chain of event {1} in slot {0} is corrupt")]
pub(crate) struct Corruption(u16, u32, #[source] codec::Error);

/// Reads an event's chain head from disk. Returns the empty chain if there is none.
pub(crate) fn read_head(
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    no: EventNo,
) -> Result<ChainRecord, Fault> {
    let prefix = keys::generation(group, generation);
    let row = [&prefix[..], &RecordKey::Chain(no).to_bytes()[..]].concat();
    match disk.get(Space::State, &row)? {
        None => Ok(ChainRecord::default()),
        Some(bytes) => ChainRecord::decode(&bytes).map_err(|error| {
            disk.raise_damage("read an audit chain", Corruption(no.0, no.1, error))
        }),
    }
}

/// Reads the restores of a shard at `revision`. Those by programs that recorded nothing are left out.
pub(crate) fn read_restores(
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    (slot, no): EventNo,
    revision: u64,
) -> Result<Restores, Fault> {
    let read = |no| read_head(disk, group, generation, no);
    let mut restores = Restores { chain: read((slot + AT_RESTORE, no))?, ..Restores::default() };
    for number in 1..=restore_number(revision) {
        let ChainRecord { head, changes, .. } = read((CLUSTERS, number))?;
        restores.backup_clusters.push(head.first_chunk().copied().filter(|_| changes > 0));

        let old = |shard| read(OldShard::key(shard, number)).map(OldShard::of);
        if let Some(first) = old(ShardId(0))? {
            if let Some(old) = old(shard_of(slot, first.shards))? {
                restores.backup_revisions.push(old.backup_revision);
                restores.origin_revisions.push(old.last_revision);
            }
        } else if let ChainRecord { changes: 1.., revision, .. } = read((RESTORES, number))? {
            restores.backup_revisions.push(revision);
            restores.origin_revisions.push(revision);
        }
    }
    Ok(restores)
}

/// For the key of an event's head, returns the event's slot, and the key of the copy that a restore keeps.
pub(crate) const fn copy_at_restore(key: RecordKey) -> Option<(u16, RecordKey)> {
    match key {
        RecordKey::Chain((slot, no)) if slot < SLOTS => {
            Some((slot, RecordKey::Chain((slot + AT_RESTORE, no))))
        }
        _ => None,
    }
}

/// Returns the rows that tell every new shard of a division about this restore and all earlier ones. `ends` has the last
/// revision of each old shard.
pub(crate) fn division_rows<S: Shards>(
    old: &mut S,
    ends: &[u64],
) -> Result<Vec<(RecordKey, Vec<u8>)>, S::Error> {
    let shards = u32::try_from(ends.len()).unwrap_or(u32::MAX);
    let backup_revision = ends.iter().copied().max().unwrap_or(0);
    let mut read = |shard, no| -> Result<ChainRecord, S::Error> {
        let key = RecordKey::Chain(no);
        let row = old.get_old(shard, key)?.map(|bytes| ChainRecord::decode(&bytes)).transpose();
        Ok(row
            .map_err(|source| division::Error::Record { shard, key, source })?
            .unwrap_or_default())
    };
    let (mut rows, earlier) = (Vec::new(), restore_number(backup_revision));
    for number in 1..=earlier {
        let cluster = read(ShardId(0), (CLUSTERS, number))?;
        if cluster.changes > 0 {
            rows.push((RecordKey::Chain((CLUSTERS, number)), cluster.encode()));
        }

        // Shards are never merged, so no earlier cluster had more of them.
        for shard in (0..shards).map(ShardId) {
            let key = OldShard::key(shard, number);
            // A restore since the last division has a row in each shard's own list.
            let ChainRecord { changes, revision, .. } = read(shard, (RESTORES, number))?;
            let own = OldShard { shards, last_revision: revision, backup_revision: revision };
            let found = OldShard::of(read(shard, key)?).or((changes > 0).then_some(own));
            rows.extend(found.map(|it| (RecordKey::Chain(key), it.encode())));
        }
    }
    for (shard, &last_revision) in (0..).map(ShardId).zip(ends) {
        let key = RecordKey::Chain(OldShard::key(shard, earlier.saturating_add(1)));
        rows.push((key, OldShard { shards, last_revision, backup_revision }.encode()));
    }
    Ok(rows)
}

/// Adds the rows to the batch that record the restore of a backup whose last revision is `revision`.
pub(crate) fn record_restore(
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    revision: u64,
    batch: &mut Batch,
) -> Result<(), Fault> {
    let prefix = keys::generation(group, generation);
    let row = |no| [&prefix[..], &RecordKey::Chain(no).to_bytes()[..]].concat();
    let heads = KeyRange { from: row((0, 0)), to: row((AT_RESTORE, 0)) };
    disk.scan(Space::State, &heads, &mut |key, head| {
        let key = key.strip_prefix(&prefix[..]).and_then(RecordKey::from_bytes);
        if let Some((_, RecordKey::Chain(copy))) = key.and_then(copy_at_restore) {
            batch.put(Space::State, &row(copy), head);
        }
        ControlFlow::Continue(())
    })?;
    // `changes` tells this row from an absent one, since the revision may be 0.
    let restore = ChainRecord { head: [0; 32], changes: 1, revision };
    let number = restore_number(revision).saturating_add(1);
    batch.put(Space::State, &row((RESTORES, number)), &restore.encode());
    Ok(())
}

/// Returns the row that names the `cluster` of a backup whose last revision is `revision`. Messages to brokers carry it.
pub(crate) fn cluster_row(cluster: [u8; 16], revision: u64) -> (RecordKey, Vec<u8>) {
    let mut head = [0; 32];
    head[..16].copy_from_slice(&cluster);

    let number = restore_number(revision).saturating_add(1);
    (RecordKey::Chain((CLUSTERS, number)), ChainRecord { head, changes: 1, revision }.encode())
}

fn restore_number(revision: u64) -> u32 {
    u32::try_from(restores(revision)).unwrap_or(u32::MAX)
}

impl Chains {
    /// Adds the changes of the next `runs`, and writes the new heads to the batch. `numbers` maps event ids to event
    /// numbers, for changes that name no booking.
    pub(crate) fn add<'a>(
        &mut self,
        disk: &Disk,
        group: ShardId,
        generation: Generation,
        (runs, numbers): (impl Iterator<Item = &'a Arc<Run>>, &BTreeMap<EventId, EventNo>),
        (bytes_of, batch): (ChangeBytes, &mut Batch),
    ) -> Result<(), Fault> {
        let Self { heads, scratch } = self;
        let mut runs = runs.peekable();
        let Some(first) = runs.peek().copied().and_then(|run| run.first()) else { return Ok(()) };
        let mut events = Vec::new();
        for run in runs {
            for (change, bytes) in run.with_bytes(bytes_of, scratch) {
                events_of(change, numbers, &mut events);
                if events.is_empty() {
                    continue;
                }
                let hash = sha256(bytes);
                for &no in &events {
                    let record = match heads.entry(no) {
                        Entry::Occupied(known) => known.into_mut(),
                        Entry::Vacant(new) => new.insert(read_head(disk, group, generation, no)?),
                    };
                    let (head, changes) = (fold(&record.head, &hash), record.changes + 1);
                    *record = ChainRecord { head, changes, revision: change.revision };
                }
            }
        }
        let is_updated = |record: &ChainRecord| record.revision >= first.revision;
        let prefix = keys::generation(group, generation);
        let mut row = prefix.to_vec();
        for (no, record) in heads.iter().filter(|(_, record)| is_updated(record)) {
            row.truncate(prefix.len());
            row.extend_from_slice(&RecordKey::Chain(*no).to_bytes());
            batch.put(Space::State, &row, &record.encode());
        }
        if heads.len() > HEADS_MAX {
            heads.retain(|_, record| is_updated(record));
        }
        Ok(())
    }
}

/// Replaces `events` with those that a change concerns, without duplicates.
fn events_of(change: &Change, numbers: &BTreeMap<EventId, EventNo>, events: &mut Vec<EventNo>) {
    events.clear();
    match change.kind.about() {
        About::Nothing => {}
        About::Event(event) => events.extend(numbers.get(&event)),
        About::Booking(booking) => events.push(booking_no(booking)),
        About::Holds(holds) => {
            events.extend(holds.iter().map(|hold| booking_no(hold.booking)));
            events.sort_unstable();
            events.dedup();
        }
    }
}

fn booking_no(booking: rowlock_proto::ids::BookingId) -> EventNo {
    let locator = booking.locator();
    (locator.slot().number(), locator.event_no())
}

#[cfg(test)]
mod tests;
