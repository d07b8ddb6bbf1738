//! Bringing a backup into a new cluster.
//!
//! The nodes of the new cluster run, and were started without `--bootstrap`, so none of its shards has begun. Each
//! begins with its state at one node, from which the others get it. The code handles these failures:
//! - The cluster has data, or had: a shard that has ever begun is refused, by this process before it sends anything,
//!   and by the node.
//! - It breaks off: the next try does the rest. Any other backup is refused from the first try on (`origin.rs`).
//! - The backup has a cluster version that a node does not support: it is refused before anything is sent.
//! - The backup is damaged: all files are checked before the first is sent.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, stream};
use indicatif::ProgressBar;
use rowlock_proto::v1::change_request::Change;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{backup, v1};
use serde::Serialize;

use super::differences::{self, Difference};
use super::{Manifest, Shard, check, mib, origin};
use crate::members::{self, Standing, View};
use crate::output::Output;
use crate::{admin, majority};

/// Time for replicas to get the state from the first one, once all shards have begun.
const COPIED_WAIT_MAX: Duration = Duration::from_secs(60 * 60);
const POLL: Duration = Duration::from_millis(500);
/// Timeout for nodes that were just started: they listen before they answer.
const START_WAIT_MAX: Duration = Duration::from_secs(30);

/// A cluster that began with a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Restored {
    /// The new cluster's id, in hexadecimal digits.
    pub cluster: String,
    pub shards: Vec<RestoredShard>,
    /// Everything that was acknowledged before this moment is in the cluster.
    pub moment: jiff::Timestamp,
    pub differences: Vec<Difference>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RestoredShard {
    pub shard: u32,
    /// Revision in the new cluster, which continues far after that of the backup.
    pub revision: u64,
    /// Nodes that have the shard's state.
    pub nodes: Vec<u64>,
}

/// Begins the cluster at `endpoints` with the backup in `dir`, and waits until every replica has its state.
pub async fn begin(endpoints: &[String], dir: &Path, output: Output) -> anyhow::Result<Restored> {
    let progress = Output::progress_of_bytes();
    progress.set_message("files");
    let check::Files { manifest, problems } = check::files(dir, &progress)?;
    if let Some((file, reason)) = problems.first() {
        bail!("{file} is damaged: {reason}. Nothing was restored");
    }
    if let Some(report) = &manifest.survivor {
        output.note(&report.to_string());
    }
    let (size, shards) = (mib(manifest.bytes()), manifest.shards.len());
    output.note(&format!("restoring {shards} shards ({size})"));
    progress.reset();
    let map = with_retries(|| admin::map(endpoints)).await?;
    let shards = restore(&map, dir, &manifest, &progress).await?;
    progress.finish_and_clear();
    let shards = spread(&map, shards, output).await;
    let nodes = with_retries(|| statuses(&map)).await?;
    let mut replicas = nodes.values().flat_map(|node| &node.replicas);
    let is_version_1 = replicas.any(|it| it.applied_index > 0 && it.cluster_version < 2);
    let moments = manifest.shards.iter().map(|shard| manifest.moment_of(shard.shard));
    let moment = moments.min().unwrap_or(manifest.began);
    let differences = differences::after_restore(is_version_1);
    Ok(Restored { cluster: hex::encode(&map.cluster), shards, moment, differences })
}

async fn restore(
    map: &v1::ClusterMap,
    dir: &Path,
    manifest: &Manifest,
    progress: &ProgressBar,
) -> anyhow::Result<Vec<RestoredShard>> {
    ensure!(
        hex::encode(&map.cluster) != manifest.cluster,
        "the new cluster has the id of the old one: start its nodes with empty data directories and another \
         --cluster, so that nobody takes one for the other"
    );
    ensure!(
        map.shards.len() == manifest.shards.len(),
        "the backup has {0} shards and the new cluster {1}: stop its nodes, empty their data directories, and \
         start them with --shards {0}",
        manifest.shards.len(),
        map.shards.len()
    );
    let before = with_retries(|| statuses(map)).await?;
    check_version(manifest.cluster_version(), &before)?;
    let backup = origin::of(manifest);
    let is_recorded = origin::check(map, &backup).await?;
    let left = unrestored(manifest, &before, is_recorded)?;
    origin::claim(map, &backup).await?;
    progress.set_length(left.iter().map(|shard| shard.bytes).sum());
    for shard in left {
        progress.set_message(format!("shard {}", shard.shard));
        let entry = map.shards.iter().find(|entry| entry.shard == shard.shard);
        let first = entry.and_then(|entry| entry.replicas.first()).map(|replica| replica.node);
        let node = map.nodes.iter().find(|node| Some(node.node) == first);
        let node = node.with_context(|| format!("shard {} is nowhere", shard.shard))?;
        let head = v1::RestoreHead {
            shard: shard.shard,
            backup: Some(backup.clone()),
            moment_unix_ms: origin::unix_ms(manifest.moment_of(shard.shard)),
        };
        let sent = send(&node.addr, head, &dir.join(&shard.file), progress).await;
        sent.with_context(|| format!("restore shard {} at node {}", shard.shard, node.node))?;
    }
    copied(map, manifest, progress).await
}

async fn with_retries<T, F>(ask: impl Fn() -> F) -> anyhow::Result<T>
where
    F: Future<Output = anyhow::Result<T>>,
{
    let deadline = Instant::now() + START_WAIT_MAX;
    loop {
        match ask().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(POLL).await,
            answer => return answer,
        }
    }
}

type Statuses = BTreeMap<u64, v1::StatusReply>;

/// Returns the status of all nodes: a shard begins only if all of its nodes are up.
async fn statuses(map: &v1::ClusterMap) -> anyhow::Result<Statuses> {
    let asked = map.nodes.iter().map(|node| async move {
        let status = admin::status(&node.addr).await;
        Ok::<_, anyhow::Error>((node.node, status.context("all nodes must be up")?))
    });
    Ok(try_join_all(asked).await?.into_iter().collect())
}

/// Refuses a backup of a cluster version that a node does not support.
fn check_version(version: ClusterVersion, nodes: &Statuses) -> anyhow::Result<()> {
    for (node, status) in nodes {
        let supported = ClusterVersion::of(status.cluster_version_max);
        ensure!(
            version <= supported,
            "the backup is of cluster version {version}, but node {node} supports only up to {supported}: install a \
             later release on all nodes. Nothing was restored"
        );
    }
    Ok(())
}

/// The revision that a shard of the backup has once it is restored.
const fn begins_at(shard: &Shard) -> u64 {
    shard.revision.saturating_add(backup::REVISIONS_SKIPPED)
}

/// Returns the replicas of a shard that have ever begun, with their nodes.
fn begun(shard: u32, nodes: &Statuses) -> impl Iterator<Item = (u64, &v1::ReplicaStatus)> {
    let replicas = nodes
        .iter()
        .flat_map(|(&node, status)| status.replicas.iter().map(move |replica| (node, replica)));
    replicas.filter(move |(_, replica)| replica.shard == shard && majority::has_begun(replica))
}

/// Returns the shards that are still to be sent. Refuses a cluster that has, or had, other data.
/// `is_recorded` says that the nodes have recorded this backup.
fn unrestored<'a>(
    manifest: &'a Manifest,
    nodes: &Statuses,
    is_recorded: bool,
) -> anyhow::Result<Vec<&'a Shard>> {
    // Without a record, as after a restore by an earlier version, only the exact revision identifies a shard's state.
    let is_restored = |shard, revision| match is_recorded {
        true => revision >= begins_at(shard),
        false => revision == begins_at(shard),
    };
    let mut left = Vec::new();
    for shard in &manifest.shards {
        match begun(shard.shard, nodes).max_by_key(|(_, replica)| replica.revision) {
            None => left.push(shard),
            Some((_, replica)) if is_restored(shard, replica.revision) => {}
            Some((node, _)) => bail!(
                "the cluster is not new: shard {} has begun on node {node}. Start nodes with empty data directories \
                 and without --bootstrap",
                shard.shard
            ),
        }
    }
    ensure!(!left.is_empty(), "the cluster has this backup already, and nothing was changed");
    Ok(left)
}

async fn send(
    addr: &str,
    head: v1::RestoreHead,
    file: &Path,
    progress: &ProgressBar,
) -> anyhow::Result<()> {
    let file = BufReader::new(File::open(file)?);
    let head = v1::RestorePart { head: Some(head), ..v1::RestorePart::default() };
    let progress = progress.clone();
    let chunks = stream::unfold(file, move |mut file| {
        // If the file can't be read any more, the stream ends early, which the node refuses.
        let chunk = backup::read_chunk(&mut file).ok().flatten();
        progress.inc(chunk.as_ref().map_or(0, |chunk| chunk.len() as u64 + 4));
        let part = chunk.map(|chunk| v1::RestorePart { head: None, chunk: chunk.into() });
        async move { part.map(|part| (part, file)) }
    });
    let parts = stream::once(async move { head }).chain(chunks);
    let mut node = admin::backup(addr).await?;
    node.restore(parts).await.map_err(admin::status_error)?;
    Ok(())
}

/// Waits until every replica has the state of its shard.
async fn copied(
    map: &v1::ClusterMap,
    manifest: &Manifest,
    progress: &ProgressBar,
) -> anyhow::Result<Vec<RestoredShard>> {
    let deadline = Instant::now() + COPIED_WAIT_MAX;
    let replicas: usize = map.shards.iter().map(|shard| shard.replicas.len()).sum();
    progress.reset();
    progress.set_length(replicas as u64);
    progress.set_message("replicas");
    loop {
        // A node that loads a large state may be slow to answer.
        let nodes = statuses(map).await.unwrap_or_default();
        let restored = manifest.shards.iter().map(|shard| there(shard, &nodes));
        let restored: Vec<RestoredShard> = restored.collect();
        let have: usize = restored.iter().map(|shard| shard.nodes.len()).sum();
        progress.set_position(have as u64);
        if have == replicas {
            return Ok(restored);
        }
        ensure!(
            Instant::now() < deadline,
            "the shards are restored, but {} of {replicas} replicas still lack their state; see `rowctl status`",
            replicas - have
        );
        tokio::time::sleep(POLL).await;
    }
}

/// Nodes on which a shard has the state of the backup.
fn there(shard: &Shard, nodes: &Statuses) -> RestoredShard {
    let replicas = begun(shard.shard, nodes);
    let there: Vec<_> = replicas.filter(|(_, it)| it.revision >= begins_at(shard)).collect();
    RestoredShard {
        shard: shard.shard,
        revision: there.iter().map(|(_, replica)| replica.revision).max().unwrap_or(0),
        nodes: there.iter().map(|(node, _)| *node).collect(),
    }
}

/// Evens out the replicas of the nodes, and returns the shards with their new places.
///
/// The first placement is uneven if there are fewer shards than nodes. It can't be changed, since each node computes it
/// at every start, whatever its version.
async fn spread(
    map: &v1::ClusterMap,
    mut shards: Vec<RestoredShard>,
    output: Output,
) -> Vec<RestoredShard> {
    let load =
        |node: &v1::NodeEntry| shards.iter().filter(|it| it.nodes.contains(&node.node)).count();
    let Some(least) = map.nodes.iter().min_by_key(|node| load(node)) else { return shards };
    if map.nodes.iter().all(|node| load(node) <= load(least) + 1) {
        return shards;
    }
    output.note("the cluster serves; spreading its replicas evenly over the nodes");
    let endpoints: Vec<String> = map.nodes.iter().map(|node| node.addr.clone()).collect();
    let moved = async {
        // Ending a drain rebalances the placement, also if the node was not being drained.
        let rebalance = Change::Drain(v1::DrainNode { node: least.node, undo: true });
        let epoch = admin::change(&endpoints, rebalance).await?.record.map_or(0, |it| it.epoch);
        let is_there = |view: &View, shard| {
            view.record.epoch >= epoch && view.standing(shard) == Standing::Sound
        };
        let wait = members::wait(&endpoints, "shards in their places", is_there);
        tokio::time::timeout(COPIED_WAIT_MAX, wait).await?
    };
    match moved.await {
        Ok(view) => shards.iter_mut().for_each(|shard| {
            shard.nodes = view.wanted(shard.shard).to_vec();
            shard.nodes.sort_unstable();
        }),
        Err(error) => output.note(&format!("the replicas are not spread evenly yet: {error:#}")),
    }
    shards
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(shard: u32, revision: u64) -> Shard {
        Shard {
            shard,
            term: 1,
            index: 9,
            revision,
            clock: jiff::Timestamp::UNIX_EPOCH,
            cluster_version: 1,
            file: super::super::file_of(shard),
            bytes: 1,
            sha256: String::new(),
        }
    }

    /// Returns the shards that a node with such indexes and revisions still lacks.
    fn left(replicas: [(u64, u64); 2], is_recorded: bool) -> anyhow::Result<Vec<u32>> {
        let manifest = Manifest::new(
            String::new(),
            jiff::Timestamp::UNIX_EPOCH,
            vec![shard(0, 5), shard(1, 7)],
        );
        let replicas = (0..).zip(replicas).map(|(shard, (applied_index, revision))| {
            v1::ReplicaStatus { shard, applied_index, revision, ..v1::ReplicaStatus::default() }
        });
        let status = v1::StatusReply { replicas: replicas.collect(), ..Default::default() };
        let left = unrestored(&manifest, &BTreeMap::from([(1, status)]), is_recorded)?;
        Ok(left.into_iter().map(|shard| shard.shard).collect())
    }

    #[test]
    fn backup_of_a_later_cluster_version_is_refused_by_name() {
        let node =
            |cluster_version_max| v1::StatusReply { cluster_version_max, ..Default::default() };
        let nodes = BTreeMap::from([(1, node(2)), (2, node(0))]);
        check_version(ClusterVersion::V1, &nodes).unwrap();
        let refused = check_version(ClusterVersion::V2, &nodes).unwrap_err().to_string();
        assert!(refused.contains("version 2, but node 2 supports only up to 1"), "{refused}");
    }

    #[test]
    fn only_uninitialised_shards_are_restored() {
        let there = backup::REVISIONS_SKIPPED + 7;
        assert_eq!(left([(0, 0), (0, 0)], false).unwrap(), [0, 1]);
        assert_eq!(
            left([(0, 0), (2, there)], false).unwrap(),
            [0],
            "it goes on where it broke off"
        );
        assert_eq!(left([(0, 0), (3, there + 1)], true).unwrap(), [0], "a hold has expired since");
        let refused = |replicas| left(replicas, false).unwrap_err().to_string();
        assert!(refused([(0, 0), (1, 0)]).contains("shard 1 has begun"));
        assert!(refused([(0, 0), (2, there + 1)]).contains("shard 1 has begun"), "a later backup");
        assert!(refused([(3, 40), (2, there)]).contains("shard 0 has begun"));
        assert!(refused([(2, there - 2), (2, there)]).contains("already"));
    }
}
