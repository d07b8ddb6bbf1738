//! Bringing a backup into a new cluster.
//!
//! The nodes of the new cluster run, and were started without `--bootstrap`, so none of its shards has begun. Each
//! begins with its state at one node, from which the others get it. If the cluster has more shards than the backup,
//! `divide.rs` gives all replicas their rows instead. The code handles these failures:
//! - The cluster has data, or had: a shard that has ever begun is refused, by this process before it sends anything,
//!   and by the node.
//! - It breaks off: the next try does the rest. Any other backup is refused from the first try on (`origin.rs`).
//! - The backup has a cluster version that a node does not support: it is refused before anything is sent.
//! - The backup is damaged: all files are checked before the first is sent.
//! - The location does not take the record of the restore: no node is changed, so no successor sells unrecorded.
//! - The backup is below the minimum cluster version, under whose rules lost references, receipt numbers and ticket
//!   codes would be issued again: API servers wait, and the shards are raised as soon as a majority has their state.
//! - That raise fails, or breaks off: the restore fails, and the next try does the rest.

pub mod reconcile;
mod summary;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail, ensure};
use bytes::Bytes;
use futures_util::future::try_join_all;
use futures_util::{Stream, StreamExt as _, stream};
use indicatif::ProgressBar;
use rowlock_cluster_admin::upgrade::minimum;
use rowlock_cluster_admin::{self as admin, majority};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{backup, v1};
use serde::Serialize;

use super::api_files::Unpacked;
use super::differences::{self, Difference};
use super::divide::Division;
use super::source::ShardEnd;
use super::{Manifest, check, lineage, mib, origin};

/// Time for replicas to get the state from the first one, once all shards have begun.
const COPIED_WAIT_MAX: Duration = Duration::from_secs(60 * 60);
const POLL: Duration = Duration::from_millis(100);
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
    /// By old shard. Empty after a take-over, which loses nothing.
    pub ends: Vec<ShardEnd>,
    pub reconciled: Vec<reconcile::Finding>,
    /// True if an earlier run had left nothing to do in the cluster.
    #[serde(skip)]
    pub is_unchanged: bool,
    /// `None` after a take-over.
    pub api_files: Option<Unpacked>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RestoredShard {
    pub shard: u32,
    /// Revision in the new cluster, which continues far after that of the backup.
    pub revision: u64,
    /// Nodes that have the shard's state.
    pub nodes: Vec<u64>,
}

/// The relation of the new cluster to the one that was backed up.
#[derive(Clone, Copy, Debug)]
pub enum Role<'a> {
    /// A playground or a rehearsal, beside which the old cluster sells on.
    Copy,
    /// It takes the old cluster's place, and records that in `location`.
    Successor { location: &'a Path, chosen: &'a Manifest, ends: &'a [ShardEnd] },
    /// Likewise, but the location is read-only.
    UnrecordedSuccessor,
}

/// Begins the cluster at `endpoints` with the backup in `dir`, and waits until every replica has its state.
pub async fn begin(
    endpoints: &[String],
    dir: &Path,
    scratch: &Path,
    role: Role<'_>,
    reporter: Reporter,
) -> anyhow::Result<Restored> {
    let manifest = checked(dir, reporter)?;
    if let Some(report) = &manifest.survivor {
        reporter.note(&report.to_string());
    }
    let map = map(endpoints).await?;
    check_fit(&map, &manifest)?;
    let (size, old, new) = (mib(manifest.bytes()), manifest.shards.len(), map.shards.len());
    let nodes = ready_nodes(&map, manifest.cluster_version()).await?;
    let backup = match role {
        Role::Copy => origin::of_copy(&manifest),
        Role::Successor { .. } | Role::UnrecordedSuccessor => origin::of(&manifest),
    };
    let begins = begins(&manifest, new);
    let left = unrestored(&begins, &nodes, origin::check(&map, &backup).await?)?;

    // P1: a shard sells as soon as it has its state, so the record that seals the old cluster comes first.
    Box::pin(record(role, &map, left.is_empty(), reporter)).await?;

    if !left.is_empty() {
        origin::claim(&map, &backup).await?;
        origin::record_take_over(&map, None).await;
    }
    let moments = manifest.shards.iter().map(|shard| manifest.moment_of(shard.shard));
    let moment = moments.min().unwrap_or(manifest.began);
    if left.is_empty() {
        // An earlier run may have broken off after the last shard.
        reporter.note("all shards are restored already");
    } else if new == old {
        reporter.note(&format!("restoring {old} shards ({size})"));
        send_all(&map, &left, (dir, &manifest), &backup, &reporter.progress_of_bytes()).await?;
    } else {
        reporter
            .note(&format!("restoring {old} shards ({size}), divided among the cluster's {new}"));
        let mut division = Division::start(&map, &left, (dir, &manifest), scratch).await?;
        division.round(&[], &reporter.progress_of_bytes()).await?;
        division.begin(&backup, (moment, false), reporter).await?;
    }

    // The other replicas and the placement may take long, and the shards sell meanwhile.
    copied(&map, &begins, Replicas::Majority, reporter).await?;
    let is_raised = raise_to_minimum(&map, reporter).await?;

    let shards = match left.is_empty() {
        true => copied(&map, &begins, Replicas::All, reporter).await?,
        false => placed(&map, &begins, reporter).await?,
    };
    let ends = manifest.shard_ends();
    let reconciled = Box::pin(reconcile::run(endpoints, &ends, reporter)).await;
    let is_unchanged = left.is_empty() && !is_raised && !reconciled.iter().any(|it| it.repaired);
    Ok(Restored {
        cluster: hex::encode(&map.cluster),
        shards,
        moment,
        differences: differences::after_restore(),
        api_files: None,
        ends,
        reconciled,
        is_unchanged,
    })
}

/// Raises the restored shards that are below the minimum cluster version. Returns false if there was nothing to do.
pub(super) async fn raise_to_minimum(
    map: &v1::ClusterMap,
    reporter: Reporter,
) -> anyhow::Result<bool> {
    let endpoints: Vec<String> = map.nodes.iter().map(|node| node.addr.clone()).collect();
    Box::pin(minimum::raise(&endpoints, reporter)).await.context(
        "the shards are restored, but may be below the minimum cluster version. Run this again before you sell",
    )
}

/// Records a successor in its location, or warns that it has no record.
async fn record(
    role: Role<'_>,
    map: &v1::ClusterMap,
    is_repeated: bool,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let failed = |error: anyhow::Error| {
        anyhow!(
            "could not record the restore in the location ({error:#}), so nothing was restored. The old cluster needs \
             that record to seal itself if it returns. Get write access, or add --read-only-location, and keep the old \
             cluster stopped yourself"
        )
    };

    let is_recorded = match role {
        Role::Copy => return Ok(()),
        Role::Successor { location, chosen, ends } => {
            let recorded = lineage::record_restore(location, chosen, ends, map, is_repeated);
            Box::pin(recorded).await.map_err(failed)?
        }
        Role::UnrecordedSuccessor => false,
    };
    if !is_recorded {
        reporter.note(
            "warning: no location records this restore. Keep the old cluster stopped, or both can sell the same seats",
        );
    }
    Ok(())
}

/// Returns the manifest of a plain backup whose files are all whole.
pub(super) fn checked(dir: &Path, reporter: Reporter) -> anyhow::Result<Manifest> {
    let progress = &reporter.progress_of_bytes().with_message("checking files");
    let check::Files { manifest, problems } = check::files(dir, progress)?;
    if let Some((file, reason)) = problems.first() {
        bail!("{file} is damaged: {reason}. Nothing was restored");
    }
    Ok(manifest)
}

/// Returns the map of a cluster whose nodes may have just been started.
pub async fn map(endpoints: &[String]) -> anyhow::Result<v1::ClusterMap> {
    with_retries(|| admin::map(endpoints)).await
}

/// Refuses a cluster that can't take the backup, whatever its state.
pub fn check_fit(map: &v1::ClusterMap, manifest: &Manifest) -> anyhow::Result<()> {
    ensure!(
        hex::encode(&map.cluster) != manifest.cluster,
        "the new cluster has the id of the old one. If it serves, keep its data: a restore needs new nodes, with \
         empty data directories and a different --cluster"
    );
    ensure!(
        map.shards.len() >= manifest.shards.len(),
        "the backup has {0} shards and the new cluster only {1}, and shards can't be merged: stop its nodes, empty \
         their data directories, and start them with --shards {0} or more",
        manifest.shards.len(),
        map.shards.len()
    );
    Ok(())
}

/// Refuses a cluster that is not new, or can't take the backup. Changes nothing.
pub(super) async fn check_new(map: &v1::ClusterMap, manifest: &Manifest) -> anyhow::Result<()> {
    check_fit(map, manifest)?;
    let nodes = ready_nodes(map, manifest.cluster_version()).await?;
    unrestored(&vec![u64::MAX; map.shards.len()], &nodes, false).map(drop)
}

/// Returns the status of all nodes, if they are up and support the cluster version.
pub(super) async fn ready_nodes(
    map: &v1::ClusterMap,
    version: ClusterVersion,
) -> anyhow::Result<Statuses> {
    let nodes = with_retries(|| statuses(map)).await?;
    check_version(version, &nodes)?;
    Ok(nodes)
}

/// Gives each shard in `left` its file of the backup, at its first node.
async fn send_all(
    map: &v1::ClusterMap,
    left: &[u32],
    (dir, manifest): (&Path, &Manifest),
    backup: &v1::BackupOrigin,
    progress: &ProgressBar,
) -> anyhow::Result<()> {
    let left = || manifest.shards.iter().filter(|shard| left.contains(&shard.shard));
    progress.set_length(left().map(|shard| shard.bytes).sum());
    for shard in left() {
        progress.set_message(format!("sending shard {}", shard.shard));
        let entry = map.shards.iter().find(|entry| entry.shard == shard.shard);
        let first = entry.and_then(|entry| entry.replicas.first()).map(|replica| replica.node);
        let node = map.nodes.iter().find(|node| Some(node.node) == first);
        let node = node
            .with_context(|| format!("shard {} has no replica in the cluster map", shard.shard))?;
        let head = v1::RestoreHead {
            shard: shard.shard,
            backup: Some(backup.clone()),
            moment_unix_ms: origin::unix_ms(manifest.moment_of(shard.shard)),
        };
        let sent = send(&node.addr, head, &dir.join(&shard.file), progress).await;
        sent.with_context(|| format!("restore shard {} at node {}", shard.shard, node.node))?;
    }
    Ok(())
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

pub(super) type Statuses = BTreeMap<u64, v1::StatusReply>;

/// Returns the status of all nodes: a shard begins only if all of its nodes are up.
async fn statuses(map: &v1::ClusterMap) -> anyhow::Result<Statuses> {
    let asked = map.nodes.iter().map(|node| async move {
        let status = admin::status(&node.addr).await;
        Ok::<_, anyhow::Error>((node.node, status.context("all nodes must be up")?))
    });
    Ok(try_join_all(asked).await?.into_iter().collect())
}

/// Refuses a backup of `version` if a node does not support that, or the minimum to which the restore raises it.
pub fn check_version(version: ClusterVersion, nodes: &Statuses) -> anyhow::Result<()> {
    let version = version.max(ClusterVersion::MINIMUM);
    for (node, status) in nodes {
        let supported = ClusterVersion::of(status.cluster_version_max);
        ensure!(
            version <= supported,
            "the backup needs cluster version {version}, but node {node} supports only up to {supported}: install a \
             later release on all nodes. Nothing was restored"
        );
    }
    Ok(())
}

/// Returns the revision at which each of `shards` new shards begins. Divided shards all continue the furthest old one.
fn begins(manifest: &Manifest, shards: usize) -> Vec<u64> {
    let own =
        manifest.shards.iter().map(|it| it.revision.saturating_add(backup::REVISIONS_SKIPPED));
    if shards == own.len() { own.collect() } else { vec![own.max().unwrap_or(0); shards] }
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
pub fn unrestored(begins: &[u64], nodes: &Statuses, is_recorded: bool) -> anyhow::Result<Vec<u32>> {
    let mut left = Vec::new();
    for (shard, &begins_at) in (0..).zip(begins) {
        // Without a record of the backup, only the exact revision identifies a shard's state.
        let is_restored = |revision| revision == begins_at || (is_recorded && revision > begins_at);
        match begun(shard, nodes).max_by_key(|(_, replica)| replica.revision) {
            None => left.push(shard),
            Some((_, replica)) if is_restored(replica.revision) => {}
            Some((node, _)) => bail!(
                "the cluster is not new: shard {shard} is already initialised on node {node}. If it serves, keep its \
                 data: a restore needs new nodes, with empty data directories and without --bootstrap"
            ),
        }
    }
    Ok(left)
}

/// Returns the chunks of a file. If it can't be read any more, the stream ends early, which a node refuses.
pub(super) fn chunks(
    file: &Path,
    progress: &ProgressBar,
) -> anyhow::Result<impl Stream<Item = Bytes> + Send + use<>> {
    let (mut file, progress) = (BufReader::new(File::open(file)?), progress.clone());
    Ok(stream::iter(std::iter::from_fn(move || {
        let chunk = backup::read_chunk(&mut file).ok().flatten()?;
        progress.inc(chunk.len() as u64 + 4);
        Some(Bytes::from(chunk))
    })))
}

async fn send(
    addr: &str,
    head: v1::RestoreHead,
    file: &Path,
    progress: &ProgressBar,
) -> anyhow::Result<()> {
    let head = v1::RestorePart { head: Some(head), ..v1::RestorePart::default() };
    let rest = chunks(file, progress)?.map(|chunk| v1::RestorePart { head: None, chunk });
    let mut node = admin::backup(addr).await?;
    node.restore(stream::iter([head]).chain(rest)).await.map_err(admin::status_error)?;
    Ok(())
}

/// Waits until every shard has a leader that a majority answers.
pub(super) async fn serving(map: &v1::ClusterMap) -> anyhow::Result<()> {
    let deadline = Instant::now() + COPIED_WAIT_MAX;
    loop {
        let nodes = admin::statuses(map).await;
        let replicas = || nodes.values().flatten().flat_map(|node| &node.replicas);
        let is_led = |shard| replicas().any(|it| it.shard == shard && it.role == "leader");
        if map.shards.iter().all(|entry| is_led(entry.shard)) {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "a shard has no leader; see `rowctl doctor`");
        tokio::time::sleep(POLL).await;
    }
}

/// Waits until every replica has its state, and the replicas are spread evenly over the nodes and zones.
pub(super) async fn placed(
    map: &v1::ClusterMap,
    begins: &[u64],
    reporter: Reporter,
) -> anyhow::Result<Vec<RestoredShard>> {
    let mut shards = copied(map, begins, Replicas::All, reporter).await?;
    let endpoints: Vec<String> = map.nodes.iter().map(|node| node.addr.clone()).collect();
    if let Some(view) = Box::pin(admin::rebalance::finish_placement(&endpoints, reporter)).await {
        for shard in &mut shards {
            shard.nodes = view.wanted(shard.shard).to_vec();
            shard.nodes.sort_unstable();
        }
    }
    Ok(shards)
}

/// The replicas of each shard that a restore waits for.
#[derive(Clone, Copy)]
enum Replicas {
    Majority,
    All,
}

impl Replicas {
    const fn count(self, shard: &v1::ShardEntry) -> usize {
        match self {
            Self::Majority => shard.replicas.len() / 2 + 1,
            Self::All => shard.replicas.len(),
        }
    }
}

/// Waits until the `wanted` replicas have the state of their shard, which begins at the revision in `begins`.
async fn copied(
    map: &v1::ClusterMap,
    begins: &[u64],
    wanted: Replicas,
    reporter: Reporter,
) -> anyhow::Result<Vec<RestoredShard>> {
    let deadline = Instant::now() + COPIED_WAIT_MAX;
    let replicas: usize = map.shards.iter().map(|shard| wanted.count(shard)).sum();
    let progress = reporter.progress("replicas");
    progress.set_length(replicas as u64);
    loop {
        // A node that loads a large state may be slow to answer.
        let answers = admin::statuses(map).await.into_iter();
        let nodes: Statuses = answers.filter_map(|(node, status)| Some((node, status?))).collect();
        let restored = (0..).zip(begins).map(|(shard, &begins_at)| there(shard, begins_at, &nodes));
        let restored: Vec<RestoredShard> = restored.collect();
        // A shard that is being moved has more replicas for a while.
        let counts = restored.iter().zip(&map.shards);
        let have: usize = counts.map(|(it, entry)| it.nodes.len().min(wanted.count(entry))).sum();
        progress.set_position(have as u64);
        if have == replicas {
            progress.finish_and_clear();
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
fn there(shard: u32, begins_at: u64, nodes: &Statuses) -> RestoredShard {
    let there: Vec<_> = begun(shard, nodes).filter(|(_, it)| it.revision >= begins_at).collect();
    RestoredShard {
        shard,
        revision: there.iter().map(|(_, replica)| replica.revision).max().unwrap_or(0),
        nodes: there.iter().map(|(node, _)| *node).collect(),
    }
}
