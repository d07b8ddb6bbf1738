//! The archiver: copies the committed entries of all shards into a location.
//!
//! The code handles these failures:
//! - This process dies: it has no state but the archive, and goes on after the last segment.
//! - A leader changes, or a node stops or hangs: the shard's replicas are asked in turn, the leader first.
//! - The location fails: the same entries are written again until they are stored. Nodes keep them meanwhile, since they
//!   are told only of stored ones.
//! - A replica has purged the next entry: another may have it. If none has, the archive goes on after a gap, which is
//!   logged and reported to the nodes until a backup is newer than it.
//! - Segments after the newest backup were lost: they are copied again at the next start, if the nodes have them.
//! - Files disappear from the location: a regular inspection finds that, and the nodes are told.
//! - Another cluster answers at the endpoints, or has taken over the id: the archiver stops, and mixes nothing.
//! - The cluster has lost archived entries, and has written others in their place: likewise.
//! - `covered` is lost, which identifies the last archived entries: the last segments stand in for it. Encrypted ones
//!   can't, so a new backup is due.

mod health;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail};
use futures_util::future::{join_all, try_join_all};
use jiff::Timestamp;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::archive_reports::task;
use rowlock_location::Location;
use rowlock_proto::v1;
use serde::Serialize;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use super::pending::{self, Pending};
use super::{Archive, Covered, Gap, Segment, continuity, merge};
use crate::catalog::Catalog;
use crate::keys::Recipients;
use crate::lineage::{Member, Purpose};
use crate::time;

/// Time after which a node that does not answer is given up.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Pause between two parts while the archiver catches up to stop.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(200);
/// Time that a replica which is down gets to return with entries that the others have purged.
const GAP_WAIT: Duration = Duration::from_secs(10);
/// Time without progress after which catching up fails.
const STUCK_MAX: Duration = Duration::from_secs(15);
/// Time after the start of a backup by which it has fixed the states of all shards.
const SAVED_AFTER_MS: u64 = 2_000;
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// Interval at which a lasting failure is logged again.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// Progress of one shard.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Progress {
    pub shard: u32,
    /// Index of the next entry to copy.
    pub next: u64,
    /// Entries that this process has copied.
    pub entries: u64,
    /// The shard's revision when its leader last confirmed the end of its log.
    #[serde(skip)]
    pub revision: u64,
    #[serde(skip)]
    covered: Covered,
    /// Checksum of the entry before `next`, if it is known.
    #[serde(skip)]
    last_checksum: Option<u32>,
    /// As the location has it.
    #[serde(skip)]
    recorded: Covered,
    #[serde(skip)]
    pending: Pending,
    /// True if the archive had segments at the start.
    #[serde(skip)]
    had_segments: bool,
    /// A backup must reach this index to connect to the end of the archive.
    #[serde(skip)]
    purged: u64,
}

#[derive(Debug, Serialize)]
pub struct Summary {
    pub location: String,
    pub cluster: String,
    /// Every shard is archived up to this time.
    pub covered: Option<Timestamp>,
    /// Reason why the end of the archive can't be restored.
    pub problem: Option<String>,
    pub shards: Vec<Progress>,
}

/// Reason why a replica sends no more.
enum Ended {
    CaughtUp,
    /// Its log begins at this index.
    Purged(u64),
    Failed(anyhow::Error),
    /// The replica has the entries, but the location did not take them.
    Unstored(anyhow::Error),
    /// Trying again would mix two histories.
    Fatal(anyhow::Error),
}

/// All futures of an archiver run in one task, so its cells are never borrowed across an await.
#[derive(Debug)]
pub struct Archiver {
    location: Location,
    /// The cluster's archive within the location.
    files: Location,
    recipients: Recipients,
    endpoints: Vec<String>,
    cluster: bytes::Bytes,
    member: Member,
    map: RefCell<v1::ClusterMap>,
    shards: RefCell<Vec<Progress>>,
    health: health::Health,
    /// Time up to which a restore would lack nothing of any shard but housekeeping.
    covered_ms: Cell<u64>,
    /// True if the archive had segments but no `covered` at the start, so the log may not continue it.
    pub(crate) has_unproven_start: bool,
}

impl Archiver {
    /// Finds out where each shard goes on.
    pub async fn open(
        location: Location,
        recipients: Recipients,
        endpoints: Vec<String>,
    ) -> anyhow::Result<Self> {
        let map = admin::map(&endpoints).await?;
        let member = Box::pin(Member::join(&location, &map, Purpose::Archive)).await?;
        let cluster = member.name().to_owned();
        if let Some(dir) = location.dir() {
            rowlock_location::make_private(&dir.join(super::FOLDER))?;
        }
        let mut catalog = Catalog::of_backups(&location).await?;
        catalog.list_from_backup(&cluster, None).await?;
        catalog.check_encryption(&recipients)?;
        let archive = &catalog.archives[&cluster];
        let (oldest, newest) =
            (catalog.bases(&cluster).next(), catalog.bases(&cluster).next_back());
        let shards = (0..u32::try_from(map.shards.len())?).map(|shard| {
            let archived = archive.of(shard).iter().map(|segment| segment.last).max();
            let unbroken =
                newest.and_then(|it| it.index_of(shard)).map(|it| archive.chain(shard, it).last);
            let last = archived.or_else(|| oldest?.index_of(shard)).unwrap_or(0);
            let next = unbroken.map_or(last, |unbroken| unbroken.min(last)) + 1;
            let covered = archive.covered.get(shard as usize).copied().unwrap_or_default();
            Progress {
                shard,
                next,
                covered,
                last_checksum: covered.checksum.filter(|_| covered.index + 1 == next),
                recorded: covered,
                had_segments: archived.is_some(),
                ..Progress::default()
            }
        });
        let covered_ms = archive.covered.iter().map(|it| it.until_ms).min().unwrap_or(0);

        let has_unproven_start = archive.covered.is_empty() && archive.all().next().is_some();
        if has_unproven_start {
            tracing::warn!(
                %location,
                "the log archive has lost its file `covered`, and may belong to another history. Unless this is the \
                 backup service, run `rowctl backup create`"
            );
        }

        let archiver = Self {
            has_unproven_start,
            covered_ms: Cell::new(covered_ms),
            files: archive.files.clone(),
            shards: RefCell::new(shards.collect()),
            health: health::Health::default(),
            location,
            recipients,
            endpoints,
            member,
            cluster: map.cluster.clone(),
            map: RefCell::new(map),
        };
        archiver.inspect().await?;
        Ok(archiver)
    }

    /// Archives until it is dropped. Returns only if it must not go on.
    pub async fn follow(&self, every: Duration) -> anyhow::Result<()> {
        self.member.set_archive_interval(every);

        let reporting = async {
            // The time in the archive of an idle cluster is old, and a new one has none. Both would raise an alarm.
            let (found_ms, began) = (self.covered_ms.get(), Instant::now());
            while self.covered_ms.get() == found_ms && began.elapsed() < ANSWER_WAIT_MAX {
                sleep(RETRY_PAUSE).await;
            }
            self.keep_reporting().await;
        };
        let merged = |has_failed| self.set_task(task::MERGE, has_failed);
        tokio::select! {
            result = self.all_shards(Some(every)) => result,
            () = self.keep_covered(every) => Ok(()),
            () = reporting => Ok(()),
            () = self.keep_inspecting() => Ok(()),
            () = Box::pin(merge::keep_merging(&self.location, self.history(), merged)) => Ok(()),
        }
    }

    /// Archives everything that was acknowledged before the call.
    pub async fn catch_up(&self) -> anyhow::Result<()> {
        let result = self.all_shards(None).await;
        // Even if one shard is stuck, the others have advanced.
        let written = self.write_covered().await;
        if self.problem().is_some() {
            self.inspect().await?;
        }
        self.report().await;
        result.and(written)
    }

    pub fn summary(&self) -> Summary {
        Summary {
            location: self.location.to_string(),
            cluster: hex::encode(&self.cluster),
            covered: Some(self.covered_ms.get()).filter(|&ms| ms > 0).map(time::from_ms),
            problem: self.problem(),
            shards: self.shards.borrow().clone(),
        }
    }

    fn progress<T>(&self, shard: u32, with: impl FnOnce(&mut Progress) -> T) -> T {
        with(&mut self.shards.borrow_mut()[shard as usize])
    }

    /// Follows all shards, with `every` between two segments; without it, until they have caught up.
    async fn all_shards(&self, every: Option<Duration>) -> anyhow::Result<()> {
        let count = u32::try_from(self.shards.borrow().len())?;
        let shards = (0..count).map(|shard| async move {
            self.shard(shard, every).await.with_context(|| format!("archive shard {shard}"))
        });
        match every {
            Some(_) => try_join_all(shards).await.map(drop),
            None => join_all(shards).await.into_iter().collect(),
        }
    }

    async fn shard(&self, shard: u32, every: Option<Duration>) -> anyhow::Result<()> {
        let position = || self.progress(shard, |it| (it.next, it.covered));
        let (mut advanced, mut warned) = (Instant::now(), None::<Instant>);
        loop {
            let (before, mut purged, mut failures) = (position(), Vec::new(), Vec::new());
            for addr in self.replicas(shard) {
                match self.read(&addr, shard, every).await {
                    Ended::CaughtUp => return Ok(()),
                    Ended::Purged(first) => purged.push(first),
                    Ended::Failed(error) => failures.push(format!("{addr}: {error:#}")),
                    Ended::Unstored(error) if every.is_none() && self.files.dir().is_none() => {
                        // A bucket has been retried already, or refuses.
                        return Err(error);
                    }
                    Ended::Unstored(error) => {
                        (purged, failures) = (Vec::new(), vec![format!("{error:#}")]);
                        break;
                    }
                    Ended::Fatal(error) => return Err(error),
                }
            }
            // The shard may be lost, and then this is the last time that can be restored.
            self.progress(shard, |it| it.pending.record_now());
            let (stuck, failure) = (advanced.elapsed(), failures.join("; "));
            if position() != before {
                (advanced, warned) = (Instant::now(), None);
            } else if let Some(&first) = purged.iter().min()
                && (failures.is_empty() || stuck > GAP_WAIT)
            {
                self.skip_to(shard, first);
                advanced = Instant::now();
            } else if every.is_none() && stuck > STUCK_MAX {
                bail!(failure);
            } else if stuck > ANSWER_WAIT_MAX
                && warned.is_none_or(|at| at.elapsed() > WARN_INTERVAL)
            {
                tracing::warn!(shard, failure, "the archive is not advancing; retrying");
                warned = Some(Instant::now());
            }
            sleep(RETRY_PAUSE).await;
            self.refresh_map().await?;
        }
    }

    /// Goes on after entries that no replica has any more.
    fn skip_to(&self, shard: u32, first: u64) {
        let (from, had_segments) = self.progress(shard, |it| {
            it.purged = first - 1;
            it.last_checksum = None;
            (std::mem::replace(&mut it.next, first), it.had_segments || it.entries > 0)
        });
        // A new archive begins wherever the log does.
        if had_segments || self.has_gap() {
            let gap =
                Gap { cluster: self.member.name().to_owned(), shard, first: from, last: first - 1 };
            tracing::error!(
                "{gap}, and the nodes have purged them. Times from then until the next backup can't be restored"
            );
        }
    }

    /// Returns the addresses of a shard's replicas, the leader's first.
    fn replicas(&self, shard: u32) -> Vec<String> {
        let mut addresses = crate::create::addresses(&self.map.borrow());
        let found = addresses.get_mut(shard as usize).map(std::mem::take).unwrap_or_default();
        found.into_iter().rev().collect()
    }

    /// Asks for the map. The nodes of the last one are asked too, since the endpoints may have been replaced.
    async fn refresh_map(&self) -> anyhow::Result<()> {
        let mut known: Vec<_> = self.map.borrow().nodes.iter().map(|it| it.addr.clone()).collect();
        known.extend_from_slice(&self.endpoints);
        // A node that is cut off has an old map, so it must not always be the first.
        let first = rand::random_range(..known.len());
        known.rotate_left(first);
        let Ok(Ok(map)) = timeout(ANSWER_WAIT_MAX, admin::map(&known)).await else { return Ok(()) };
        if map.cluster != self.cluster {
            bail!(
                "cluster {} now runs at these endpoints: restart the archiver to archive it",
                hex::encode(&map.cluster)
            );
        }
        self.map.replace(map);
        Ok(())
    }

    /// Stores what one replica sends.
    async fn read(&self, addr: &str, shard: u32, every: Option<Duration>) -> Ended {
        if let Err(error) = self.store(shard, false).await {
            return Ended::Unstored(error);
        }
        let pause = every.unwrap_or(CATCH_UP_PAUSE);
        let request = v1::FollowLogRequest {
            cluster: self.cluster.clone(),
            shard,
            from: self.progress(shard, |it| it.next + it.pending.count()),
            pause_ms: u32::try_from(pause.as_millis()).unwrap_or(u32::MAX),
        };
        let opened = timeout(ANSWER_WAIT_MAX, async {
            let mut node = admin::log_archive(addr).await.map_err(Ended::Failed)?;
            node.follow(request).await.map_err(refused)
        });
        let silent = || Ended::Failed(anyhow!("the node does not answer"));
        let mut parts = match opened.await {
            Ok(Ok(parts)) => parts.into_inner(),
            Ok(Err(ended)) => return ended,
            Err(_) => return silent(),
        };
        // After the stream is open, so that the node can't have been replaced in between.
        let map = self.map.borrow().clone();
        if let Err(error) = self.member.check(addr, &map).await {
            return Ended::Fatal(error);
        }

        let mut unchecked_end = Some(self.progress(shard, |progress| progress.covered));
        let mut goal_ms = None;
        loop {
            let part = match timeout(pause + ANSWER_WAIT_MAX, parts.message()).await {
                Ok(Ok(Some(part))) => part,
                Ok(Ok(None)) => return Ended::Failed(anyhow!("the replica has no more entries")),
                Ok(Err(status)) => return refused(status),
                Err(_) => return silent(),
            };

            // Only a replica that has sent a part is sure to have applied the entries before it.
            if let Some(end) = unchecked_end.take() {
                match continuity::differs(addr, &map, shard, end).await {
                    Ok(false) => {}
                    Ok(true) => {
                        return Ended::Fatal(anyhow!(
                            "the cluster has lost archived entries, and has another at index {}",
                            end.index
                        ));
                    }
                    Err(error) => return Ended::Failed(error),
                }
            }

            let next = self.progress(shard, |it| it.next + it.pending.count());
            if part.first > next {
                // The pending entries can't go with the next if a gap follows.
                let stored = self.store(shard, true).await;
                return stored.map_or_else(Ended::Unstored, |()| Ended::Purged(part.first));
            } else if part.first < next {
                return Ended::Failed(anyhow!("the replica's log has changed"));
            }
            self.progress(shard, |it| it.pending.push(&part));
            if let Err(error) = self.store(shard, every.is_none()).await {
                return Ended::Unstored(error);
            }
            if every.is_none() && part.is_current {
                // A leader vouches for its time less two clock bounds. This machine's clock plays no part.
                let goal_ms = *goal_ms.get_or_insert(part.until_ms + 2 * part.clock_bound_ms);
                if part.until_ms >= goal_ms {
                    return Ended::CaughtUp;
                }
            }
        }
    }

    /// Stores the pending entries of a shard if they are due, or `at_once`. Their time then counts as covered.
    async fn store(&self, shard: u32, at_once: bool) -> anyhow::Result<()> {
        let (count, is_due) =
            self.progress(shard, |it| (it.pending.count(), it.pending.is_due || at_once));
        if is_due && count > 0 {
            let (segment, stored) =
                self.progress(shard, |it| Segment::encode(&it.pending.part, &self.recipients))?;
            self.files.put(&segment.path(), stored).await?;
            self.health.written.borrow_mut().push(segment);
        }
        self.progress(shard, |it| {
            if is_due {
                let last = it.pending.part.entries.last();
                it.last_checksum =
                    last.map(|entry| continuity::checksum(entry)).or(it.last_checksum);
                it.next += count;
                it.entries += count;
                it.pending.clear();
            }
            let part = &it.pending.part;
            it.revision = part.revision.filter(|_| part.is_current).unwrap_or(it.revision);
            if part.until_ms > it.covered.until_ms {
                it.covered = Covered {
                    index: it.next - 1,
                    until_ms: part.until_ms,
                    checksum: it.last_checksum,
                };
            }
        });
        Ok(())
    }

    async fn write_covered(&self) -> anyhow::Result<()> {
        let covered: Vec<_> = self.shards.borrow().iter().map(|shard| shard.covered).collect();
        Archive::write_covered(&self.files, &covered).await?;
        self.covered_ms.set(covered.iter().map(|it| it.until_ms).min().unwrap_or(0));
        self.shards
            .borrow_mut()
            .iter_mut()
            .zip(covered)
            .for_each(|(it, covered)| it.recorded = covered);
        Ok(())
    }

    /// Has `covered` written once after a backup of an idle cluster, which would otherwise show no restorable time.
    fn record_after_backup(&self, began: Timestamp) {
        let saved_ms = time::to_ms(began) + SAVED_AFTER_MS;
        for shard in self.shards.borrow_mut().iter_mut() {
            if (shard.recorded.until_ms..shard.covered.until_ms).contains(&saved_ms) {
                shard.pending.record_now();
            }
        }
    }

    fn is_record_due(&self) -> bool {
        let shards = self.shards.borrow();
        let until_ms = match self.files.dir() {
            // A directory keeps no earlier versions.
            Some(_) => u64::MAX,
            None => shards.iter().map(|it| it.pending.record_until_ms).max().unwrap_or(0),
        };
        shards.iter().any(|it| pending::is_record_due(it.covered, it.recorded, until_ms))
    }

    async fn keep_covered(&self, every: Duration) {
        loop {
            // Gives the shards' parts of one round time to arrive.
            sleep(RETRY_PAUSE).await;
            if !self.is_record_due() {
                let idle_until = self.shards.borrow().iter().map(|it| it.covered.until_ms).min();
                self.covered_ms.set(idle_until.unwrap_or(0));
                continue;
            }
            if let Err(error) = self.write_covered().await {
                tracing::warn!(error = format!("{error:#}"), "record the progress");
                sleep(REPORT_INTERVAL).await;
            }
            sleep(every.saturating_sub(RETRY_PAUSE)).await;
        }
    }

    async fn keep_reporting(&self) {
        let mut warned = None::<Instant>;
        loop {
            self.report().await;
            if let Some(problem) = self.problem()
                && !self.makes_backups()
                && warned.is_none_or(|at| at.elapsed() > WARN_INTERVAL)
            {
                tracing::error!("{problem}");
                warned = Some(Instant::now());
            }
            timeout(REPORT_INTERVAL, self.health.changed.notified()).await.ok();
            // Nodes that were added must pin their logs too. The shards notice another cluster themselves.
            self.refresh_map().await.ok();
            let map = self.map.borrow().clone();
            self.member.watch(&map).await;
        }
    }

    /// Tells all nodes how far the archive is. One that is down learns it from a later report.
    async fn report(&self) {
        let report = self.current_report();
        let nodes = self.map.borrow().nodes.clone();
        let report = &report;
        let told = nodes.iter().map(|node| {
            timeout(ANSWER_WAIT_MAX, async move {
                let Ok(mut client) = admin::log_archive(&node.addr).await else { return };
                if let Err(status) = client.report(report.clone()).await
                    && matches!(status.code(), Code::ResourceExhausted | Code::InvalidArgument)
                {
                    tracing::warn!(node = node.node, "{}", status.message());
                }
            })
        });
        join_all(told).await;
    }
}

fn refused(status: Status) -> Ended {
    match status.code() {
        Code::OutOfRange => Ended::Fatal(anyhow!(
            "{}: the location belongs to an earlier cluster with the same id. Use another location",
            status.message()
        )),
        _ => Ended::Failed(admin::status_error(status)),
    }
}

/// The nodes' answer when they are told to forget an archive.
#[derive(Debug)]
pub struct Forgotten {
    /// False if no node knew the archive, as when the call is repeated.
    pub was_known: bool,
    /// Locations of the archives that remain.
    pub others: BTreeSet<String>,
}

/// Tells all nodes to keep no entries for the archive at `location` any more. Fails unless all of them answer.
pub async fn forget(endpoints: &[String], location: &str) -> anyhow::Result<Forgotten> {
    let map = admin::map(endpoints).await?;
    let asked = map.nodes.iter().map(|node| async move {
        let request = v1::ForgetArchiveRequest { location: location.to_owned() };
        let reply = admin::log_archive(&node.addr).await?.forget(request).await;
        anyhow::Ok(reply.map_err(admin::status_error)?.into_inner())
    });
    let replies: anyhow::Result<Vec<_>> = join_all(asked).await.into_iter().collect();
    let replies =
        replies.context("not all nodes could be reached; run this again when all are up")?;
    Ok(Forgotten {
        was_known: replies.iter().any(|reply| reply.was_known),
        others: replies.into_iter().flat_map(|reply| reply.others).collect(),
    })
}
