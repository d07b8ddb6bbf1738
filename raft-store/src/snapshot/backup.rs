//! Saves a group's state for a backup, and starts another group from a saved state.
//!
//! One replica of a new group gets the saved state, as if its members had agreed on a log up to the backup's index and
//! purged it. The other replicas know no members, so they can't be elected, and get the state from that replica in a
//! snapshot, as after any absence.
//!
//! Invariants:
//! - A saved state is one view, so it is of one index.
//! - Indexes continue from the backup's, since bookings are compared with policies by index.
//! - Revisions continue far above the backup's: see [`REVISIONS_SKIPPED`]. The old feed is missing, so consumers read
//!   the whole state again.

use std::collections::BTreeMap;

use rowlock_core::RecordKey;
use rowlock_core::codec::ShardRecord;
use rowlock_proto::backup::REVISIONS_SKIPPED;

use super::{
    Error, Received, SnapshotData, SnapshotReader, SnapshotReceiver, current, state_prefix,
};
use crate::engine::Batch;
use crate::group::Group;
use crate::keys::{Generation, Space};
use crate::types::{
    LeaderId, LogId, Membership, Place, Snapshot, SnapshotMeta, StoredMembership, Vote,
};

/// Leader in whose name a group begins: no replica has this id, so the first that is elected has a later term.
const NOBODY: LeaderId = LeaderId { term: 1, node_id: 0 };

/// Returns true if a replica with such a vote and log is one of a group that never began. It may have been about to
/// begin with a saved state when it stopped.
pub fn has_never_been(vote: &Vote, last_log_index: Option<u64>) -> bool {
    let LeaderId { term, node_id } = vote.leader_id;
    last_log_index.is_none() && (term == 0 || node_id == NOBODY.node_id)
}

/// Origin of a saved state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Moment {
    pub term: u64,
    pub index: u64,
    pub revision: u64,
    /// The replicated clock, milliseconds since 1970.
    pub clock_ms: u64,
}

fn row_of(group: &Group, generation: Generation, key: RecordKey) -> Vec<u8> {
    [&state_prefix(group.id, generation)[..], &key.to_bytes()[..]].concat()
}

/// Returns the current state for a backup.
pub(crate) fn save(group: &Group) -> Result<(Moment, SnapshotReader), Error> {
    if let Some(halted) = group.read().halted.clone() {
        return Err(Error::Applied(Box::new(halted)));
    }
    group.flush()?;
    let SnapshotData::Built(mut built) = current(group)?.snapshot else {
        return Err(Error::NotBuilt);
    };
    let last = built.applied.log_id.ok_or(Error::NeverBegun)?;
    let row = row_of(group, built.applied.generation, RecordKey::Shard);
    let clock_ms = match built.view.get(Space::State, &row)? {
        Some(record) => ShardRecord::decode(&record)?.clock_ms,
        None => 0,
    };
    let (term, revision) = (last.leader_id.term, built.applied.revision);
    let moment = Moment { term, index: last.index, revision, clock_ms };
    Ok((moment, SnapshotReader::new(built)))
}

impl SnapshotReceiver {
    /// Turns a saved state into the first snapshot of a group of `members`. Also returns the vote to install it under.
    pub fn finish_as_beginning(
        self,
        members: BTreeMap<u64, Place>,
    ) -> Result<(Vote, Snapshot), Error> {
        let (saved, SnapshotData::Received(mut received)) = self.finish()? else {
            return Err(Error::NotBuilt);
        };
        let index = saved.last_log_id.ok_or(Error::NeverBegun)?.index;
        adopt(&mut received)?;
        let last = Some(LogId { leader_id: NOBODY, index });
        let voters = members.keys().copied().collect();
        let membership = Membership::new(vec![voters], members)
            .map_err(|error| Error::Members(error.to_string()))?;
        let meta = SnapshotMeta {
            last_log_id: last,
            last_membership: StoredMembership::new(last, membership),
        };
        received.meta = meta.clone();
        let vote = Vote { leader_id: NOBODY, committed: true };
        Ok((vote, Snapshot { meta, snapshot: SnapshotData::Received(received) }))
    }
}

/// Changes the values that must differ between the two clusters.
fn adopt(received: &mut Received) -> Result<(), Error> {
    let row = row_of(&received.group, received.generation, RecordKey::Shard);
    let mut record = match received.group.disk.get(Space::State, &row)? {
        Some(record) => ShardRecord::decode(&record)?,
        // No command was ever applied.
        None => ShardRecord { clock_ms: 0, revision: 0, events_created: Vec::new() },
    };
    if record.revision != received.revision {
        return Err(Error::Chunk("is of another revision than the first one says"));
    }
    record.revision = record.revision.saturating_add(REVISIONS_SKIPPED);
    received.revision = record.revision;
    let mut batch = Batch::default();
    batch.put(Space::State, &row, &record.encode());
    // The new cluster has nodes of its own.
    batch.delete(Space::State, &row_of(&received.group, received.generation, RecordKey::Cluster));
    Ok(received.group.disk.write("write a snapshot's rows", &batch)?)
}
