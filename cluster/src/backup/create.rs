//! Writing a backup of a running cluster.
//!
//! All shards are asked at once, so their moments are milliseconds apart. Each keeps its own for as long as it is read,
//! and they are written one after another. The code handles these failures:
//! - A replica that is asked is behind: it answers when it has applied what its leader had when the backup began.
//! - A node dies meanwhile: the shard is read again from another, as of a later moment.
//! - This process dies, or the disk is full: what is there has the name of no backup.
//! - Power fails afterwards: files and names were synced before the backup got its name.

use std::fs::{self, DirBuilder, File};
use std::io::{BufWriter, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use futures_util::future::{join_all, try_join_all};
use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_proto::{backup, v1};
use sha2::{Digest as _, Sha256};
use tonic::Streaming;

use super::{FORMAT, MANIFEST, Manifest, SUMS, Shard, file_of};
use crate::admin;

/// Time after which a node that sends nothing is given up.
const CHUNK_WAIT_MAX: Duration = Duration::from_secs(60);
/// Number of times that a shard is read from its beginning.
const ATTEMPTS_MAX: u32 = 5;

/// Settings of a backup.
#[derive(Clone, Debug)]
pub struct Plan {
    /// `None`: as fast as nodes send and the disk writes.
    pub mib_per_second: Option<u32>,
    pub progress: ProgressBar,
}

/// Makes a backup in `dir`, which must not be there.
pub async fn create(
    client: &Client,
    map: &v1::ClusterMap,
    dir: &Path,
    plan: &Plan,
) -> anyhow::Result<Manifest> {
    let partial = Partial::make(dir)?;
    let (began, addresses) = (Timestamp::now(), addresses(map));
    let shards = (0..client.shard_count()).map(ShardId);
    let opening = shards.map(|shard| {
        let replicas = addresses.get(shard.0 as usize).cloned().unwrap_or_default();
        Source::open(client, shard, replicas)
    });
    let sources = try_join_all(opening).await?;
    let mut pace = RateLimiter { began: Instant::now(), bytes: 0, plan: plan.clone() };
    let mut saved = Vec::new();
    for (number, source) in (1..).zip(sources) {
        let of = addresses.len();
        plan.progress.set_message(format!("shard {number} of {of}"));
        saved.push(source.save(&partial.0, &mut pace).await?);
    }
    let manifest = Manifest {
        format: FORMAT,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster: hex::encode(&map.cluster),
        began,
        shards: saved,
    };
    partial.finish(&manifest, dir)?;
    // Only tells nodes the age of the last backup: a node that is down learns of the next one.
    let began_unix_ms = u64::try_from(began.as_millisecond()).unwrap_or(0);
    let reported = map.nodes.iter().map(|node| async move {
        let mut node = admin::backup(&node.addr).await?;
        node.finished(v1::BackupFinished { began_unix_ms }).await?;
        anyhow::Ok(())
    });
    for error in join_all(reported).await.into_iter().filter_map(Result::err) {
        tracing::warn!(error = format!("{error:#}"), "tell a node of the backup");
    }
    Ok(manifest)
}

/// Nodes with a replica of each shard: followers first, since the leader has enough to do.
fn addresses(map: &v1::ClusterMap) -> Vec<Vec<String>> {
    let of = |shard: &v1::ShardEntry| {
        let mut nodes: Vec<_> = shard.replicas.iter().map(|replica| replica.node).collect();
        nodes.sort_by_key(|&node| node == shard.leader_node);
        let addr = |node| map.nodes.iter().find(|it| it.node == node).map(|it| it.addr.clone());
        nodes.into_iter().filter_map(addr).collect()
    };
    map.shards.iter().map(of).collect()
}

/// Directory of an unfinished backup: renamed at the end, or deleted.
struct Partial(PathBuf);

impl Partial {
    fn make(dir: &Path) -> anyhow::Result<Self> {
        let taken = fs::read_dir(dir).is_ok_and(|mut files| files.next().is_some());
        ensure!(
            !taken && !dir.is_file(),
            "{} is there already; a backup overwrites nothing",
            dir.display()
        );
        let name = dir.file_name().with_context(|| format!("{} has no name", dir.display()))?;
        let mut partial = name.to_owned();
        partial.push(".partial");
        let partial = dir.with_file_name(partial);
        if partial.exists() {
            bail!(
                "{} is there: another backup is being written to it, or one broke off. If none is, \
                 delete it",
                partial.display()
            );
        }
        // The backup contains the names, addresses and password hashes of all users.
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&partial);
        made.with_context(|| format!("make {}", partial.display()))?;
        Ok(Self(partial))
    }

    fn finish(self, manifest: &Manifest, dir: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_vec_pretty(manifest)?;
        let mut sums = format!("{}  {MANIFEST}\n", hex::encode(Sha256::digest(&text)));
        for shard in &manifest.shards {
            sums += &format!("{}  {}\n", shard.sha256, shard.file);
        }
        for (name, text) in [(MANIFEST, &text[..]), (SUMS, sums.as_bytes())] {
            let mut file = File::create_new(self.0.join(name)).context("write the manifest")?;
            file.write_all(text).and_then(|()| file.sync_all()).context("write the manifest")?;
        }
        File::open(&self.0)?.sync_all()?;
        fs::rename(&self.0, dir).with_context(|| format!("rename to {}", dir.display()))?;
        let above = dir.parent().filter(|above| !above.as_os_str().is_empty());
        File::open(above.unwrap_or(Path::new(".")))?.sync_all()?;
        Ok(())
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        // A finished backup has another name by now.
        fs::remove_dir_all(&self.0).ok();
    }
}

/// Limits the bytes per second, and shows the progress.
struct RateLimiter {
    began: Instant,
    bytes: u64,
    plan: Plan,
}

impl RateLimiter {
    async fn count(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        self.plan.progress.inc(bytes as u64);
        if let Some(limit) = self.plan.mib_per_second {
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
    moment: v1::SavedMoment,
    parts: Streaming<v1::SavedPart>,
}

impl Source {
    async fn open(client: &Client, shard: ShardId, replicas: Vec<String>) -> anyhow::Result<Self> {
        let at = client.stats(shard).await;
        let min_index = at.with_context(|| format!("ask shard {}", shard.0))?.at.index;
        let (moment, parts) = ask(&replicas, shard, min_index).await?;
        Ok(Self { shard, replicas, min_index, moment, parts })
    }

    async fn save(mut self, dir: &Path, pace: &mut RateLimiter) -> anyhow::Result<Shard> {
        let mut attempts = 1;
        loop {
            let error = match write(&mut self.parts, &dir.join(file_of(self.shard.0)), pace).await {
                Ok((bytes, sha256)) => return self.saved(bytes, sha256),
                Err(Broken::Here(error)) => return Err(error),
                Err(Broken::There(error)) => error,
            };
            let what = format!("read shard {}", self.shard.0);
            if attempts == ATTEMPTS_MAX {
                return Err(error.context(what));
            }
            tracing::warn!(error = format!("{error:#}"), "{what}; begins again at another node");
            attempts += 1;
            self.replicas.rotate_left(1);
            (self.moment, self.parts) = ask(&self.replicas, self.shard, self.min_index).await?;
        }
    }

    fn saved(&self, bytes: u64, sha256: String) -> anyhow::Result<Shard> {
        let v1::SavedMoment { term, index, revision, clock_ms } = self.moment;
        let clock = Timestamp::from_millisecond(i64::try_from(clock_ms)?)?;
        let (shard, file) = (self.shard.0, file_of(self.shard.0));
        Ok(Shard { shard, term, index, revision, clock, file, bytes, sha256 })
    }
}

/// Asks one replica after another for the shard's state.
async fn ask(
    replicas: &[String],
    shard: ShardId,
    min_index: u64,
) -> anyhow::Result<(v1::SavedMoment, Streaming<v1::SavedPart>)> {
    let mut last = anyhow::anyhow!("it has no replicas");
    for addr in replicas {
        let asked = async {
            // A connection of its own: a stream that nobody reads yet must not hold up the others.
            let mut node = admin::backup(addr).await?;
            let request = v1::SaveShardRequest { shard: shard.0, min_index };
            let mut parts = node.save(request).await.map_err(admin::status_error)?.into_inner();
            let first = parts.message().await.map_err(admin::status_error)?;
            let moment = first.and_then(|first| first.moment).context("it sent no moment")?;
            anyhow::Ok((moment, parts))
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

/// Writes a stream to a file. Returns its length and its hash.
async fn write(
    parts: &mut Streaming<v1::SavedPart>,
    path: &Path,
    pace: &mut RateLimiter,
) -> Result<(u64, String), Broken> {
    let here = |error: std::io::Error| {
        Broken::Here(anyhow::Error::new(error).context(format!("write {}", path.display())))
    };
    let mut file = BufWriter::new(File::create(path).map_err(here)?);
    let (mut bytes, mut hash, mut framed) = (0, Sha256::new(), Vec::new());
    loop {
        let next = tokio::time::timeout(CHUNK_WAIT_MAX, parts.message()).await;
        let next = next.map_err(|_| Broken::There(anyhow::anyhow!("the node sends nothing")))?;
        let Some(part) = next.map_err(|status| Broken::There(admin::status_error(status)))? else {
            break;
        };
        framed.clear();
        backup::write_chunk(&part.chunk, &mut framed).map_err(here)?;
        hash.update(&framed);
        file.write_all(&framed).map_err(here)?;
        bytes += framed.len() as u64;
        pace.count(framed.len()).await;
    }
    let file = file.into_inner().map_err(|error| here(error.into_error()))?;
    file.sync_all().map_err(here)?;
    Ok((bytes, hex::encode(hash.finalize())))
}
