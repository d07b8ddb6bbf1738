//! Earlier stores of this node, which a repair has replaced.
//!
//! Each is in a directory `store.kept-N` that is laid out like a data directory, so `rowctl backup create
//! --from-survivor --node-data` reads it.
//!
//! A store that may have sales of its own stays until an operator deletes it: one that forked, differed from the
//! majority, was accepted with a loss, or was replaced from a peer that was. Any other is deleted after a week, once the
//! new store has been compared with its peers, and sooner only if the space is needed.
//!
//! A store in doubt or a damaged one has taken part in no handshake, so it may have forked unnoticed. Its history is
//! therefore read from a copy, and it is deleted only if the cluster is known to continue that history.
//!
//! A crash between two renames leaves a mark without a store. The node is then suspended, finds that no shard needs it,
//! and sets the rest aside.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::log::history::{Committed, fork_index};
use rowlock_raft_store::reserve::{Level, Volume, is_lack_of_resources};
use serde::{Deserialize, Serialize};

use super::suspension::{self, Suspension};
use super::{Findings, Integrity, Witness, repair};
use crate::base::meta::{self, Layout};

pub const STORE: &str = "store";
const MARK: &str = "store.mark";
const IDENTITY: &str = "node.json";
const PREFIX: &str = "store.kept-";
const PARTIAL: &str = "store.partial";
const LABEL: &str = "kept.json";
pub const KEPT_MS: u64 = 7 * 24 * 3_600_000;
const INTERVAL: Duration = Duration::from_secs(2);
/// Free space that a second store needs beside its own size, unless that is more than an eighth of the disk.
const MARGIN_BYTES: u64 = 2 << 30;

/// Maps each shard of a store to the committed log entries that the store remembers.
pub(crate) type Histories = BTreeMap<ShardId, Vec<Committed>>;
/// Reads the histories of the closed store in a data directory. The code for that is in a higher layer.
pub(crate) type ReadHistories = fn(&Path, NodeId, Layout) -> anyhow::Result<Histories>;

/// Says how long a store is kept. One without a label is never deleted.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Label {
    pub since_ms: u64,
    pub may_have_own_sales: bool,
    /// An operator ordered the repair, although the new store does not fit beside this one.
    pub lacks_room: bool,
    /// Its history has been compared with the cluster's, as far as it can be read.
    #[serde(default)]
    pub is_compared: bool,
}

/// The result of comparing a kept store's history with the cluster's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Comparison {
    NoForkFound,
    Forked,
    /// Nothing contradicts the store's history, but the cluster is not known to have its last committed entry.
    Unconfirmed,
    /// The copy could not be made or read for now, for example on a full disk.
    Postponed,
}

impl Label {
    pub fn load(dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.join(LABEL)).ok()?).ok()
    }

    pub fn save(self, dir: &Path) -> io::Result<()> {
        meta::write_synced(dir, &dir.join(LABEL), &serde_json::to_vec_pretty(&self)?)
    }

    fn is_expired(self, now: Circumstances) -> bool {
        let is_due = now.is_disk_low || now.time_ms >= self.since_ms + KEPT_MS;
        let is_replaceable = self.is_compared && now.is_new_store_verified;
        !self.may_have_own_sales && (self.lacks_room || (is_replaceable && is_due))
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Circumstances {
    pub time_ms: u64,
    pub is_new_store_verified: bool,
    pub is_disk_low: bool,
    pub has_peer_accepted_loss: bool,
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Returns the kept stores with their numbers, oldest first.
pub fn list(data: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut kept = Vec::new();
    for entry in fs::read_dir(data)? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.parse::<u64>().ok());
        kept.extend(number.map(|number| (number, data.join(&name))));
    }
    kept.sort();
    Ok(kept)
}

fn copy_synced(from: &Path, to: &Path) -> io::Result<()> {
    fs::copy(from, to)?;
    File::open(to)?.sync_all()
}

/// Creates the next kept store, with what `fill` puts into it. It gets its name only once it is complete, since a
/// partial one would be kept for good.
fn create(
    data: &Path,
    label: Label,
    fill: impl FnOnce(&Path) -> io::Result<()>,
) -> io::Result<PathBuf> {
    let number = list(data)?.last().map_or(1, |(newest, _)| newest + 1);
    let dir = data.join(format!("{PREFIX}{number}"));
    let partial = data.join(PARTIAL);

    let build = || -> io::Result<()> {
        fs::create_dir(&partial)?;
        unless_missing(copy_synced(&data.join(IDENTITY), &partial.join(IDENTITY)))?;
        label.save(&partial)?;
        fill(&partial)?;
        File::open(&partial)?.sync_all()?;
        fs::rename(&partial, &dir)
    };
    delete_partial(data)?;
    if let Err(error) = build() {
        delete_partial(data).ok();
        return Err(error);
    }

    File::open(data)?.sync_all()?;
    Ok(dir)
}

/// Deletes a kept store that was not completed. It has only copies.
pub(crate) fn delete_partial(data: &Path) -> io::Result<()> {
    unless_missing(fs::remove_dir_all(data.join(PARTIAL))).map(drop)
}

/// Returns true if a store of the present one's size fits beside it.
pub(super) fn has_room_for_another(data: &Path) -> io::Result<bool> {
    let mut store_bytes = 0;
    for file in unless_missing(fs::read_dir(data.join(STORE)))?.into_iter().flatten() {
        store_bytes += file?.metadata()?.len();
    }

    let Volume { free_bytes, total_bytes, .. } = Volume::of(data)?;
    Ok(free_bytes >= store_bytes + MARGIN_BYTES.min(total_bytes / 8))
}

/// Moves a store that is closed, and that no shard needs, out of the way of a new one.
pub fn set_aside(data: &Path, now_ms: u64) -> io::Result<()> {
    let has_forked = Suspension::load(data)?.is_some_and(|suspension| suspension.fork.is_some());
    let has_differed = !Findings::load(data).replicas.is_empty();
    let lacks_room = !has_room_for_another(data)?;
    if lacks_room {
        // Even a directory needs space. The new store makes its own reserve.
        unless_missing(fs::remove_file(data.join("store.reserve")))?;
    }

    let may_have_own_sales = has_forked || has_differed;
    let label = Label { since_ms: now_ms, may_have_own_sales, lacks_room, is_compared: false };
    let dir = create(data, label, |_| Ok(()))?;
    tracing::warn!(to = %dir.display(), "no shard needs this store any more: setting it aside, and starting with an empty one");

    // The store goes first: without its mark or the record of the doubt, it would pass for sound.
    for name in [STORE, MARK, suspension::FILE] {
        unless_missing(fs::rename(data.join(name), dir.join(name)))?;
        File::open(&dir)?.sync_all()?;
        File::open(data)?.sync_all()?;
    }
    Findings::default().save(data);
    Ok(())
}

/// Keeps a copy of a closed store that is about to be used again.
pub fn keep_copy(data: &Path, now_ms: u64) -> io::Result<()> {
    let copy_into = |dir: &Path| -> io::Result<()> {
        copy_store(data, &dir.join(STORE))?;
        for name in [MARK, suspension::FILE] {
            unless_missing(copy_synced(&data.join(name), &dir.join(name)))?;
        }
        Ok(())
    };

    let label =
        Label { since_ms: now_ms, may_have_own_sales: true, lacks_room: false, is_compared: false };
    create(data, label, copy_into).map(drop)
}

/// Copies the closed store of a data directory to a new directory on the same disk.
pub(crate) fn copy_store(data: &Path, copy: &Path) -> io::Result<()> {
    fs::create_dir(copy)?;

    for file in fs::read_dir(data.join(STORE))? {
        let file = file?;
        let from = file.path();
        let to = copy.join(file.file_name());

        // Tables never change, so both stores can share them.
        let is_shared =
            from.extension().is_some_and(|end| end == "sst") && fs::hard_link(&from, &to).is_ok();
        if !is_shared && from.is_file() {
            copy_synced(&from, &to)?;
        }
    }
    File::open(copy)?.sync_all()
}

/// Deletes the stores that have expired, and returns those that only an operator can delete.
pub fn sweep(
    data: &Path,
    now: Option<Circumstances>,
    compare: impl Fn(&Path) -> Comparison,
) -> io::Result<Vec<PathBuf>> {
    let mut permanent = Vec::new();
    for (_, dir) in list(data)? {
        let Some(mut label) = Label::load(&dir).filter(|label| !label.may_have_own_sales) else {
            permanent.push(dir);
            continue;
        };
        let Some(now) = now else { continue };

        let mut is_postponed = false;
        if now.has_peer_accepted_loss {
            label.may_have_own_sales = true;
            label.save(&dir)?;
        } else if now.is_new_store_verified && !label.is_compared && !label.lacks_room {
            // The copy must not use up the reserve.
            let comparison = if now.is_disk_low { Comparison::Postponed } else { compare(&dir) };
            is_postponed = comparison == Comparison::Postponed;
            if !is_postponed {
                label.is_compared = true;
                label.may_have_own_sales = comparison != Comparison::NoForkFound;
                label.save(&dir)?;
            }
        }

        if label.may_have_own_sales || is_postponed {
            permanent.push(dir);
        } else if label.is_expired(now) {
            tracing::info!(dir = %dir.display(), "deleting a store that a repair has replaced");
            repair::delete(data, &dir)?;
        }
    }
    Ok(permanent)
}

/// Compares the entries that a kept store has committed in a shard with those that the cluster is known to have.
pub fn compare_shard(kept: &[Committed], cluster: &[Committed]) -> Comparison {
    if fork_index(kept, cluster).is_some() {
        return Comparison::Forked;
    }
    let Some(last) = kept.last() else { return Comparison::NoForkFound };

    // A store may not know its earlier leaders, so a cluster that has gone back to one of those can contradict nothing.
    // The cluster must therefore have had the store's last leader, and have got as far.
    let had_leader = cluster.iter().any(|entry| entry.id.leader_id == last.id.leader_id);
    let got_as_far = cluster.iter().any(|entry| entry.id.index >= last.id.index);
    if had_leader && got_as_far { Comparison::NoForkFound } else { Comparison::Unconfirmed }
}

fn compare_history(kept: &Path, read: anyhow::Result<Histories>, witness: &Witness) -> Comparison {
    let dir = kept.display();
    let histories = match read {
        Ok(histories) => histories,
        Err(error) if is_lack_of_resources(error.as_ref()) => return Comparison::Postponed,
        Err(error) => {
            tracing::warn!(%dir, error = format!("{error:#}"), "a kept store is too damaged to be read");
            return Comparison::NoForkFound;
        }
    };

    let cluster = witness.cluster_histories();
    let mut result = Comparison::NoForkFound;
    for (shard, entries) in &histories {
        let comparison = compare_shard(entries, cluster.get(shard).map_or(&[], Vec::as_slice));
        if comparison == Comparison::Forked {
            tracing::error!(%dir, %shard, "a kept store has another history than the cluster, and may have the only record of some sales: run `rowctl doctor`");
            return comparison;
        }
        if comparison == Comparison::Unconfirmed {
            tracing::warn!(%dir, %shard, "the cluster is not known to have a kept store's last writes: run `rowctl doctor`");
            result = comparison;
        }
    }
    result
}

impl Integrity {
    pub(super) async fn sweep_kept_stores_periodically(&self) {
        loop {
            let now = self.circumstances();
            let data = self.parts.data.clone();
            let (here, layout) = (self.parts.here, self.parts.map.borrow().layout);
            let witness = Arc::clone(&self.parts.witness);
            let read = self.parts.read_histories;
            let compare =
                move |kept: &Path| compare_history(kept, read(kept, here, layout), &witness);

            match tokio::task::spawn_blocking(move || sweep(&data, now, compare)).await {
                Ok(Ok(permanent)) => {
                    *self.kept_stores.lock().unwrap_or_else(PoisonError::into_inner) = permanent
                }
                failed => tracing::debug!(?failed, "failed to sweep the kept stores; will retry"),
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Returns `None` while nothing may be deleted: this node is suspended, or too few peers have said how they are.
    fn circumstances(&self) -> Option<Circumstances> {
        let here = self.parts.here;
        let map = Arc::clone(&self.parts.map.borrow());
        if self.suspension().is_some() || repair::check_peers(&map, here, |_| true).is_err() {
            return None;
        }

        let agreed = self.agreed.lock().unwrap_or_else(PoisonError::into_inner);
        let mut wanted = map.shards.iter().filter(|shard| map.wanted(shard.id).contains(&here.0));
        Some(Circumstances {
            time_ms: self.now_ms(),
            is_new_store_verified: wanted.all(|shard| {
                self.parts
                    .groups
                    .get(shard.id)
                    .is_some_and(|group| agreed.contains(&group.replica().0))
            }),
            is_disk_low: self.parts.store.disk_usage().level > Level::Normal,
            has_peer_accepted_loss: map.stores.values().any(|peer| peer.accepted_loss_ms > 0),
        })
    }

    /// Returns the directories of the stores that only an operator deletes.
    pub(crate) fn kept_stores(&self) -> Vec<String> {
        let kept = self.kept_stores.lock().unwrap_or_else(PoisonError::into_inner);
        kept.iter()
            .map(|dir| std::path::absolute(dir).as_ref().unwrap_or(dir).display().to_string())
            .collect()
    }
}
