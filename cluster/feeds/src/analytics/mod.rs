//! Exports the sales funnel: each buyer's steps, with times and amounts. Written as Parquet, by day.
//!
//! ```text
//!   change feed of a shard --steps--> DIR/journal/2026-12-22/shard-0003.jsonl
//!                                          '--table--> DIR/steps/day=2026-12-22/shard-0003.parquet
//! ```
//!
//! Owns: the definition of a step (`steps`), the journal of steps (`journal`), and the files for other programs
//! (`table`). Must not: identify people; a booking's id is all that is written about a buyer.
//!
//! Invariants:
//! - A change is in the journal once, however often it is received: it is synced before it is acknowledged to the
//!   feed.
//! - A Parquet file depends on its journal alone, so making it again gives the same bytes. It replaces the old one
//!   atomically.

pub mod journal;
pub mod steps;
pub mod table;
mod visits;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_client::Client;
use rowlock_client::types::{Change, ShardId};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::Signals;
use rowlock_location::Location;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use self::journal::Journal;
use self::steps::Reader;
use crate::archive::own;
use crate::follow::{self, Work, follow};

/// One step of one booking, or of people in a waiting room. A booking with places of several price categories has a
/// row for each. All numeric columns can be summed over rows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Row {
    pub time_ms: u64,
    pub step: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub event_id: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub event_name: String,
    /// Such as `concert`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub event_category: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub booking_id: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub price_category: String,
    /// The sales channel, such as a presale.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub channel: String,
    /// The promotion code of a booking; for a visit, the campaign in the link.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub campaign: String,
    /// Number of bookings or people: 1 in the first row of a booking's step, 0 in the others.
    pub count: i64,
    pub places: i64,
    /// Money that came in, in minor units.
    pub received: i64,
    /// Money that went back.
    pub returned: i64,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub currency: String,
}

/// Settings of an export.
#[derive(Clone, Debug)]
pub struct ExportSettings {
    pub dir: PathBuf,
    /// Name of the consumer for which shards keep their feeds.
    pub name: String,
    /// Ends once all changes from before the start are exported.
    pub once: bool,
    /// Interval at which the files of today are rewritten.
    pub every: Duration,
    /// Bucket that files are copied to.
    pub bucket: Option<Location>,
    /// Directory in which API servers count visits.
    pub visits: Option<PathBuf>,
    /// Also writes each `let out` as a negative `let in`.
    pub subtract_exits: bool,
}

/// Numbers of exported changes and written files.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Exported {
    pub changes: u64,
    pub files: usize,
}

/// Follows the feeds, and writes files now and then, until `stop` says so.
pub async fn export(
    client: &Client,
    settings: &ExportSettings,
    stop: &watch::Sender<bool>,
) -> anyhow::Result<Exported> {
    let _lock = own(&settings.dir, client.map().cluster)?;
    let stale = Stale::default();
    let feeds = follow::Subscription { name: &settings.name, begin: Some(0), once: settings.once };
    let begin = |shard| {
        let journal = Journal::open(&settings.dir, shard)?;
        stale.add(journal.days()?.into_iter().map(|day| (day, shard)));
        let reader = Reader::new(client, settings.subtract_exits);
        Ok(Exporter { reader, journal, stale: stale.clone(), changes: 0 })
    };
    let (ended, mut end) = watch::channel(false);
    let writing = async {
        let mut files = 0;
        loop {
            let is_last =
                tokio::time::timeout(settings.every, end.wait_for(|&end| end)).await.is_ok();
            match write(client, settings, &stale).await {
                Ok(written) => files += written,
                Err(error) if is_last => return Err(error),
                // These files are tried again with the next ones.
                Err(error) => tracing::warn!("{error:#}"),
            }
            if is_last {
                return Ok(files);
            }
        }
    };
    let following = async {
        let all = follow(client, feeds, stop, begin).await;
        ended.send_replace(true);
        all
    };
    let (all, files) = tokio::join!(following, writing);
    let changes = all?.iter().map(|it| it.work.changes).sum();
    Ok(Exported { changes, files: files? })
}

/// Writes the files that are out of date. Returns their number.
async fn write(client: &Client, settings: &ExportSettings, stale: &Stale) -> anyhow::Result<usize> {
    let mut files = 0;
    let mut rest = stale.take();
    while let Some((day, shard)) = rest.pop_first() {
        if let Err(error) = write_steps(settings, &day, shard).await {
            rest.insert((day, shard));
            stale.add(rest);
            return Err(error);
        }
        files += 1;
    }
    if let Some(visits) = &settings.visits {
        files += visits::write(client, settings, visits).await?;
    }
    Ok(files)
}

async fn write_steps(settings: &ExportSettings, day: &str, shard: ShardId) -> anyhow::Result<()> {
    let file = file(&settings.dir, day, &format!("shard-{:04}", shard.0));
    let (dir, day, to) = (settings.dir.clone(), day.to_owned(), file.clone());
    let write = move || table::write(&to, journal::rows(&dir, &day, shard)?);
    tokio::task::spawn_blocking(write).await??;
    copy(settings, &file).await
}

/// Copies a file to the object store, if there is one.
async fn copy(settings: &ExportSettings, file: &Path) -> anyhow::Result<()> {
    let Some(bucket) = &settings.bucket else { return Ok(()) };
    let name = file.strip_prefix(&settings.dir)?.to_string_lossy().into_owned();
    bucket.put(&name, tokio::fs::read(file).await?).await
}

/// Returns the path of a day's file, in the layout that DuckDB, Spark and ClickHouse look for.
fn file(dir: &Path, day: &str, name: &str) -> PathBuf {
    dir.join("steps").join(format!("day={day}")).join(format!("{name}.parquet"))
}

/// Days, by shard, with newer lines in the journal than in their files.
#[derive(Clone, Debug, Default)]
struct Stale(Arc<Mutex<BTreeSet<(String, ShardId)>>>);

impl Stale {
    fn add(&self, days: impl IntoIterator<Item = (String, ShardId)>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend(days);
    }

    fn take(&self) -> BTreeSet<(String, ShardId)> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Keeps the steps of one shard.
struct Exporter {
    reader: Reader,
    journal: Journal,
    stale: Stale,
    changes: u64,
}

impl Work for Exporter {
    // Steps have no ids, so those that the old cluster's export has too would count twice.
    const CROSSES_RESTORES: bool = false;

    async fn changes(&mut self, shard: ShardId, changes: &[Change]) -> anyhow::Result<()> {
        let last = self.journal.last();
        let new: Vec<&Change> = changes.iter().filter(|change| change.revision > last).collect();
        let steps = self.reader.read(&new).await?;
        let added = self.journal.append(&steps);
        if added.is_err() {
            // The journal may have some of the steps, and those are not added again.
            self.stale.add(self.journal.days()?.into_iter().map(|day| (day, shard)));
        }
        self.stale.add(added?.into_iter().map(|day| (day, shard)));
        self.changes += new.len() as u64;
        Ok(())
    }

    fn missed(&mut self, shard: ShardId, after: u64, until: u64) {
        tracing::warn!(
            shard = shard.0,
            after,
            until,
            "changes were compacted from the feed before they could be exported"
        );
    }
}

/// Exports until a signal or, if the settings say so, until it has caught up.
pub async fn run(context: &Context, settings: &ExportSettings) -> anyhow::Result<Exported> {
    let mut signals = Signals::catch()?;
    let client = context.connect().await?;
    if !settings.once {
        context
            .reporter
            .note(&format!("exporting to {}; press Ctrl-C to stop", settings.dir.display()));
    }
    signals.stop_gracefully(async |stop| export(&client, settings, stop).await).await
}
