//! `rowctl backup restore --take-over`: a new cluster follows the log archive of one that still sells, and begins where
//! that one is sealed. `switch.rs` has the protocol and its failures.
//!
//! Invariant: after the seal, only the entries since the last round are read, divided and sent.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::target::TAKE_OVER_MARK;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::Location;
use rowlock_proto::{backup, v1};
use serde::Serialize;

use super::advice::{self, OldCluster};
use super::catalog::{Backup, Catalog};
use super::divide::{Division, Log, Position};
use super::keys::Identities;
use super::log_archive::Archive;
use super::restore::{self, Restored};
use super::source::{self, Choice};
use super::switch::{self, End, Seal, Standby, Successor, Switch};
use super::{lineage, origin, time};

/// Interval at which the records of the switch are read.
const POLL: Duration = Duration::from_secs(1);
/// Interval of the rounds for some time after a seal has appeared.
const POLL_SEALING: Duration = Duration::from_millis(50);
const SEALING_MAX: Duration = Duration::from_secs(120);
/// Interval of the rounds otherwise. Those without entries show early that a node has lost its staged rows.
const ROUND_INTERVAL: Duration = Duration::from_secs(5);
/// The new cluster serves already, so its operator must not wait for a store that is down.
const RECORD_WAIT_MAX: Duration = Duration::from_secs(30);
const AFTER_A_GAP: &str = "Copy them with `rowctl backup archive --once` at the old cluster, or make a new backup \
                           there. Then run this again";

/// A cluster that continues another without a loss.
#[derive(Clone, Debug, Serialize)]
pub struct TakenOver {
    #[serde(flatten)]
    pub restored: Restored,
    pub old_cluster: String,
    /// The old shards' last entries, all of which were replayed.
    pub old_shards: Vec<End>,
    /// From the old cluster's last sale until every new shard had a leader, and at least the minimum version.
    pub pause_seconds: f64,
}

struct TakeOver<'a> {
    map: v1::ClusterMap,
    /// The new cluster's id.
    cluster: String,
    catalog: &'a Catalog,
    base: &'a Backup,
    switch: Switch,
    args: &'a source::Args,
    keys: Identities,
    reporter: Reporter,
}

/// Begins the cluster at `endpoints` as the successor of the one that is archived in `place`, once that is sealed.
pub async fn run(
    context: &Context,
    place: &Path,
    args: &source::Args,
) -> anyhow::Result<TakenOver> {
    let endpoints = &context.endpoints()?;
    let reporter = context.reporter;
    let catalog = Catalog::read_from(&Location::open(place)?, None).await?;
    source::sweep(&args.scratch(), reporter);
    let (keys, map) = (Identities::read(args.identity.as_deref())?, restore::map(endpoints).await?);
    let cluster = hex::encode(&map.cluster);
    let base = base(&catalog, &cluster, args)?;
    restore::check_fit(&map, &base.manifest)?;
    let switch = Switch::of(&catalog.location, &base.history)?;
    // A take-over that continues has made its choice, and would be warned of itself while sales wait.
    if !switch.read().await?.successors.contains_key(&cluster) {
        if let Some(history) = catalog.lineage.get(&base.history) {
            catalog.check_related(history, &catalog.named(args.from_cluster.as_deref()), None)?;
        }
        args.confirm(&catalog, base, reporter)?;
        Box::pin(lineage::later_sales::confirm(place, &base.manifest, args, &map, context)).await?;
    }
    let take_over =
        TakeOver { map, cluster, catalog: &catalog, base, switch, args, keys, reporter };
    let taken = Box::pin(take_over.run()).await?;

    // The records of the switch name the successor already. This one outlasts them, since they are pruned with the log.
    let recorded = lineage::record_restore(place, &base.manifest, &[], &take_over.map, false);
    let recorded = tokio::time::timeout(RECORD_WAIT_MAX, Box::pin(recorded)).await;
    if let Err(error) = recorded.context("timed out").flatten() {
        reporter.note(&format!(
            "warning: could not record the restore in the location ({error:#}). The take-over is complete, and the \
             new cluster's first backup will name its predecessor"
        ));
    }
    Ok(taken)
}

/// Returns the current history's newest backup that the log continues. The new cluster's own count only if there is no other.
fn base<'a>(catalog: &'a Catalog, new: &str, args: &source::Args) -> anyhow::Result<&'a Backup> {
    let named = catalog.named(args.from_cluster.as_deref());
    let own = catalog.lineage.histories.iter().rfind(|it| lineage::cluster_of(&it.name) == new);
    // A take-over that is run again goes on with its predecessor.
    let predecessor = own.and_then(|it| it.predecessor.as_ref());
    let bases = named.into_iter().filter_map(|it| Some((it, catalog.bases(&it.name).next_back()?)));
    let newest = bases.max_by_key(|(it, base)| {
        (
            base.manifest.cluster != new,
            predecessor == Some(&it.name) && it.identity.is_sealed,
            catalog.state(it),
            base.manifest.began,
        )
    });
    let newest = newest.map(|(_, base)| base);
    let location = &catalog.location;
    let newest = newest.with_context(|| {
        format!("{location} holds no backup to take over from: create one with `rowctl backup create {location} --add`")
    })?;
    ensure!(
        catalog.archives.contains_key(&newest.history),
        "{location} has no log archive of cluster {}: start `rowctl backup archive {location}` first. Name the \
         location itself, not the folder of one backup in it",
        newest.history
    );
    Ok(newest)
}

/// Refuses an ordinary restore into a cluster whose take-over has started, since the old cluster may still sell.
pub async fn check_none_started(
    place: &Path,
    old_cluster: &str,
    map: &v1::ClusterMap,
) -> anyhow::Result<()> {
    let new = hex::encode(&map.cluster);
    let has_started = async |place: &Path| {
        let records = Switch::of(&Location::open(place)?, old_cluster)?.read().await?;
        let has_ended = records.successors.get(&new).is_some_and(|it| it.served.is_some());
        anyhow::Ok(records.standbys.contains_key(&new) && !has_ended)
    };
    // A backup may be named by its own folder, whose parent need not be readable.
    let parent = place.canonicalize().ok().and_then(|it| it.parent().map(Path::to_owned));
    let in_parent = match parent {
        Some(parent) => has_started(&parent).await.unwrap_or(false),
        None => false,
    };
    let unread = "check for a take-over in progress (--abandon-take-over skips this check)";
    ensure!(
        !in_parent && !has_started(place).await.context(unread)?,
        "a take-over into this cluster has started, so cluster {old_cluster} may still sell the same seats. Keep \
         `rowctl backup restore --take-over` running, and run `rowctl backup seal` at the old cluster. If the old \
         cluster is permanently lost, stop the take-over, and add --abandon-take-over here"
    );
    Ok(())
}

/// Adds to the message that the old cluster still runs, if the new one's folder was written for a take-over.
pub fn with_reminder(context: &Context, warning: String) -> String {
    let folder = context.folder().ok().flatten();
    match folder.is_some_and(|it| it.dir.join(TAKE_OVER_MARK).exists()) {
        true => format!(
            "{warning}. This cluster's folder was written for a take-over, but this command lacks --take-over"
        ),
        false => warning,
    }
}

impl TakeOver<'_> {
    async fn run(&self) -> anyhow::Result<TakenOver> {
        let old_cluster = self.base.manifest.cluster.clone();
        let mut records = self.switch.read().await?;
        let own = records.successors.remove(&self.cluster).filter(|own| own.is_decided);
        let (mut successor, seal) = match (own, records.successors.keys().next()) {
            (Some(own), _) => {
                let seal = records
                    .seals
                    .remove(&own.seal)
                    .context("the record of the seal is missing from the backup location")?;
                self.resume(&own, &seal).await?;
                (own, seal)
            }
            (None, Some(other)) => return Err(switch::taken_over_by(other)),
            (None, None) => self.follow().await?,
        };
        restore::serving(&self.map).await?;
        let raised = restore::raise_to_minimum(&self.map, self.reporter).await;
        let served = *successor.served.get_or_insert_with(Timestamp::now);
        if let Err(error) = raised {
            // The shards take sales all the same, so a later run must not begin them a second time.
            self.switch.put(&self.cluster, &successor).await?;
            return Err(error);
        }

        let moment = seal.paused.unwrap_or(served);
        let pause_seconds = served.duration_since(moment).as_secs_f64().max(0.0);
        self.reporter.note(&format!(
            "the new cluster is serving, after a pause of {pause_seconds:.1} s: switch the API servers"
        ));
        self.switch.put(&self.cluster, &successor).await?;
        let shards = restore::placed(&self.map, &self.begins(&seal), self.reporter).await?;
        let (cluster, differences) = (self.cluster.clone(), Vec::new());
        let restored = Restored {
            cluster,
            shards,
            moment,
            differences,
            api_files: None,
            ends: Vec::new(),
            reconciled: Vec::new(),
            is_unchanged: false,
        };
        Ok(TakenOver { restored, old_cluster, old_shards: seal.ends, pause_seconds })
    }

    /// Returns the revision at which each new shard begins.
    fn begins(&self, seal: &Seal) -> Vec<u64> {
        let last = seal.ends.iter().map(|end| end.revision).max().unwrap_or(0);
        vec![last.saturating_add(backup::REVISIONS_SKIPPED); self.map.shards.len()]
    }

    fn origin(&self, successor: &Successor, seal: &Seal) -> v1::BackupOrigin {
        let paused = seal.paused.unwrap_or_default();
        origin::of_seal(&self.base.manifest.cluster, &successor.seal, paused)
    }

    fn seal_instructions(&self) -> String {
        let history = self.catalog.lineage.get(&self.base.history);
        let nodes = history.map_or(&[][..], |it| &it.identity.nodes);
        let old = OldCluster {
            location: &self.catalog.location.to_string(),
            backup: &self.base.manifest,
            nodes,
            context: advice::saved_context(&self.base.manifest.cluster, nodes),
        };
        old.seal_instructions(self.args.identity.as_deref())
    }

    /// Follows the archive until a seal is complete, and begins the shards.
    async fn follow(&self) -> anyhow::Result<(Successor, Seal)> {
        let nodes = restore::ready_nodes(&self.map, self.base.manifest.cluster_version()).await?;
        origin::check_unclaimed(&self.map).await?;
        let all = restore::unrestored(&vec![u64::MAX; self.map.shards.len()], &nodes, false)?;
        self.switch.put(&self.cluster, &Standby::default()).await?;
        let (mut division, mut positions) = self.stage(&all).await?;
        let passed = positions.iter().map(|it| it.passed).collect();
        self.switch.put(&self.cluster, &Standby { seen: BTreeSet::new(), passed }).await?;
        self.reporter.note(&format!(
            "The new cluster is ready, and follows the log archive. To switch, seal the old cluster in another \
             terminal:\n{}\nUntil then, Ctrl-C changes nothing.",
            self.seal_instructions()
        ));
        let (mut seen, mut sealing, mut staged) = (None, None::<Instant>, Instant::now());
        loop {
            // Read before the archive is listed, which then has all entries of a complete seal.
            let records = self.switch.read().await?;
            let seals: BTreeSet<String> = records.valid_seals().map(|(id, _)| id.clone()).collect();
            let is_news = seen.as_ref() != Some(&seals);
            if is_news {
                sealing = (!seals.is_empty()).then(Instant::now);
            }
            let ends = records.complete_seal().map_or(&[][..], |(_, seal)| &seal.ends);
            let is_due = is_news || staged.elapsed() > ROUND_INTERVAL;
            let is_sealing = sealing.is_some_and(|since| since.elapsed() < SEALING_MAX);
            if !is_due && !is_sealing && ends.is_empty() {
                tokio::time::sleep(POLL).await;
                continue;
            }
            let archive = self.later_segments(&positions, ends).await?;
            let is_behind =
                |(shard, it): (u32, &Position)| archive.chain(shard, it.passed).last > it.passed;
            if is_due || (0..).zip(&positions).any(is_behind) {
                let passed = positions.iter().map(|it| it.passed).collect::<Vec<_>>();
                positions =
                    self.round(&mut division, &archive, &passed, &ProgressBar::hidden()).await?;
                let passed = positions.iter().map(|it| it.passed).collect();
                if is_news || !seals.is_empty() {
                    self.switch
                        .put(&self.cluster, &Standby { seen: seals.clone(), passed })
                        .await?;
                }
                (seen, staged) = (Some(seals), Instant::now());
            }
            if let Some((id, seal)) = records.complete_seal() {
                check_complete(&positions, &seal.ends)?;
                let nodes = self.map.nodes.iter().map(|node| node.addr.clone()).collect();
                let successor =
                    Successor { seal: id.clone(), nodes, is_decided: true, served: None };
                if self.switch.decide(&self.cluster, &successor).await? {
                    self.begin(&division, &successor, seal).await?;
                    return Ok((successor, seal.clone()));
                }
            }
            tokio::time::sleep(POLL_SEALING).await;
        }
    }

    /// Begins the shards that an earlier run has left.
    async fn resume(&self, successor: &Successor, seal: &Seal) -> anyhow::Result<()> {
        let nodes = restore::ready_nodes(&self.map, self.base.manifest.cluster_version()).await?;
        let is_recorded = origin::check(&self.map, &self.origin(successor, seal)).await?;
        let left = restore::unrestored(&self.begins(seal), &nodes, is_recorded)?;
        if left.is_empty() {
            return Ok(());
        }
        // Its sales since then would be lost, and their receipt numbers issued again.
        ensure!(
            successor.served.is_none(),
            "this cluster has taken over before, and has lost its data since: restore its own backup, or this one \
             without --take-over"
        );
        self.reporter.note(&format!("continuing the take-over: {} shards are left", left.len()));
        let (division, positions) = self.stage(&left).await?;
        check_complete(&positions, &seal.ends)?;
        self.begin(&division, successor, seal).await
    }

    /// Does the first round: the backup, and the archive as it was at the start.
    async fn stage(&self, left: &[u32]) -> anyhow::Result<(Division, Vec<Position>)> {
        let (old, new) = (&self.base.manifest, self.map.shards.len());
        let (cluster, location) =
            (hex::decode(&old.cluster)?.into(), self.catalog.location.to_string());
        origin::record_take_over(&self.map, Some(v1::TakeOver { cluster, location })).await;
        let reach = self.catalog.reach(self.base);
        if let Some(gap) = reach.gaps().next() {
            bail!("{gap}. {AFTER_A_GAP}");
        }
        let choice = Choice::only(self.base);
        let plain = source::build(self.catalog, &choice, self.args, self.reporter).await?;
        let manifest = restore::checked(plain.dir(), self.reporter)?;
        self.reporter.note(&format!("dividing {} shards among {new}", old.shards.len()));
        let (scratch, progress) = (self.args.scratch(), self.reporter.progress_of_bytes());
        let mut division =
            Division::start(&self.map, left, (plain.dir(), &manifest), &scratch).await?;
        let passed: Vec<u64> = old.shards.iter().map(|shard| shard.index).collect();
        let archive = &self.catalog.archives[&self.base.history];
        let positions = self.round(&mut division, archive, &passed, &progress).await?;
        progress.finish_and_clear();
        let archived = time::from_ms(archive.end_ms());
        self.reporter.note(&format!("staged up to {}", time::shown(archived)));
        Ok((division, positions))
    }

    /// Lists the segments that continue each shard.
    async fn later_segments(
        &self,
        positions: &[Position],
        ends: &[End],
    ) -> anyhow::Result<Archive> {
        let (location, cluster) = (&self.catalog.location, &self.base.history);
        let passed: Vec<u64> = positions.iter().map(|it| it.passed).collect();
        let recent = Archive::read_from(location, cluster, &passed).await?;
        let is_whole = (0..).zip(&passed).all(|(shard, &index)| {
            let chain = recent.chain(shard, index);
            chain.gap.is_none()
                && ends.get(shard as usize).is_none_or(|end| end.index <= chain.last)
        });
        if is_whole {
            return Ok(recent);
        }
        // A listing may miss a file that is written meanwhile.
        let all = Archive::read(location, cluster).await?;
        for (shard, &index) in (0..).zip(&passed) {
            let (before, chain) = (recent.chain(shard, index), all.chain(shard, index));
            if let Some(gap) =
                chain.gap.filter(|gap| before.gap.is_some_and(|it| it.first == gap.first))
            {
                bail!("{gap}. {AFTER_A_GAP}");
            }
        }
        Ok(all)
    }

    /// Stages the entries of `archive` after the indexes `passed`.
    async fn round(
        &self,
        division: &mut Division,
        archive: &Archive,
        passed: &[u64],
        progress: &ProgressBar,
    ) -> anyhow::Result<Vec<Position>> {
        let (work, mut logs) = (source::private_dir(&self.args.scratch())?, Vec::new());
        let chains: Vec<_> =
            (0..).zip(passed).map(|(shard, &it)| (shard, archive.chain(shard, it))).collect();
        progress.reset();
        progress
            .set_length(chains.iter().flat_map(|(_, it)| &it.segments).map(|it| it.bytes).sum());
        progress.set_message("log archive");
        for (shard, chain) in chains.iter().filter(|(_, chain)| !chain.segments.is_empty()) {
            let file = work.path().join(shard.to_string());
            source::fetch_log(archive, &chain.segments, &self.keys, &file, progress).await?;
            logs.push(Log { shard: *shard, file });
        }
        division.round(&logs, progress).await.context(
            "the new cluster is not serving yet: run this again. To resume sales on a sealed old cluster, run \
             `rowctl backup seal --undo`",
        )
    }

    async fn begin(
        &self,
        division: &Division,
        successor: &Successor,
        seal: &Seal,
    ) -> anyhow::Result<()> {
        self.reporter.note(
            "the old cluster is sealed, and its whole log is copied; starting the new cluster",
        );
        let backup = self.origin(successor, seal);
        let begun = async {
            origin::claim(&self.map, &backup).await?;
            division.begin(&backup, (seal.paused.unwrap_or_default(), true), self.reporter).await
        };
        begun.await.context("the take-over is not finished: run this again")
    }
}

/// Proves that the staged state is the old cluster's last.
pub fn check_complete(positions: &[Position], ends: &[End]) -> anyhow::Result<()> {
    ensure!(
        positions.len() == ends.len(),
        "the sealed cluster has {} shards, which does not match the backup",
        ends.len()
    );
    for (Position { passed, revision: found }, End { shard, index, revision }) in
        positions.iter().zip(ends)
    {
        ensure!(
            passed >= index,
            "the log archive lacks entries {} to {index} of shard {shard}, so the new cluster was not started. \
             {AFTER_A_GAP}",
            passed + 1
        );
        ensure!(
            found == revision,
            "shard {shard} was sealed at revision {revision}, but the log archive leads to {found}: the old cluster \
             has written since its seal, so the new one was not started. Run `rowctl backup seal --undo`, and start again"
        );
    }
    Ok(())
}
