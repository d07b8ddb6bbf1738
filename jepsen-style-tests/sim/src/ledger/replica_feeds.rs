//! The change feed of every shard, read from each replica separately.
//!
//! Invariant: a feed has no gaps, and is the same on all replicas and after every restart. A replica does not have the
//! changes that came to it by a snapshot, and says so.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_checker::feed::Line;
use rowlock_proto::{BookingState, NodeId, ShardId};
use rowlock_raft_store::feed::{self, READ_CHANGES_MAX};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_types::{Change, ChangeKind};

use crate::world::World;

/// See the module.
#[derive(Debug, Default)]
pub struct ReplicaFeeds {
    /// Changes by shard, from the first revision on, as far as any replica has them without a gap.
    pub shards: BTreeMap<ShardId, Vec<Change>>,
    /// Start number of a replica's process, and the revision up to which its feed was read since that start.
    pub read: BTreeMap<(ShardId, NodeId), (u64, u64)>,
    /// Shards of which changes were seen behind a gap, with the last of these. The gap may have been filled since.
    pub broken: BTreeMap<ShardId, Change>,
}

impl ReplicaFeeds {
    /// Reads the changes of a replica that were not read from it yet.
    pub fn look(&mut self, world: &World, id: NodeId, shard: ShardId, state: &StateHandle) {
        let start = world.starts(id);
        let (life, read) = self.read.entry((shard, id)).or_default();
        if *life != start {
            (*life, *read) = (start, 0);
        }
        let known = self.shards.entry(shard).or_default();
        loop {
            let changes = match state.feed_after(*read, READ_CHANGES_MAX) {
                Ok(changes) if changes.is_empty() => return,
                Ok(changes) => changes,
                Err(feed::Error::Compacted(gone)) if gone.oldest > *read => {
                    *read = gone.oldest;
                    continue;
                }
                Err(feed::Error::RestoreGap { began }) => {
                    *read = began;
                    continue;
                }
                // A replica whose disk fails is about to stop.
                Err(_) => return,
            };
            for change in changes {
                *read += 1;
                let revision = change.revision;
                if revision != *read {
                    world.find(format!(
                        "node {id}: the feed of shard {shard} skips revision {read}"
                    ));
                    *read = revision;
                }
                let place = usize::try_from(revision).unwrap_or(usize::MAX).saturating_sub(1);
                match known.get(place) {
                    Some(first) if *first != change => world.find(format!(
                        "node {id}: change {revision} of shard {shard} differs between replicas"
                    )),
                    Some(_) => {}
                    None if place == known.len() => known.push(change),
                    // No replica that was looked at had the changes before this one.
                    None => {
                        if self.broken.get(&shard).is_none_or(|last| last.revision < revision) {
                            self.broken.insert(shard, change);
                        }
                    }
                }
            }
        }
    }

    /// Returns the known changes by shard, and true if they are complete up to now.
    pub fn shards(&self) -> impl Iterator<Item = (ShardId, &[Change], bool)> {
        self.shards.iter().map(|(&shard, changes)| {
            let is_whole =
                self.broken.get(&shard).is_none_or(|it| it.revision <= changes.len() as u64);
            (shard, changes.as_slice(), is_whole)
        })
    }

    /// Returns the feeds as a follower would have recorded them: changes behind a gap are in a session of their own.
    /// Only requests in `asked` are named: some others may take effect twice, such as the renewal of a lease.
    pub fn shown(&self, asked: &BTreeSet<String>) -> Vec<Line> {
        let line = |shard, session, change| line(shard, session, change, asked);
        let mut lines = Vec::new();
        for (&shard, changes) in &self.shards {
            lines.extend(changes.iter().map(|change| line(shard, 0, change)));
            let last = changes.last().map_or(0, |change| change.revision);
            let behind = self.broken.get(&shard).filter(|change| change.revision > last);
            lines.extend(behind.map(|change| line(shard, 1, change)));
        }
        lines
    }
}

/// Returns true if the change removes expired holds: any command that meets them may do so.
fn expires(kind: &ChangeKind) -> bool {
    match kind {
        ChangeKind::HoldsExpired { .. } => true,
        ChangeKind::SeatsReturned(returned) => returned.state == BookingState::Expired,
        ChangeKind::PlacesChanged { state, .. } => *state == BookingState::Expired,
        _ => false,
    }
}

fn line(shard: ShardId, session: u64, change: &Change, asked: &BTreeSet<String>) -> Line {
    Line {
        watcher: shard.0.into(),
        session,
        shard: shard.0,
        after: if session == 0 { 0 } else { change.revision - 1 },
        revision: change.revision,
        index: change.index,
        time_ms: change.time_ms,
        expired: expires(&change.kind),
        key: Some(change.key.to_string()).filter(|key| asked.contains(key)),
        // Not needed: all replicas were compared already.
        part: String::new(),
        digest: String::new(),
    }
}
