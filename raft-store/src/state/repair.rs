//! Repairs a log with an entry that no replica can apply: the entry is replaced with a blank one on every replica.
//!
//! Raft can't tell the two entries apart, since they have one log id. So every replica first *prepares*: it promises
//! durably to halt at the original. The promise is never withdrawn, since another replica may have emptied the entry.
//!
//! The code handles these cases:
//! - A replica has already applied the entry: it refuses, since its state would differ from the others'.
//! - A replica may have applied it before a crash: it refuses to prepare, unless the operator accepts the loss.
//! - Only some replicas have emptied it: the others halt, even with a fixed program.
//! - Raft has already read the original, or receives it later: the replica halts, since apply checks the promise.
//! - A replica joins later: it receives the blank entry.

use std::collections::BTreeSet;

use openraft::EntryPayload as Payload;
use rowlock_proto::shard::ShardId;

use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Meta, Space};
use crate::engine::{Batch, checksum};
use crate::raft::types::Entry;
use crate::state::group::Group;

const VERSION: u8 = 1;

/// Reason why an entry can't be emptied.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Fault(#[from] Fault),
    #[error("entry {0} can't be skipped: this replica has applied it")]
    Applied(u64),
    #[error("entry {0} can't be skipped: this replica may have applied it before a crash")]
    InDoubt(u64),
    #[error("entry {0} changes the members of the shard, and can't be left out")]
    Members(u64),
}

/// Returns the indexes of the skips that a replica has prepared.
pub(crate) fn prepared(disk: &Disk, group: ShardId) -> Result<BTreeSet<u64>, Fault> {
    let Some(stored) = disk.get(Space::Meta, &keys::meta(group, Meta::Skips))? else {
        return Ok(BTreeSet::new());
    };
    let body = checksum::verify(VERSION, &stored)
        .map_err(|error| disk.raise_damage("read the prepared skips", error))?;
    Ok(body.as_chunks().0.iter().copied().map(u64::from_be_bytes).collect())
}

pub(crate) fn prepare(group: &Group, index: u64, accept_loss: bool) -> Result<(), Error> {
    // P3: nothing is applied between the checks and the promise.
    let mut live = group.write();
    if live.applied.is_some_and(|applied| applied.index >= index) {
        return Err(Error::Applied(index));
    }
    if group.unapplied_at_open > index && !accept_loss {
        return Err(Error::InDoubt(index));
    }
    live.skips.insert(index);
    let mut batch = Batch::default();
    batch.put_with(Space::Meta, &keys::meta(group.id, Meta::Skips), |out| {
        checksum::wrap(VERSION, out, |out| {
            out.extend(live.skips.iter().copied().flat_map(u64::to_be_bytes));
        });
    });
    group.disk.write("prepare to skip an entry", &batch)?;
    drop(live);
    Ok(group.disk.sync()?)
}

pub(crate) fn empty(group: &Group, index: u64) -> Result<(), Error> {
    // Nothing is applied while this lock is held.
    let live = group.read();
    if live.applied.is_some_and(|applied| applied.index >= index) {
        return Err(Error::Applied(index));
    }
    let found = group.log.entries(index, index + 1)?;
    // Replicas without the entry get it from those that have emptied it.
    let Some(entry) = found.into_iter().next() else { return Ok(()) };
    match entry.payload {
        Payload::Blank => Ok(()),
        Payload::Membership(_) => Err(Error::Members(index)),
        Payload::Normal(_) => {
            let empty = Entry { log_id: entry.log_id, payload: Payload::Blank };
            Ok(group.log.rewrite(&empty)?)
        }
    }
}
