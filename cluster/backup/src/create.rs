//! Writing a backup of a running cluster.
//!
//! All shards are asked at once, so their moments are milliseconds apart. Each keeps its own for as long as it is read,
//! and they are written one after another. The code handles these failures:
//! - A replica that is asked is behind: it answers when it has applied what its leader had when the backup began.
//! - A node dies meanwhile: the shard is read again from another, as of a later moment.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_cluster_admin as admin;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{backup, v1};
use tonic::Streaming;

use super::destination::{Destination, Stored, Upload};
use super::lineage::{self, Identity, Member, Purpose};
use super::{Manifest, Shard};

/// Time after which a node that sends nothing is given up.
const CHUNK_WAIT_MAX: Duration = Duration::from_secs(60);
/// Typical size of a booking or a user, from which the progress bar's length is estimated.
const ROW_BYTES: u64 = 200;
/// Number of times that a shard is read from its beginning.
const ATTEMPTS_MAX: u32 = 5;

/// Settings of a backup.
#[derive(Clone, Debug)]
pub struct BackupSettings {
    /// `None`: as fast as nodes send and the disk writes.
    pub mib_per_second: Option<u32>,
    pub reporter: Reporter,
    /// Skips the question before an empty, sealed or replaced cluster is saved.
    pub yes: bool,
}

/// Makes a backup.
pub async fn create(
    client: &Client,
    map: &v1::ClusterMap,
    destination: Destination,
    settings: &BackupSettings,
) -> anyhow::Result<Manifest> {
    let (began, addresses) = (Timestamp::now(), addresses(map));
    let shards = (0..client.shard_count()).map(ShardId);
    let opening = shards.map(|shard| {
        let replicas = addresses.get(shard.0 as usize).cloned().unwrap_or_default();
        Source::open(client, shard, replicas)
    });
    let sources = try_join_all(opening).await?;
    // After the shards' moments, so that a backup with an event is never called empty.
    let lineage = Some(Box::pin(identity(map, &destination, settings)).await?);
    let progress = settings.reporter.progress_of_bytes();
    progress.set_length(sources.iter().map(|it| it.rows * ROW_BYTES).sum());
    let mut pace =
        RateLimiter { began: Instant::now(), bytes: 0, settings: settings.clone(), progress };
    let mut saved = Vec::new();
    for (number, source) in (1..).zip(sources) {
        let of = addresses.len();
        pace.progress.set_message(format!("shard {number} of {of}, size estimated"));
        saved.push(source.save(&destination, &mut pace).await?);
    }
    pace.progress.finish_and_clear();
    let manifest = Manifest { lineage, ..Manifest::new(hex::encode(&map.cluster), began, saved) };
    let manifest = destination.finish(manifest).await?;
    // Only tells nodes the age of the last backup: a node that is down learns of the next one.
    let began_unix_ms = u64::try_from(began.as_millisecond()).unwrap_or(0);
    let reported = map.nodes.iter().map(|node| async move {
        let mut node = admin::backup(&node.addr).await?;
        node.finished(v1::BackupFinished { began_unix_ms }).await?;
        anyhow::Ok(())
    });
    for error in join_all(reported).await.into_iter().filter_map(Result::err) {
        tracing::warn!(error = format!("{error:#}"), "could not record the backup at a node");
    }
    Ok(manifest)
}

async fn identity(
    map: &v1::ClusterMap,
    destination: &Destination,
    settings: &BackupSettings,
) -> anyhow::Result<Identity> {
    let Some(location) = destination.location() else { return lineage::observe(map).await };
    let member = Member::join(location, map, Purpose::Backup).await?;
    if let Some(warning) = member.warning() {
        settings.reporter.caution(warning, "Back it up anyway?", settings.yes)?;
    }
    Ok(member.identity())
}

/// Nodes with a replica of each shard: followers first, since the leader has enough to do.
pub(super) fn addresses(map: &v1::ClusterMap) -> Vec<Vec<String>> {
    let of = |shard: &v1::ShardEntry| {
        let mut nodes: Vec<_> = shard.replicas.iter().map(|replica| replica.node).collect();
        nodes.sort_by_key(|&node| node == shard.leader_node);
        let addr = |node| map.nodes.iter().find(|it| it.node == node).map(|it| it.addr.clone());
        nodes.into_iter().filter_map(addr).collect()
    };
    map.shards.iter().map(of).collect()
}

/// Limits the bytes per second, and shows the progress.
struct RateLimiter {
    began: Instant,
    bytes: u64,
    settings: BackupSettings,
    progress: ProgressBar,
}

impl RateLimiter {
    async fn count(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        self.progress.inc(bytes as u64);
        if self.progress.length() < Some(self.bytes) {
            self.progress.set_length(self.bytes + self.bytes / 4);
        }
        if let Some(limit) = self.settings.mib_per_second {
            let due = self.bytes / u64::from(limit).max(1) * 1_000 / (1 << 20);
            let due = self.began + Duration::from_millis(due);
            tokio::time::sleep_until(due.into()).await;
        }
    }
}

/// A shard that is being read.
struct Source {
    shard: ShardId,
    replicas: Vec<String>,
    /// Log index up to which everything was acknowledged before the backup began.
    min_index: u64,
    /// Number of bookings and users.
    rows: u64,
    replica: Sending,
}

/// A replica that sends its state.
struct Sending {
    moment: v1::SavedMoment,
    cluster_version: ClusterVersion,
    parts: Streaming<v1::SavedPart>,
}

impl Source {
    async fn open(client: &Client, shard: ShardId, replicas: Vec<String>) -> anyhow::Result<Self> {
        let at = client.stats(shard).await;
        let stats = at.with_context(|| format!("query shard {}", shard.0))?;
        let (min_index, rows) = (stats.at.index, stats.value.bookings + stats.value.users);
        let replica = ask(&replicas, shard, min_index).await?;
        Ok(Self { shard, replicas, min_index, rows, replica })
    }

    async fn save(
        mut self,
        destination: &Destination,
        pace: &mut RateLimiter,
    ) -> anyhow::Result<Shard> {
        let mut attempts = 1;
        loop {
            let mut file = destination.file(self.shard.0)?;
            let Err(broken) = write(&mut self.replica.parts, &mut file, pace).await else {
                return self.saved(file.finish().await?);
            };
            file.abort().await;
            let error = match broken {
                Broken::Here(error) => return Err(error),
                Broken::There(error) => error,
            };
            let what = format!("read shard {}", self.shard.0);
            if attempts == ATTEMPTS_MAX {
                return Err(error.context(what));
            }
            tracing::warn!(error = format!("{error:#}"), "{what}; retrying at another node");
            attempts += 1;
            self.replicas.rotate_left(1);
            self.replica = ask(&self.replicas, self.shard, self.min_index).await?;
        }
    }

    fn saved(&self, stored: Stored) -> anyhow::Result<Shard> {
        let Stored { file, bytes, sha256 } = stored;
        let v1::SavedMoment { term, index, revision, clock_ms } = self.replica.moment;
        let clock = Timestamp::from_millisecond(i64::try_from(clock_ms)?)?;
        let (shard, cluster_version) = (self.shard.0, self.replica.cluster_version.number());
        Ok(Shard { shard, term, index, revision, clock, cluster_version, file, bytes, sha256 })
    }
}

/// Asks one replica after another for the shard's state.
async fn ask(replicas: &[String], shard: ShardId, min_index: u64) -> anyhow::Result<Sending> {
    let mut last = anyhow::anyhow!("the shard has no replicas");
    for addr in replicas {
        let asked = async {
            // A connection of its own: a stream that nobody reads yet must not hold up the others.
            let mut node = admin::backup(addr).await?;
            let request = v1::SaveShardRequest { shard: shard.0, min_index };
            let mut parts = node.save(request).await.map_err(admin::status_error)?.into_inner();
            let first = parts.message().await.map_err(admin::status_error)?;
            let moment = first
                .and_then(|first| first.moment)
                .context("the node sent a snapshot without its position in the log")?;
            // Asked after the state was fixed: versions only rise, so the manifest never says too little.
            let status = admin::status(addr).await?;
            let replica = status.replicas.iter().find(|it| it.shard == shard.0);
            let version =
                replica.context("the node no longer has a replica of the shard")?.cluster_version;
            anyhow::Ok(Sending { moment, cluster_version: ClusterVersion::of(version), parts })
        };
        match asked.await {
            Ok(source) => return Ok(source),
            Err(error) => last = error.context(format!("ask the node at {addr}")),
        }
    }
    Err(last.context(format!("save shard {}", shard.0)))
}

enum Broken {
    /// Failure of the node: another one can send the shard.
    There(anyhow::Error),
    Here(anyhow::Error),
}

/// Writes a stream to a file.
async fn write(
    parts: &mut Streaming<v1::SavedPart>,
    file: &mut Upload,
    pace: &mut RateLimiter,
) -> Result<(), Broken> {
    let mut framed = Vec::new();
    loop {
        let next = tokio::time::timeout(CHUNK_WAIT_MAX, parts.message()).await;
        let next = next.map_err(|_| {
            Broken::There(anyhow::anyhow!("timed out waiting for data from the node"))
        })?;
        let Some(part) = next.map_err(|status| Broken::There(admin::status_error(status)))? else {
            return Ok(());
        };
        framed.clear();
        backup::write_chunk(&part.chunk, &mut framed)
            .map_err(|error| Broken::Here(error.into()))?;
        file.write(&framed).await.map_err(Broken::Here)?;
        pace.count(framed.len()).await;
    }
}
