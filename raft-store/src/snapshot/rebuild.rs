//! Gives a halted replica the state of one that has applied the entry.
//!
//! This is Raft's installation of a snapshot, but needs neither a leader nor a majority: an applied state has only
//! committed entries, whoever sends it. The replica keeps its id, so the shard's members don't change.
//!
//! The code handles these risks (P3):
//! - The state is from before the entry, or the replica is not halted: nothing changes.
//! - The log goes on after the state: those entries may be acknowledged, and stay.
//! - The log has another entry at the state's index: no later entry can be committed, so they are dropped.
//! - The state is of a leader that the replica never heard of: its vote rises to that leader. It never goes back.
//! - The node crashes at any step: the replica has its old state and all its committed entries, or the new state.

use std::sync::Arc;

use openraft::storage::{RaftLogReader as _, RaftLogStorage as _};

use super::{Error, Snapshot, install};
use crate::raft::types::Vote;
use crate::state::group::Group;
use crate::state::unapplied;

pub(crate) async fn rebuild(group: &Arc<Group>, snapshot: Snapshot) -> Result<(), Error> {
    let Snapshot { meta, snapshot: rows } = snapshot;
    let halted = group.read().halted.as_ref().ok_or(Error::NotHalted)?.index;
    let last = meta.last_log_id.filter(|last| last.index >= halted);
    let last = last.ok_or(Error::BeforeHalt(halted))?;
    let mut log = group.log.clone();
    let vote = log.read_vote().await.map_err(Error::Log)?;
    if vote.is_none_or(|vote| vote.leader_id < last.leader_id) {
        let vote = Vote::new(last.leader_id.term, last.leader_id.node_id);
        log.save_vote(&vote).await.map_err(Error::Log)?;
    }
    let own = log.entries(last.index, last.index + 1)?.first().map(|entry| entry.log_id);
    if own.is_some_and(|own| own != last) {
        log.truncate_after(own).await.map_err(Error::Log)?;
    }
    unapplied::take(&group.disk, group.id)?;
    install(group, &meta, rows).await?;
    if own != Some(last) {
        // The log is empty, but would remember a replaced entry of a higher term as its last.
        log.truncate_after(Some(last)).await.map_err(Error::Log)?;
    }
    Ok(())
}
