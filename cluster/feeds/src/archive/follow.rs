//! Fills an archive from the feeds, as a named consumer for which the cluster keeps them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use indicatif::ProgressBar;
use rowlock_client::consume::{Consumer, Handle};
use rowlock_client::types::{Change, ShardId};
use rowlock_client::{Client, WatchError};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::Signals;
use serde::Serialize;
use tokio::sync::{Notify, watch};

use super::Archive;
use super::writer::Writer;

const LEASE: Duration = Duration::from_secs(15);

/// Settings for filling an archive.
#[derive(Clone, Debug)]
pub struct ArchiveSettings {
    /// Name of the consumer for which shards keep their feeds.
    pub name: String,
    /// Ends once all changes from before the start are archived.
    pub once: bool,
    pub progress: ProgressBar,
}

/// Changes of a shard that were written.
#[derive(Clone, Debug, Serialize)]
pub struct Followed {
    pub shard: u32,
    /// Number of changes that were added.
    pub written: u64,
    /// Revision of the newest change in the archive.
    pub newest: u64,
}

/// Archives the changes of all shards until `stop` is set, or until all are there. A disk error ends it at once.
pub async fn follow(
    client: &Client,
    archive: &Archive,
    settings: &ArchiveSettings,
    stop: &watch::Sender<bool>,
) -> anyhow::Result<Vec<Followed>> {
    let holder = format!("rowctl-{}-{:016x}", std::process::id(), rand::random::<u64>());
    let consumer = Consumer { name: settings.name.clone(), holder, lease: LEASE };
    let mut shards = Vec::new();
    for shard in (0..client.shard_count()).map(ShardId) {
        let dir = archive.shard(shard);
        let opened = Writer::open(&dir).with_context(|| format!("open {}", dir.display()))?;
        let last = opened.last();
        // From here on, the feed keeps all changes that the archive lacks.
        let registered = client.register_consumer(shard, &settings.name, Some(last)).await;
        let registered = registered.context("register the feed consumer")?;
        let newest = registered.at.revision;
        settings.progress.inc_length(newest.saturating_sub(last));
        shards.push(Follower {
            client: client.clone(),
            shard,
            writer: Arc::new(Mutex::new(opened)),
            dir,
            last,
            acknowledged: registered.value.position,
            written: 0,
            until: settings.once.then_some(newest),
            done: Arc::new(Notify::new()),
            failed: None,
            progress: settings.progress.clone(),
        });
    }
    let all = shards.iter_mut().map(|follower| run(follower, &consumer, stop));
    let ended = futures_util::future::join_all(all).await;
    settings.progress.finish_and_clear();
    ended.into_iter().collect::<anyhow::Result<()>>()?;
    shards.into_iter().map(Follower::end).collect()
}

async fn run(
    follower: &mut Follower,
    consumer: &Consumer,
    stop: &watch::Sender<bool>,
) -> anyhow::Result<()> {
    if follower.is_end(follower.last) {
        return Ok(());
    }
    let (client, shard) = (follower.client.clone(), follower.shard);
    let (done, mut stopped) = (Arc::clone(&follower.done), stop.subscribe());
    let end = async move {
        tokio::select! {
            () = done.notified() => {}
            _ = stopped.wait_for(|&stop| stop) => {}
        }
    };
    // Boxed, since there is one for each shard.
    let filled = match follower.until {
        // Another archive had all of it under this name. A consumer would wait for the next change.
        Some(until) if follower.acknowledged >= until => tokio::select! {
            biased;
            filled = Box::pin(follower.fill(until + 1)) => filled,
            () = end => Ok(()),
        },
        Some(_) | None => {
            Box::pin(client.consume(shard, consumer, follower, end)).await;
            Ok(())
        }
    };
    if follower.failed.is_some() {
        stop.send_replace(true);
    }
    filled
}

/// Fills the files of one shard.
struct Follower {
    client: Client,
    shard: ShardId,
    dir: PathBuf,
    writer: Arc<Mutex<Writer>>,
    last: u64,
    /// Position of the consumer at the start. It is ahead of `last` if another archive used the same name.
    acknowledged: u64,
    written: u64,
    /// Last revision that is wanted; `None`: new changes are wanted, too.
    until: Option<u64>,
    /// Notified once nothing more is wanted.
    done: Arc<Notify>,
    /// The disk failed. The files have to be opened again to learn what they contain.
    failed: Option<io::Error>,
    progress: ProgressBar,
}

impl Follower {
    /// Returns true if no change after `revision` is wanted.
    fn is_end(&self, revision: u64) -> bool {
        self.until.is_some_and(|until| revision >= until)
    }

    async fn write(&mut self, changes: Vec<Change>) -> anyhow::Result<()> {
        let writer = Arc::clone(&self.writer);
        let write = move || {
            let mut writer = writer.lock().unwrap_or_else(PoisonError::into_inner);
            writer.append(&changes).map(|count| (count, writer.last()))
        };
        match tokio::task::spawn_blocking(write).await? {
            Ok((count, last)) => {
                (self.written, self.last) = (self.written + count, last);
                self.progress.inc(count);
                if self.is_end(self.last) {
                    self.done.notify_one();
                }
                Ok(())
            }
            Err(error) => {
                let failure = anyhow!("write to {}: {error}", self.dir.display());
                self.failed = Some(error);
                self.done.notify_one();
                Err(failure)
            }
        }
    }

    /// Reads the changes between the archive and `first`, which are missing because another archive used the same
    /// name. Changes that are gone stay missing, and `rowctl feed check` shows the gap.
    async fn fill(&mut self, first: u64) -> anyhow::Result<()> {
        let mut feed = self.client.watch(self.shard, self.last).with_encoded();
        while self.last + 1 < first {
            match feed.next().await {
                Ok(batch) => {
                    let missing = batch.changes.into_iter().take_while(|it| it.revision < first);
                    self.write(missing.collect()).await?;
                }
                Err(WatchError::Compacted { oldest: Some(oldest) })
                    if oldest > self.last && oldest + 1 < first =>
                {
                    feed = self.client.watch(self.shard, oldest).with_encoded();
                }
                Err(WatchError::Compacted { .. }) => break,
                Err(error) => return Err(error).context("follow a feed"),
            }
        }
        Ok(())
    }

    fn end(self) -> anyhow::Result<Followed> {
        let Self { shard, dir, written, last: newest, failed, .. } = self;
        match failed {
            Some(error) => Err(error).with_context(|| format!("write to {}", dir.display())),
            None => Ok(Followed { shard: shard.0, written, newest }),
        }
    }
}

impl Handle for Follower {
    type Error = anyhow::Error;

    const ENCODED: bool = true;
    // An archive is of one cluster. Audits look for an event's earlier changes in the old cluster's shard and archive.
    const CROSSES_RESTORES: bool = false;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Self::Error> {
        if self.failed.is_some() {
            return Err(anyhow!("could not write the archive to disk"));
        }
        if let Some(first) = changes.first() {
            self.fill(first.revision).await?;
        }
        self.write(changes.to_vec()).await
    }

    /// Changes that are gone can't be recovered: the archive continues where the feed begins.
    async fn read_anew(&mut self, _: ShardId, oldest: Option<u64>) -> Result<u64, Self::Error> {
        let oldest = oldest.context("no node reported the oldest revision of the feed")?;
        let after = oldest.max(self.last);
        if self.is_end(after) {
            // There may be no further change to end with.
            self.done.notify_one();
        }
        Ok(after)
    }
}

/// Archives all feeds in `dir` as the consumer `name`, until a signal or, with `once`, until it has caught up.
pub async fn keep(
    context: &Context,
    dir: &Path,
    name: String,
    once: bool,
) -> anyhow::Result<Vec<Followed>> {
    let mut signals = Signals::catch()?;
    let client = context.connect().await?;
    let archive = Archive::open_to_write(dir, client.map().cluster)?;
    if !once {
        context
            .reporter
            .note(&format!("archiving changes in {}; press Ctrl-C to stop", dir.display()));
    }
    let settings = ArchiveSettings { name, once, progress: context.reporter.progress("changes") };
    signals.stop_gracefully(async |stop| follow(&client, &archive, &settings, stop).await).await
}
