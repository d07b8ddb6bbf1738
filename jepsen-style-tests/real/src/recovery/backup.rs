//! Backups, the log archive and restores, in rounds beside all other faults.
//!
//! ```text
//!   create ─ archive ─ a time T ─ archive ─ create ─ prune, merge, verify ─ restores, beside `backup run`
//! ```
//!
//! Each command is killed and repeated. A round restores the archive's end, T, and its first backup alone. An API
//! server then sells from the first of these, and from any other that has divided an order.
//!
//! Invariants:
//! - A command that needs the cluster may fail during other faults, but must succeed in the end. All others must succeed
//!   whenever they are not killed.
//! - Every shard gets a write next to each bound, so the bounds are tight under any load.
//! - The first failure ends the rounds, and leaves the files as they are.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, anyhow};
use futures_util::future::try_join_all;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_jepsen_base::history::faults::{Fault, Kind};
use rowlock_jepsen_base::history::recorder::Recorder;
use rowlock_jepsen_checker::restore::{Bounds, CLOCK_ERROR_NS, Line, RECORD, sales};
use rowlock_jepsen_workload::cart::Carts;
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_proto::{EventId, UserId};
use tokio::time::{Instant, sleep, sleep_until};

use super::markers::Markers;
use super::restore::{Restored, Source};
use super::tool::{Rowctl, Running};
use super::turn::Turn;
use super::{location, sale};
use crate::nemesis::Played;
use crate::supervisor::{Cluster, Layout};

const SALT: u64 = 0x6261_636b_7570_0000;
/// Time within which a command that needs the cluster must succeed.
const SUCCESS_MAX: Duration = Duration::from_secs(180);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Time between two rounds.
const PAUSE_MS: std::ops::Range<u64> = 10_000..25_000;
/// No round begins closer to the end.
pub const ROUND_MIN: Duration = Duration::from_secs(20);
/// Folder of the location and the restored clusters, within that of the run.
pub const FOLDER: &str = "backups";
/// Number of the carts' newest events that are compared, and of random older ones.
const EVENTS_COMPARED: usize = 24;

/// An operator who backs up a cluster, and rehearses restores.
#[derive(Debug)]
pub struct Backups {
    pub rowctl: Rowctl,
    env: WorkloadEnv,
    layout: Layout,
    carts: Arc<Carts>,
    kinds: Vec<Kind>,
    random: StdRng,
    dir: PathBuf,
    location: String,
    /// By shard.
    markers: Vec<Markers>,
    archiver: Option<Running>,
    record: Recorder<Line>,
    sales: Recorder<sales::Line>,
    faults: Vec<Fault>,
    /// Kills that are counted in `faults`.
    kills: usize,
}

impl Backups {
    /// Prepares the location, encrypted in half of all runs. Must be called before any fault.
    pub async fn prepare(
        cluster: &Cluster,
        env: WorkloadEnv,
        carts: Arc<Carts>,
        kinds: Vec<Kind>,
    ) -> anyhow::Result<Self> {
        let (mut rowctl, mut random) = (Rowctl::of(cluster)?, env.random(SALT));
        let dir = cluster.layout().data.join(FOLDER);
        fs::create_dir_all(&dir)?;
        if random.random() {
            let key = dir.join("key");
            rowctl.run(&["backup", "keygen", &key.to_string_lossy()]).await?.ok()?;
            rowctl.env.push(("ROWLOCK_BACKUP_RECIPIENT", key.with_extension("pub").into()));
            rowctl.env.push(("ROWLOCK_BACKUP_IDENTITY", key.into()));
        }
        Ok(Self {
            markers: Markers::open_all(env.client(0), &mut random).await?,
            record: env.recorder(RECORD)?,
            sales: env.recorder(sales::RECORD)?,
            layout: cluster.layout().clone(),
            location: dir.join("location").display().to_string(),
            archiver: None,
            faults: Vec::new(),
            kills: 0,
            rowctl,
            env,
            carts,
            kinds,
            random,
            dir,
        })
    }

    /// Plays one round, and more until the callers leave or a take-over is due.
    pub async fn play(mut self, turn: Turn) -> Played {
        let played = Box::pin(self.rounds(turn)).await;
        self.stop_archiver().await;
        let closed = self.record.close().and(self.sales.close());
        let failure = played.and(closed.context("write the records of restores")).err();
        let mut findings = self.rowctl.panics();
        findings.extend(failure.map(|error| format!("{error:#}")));
        Played { faults: self.faults, findings, ..Played::default() }
    }

    async fn rounds(&mut self, mut turn: Turn) -> anyhow::Result<()> {
        let end = turn.ends_at.unwrap_or_else(|| self.env.end());
        for round in 0.. {
            // The number of draws depends on timing, so each round begins afresh.
            self.random = self.env.random(SALT + ((round + 1) << 32));
            let Some(guard) = turn.take() else { break };
            let began = Instant::now();
            let sources = Box::pin(self.save(round)).await?;
            let saving = began.elapsed();
            drop(guard);
            let mut events: Vec<_> =
                self.carts.stages.all().iter().rev().map(|it| it.event).collect();
            events.get_mut(EVENTS_COMPARED..).unwrap_or_default().shuffle(&mut self.random);
            events.truncate(2 * EVENTS_COMPARED);
            Box::pin(self.restore_all(&sources, &events, turn.ends_at)).await?;
            let next = Instant::now() + Duration::from_millis(self.random.random_range(PAUSE_MS));
            if next + ROUND_MIN.max(saving) > end {
                break;
            }
            sleep_until(next).await;
        }
        Ok(())
    }

    /// Restores beside `backup run`, which ends at `replaced_at`: a take-over has an archive of its own.
    async fn restore_all(
        &mut self,
        sources: &[Source],
        events: &[EventId],
        replaced_at: Option<Instant>,
    ) -> anyhow::Result<()> {
        self.start_archiver("run", &["--backup-every=8s", "--keep-last=2", "--files-only"]).await?;
        let mut service = self.archiver.take();
        let stop = async {
            if let Some(at) = replaced_at {
                sleep_until(at).await;
                drop(service.take());
            }
            std::future::pending::<anyhow::Result<()>>().await
        };
        let restores = async {
            for source in sources {
                let restored = Box::pin(self.restore(source, events)).await;
                restored.with_context(|| format!("restore {}", source.name))?;
            }
            anyhow::Ok(())
        };
        let restored = tokio::select! {
            never = stop => never,
            restored = restores => restored,
        };
        self.archiver = service;
        restored
    }

    /// Does the part of a round that needs the old cluster, and returns what to restore.
    async fn save(&mut self, round: u64) -> anyhow::Result<Vec<Source>> {
        let (place, shards) = (PathBuf::from(&self.location), self.markers.len());
        // Also makes the nodes keep their logs, before the first backup needs them.
        self.catch_up().await?;
        self.start_archiver("archive", &[]).await?;
        let client = self.env.client(0);
        let samples =
            self.markers.iter_mut().map(|it| it.sample(client, StdRng::from_rng(&mut self.random)));
        try_join_all(samples).await.context("read events before a backup")?;
        let (base, of_base) = self.back_up().await?;
        let of_time = self.archive().await?;
        // A restore of the time must pass over this backup, and one of the end begins with it.
        if self.random.random() {
            self.back_up().await?;
        }
        self.maintain(&base).await?;
        let mut of_end = vec![self.catch_up().await?; shards];

        let [end, time, alone] =
            ["end", "time", "alone"].map(|it| self.dir.join(format!("{round}-{it}")));
        location::copy(&place, &end)?;
        location::copy(&place, &time)?;
        location::copy(&place.join(&base), &alone)?;
        // All shards but one get later segments, as if that one had lost its majority before the cluster was lost.
        let slowest = (round % 3 != 2).then(|| self.random.random_range(0..self.layout.shards));
        let always_sells = self.kinds.contains(&Kind::SellRestored);
        let mut divided = None;
        if let Some(slowest) = slowest.filter(|_| always_sells && shards > 1) {
            // The slowest shard's archive has been copied, so the restore loses this order's part.
            let part = &self.markers[slowest as usize];
            let lead = &self.markers[(slowest as usize + 1) % shards];
            let buyer = UserId(self.random.random());
            let sold = lead.sell_with(part, self.env.client(0), round, buyer).await;
            divided = sold.context("sell an order for two dates")?;
        }
        let later = self.catch_up().await?;
        for (shard, bounds) in (0..).zip(&mut of_end) {
            if slowest.is_some_and(|slowest| slowest != shard) {
                location::copy(
                    &location::segments(&place, shard),
                    &location::segments(&end, shard),
                )?;
                *bounds = later;
            }
            bounds.archived_index = location::archived_index(&end, shard);
        }
        let source = |kind, what: &str, dir, bounds| Source {
            kind,
            name: format!("{what} of round {round}"),
            dir,
            bounds,
            always_sells: false,
            divided: None,
        };
        let archives_end = source(Kind::Restore, "the archive's end", end, of_end);
        // A backup and an archive are judged by their restores.
        let sources = [
            (Kind::Archive, Source { always_sells, divided, ..archives_end }),
            (
                Kind::RestoreToTime,
                source(Kind::RestoreToTime, "the time", time, vec![of_time; shards]),
            ),
            (Kind::Backup, source(Kind::Restore, "the backup", alone, vec![of_base; shards])),
        ];
        let is_chosen = |(judged, it): &(Kind, Source)| {
            it.always_sells || self.kinds.contains(judged) || self.kinds.contains(&it.kind)
        };
        Ok(sources.into_iter().filter(is_chosen).map(|(_, source)| source).collect())
    }

    /// Makes a backup. Returns its name and its bounds.
    async fn back_up(&mut self) -> anyhow::Result<(String, Bounds)> {
        let start_ns = self.env.clock.now_ns();
        let bounds = self.until_success("create", "--add").await?;
        let name = location::backups(Path::new(&self.location)).pop();
        let name = name.context("`rowctl backup create` succeeded, but left no backup")?;
        self.note(Kind::Backup, &name, start_ns);
        Ok((name, bounds))
    }

    /// Kills archivers, before and after a time whose bounds it returns.
    async fn archive(&mut self) -> anyhow::Result<Bounds> {
        let start_ns = self.env.clock.now_ns();
        // Otherwise two archivers write at once.
        if self.random.random() {
            self.stop_archiver().await;
        }
        self.kill_archivers().await?;
        // The stamp of a write, or the millisecond before it, reveals a cut that is off by one.
        let at_ms = self.mark().await? - self.random.random_range(0..=1);
        self.kill_archivers().await?;
        self.mark().await?;
        self.start_archiver("archive", &[]).await?;
        self.note(Kind::Archive, "the log", start_ns);
        let at_ns = self.history_ns(at_ms);
        Ok(Bounds {
            kept_before_ns: at_ns.saturating_sub(CLOCK_ERROR_NS),
            absent_after_ns: at_ns + CLOCK_ERROR_NS,
            archived_index: 0,
            at_ms: Some(at_ms),
        })
    }

    /// Starts and kills archivers for longer than clocks may differ.
    async fn kill_archivers(&mut self) -> anyhow::Result<()> {
        let until = Instant::now() + Duration::from_nanos(CLOCK_ERROR_NS);
        while Instant::now() < until {
            let args = ["backup", "archive", &self.location];
            // An archiver does not start while the cluster is down.
            if self.rowctl.interrupt(&args, &mut self.random).await?.is_some() {
                sleep(RETRY_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Prunes what is older than the backup `base`, merges segments, and verifies the rest, beside an archiver.
    async fn maintain(&mut self, base: &str) -> anyhow::Result<()> {
        let start_ns = self.env.clock.now_ns();
        // A killed run may have finished its backup, too.
        let mut kept = location::backups(Path::new(&self.location));
        kept.retain(|name| name.as_str() >= base);
        let keep = format!("--keep-last={}", kept.len());
        for command in
            [&["prune", "--yes", &keep][..], &["merge", "--older-than-minutes=0"], &["verify"]]
        {
            let args = [&["backup"], command, &[&self.location]].concat();
            self.rowctl.run_interrupted(&args, &mut self.random).await?.ok()?;
        }
        self.note(Kind::Archive, "prune, merge and verify", start_ns);
        Ok(())
    }

    /// Archives all that was acknowledged, and leaves no archiver running.
    async fn catch_up(&mut self) -> anyhow::Result<Bounds> {
        self.stop_archiver().await;
        self.until_success("archive", "--once").await
    }

    /// Repeats a command that saves the cluster, and kills its first runs. Returns the bounds of the last run.
    async fn until_success(&mut self, command: &str, flag: &str) -> anyhow::Result<Bounds> {
        let (location, deadline) = (self.location.clone(), Instant::now() + SUCCESS_MAX);
        let (args, mut kills) =
            (["backup", command, flag, &location], 0..self.random.random_range(1..=2));
        let mut failure = anyhow!("the cluster hardly answered");
        while Instant::now() < deadline {
            self.mark().await?;
            let kept_before_ns = self.env.clock.now_ns();
            let exit = match kills.next() {
                Some(_) => self.rowctl.interrupt(&args, &mut self.random).await?,
                None => Some(self.rowctl.run(&args).await?),
            };
            let (Some(exit), absent_after_ns) = (exit, self.env.clock.now_ns()) else { continue };
            match exit.ok() {
                Ok(_) => {
                    return Ok(Bounds { kept_before_ns, absent_after_ns, ..Bounds::default() });
                }
                Err(error) => failure = error.into(),
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(failure.context(format!("`rowctl backup {command}` had no success in {SUCCESS_MAX:?}")))
    }

    async fn restore(&mut self, source: &Source, events: &[EventId]) -> anyhow::Result<()> {
        let start_ns = self.env.clock.now_ns();
        let started = Restored::start(source, &self.layout, &self.rowctl, &mut self.random);
        let restored = Box::pin(started).await;
        self.note(source.kind, &source.name, start_ns);
        let restored = restored?;
        for (shard, (markers, &bounds)) in self.markers.iter().zip(&source.bounds).enumerate() {
            let line = markers.read(self.env.client(0), &restored.client, events).await?;
            let promised_ns = restored.promised_ms(shard).map(|ms| self.history_ns(ms));
            self.record.append(|_| Line {
                restore: source.name.clone(),
                bounds,
                promised_ns,
                ..line
            });
        }

        if self.kinds.contains(&Kind::SellRestored) {
            let sold =
                Box::pin(sale::sell(&restored, source, &self.env, &self.markers, events)).await;
            if let Some(line) = sold.context("sell through an API server")? {
                self.sales.append(|_| line);
                self.note(Kind::SellRestored, &source.name, start_ns);
            }
        }
        Box::pin(restored.finish(&self.markers, &mut self.random)).await
    }

    /// Writes to every shard, and returns the latest stamp.
    async fn mark(&mut self) -> anyhow::Result<u64> {
        let (client, clock) = (self.env.any_client(&mut self.random), self.env.clock);
        let writes =
            self.markers.iter_mut().map(|it| it.write(&client, clock, self.random.random()));
        let stamps = try_join_all(writes).await.context("write to each shard")?;
        stamps.into_iter().max().context("the cluster has no shards")
    }

    async fn start_archiver(&mut self, command: &str, flags: &[&str]) -> anyhow::Result<()> {
        self.stop_archiver().await;
        self.archiver =
            Some(self.rowctl.spawn(&[&["backup", command, &self.location], flags].concat())?);
        Ok(())
    }

    async fn stop_archiver(&mut self) {
        if let Some(archiver) = self.archiver.take() {
            archiver.kill().await;
        }
    }

    /// Converts a time of the wall clock to one of the history.
    fn history_ns(&self, unix_ms: u64) -> u64 {
        let start = SystemTime::now() - self.env.clock.elapsed();
        let since = (SystemTime::UNIX_EPOCH + Duration::from_millis(unix_ms)).duration_since(start);
        u64::try_from(since.unwrap_or_default().as_nanos()).unwrap_or(u64::MAX)
    }

    fn note(&mut self, kind: Kind, subject: &str, start_ns: u64) {
        let before = std::mem::replace(&mut self.kills, self.rowctl.kills());
        let target = format!("{subject}; kills of rowctl: {}", self.kills - before);
        let end_ns = self.env.clock.now_ns();
        tracing::info!(%kind, target, start_ns, end_ns, "fault healed");
        self.faults.push(Fault { kind, target, start_ns, end_ns });
    }
}
