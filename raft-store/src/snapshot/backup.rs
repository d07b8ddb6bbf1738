//! Saves a group's state for a backup, and starts another group from a saved or an empty state.
//!
//! One replica of a new group gets the saved state, as if its members had agreed on a log up to the backup's index and
//! purged it. The other replicas know no members, so they can't be elected, and get the state from that replica in a
//! snapshot, as after any absence. The rows of a division (`division.rs`) go to all replicas instead.
//!
//! Invariants:
//! - A saved state comes from one view, so it reflects one log index.
//! - Indexes continue from the backup's, since bookings are compared with policies by index.
//! - Revisions continue far above the backup's: see [`REVISIONS_SKIPPED`].
//! - The changes that named consumers have yet to acknowledge keep their revisions and their shard's number, from which
//!   the ids of messages are made. The new feed has them before a gap. See `has_feed` for older versions.
//! - A restore cancels no event by itself: see [`extend_grace_periods`].
//! - A restore that lost nothing leaves payments, cancellations and receipt numbers alone, and consumers that had read
//!   everything go on with the first new change.
//! - Given the same rows and the same [`Restore`], all replicas begin with the same state.
//! - A restore writes only records that programs of the backup's cluster version can read.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use rowlock_core::codec::{
    ConsumersRecord, GracePeriodRecord, LosslessRestoresRecord, ShardRecord, VersionRecord,
};
use rowlock_core::feed::consumers::{Consumer, Consumers};
use rowlock_core::{LosslessRestores, RecordKey};
use rowlock_proto::backup::{RESTORE_CONSUMER, REVISIONS_SKIPPED};
use rowlock_proto::version::ClusterVersion;
use rowlock_types::lifecycle::CANCELLATION_GRACE_MS_MAX;

use super::{
    BuiltSnapshot, Error, Received, SnapshotData, SnapshotReader, SnapshotReceiver, current,
    state_prefix,
};
use crate::engine::Batch;
use crate::engine::fault::Disk;
use crate::engine::keys::{Generation, KeyRange, Space};
use crate::feed::{self, audit};
use crate::raft::types::{
    LeaderId, LogId, Membership, ReplicaLocation, SnapshotMeta, StoredMembership, Vote,
};
use crate::snapshot::Snapshot;
use crate::state::group::Group;

/// Placeholder leader of a restored group. No replica has this id, so the first elected leader has a later term.
const RESTORE_LEADER: LeaderId = LeaderId { term: 1, node_id: 0 };
/// Allowance for the time between a change and the acknowledgement of a consumer that keeps up.
const CONSUMER_LAG_MS: u64 = 10_000;
/// A backup has the changes of this time even if they are acknowledged, since other shards may end that much earlier.
const RECENT_CHANGES_MS: u64 = 5 * 60 * 1_000;

/// Returns true if backups of this version have a feed. Programs of earlier versions refuse such a backup, and can't read
/// a feed with a gap, which they would find after a rollback.
pub(super) fn has_feed(version: ClusterVersion) -> bool {
    version >= ClusterVersion::V5
}

/// Returns true if a replica with this vote and log was never initialised. That includes one that stopped in the middle
/// of a restore.
pub fn is_uninitialized(vote: &Vote, last_log_index: Option<u64>) -> bool {
    let LeaderId { term, node_id } = vote.leader_id;
    last_log_index.is_none() && (term == 0 || node_id == RESTORE_LEADER.node_id)
}

/// Log position and time of a saved state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BackupPoint {
    pub term: u64,
    pub index: u64,
    pub revision: u64,
    /// The replicated clock, milliseconds since 1970.
    pub clock_ms: u64,
}

/// The circumstances of a restore.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Restore {
    /// The state has everything that was acknowledged before this time; 0 stands for the state's own clock.
    pub moment_ms: u64,
    pub now_ms: u64,
    /// The old cluster has stopped for good, and the state has all its changes.
    pub is_lossless: bool,
    /// Id of the old cluster, if it is known.
    pub old_cluster: Option<[u8; 16]>,
}

fn row_key(group: &Group, generation: Generation, key: RecordKey) -> Vec<u8> {
    [&state_prefix(group.id, generation)[..], &key.to_bytes()[..]].concat()
}

/// Returns the current state for a backup.
pub(crate) fn save(group: &Group) -> Result<(BackupPoint, SnapshotReader), Error> {
    if let Some(halted) = group.read().halted.clone() {
        return Err(Error::Applied(Box::new(halted)));
    }
    group.flush()?;
    let SnapshotData::Built(mut built) = current(group)?.snapshot else {
        return Err(Error::NotBuilt);
    };
    let last = built.applied.log_id.ok_or(Error::Uninitialized)?;
    let clock_ms = match built.record(RecordKey::Shard)? {
        Some(record) => ShardRecord::decode(&record)?.clock_ms,
        None => 0,
    };
    let (term, revision) = (last.leader_id.term, built.applied.revision);
    let point = BackupPoint { term, index: last.index, revision, clock_ms };

    let version = built.record(RecordKey::Version)?;
    let version = version.map(|record| VersionRecord::decode(&record)).transpose()?;
    let has_feed = has_feed(version.unwrap_or_default());
    let floor = has_feed.then(|| feed_floor(&group.disk, &mut built, clock_ms)).transpose()?;
    Ok((point, SnapshotReader::new(built, floor)?))
}

/// Returns the revision after which the backup of a state at `clock_ms` has the feed.
pub(super) fn feed_floor(
    disk: &Disk,
    built: &mut BuiltSnapshot,
    clock_ms: u64,
) -> Result<u64, Error> {
    let Some(slowest) = built.consumer_positions()?.into_iter().min() else {
        return Ok(built.applied.revision);
    };

    // A consumer that has missed changes is still owed the rest, and no other replica will have them.
    let kept = built.applied.feed_floor;
    let (rows, finished) = ((built.group, built.applied.generation), kept..=slowest.max(kept));
    let since_ms = clock_ms.saturating_sub(RECENT_CHANGES_MS);
    Ok(feed::revision_before(disk, &mut *built.view, rows, finished, since_ms)?)
}

impl SnapshotReceiver {
    /// Turns a saved state into the first snapshot of a group of `members`. Also returns the vote to install it under.
    pub fn finish_as_bootstrap(
        self,
        members: BTreeMap<u64, ReplicaLocation>,
        restore: Restore,
    ) -> Result<(Vote, Snapshot), Error> {
        let (is_divided, version) = (self.is_divided, self.version());
        let (saved, SnapshotData::Received(mut received)) = self.finish()? else {
            return Err(Error::NotBuilt);
        };
        if received.feed.is_some() && !has_feed(version) {
            return Err(Error::Chunk("has feed rows, which no backup of its cluster version has"));
        }
        let index = saved.last_log_id.ok_or(Error::Uninitialized)?.index;
        let mut batch = Batch::default();
        // A division's rounds have these rows already, so that its replicas begin without a scan.
        if !is_divided {
            let Received { group, generation, revision, .. } = &received;
            audit::record_restore(&group.disk, group.id, *generation, *revision, &mut batch)?;
        }
        adapt_to_new_cluster(&mut received, version, restore, batch)?;
        first_snapshot(received, index, members)
    }

    /// Returns an empty state of `version` as the first snapshot of a group of `members`, and the vote to install it
    /// under. The group and its version come into being in one write, so no crash can separate them.
    pub fn empty_as_bootstrap(
        self,
        version: ClusterVersion,
        members: BTreeMap<u64, ReplicaLocation>,
    ) -> Result<(Vote, Snapshot), Error> {
        let rows = self.into_rows();
        if let Some(record) = VersionRecord::encode(version) {
            let mut batch = Batch::default();
            let row = row_key(&rows.group, rows.generation, RecordKey::Version);
            batch.put(Space::State, &row, &record);
            rows.group.disk.write("write a snapshot's rows", &batch)?;
        }
        first_snapshot(rows, 0, members)
    }
}

fn first_snapshot(
    mut received: Received,
    index: u64,
    members: BTreeMap<u64, ReplicaLocation>,
) -> Result<(Vote, Snapshot), Error> {
    let last = Some(LogId { leader_id: RESTORE_LEADER, index });
    let voters = members.keys().copied().collect();
    let membership = Membership::new(vec![voters], members)
        .map_err(|error| Error::Members(error.to_string()))?;
    let meta = SnapshotMeta {
        last_log_id: last,
        last_membership: StoredMembership::new(last, membership),
    };
    received.meta = meta.clone();
    let vote = Vote { leader_id: RESTORE_LEADER, committed: true };
    Ok((vote, Snapshot { meta, snapshot: SnapshotData::Received(received) }))
}

/// Changes the values that must differ between the two clusters.
fn adapt_to_new_cluster(
    received: &mut Received,
    version: ClusterVersion,
    restore: Restore,
    mut batch: Batch,
) -> Result<(), Error> {
    let row = row_key(&received.group, received.generation, RecordKey::Shard);
    let mut record = match received.group.disk.get(Space::State, &row)? {
        Some(record) => ShardRecord::decode(&record)?,
        // No command was ever applied.
        None => ShardRecord { clock_ms: 0, revision: 0, events_created: Vec::new() },
    };
    if record.revision != received.revision {
        return Err(Error::Chunk("has a revision that differs from the head's"));
    }
    let ended = record.revision;
    record.revision = ended.saturating_add(REVISIONS_SKIPPED);
    received.revision = record.revision;
    batch.put(Space::State, &row, &record.encode());
    let row = row_key(&received.group, received.generation, RecordKey::Consumers);
    let mut consumers = match received.group.disk.get(Space::State, &row)? {
        Some(record) => ConsumersRecord::decode(&record)?,
        None => Consumers::default(),
    };

    if restore.is_lossless {
        let up_to_date = consumers.by_name.values_mut().filter(|it| it.position == ended);
        up_to_date.for_each(|consumer| consumer.position = record.revision);
        if version >= ClusterVersion::V2 {
            record_lossless(received, ended, &mut batch)?;
        }
    } else {
        let moment_ms = if restore.moment_ms == 0 { record.clock_ms } else { restore.moment_ms };
        rewind_consumers(received, moment_ms, &mut consumers)?;

        // This consumer tells API servers to compare the payments since the moment with the provider's.
        let consumer =
            Consumer { position: record.revision, moved_ms: record.clock_ms, lease: None };
        consumers.by_name.insert(format!("{RESTORE_CONSUMER}{moment_ms}"), consumer);
        extend_grace_periods(received, restore.now_ms, &mut batch)?;
    }
    if consumers != Consumers::default() {
        batch.put(Space::State, &row, &ConsumersRecord::encode(&consumers));
    }

    if has_feed(version) {
        continue_feed(received, ended, restore, &mut batch);
    }

    // The new cluster has nodes of its own.
    batch.delete(Space::State, &row_key(&received.group, received.generation, RecordKey::Cluster));
    Ok(received.group.disk.write("write a snapshot's rows", &batch)?)
}

/// Links the feed of a backup that `ended` at this revision to the new cluster's. That is needed even if nothing is owed:
/// a consumer below the floor would not pin the new changes, nor bring them into the next backup.
fn continue_feed(received: &mut Received, ended: u64, restore: Restore, batch: &mut Batch) {
    let Received { group, generation, revision, feed, .. } = received;
    let feed = feed.get_or_insert_with(|| feed::Rows::at(group.retention, ended));
    feed.put_gap(group.id, *generation, *revision, batch);

    if let Some(cluster) = restore.old_cluster {
        let (key, row) = audit::cluster_row(cluster, ended);
        batch.put(Space::State, &row_key(group, *generation, key), &row);
    }
}

/// Takes back the acknowledgements that came after the restored moment. A consumer acknowledges a message that it can't
/// deliver once it has stored that fact, often in another shard, and the state of that shard may end at the moment.
fn rewind_consumers(
    received: &Received,
    moment_ms: u64,
    consumers: &mut Consumers,
) -> Result<(), Error> {
    let Received { group, generation, feed: Some(feed), .. } = received else { return Ok(()) };
    let since_ms = moment_ms.saturating_sub(CONSUMER_LAG_MS);
    let (mut view, all) = (group.disk.view()?, feed.usage().floor..=feed.newest());
    let revision =
        feed::revision_before(&group.disk, &mut *view, (group.id, *generation), all, since_ms)?;
    if revision == feed.newest() {
        return Ok(());
    }

    for consumer in consumers.by_name.values_mut().filter(|it| it.moved_ms > moment_ms) {
        consumer.position = consumer.position.min(revision);
    }
    Ok(())
}

/// Gives each pending cancellation the longest grace period from now. It may have been taken back after the backup, and
/// with its old deadline it would refund all buyers as soon as the shard starts.
fn extend_grace_periods(received: &Received, now_ms: u64, batch: &mut Batch) -> Result<(), Error> {
    let row = |event| row_key(&received.group, received.generation, RecordKey::GracePeriod(event));
    let all = KeyRange { from: row((0, 0)), to: row((u16::MAX, u32::MAX)) };
    let mut rows = Vec::new();
    received.group.disk.scan(Space::State, &all, &mut |key, record| {
        rows.push((key.to_vec(), GracePeriodRecord::decode(record)));
        ControlFlow::Continue(())
    })?;
    for (key, period) in rows {
        let mut period = period?;
        period.deadline_ms =
            period.deadline_ms.max(now_ms.saturating_add(CANCELLATION_GRACE_MS_MAX));
        batch.put(Space::State, &key, &GracePeriodRecord::encode(period));
    }
    Ok(())
}

/// Records that the restore of a shard that ended at `revision` lost nothing, so that receipt numbers go on.
fn record_lossless(received: &Received, revision: u64, batch: &mut Batch) -> Result<(), Error> {
    let row = row_key(&received.group, received.generation, RecordKey::LosslessRestores);
    let run = match received.group.disk.get(Space::State, &row)? {
        Some(record) => LosslessRestoresRecord::decode(&record)?,
        None => LosslessRestores::default(),
    };
    batch.put(Space::State, &row, &LosslessRestoresRecord::encode(run.extended(revision)));
    Ok(())
}
