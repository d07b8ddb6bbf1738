//! Installs a snapshot: loads the new generation, switches to it in one synced batch, then replaces the state in
//! memory.

use std::sync::Arc;

use rowlock_core::State;
use rowlock_core::fault_injection::{Bug, is_injected};

use super::{Error, Received, SnapshotData, SnapshotReader, SnapshotReceiver, on_thread};
use crate::engine::Batch;
use crate::engine::failpoint::{self, Point};
use crate::engine::fault::Fault;
use crate::engine::keys::{self, Space};
use crate::feed::audit::Chains;
use crate::feed::{Rows, Tail};
use crate::raft::types::{SnapshotMeta, StoredMembership};
use crate::state::applied::Applied;
use crate::state::group::{Group, Progress};
use crate::state::index;
use crate::state::residency::load_state;

/// Replaces the group's state by the snapshot's.
pub(crate) async fn install(
    group: &Arc<Group>,
    meta: &SnapshotMeta,
    data: SnapshotData,
) -> Result<(), Error> {
    let mut received = match data {
        SnapshotData::Received(received) => received,
        // A view of another replica in the same process: copied in the same way, without a network.
        built @ SnapshotData::Built(_) => copy(group, built.into_reader()?)?,
    };
    if received.meta != *meta {
        let found = Box::new(received.meta.clone());
        return Err(Error::Meta { expected: Box::new(meta.clone()), found });
    }
    failpoint::pass(Point::SnapshotReceived);

    // Loading comes first, so that a snapshot that can't be loaded never replaces the state on disk.
    let (state, rows) = load(received).await?;
    received = rows;
    failpoint::pass(Point::SnapshotLoaded);

    // Flushes pause during the switch: one would write an applied record that names the old generation.
    group.set_installing(true);
    let result = switch_generation(group, &mut received, state).await;
    group.set_installing(false);
    result
}

fn copy(group: &Arc<Group>, mut reader: SnapshotReader) -> Result<Received, Error> {
    let mut receiver = SnapshotReceiver::new(Arc::clone(group));
    while let Some(chunk) = reader.next_chunk()? {
        receiver.push(&chunk)?;
    }
    match receiver.finish()? {
        (_, SnapshotData::Received(received)) => Ok(received),
        (_, SnapshotData::Built(_)) => Err(Error::NotBuilt),
    }
}

async fn load(received: Received) -> Result<(State, Received), Error> {
    let group = Arc::clone(&received.group);
    // If nobody waits any more, the result is dropped, which deletes the rows.
    on_thread(&group, "snapshot-load", move || Ok((load_blocking(&received)?, received))).await
}

fn load_blocking(received: &Received) -> Result<State, Fault> {
    let Received { group, generation, revision, .. } = received;
    let disk = &group.disk;
    let limits = &group.cache_limits;
    let mut batch = Batch::default();
    received.index.finish(&mut batch);
    disk.write("write a snapshot's rows", &batch)?;

    group.make_room_for_snapshot();
    let mut state = load_state(disk, group.config, group.id, *generation, *revision, limits)?;
    if is_injected(Bug::SnapshotKeysLost) {
        state.forget_keys();
    }
    Ok(state)
}

async fn switch_generation(
    group: &Arc<Group>,
    received: &mut Received,
    state: State,
) -> Result<(), Error> {
    let feed = received.feed.take().unwrap_or_else(|| Rows::at(group.retention, received.revision));
    let applied = Applied {
        generation: received.generation,
        log_id: received.meta.last_log_id,
        membership: if is_injected(Bug::MembersForgotten) {
            StoredMembership::default()
        } else {
            received.meta.last_membership.clone()
        },
        revision: received.revision,
        feed_floor: feed.usage().floor,
    };

    // One batch switches the generation and purges the log, so a crash leaves either the old state or the new one.
    let mut batch = Batch::default();
    applied.put(group.id, &mut batch);
    index::put_stamp(group.id, &applied, &mut batch);
    let [earlier, _] = keys::other_indexes(group.id, applied.generation);
    batch.delete_range(Space::Meta, &earlier);
    if let Some(upto) = &applied.log_id {
        group.log.purge_in_batch(upto, &mut batch);
    }
    for space in [Space::State, Space::Feed] {
        batch.delete_range(space, &keys::generations_before(group.id, applied.generation));
    }

    // From here on these rows are the state, even if this process stops before the end.
    received.installed = true;
    group.disk.write("install a snapshot", &batch)?;
    failpoint::pass(Point::SnapshotFlipped);
    group.syncer.barrier().await?;
    failpoint::pass(Point::SnapshotSynced);

    replace_live_state(group, applied, state, feed);
    Ok(())
}

fn replace_live_state(group: &Group, applied: Applied, state: State, feed: Rows) {
    let mut disk_state = group.disk_state();
    if let Some(upto) = applied.log_id {
        group.log.purged_in_batch(upto);
    }

    let old_state;
    let progress = {
        let mut live = group.write();
        old_state = std::mem::replace(&mut live.state, state);
        live.report_cache_size();
        live.applied = applied.log_id;
        live.membership = applied.membership.clone();
        live.tail = Tail::at(applied.revision);
        live.feed = feed.usage();
        live.generation = applied.generation;
        live.backlog.clear();
        live.halted = None;
        live.freed = None;
        Progress {
            applied: applied.log_id,
            revision: applied.revision,
            clock_ms: live.state.clock_ms(),
            halted: false,
        }
    };

    group.set_persisted(applied.log_id);
    disk_state.feed = feed;
    disk_state.chains = Chains::default();
    disk_state.applied = applied;
    disk_state.has_snapshot = true;
    group.progress.send_replace(progress);

    // Freeing the events takes time, so it happens outside both locks.
    drop(disk_state);
    drop(old_state);
}
