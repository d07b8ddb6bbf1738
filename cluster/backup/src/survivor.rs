//! Makes a backup from the replicas that are left after a majority was lost.
//!
//! Each shard comes from the survivor with the most advanced log, by Raft's own comparison, and includes that whole log
//! (`node/src/backup/survivor.rs`). The code handles these failures:
//! - No survivor has a shard: the backup is refused, unless an earlier backup is named for that shard.
//! - The log archive has entries that the survivors lack: the shard is taken from it (`source/ends.rs`).
//! - The sources have different histories, as after an old copy has led: the backup is refused, with what each has,
//!   until the operator chooses one (`survivor/histories.rs`).
//! - The backup is added to a location with another history, from which a restore would take some shards: it is refused.
//! - The survivors belong to different clusters: the backup is refused.
//! - The best replica can't be read: the next best is taken, and the report says so.
//! - Somebody restores the backup without knowing its origin: the manifest has the report, which is printed again.

pub mod histories;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, anyhow, bail, ensure};
use futures_util::future::join_all;
use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use indicatif::ProgressBar;
use jiff::Timestamp;
use prost::Message;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::majority::named;
use rowlock_cluster_base::process;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_location::Location;
use rowlock_proto::{backup, v1};
use serde::{Deserialize, Serialize};

use self::histories::{Selection, Source};
use super::catalog::Catalog;
use super::destination::{Destination, Stored};
use super::keys::Identities;
use super::lineage::{Identity, Stores, member};
use super::log_archive::Covered;
use super::source::{self, Choice, LogId, PrivateDir, ShardPlan};
use super::{Manifest, Shard, time};

/// The file that marks a directory as a store that a repair has set aside.
const KEPT_LABEL: &str = "kept.json";

/// Name of that source in messages.
const LOCATION: &str = "--lost-shards-from";

const WARNING: &str = "THIS BACKUP WAS MADE WITHOUT A MAJORITY, AND MAY LACK ACKNOWLEDGED WRITES. Bookings, payments, \
    refunds and scans that only the lost nodes had stored are missing, so their seats can be sold again. It may also \
    contain writes whose callers never got an answer. Once it is restored, the old nodes must never run again: they \
    would sell the same seats as the new cluster.";

#[derive(Clone, Debug, Default, clap::Args)]
#[group(id = "survivor")]
#[command(next_help_heading = "After a lost majority")]
pub struct Args {
    /// Save what the surviving replicas have, without a majority. ACKNOWLEDGED WRITES MAY BE MISSING: those that only
    /// the lost nodes had stored.
    #[arg(long)]
    pub from_survivor: bool,
    /// Data directory of a stopped node, which is read and not changed. Repeat it for several nodes. Running nodes are
    /// asked too if --endpoints or --data names them. A store.kept-N is preferred to them.
    #[arg(long, value_name = "DIR", requires = "from_survivor")]
    pub node_data: Vec<PathBuf>,
    /// Take a shard from this backup or location if no replica survives, or if it has entries that the survivors lack.
    #[arg(long, value_name = "LOCATION", requires = "from_survivor")]
    pub(crate) lost_shards_from: Option<PathBuf>,
    /// If the sources have different histories, go on with this node's. Sales that only another history has are left
    /// out. Repeat it if that node does not decide every shard.
    #[arg(long, value_name = "ID", requires = "from_survivor")]
    prefer_node: Vec<u64>,
    /// If the sources have different histories, go on with that of --lost-shards-from. It precedes --prefer-node.
    #[arg(long, requires = "lost_shards_from")]
    prefer_location: bool,
    /// File with the age secret key, if the backup of --lost-shards-from is encrypted.
    #[arg(long, env = "ROWLOCK_BACKUP_IDENTITY", value_name = "FILE")]
    pub(crate) identity: Option<PathBuf>,
    /// Directory for a copy of each --node-data, and of that backup [default: the directory for temporary files].
    #[arg(long, value_name = "DIR", requires = "from_survivor")]
    scratch: Option<PathBuf>,
}

/// Says where a backup's shards came from, and what may be missing. It is part of the manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub warning: String,
    /// By number.
    pub shards: Vec<ShardReport>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardReport {
    pub shard: u32,
    /// `None`: the shard is from an earlier backup and its log archive, which had more than any survivor.
    pub node: Option<u64>,
    /// The replica that led when the last entry was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<u64>,
    /// Writes after this time may be missing.
    pub missing_after: Timestamp,
    /// Replicas and log entries that could not be used.
    pub problems: Vec<String>,
}

impl Report {
    /// Returns the report on those shards of a restore that come from survivors' backups.
    pub(super) fn of_plans(plans: &[ShardPlan<'_>]) -> Option<Self> {
        let report = |plan: &ShardPlan<'_>| {
            let report = plan.backup.manifest.report_of(plan.file.shard)?.clone();
            Some(ShardReport { missing_after: plan.end.until, ..report })
        };
        let shards: Vec<_> = plans.iter().filter_map(report).collect();
        (!shards.is_empty()).then(|| Self { warning: WARNING.to_owned(), shards })
    }
}

impl std::fmt::Display for Report {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "WARNING: {}", self.warning)?;
        for ShardReport { shard, node, missing_after, problems, .. } in &self.shards {
            match node {
                Some(node) => write!(f, "\n  shard {shard} is from node {node}: writes after ")?,
                None => write!(
                    f,
                    "\n  shard {shard} is from an earlier backup and any log after it: ALL writes after "
                )?,
            }
            match (*missing_after == Timestamp::UNIX_EPOCH, node) {
                (true, _) => write!(f, "its creation may be missing")?,
                (false, Some(_)) => write!(f, "{missing_after:.3} may be missing")?,
                (false, None) => write!(f, "{missing_after:.3} are missing")?,
            }
            problems.iter().try_for_each(|problem| write!(f, "\n    {problem}"))?;
        }
        Ok(())
    }
}

/// A node that is left, and what it has.
struct Survivor {
    place: Place,
    survey: v1::SurveyReply,
    /// True for a store that a repair has set aside. It was named in order to save what the others lack.
    is_kept: bool,
}

enum Place {
    Running { addr: String },
    Stopped { data: PathBuf, copy: PrivateDir },
}

type Parts = BoxStream<'static, anyhow::Result<v1::SavedPart>>;

/// Saves every shard from the nodes at `endpoints` and in `args.node_data`.
pub async fn create(
    args: &Args,
    endpoints: &[String],
    destination: Destination,
    reporter: Reporter,
) -> anyhow::Result<Manifest> {
    let began = Timestamp::now();
    let scratch = args.scratch.clone().unwrap_or_else(std::env::temp_dir);
    source::sweep(&scratch, reporter);

    let mut survivors = running(endpoints, args.node_data.is_empty(), reporter).await?;
    for data in &args.node_data {
        reporter.note(&format!("copying {}", data.display()));
        let _copying = reporter.spinner("copying");
        let survivor = stopped(data, &scratch).await;
        survivors.push(survivor.with_context(|| {
            format!("read {} (leave it out to go on without it)", data.display())
        })?);
    }
    doubt_discarded(&mut survivors);
    let surveys: Vec<_> = survivors.iter().map(|survivor| &survivor.survey).collect();
    let (cluster, count) = cluster_of(&surveys)?;
    let catalog = match &args.lost_shards_from {
        Some(place) => {
            let mut catalog = Catalog::read_from(&Location::open(place)?, None).await?;
            catalog.recover_ends(&cluster, count).await?;
            Some(catalog)
        }
        None => check_complete(&surveys, count).map(|()| None)?,
    };
    let each = join_all(survivors.iter().map(Survivor::stores)).await;
    let stores = Stores::of(each.concat());
    let choice =
        catalog.as_ref().map(|it| earlier_of(it, &cluster, &stores, reporter)).transpose()?;
    let history =
        choice.as_ref().and_then(|it| catalog.as_ref()?.lineage.get(&it.reach.backup.history));
    for (survivor, own) in survivors.iter().zip(each) {
        if history.is_some_and(|it| it.identity.stores.matches(&Stores::of(own)) == Some(false)) {
            survivor.doubt(reporter)?;
        }
    }
    let keys = Identities::read(args.identity.as_deref().filter(|_| choice.is_some()))?;
    let plans = match &choice {
        Some(choice) => choice.plans(&keys).await?,
        None => Vec::new(),
    };
    let mut location_ends = Vec::new();
    if let Some(choice) = &choice {
        for plan in &plans {
            location_ends.push((plan, choice.last_entry(plan, &keys).await?));
        }
    }

    let archive = choice.as_ref().and_then(|it| it.archive);
    let covered = archive.map_or(&[][..], |archive| &archive.covered);
    let sources = Box::pin(sources_of(args, &survivors, &location_ends, covered)).await?;
    let selections: Vec<_> = (0..count).map(|shard| histories::select(&sources, shard)).collect();
    if selections.iter().any(|selection| !selection.contested.is_empty()) {
        return Err(Box::pin(different_histories(&survivors, &plans, &selections)).await);
    }
    if let Some(location) = destination.location() {
        Box::pin(check_location(location, &cluster, &stores, &survivors, &selections)).await?;
    }

    let (mut shards, mut reports, progress) = (Vec::new(), Vec::new(), &reporter.count_of_bytes());
    for (shard, Selection { left_out, .. }) in (0..count).zip(&selections) {
        progress.set_message(format!("shard {} of {count}", shard + 1));
        let (mut problems, mut saved) = (unreadable(&surveys, shard), None);
        problems.extend(left_out.iter().map(|&position| {
            let name = survivors.get(position).map_or_else(|| LOCATION.to_owned(), Survivor::name);
            let index = or_dash(sources[position].last_index(shard));
            format!("{name} is left out, and may have other sales: its log ends at index {index}")
        }));

        let earlier = choice.as_ref().zip(location_ends.get(shard as usize));
        let earlier = earlier
            .filter(|_| !left_out.contains(&survivors.len()))
            .map(|(choice, &(plan, last))| (choice, plan, last));

        let mut candidates = ranked(&surveys, shard);
        candidates.retain(|position| !left_out.contains(position));
        candidates.sort_by_key(|&position| !survivors[position].is_kept);
        for survivor in candidates.into_iter().map(|it| &survivors[it]) {
            let node = survivor.survey.node;
            let written = match survivor.open(shard).await {
                Ok((last, _))
                    if !survivor.is_kept
                        && earlier.is_some_and(|(_, _, it)| !last.includes(it)) =>
                {
                    problems.push(format!("node {node} lacks entries that the location has"));
                    continue;
                }
                Ok((last, parts)) => {
                    write(shard, parts, &destination, progress).await?.map(|it| (last, it))
                }
                Err(error) => Err(error),
            };
            match written {
                Ok((last, (file, halted))) => {
                    problems
                        .extend(halted.map(|why| format!("the end of its log is left out: {why}")));
                    problems.extend(caveat(&survivor.survey));
                    saved = Some((Some(node), last.leader, file));
                    break;
                }
                Err(error) => problems.push(format!("node {node} can't be read: {error:#}")),
            }
        }
        let (node, leader, file) = match (saved, earlier) {
            (Some(saved), _) => saved,
            (None, Some((choice, plan, _))) => {
                let work = source::private_dir(&scratch)?;
                let built =
                    Box::pin(source::build_shard(choice, plan, &keys, work.path(), progress))
                        .await?;
                let parts = parts_of_file(work.path(), &built)?;
                (None, None, write(shard, parts, &destination, progress).await??.0)
            }
            (None, None) => return Err(incomplete(&[shard], &problems)),
        };
        let mut missing_after = file.clock;
        if let Some((_, ShardPlan { end, gap, .. }, _)) = earlier {
            missing_after = if node.is_some() { end.until.max(file.clock) } else { end.until };
            let known = end.index + end.left_behind;
            let gap = gap.filter(|_| file.index < known);
            problems.extend(
                gap.map(|gap| format!("entries up to {known} are left behind, since {gap}")),
            );
        }
        shards.push(file);
        reports.push(ShardReport { shard, node, leader, missing_after, problems });
    }
    progress.finish_and_clear();
    let survivor = Some(Report { warning: WARNING.to_owned(), shards: reports });

    // A restore of this backup asks these addresses whether the cluster still runs.
    let mut identity = Identity { stores, first_seen: began, ..Identity::default() };
    if let Ok(map) = admin::map(endpoints).await {
        identity.is_sealed = member::is_sealed(admin::statuses(&map).await.values().flatten());
        identity.nodes = map.nodes.into_iter().map(|node| node.addr).collect();
    }
    let lineage = Some(identity);
    destination
        .finish(Manifest { survivor, lineage, ..Manifest::new(cluster, began, shards) })
        .await
}

/// Puts the stores in doubt that any survivor knows to be discarded. An old copy does not know that of itself.
fn doubt_discarded(survivors: &mut [Survivor]) {
    let discarded: BTreeSet<u64> =
        survivors.iter().flat_map(|it| it.survey.discarded_stores.iter().copied()).collect();

    for Survivor { survey, .. } in survivors {
        // The earliest stores all have the incarnation 0.
        let is_discarded = survey.incarnation != 0 && discarded.contains(&survey.incarnation);
        if is_discarded && survey.doubt.is_empty() {
            "the store was discarded for a repair".clone_into(&mut survey.doubt);
        }
    }
}

/// Returns the survivors in their order, and then the location, if there is one.
async fn sources_of(
    args: &Args,
    survivors: &[Survivor],
    location_ends: &[(&ShardPlan<'_>, LogId)],
    covered: &[Covered],
) -> anyhow::Result<Vec<Source>> {
    const KEPT_PREFERENCE: usize = 0;
    const LOCATION_PREFERENCE: usize = 1;
    const FIRST_NODE_PREFERENCE: usize = 2;

    for node in &args.prefer_node {
        ensure!(
            survivors.iter().any(|survivor| survivor.survey.node == *node),
            "node {node} is not among the survivors: start it, or name its data directory with --node-data"
        );
    }

    let mut sources = Vec::new();
    for survivor in survivors {
        let chosen = args.prefer_node.iter().position(|&node| node == survivor.survey.node);

        let mut source = Source::of_node(&survivor.survey);
        source.is_kept = survivor.is_kept;
        source.preference = match survivor.is_kept {
            true => Some(KEPT_PREFERENCE),
            false => chosen.map(|position| FIRST_NODE_PREFERENCE + position),
        };
        for shard in survivor.shards_differing_from(covered).await? {
            source.set_differs_from_archive(shard);
        }
        sources.push(source);
    }

    if !location_ends.is_empty() {
        let mut location = Source::of_location(
            location_ends
                .iter()
                .map(|(plan, last)| (*last, plan.end.source != source::Source::Survivor)),
        );
        location.preference = args.prefer_location.then_some(LOCATION_PREFERENCE);
        sources.push(location);
    }
    Ok(sources)
}

/// Returns the refusal that says what each source has of the contested shards.
async fn different_histories(
    survivors: &[Survivor],
    plans: &[ShardPlan<'_>],
    selections: &[Selection],
) -> anyhow::Error {
    let mut rows = Vec::new();
    let mut shards: Vec<u32> = Vec::new();
    let mut doubts = BTreeSet::new();
    for (shard, selection) in (0..).zip(selections).filter(|(_, it)| !it.contested.is_empty()) {
        shards.push(shard);
        for &position in &selection.contested {
            let Some(survivor) = survivors.get(position) else {
                let end = &plans[shard as usize].end;
                rows.push(row![shard, LOCATION, end.index, "-", time::shown(end.until)]);
                continue;
            };

            let (name, doubt) = (survivor.name(), &survivor.survey.doubt);
            doubts.extend((!doubt.is_empty()).then(|| format!("On {name}, {doubt}.\n")));
            let moment = survivor.open_with_moment(shard).await.ok().map(|(moment, _)| moment);
            rows.push(row![
                shard,
                name,
                or_dash(moment.map(|it| it.index)),
                or_dash(moment.map(|it| it.revision)),
                or_dash(moment.map(|it| time::shown(time::from_ms(it.clock_ms))))
            ]);
        }
    }

    let location_flag = if plans.is_empty() { "" } else { " or --prefer-location" };
    anyhow!(
        "the sources have different histories of {}, so no backup was made. Each may have sales that the others \
         lack.\n\n{}\n\n{}Choose one with --prefer-node ID{location_flag}. Of two stores of one node, name only one. To \
         compare their orders first, make a backup of each: see docs/operate/disasters.md#survivors-that-disagree",
        named("shard", &shards),
        table(&["SHARD", "SOURCE", "INDEX", "REVISION", "ENDS AT"], rows),
        String::from_iter(doubts),
    )
}

/// Refuses to add the backup to a location that may have another history of the cluster. A restore takes each shard from
/// the longest log in a location, and so would drop the archive's sales, or overrule the operator's choice.
async fn check_location(
    location: &Location,
    cluster: &str,
    stores: &Stores,
    survivors: &[Survivor],
    selections: &[Selection],
) -> anyhow::Result<()> {
    let mut catalog = Box::pin(Catalog::without_segments(location)).await?;
    catalog.recover_ends(cluster, u32::try_from(selections.len())?).await?;
    let candidates = catalog.lineage.candidates(cluster, stores);
    let Some(history) = candidates.first() else { return Ok(()) };

    ensure!(
        selections.iter().all(|selection| selection.left_out.is_empty()),
        "{location} may have the history that you leave out, and a restore from there could mix the two. So no \
         backup was made: name a new directory for it"
    );

    let Some(archive) = catalog.archives.get(&history.name) else { return Ok(()) };
    for survivor in survivors {
        let shards = survivor.shards_differing_from(&archive.covered).await?;
        ensure!(
            shards.is_empty(),
            "{} and the log archive in {location} have different histories of {}, so no backup was made. Each may \
             have sales that the other lacks. To go on with the archive's, restore that location as it is. To save the \
             node's, name a new directory",
            survivor.name(),
            named("shard", &shards)
        );
    }
    Ok(())
}

/// Returns the cluster's id and its number of shards.
pub fn cluster_of(surveys: &[&v1::SurveyReply]) -> anyhow::Result<(String, u32)> {
    let first =
        surveys.first().context("no surviving node was found: use --endpoints or --node-data")?;
    let cluster = hex::encode(&first.cluster);
    if let Some(other) = surveys.iter().find(|it| it.cluster != first.cluster) {
        let (one, two, its) = (first.node, other.node, hex::encode(&other.cluster));
        bail!("node {one} belongs to cluster {cluster}, but node {two} to cluster {its}");
    }
    Ok((cluster, first.shards))
}

/// Returns the positions of the surveys that have a readable replica of the shard, the most advanced first.
pub fn ranked(surveys: &[&v1::SurveyReply], shard: u32) -> Vec<usize> {
    let ends = surveys.iter().enumerate().filter_map(|(position, survey)| {
        let it = survey.replicas.iter().find(|it| it.shard == shard && it.error.is_empty())?;
        Some((std::cmp::Reverse((it.term, it.leader, it.index)), position))
    });
    ends.collect::<BTreeSet<_>>().into_iter().map(|(_, position)| position).collect()
}

/// Says what is known to be wrong with a survivor's store.
fn caveat(survey: &v1::SurveyReply) -> Option<String> {
    let v1::SurveyReply { node, doubt, is_forked, .. } = survey;
    let effect = if *is_forked {
        "the other nodes' later sales are missing"
    } else {
        "acknowledged writes are probably missing"
    };
    (!doubt.is_empty()).then(|| format!("{effect}: on node {node}, {doubt}"))
}

fn unreadable(surveys: &[&v1::SurveyReply], shard: u32) -> Vec<String> {
    let problem = |survey: &&v1::SurveyReply| {
        let it = survey.replicas.iter().find(|it| it.shard == shard && !it.error.is_empty())?;
        Some(format!("node {} can't be read: {}", survey.node, it.error))
    };
    surveys.iter().filter_map(problem).collect()
}

/// Fails if a shard has no readable replica.
pub fn check_complete(surveys: &[&v1::SurveyReply], count: u32) -> anyhow::Result<()> {
    let lost: Vec<u32> = (0..count).filter(|&shard| ranked(surveys, shard).is_empty()).collect();
    let problems: Vec<_> = lost.iter().flat_map(|&shard| unreadable(surveys, shard)).collect();
    if lost.is_empty() { Ok(()) } else { Err(incomplete(&lost, &problems)) }
}

fn incomplete(lost: &[u32], problems: &[String]) -> anyhow::Error {
    let problems: String = problems.iter().map(|it| format!(" ({it})")).collect();
    anyhow!(
        "no survivor has a readable replica of {}{problems}, so no backup was made. Add other nodes \
         with --node-data or --endpoints, or take what is lost from an earlier backup with --lost-shards-from",
        named("shard", lost)
    )
}

/// Writes a shard's file. Returns it with the reason why the replica halted, if it did. The inner error is the
/// source's, which another source may not have.
async fn write(
    shard: u32,
    mut parts: Parts,
    destination: &Destination,
    progress: &ProgressBar,
) -> anyhow::Result<anyhow::Result<(Shard, Option<String>)>> {
    let (mut file, mut framed) = (destination.file(shard)?, Vec::new());
    let mut first = v1::SavedPart::default();
    while let Some(part) = parts.next().await {
        match part {
            Ok(part) if part.moment.is_some() => first = part,
            Ok(part) => {
                framed.clear();
                backup::write_chunk(&part.chunk, &mut framed)?;
                file.write(&framed).await?;
                progress.inc(framed.len() as u64);
            }
            Err(error) => {
                file.abort().await;
                return Ok(Err(error));
            }
        }
    }
    let v1::SavedPart { moment, halted, cluster_version, .. } = first;
    let v1::SavedMoment { term, index, revision, clock_ms } =
        moment.context("the node sent no snapshot")?;
    let clock = Timestamp::from_millisecond(i64::try_from(clock_ms)?)?;
    let Stored { file, bytes, sha256 } = file.finish().await?;
    let saved = Shard { shard, term, index, revision, clock, cluster_version, file, bytes, sha256 };
    Ok(Ok((saved, Some(halted).filter(|why| !why.is_empty()))))
}

/// Surveys the nodes at `endpoints`, and all that they know of. With `is_required`, fails if none answers.
async fn running(
    endpoints: &[String],
    is_required: bool,
    reporter: Reporter,
) -> anyhow::Result<Vec<Survivor>> {
    let mut addrs: BTreeSet<String> = endpoints.iter().cloned().collect();
    if let Ok(map) = admin::map(endpoints).await {
        addrs.extend(map.nodes.into_iter().map(|node| node.addr));
    }
    let asked = addrs.into_iter().map(|addr| async move {
        (admin::survey(&addr, v1::SurveyRequest::default()).await, addr)
    });
    let mut found: Vec<Survivor> = Vec::new();
    let mut has_full_disk = false;
    for (answer, addr) in join_all(asked).await {
        let is_known = |survey: &v1::SurveyReply| found.iter().any(|it| it.survey == *survey);
        match answer {
            // One node may have several addresses.
            Ok(Ok(survey)) if is_known(&survey) => {}
            Ok(Ok(survey)) => {
                found.push(Survivor { place: Place::Running { addr }, survey, is_kept: false })
            }
            // The system's error reaches us only as text.
            Ok(Err(status)) if status.message().contains("No space left on device") => {
                has_full_disk = true;
                reporter.note(&format!(
                    "skipping a node: {addr}: its disk has no room for a copy of its store, which may have later sales. \
                     Make room there, and run this command again"
                ));
            }
            Ok(Err(status)) => {
                reporter.note(&format!("skipping a node: {addr}: {}", admin::status_error(status)))
            }
            Err(error) => reporter.note(&format!("skipping a node: {error:#}")),
        }
    }
    ensure!(
        !found.is_empty() || !is_required || !has_full_disk,
        "a node's disk is too full to read its store. Make room outside its data directory, and run this command again"
    );
    ensure!(
        !found.is_empty() || !is_required,
        "no node answers with a readable store. If a stopped one has kept its disk, run this command on its machine \
         with --node-data and its data directory. Otherwise restore the last backup"
    );
    Ok(found)
}

/// Copies a stopped node's store, and surveys the copy.
async fn stopped(data: &Path, scratch: &Path) -> anyhow::Result<Survivor> {
    // The copy has the names, addresses and password hashes of all users.
    let copy = source::private_dir(scratch)?;
    let surveys: Vec<v1::SurveyReply> =
        read_survivor(data, copy.path(), &[])?.try_collect().await?;
    let mut survey = surveys.into_iter().next().context("rowlock-node printed nothing")?;

    // The cluster has gone on without a kept store, so that is a history of its own too.
    let is_kept = data.join(KEPT_LABEL).exists();
    survey.is_forked |= is_kept;
    Ok(Survivor { place: Place::Stopped { data: data.to_owned(), copy }, survey, is_kept })
}

impl Survivor {
    fn name(&self) -> String {
        match &self.place {
            Place::Running { .. } => format!("node {}", self.survey.node),
            Place::Stopped { data, .. } => {
                format!("node {} in {}", self.survey.node, data.display())
            }
        }
    }

    /// Returns the shards in which this node has committed another entry where an archive ends. Log ids don't show
    /// that, since an old copy can lead the same term as its original did.
    async fn shards_differing_from(&self, covered: &[Covered]) -> anyhow::Result<Vec<u32>> {
        if covered.iter().all(|end| end.checksum.is_none()) {
            return Ok(Vec::new());
        }

        let survey = self.place.survey(covered.iter().map(|end| end.index).collect()).await;
        let survey =
            survey.with_context(|| format!("compare {} with the log archive", self.name()))?;
        let differs = |replica: &&v1::SurvivingReplica| {
            let archived = covered.get(replica.shard as usize).and_then(|end| end.checksum);
            archived.zip(replica.entry_checksum).is_some_and(|(archived, own)| archived != own)
        };
        Ok(survey.replicas.iter().filter(differs).map(|replica| replica.shard).collect())
    }

    /// Returns the node's store if it has data. A running node also names those that it had before a repair.
    async fn stores(&self) -> Vec<(u64, u64)> {
        let v1::SurveyReply { node, incarnation, replicas, .. } = &self.survey;
        let mut stores = vec![*incarnation];
        if let Place::Running { addr } = &self.place
            && let Ok(look) = admin::look(addr).await
        {
            let own = look.record.into_iter().flat_map(|it| it.nodes).filter(|it| it.node == *node);
            stores.extend(
                own.flat_map(|it| it.discarded_stores).chain(look.store.map(|it| it.incarnation)),
            );
        }
        stores.into_iter().filter(|_| !replicas.is_empty()).map(|store| (*node, store)).collect()
    }

    /// Refuses a node whose store the location does not know, unless a recent repair may explain that.
    fn doubt(&self, reporter: Reporter) -> anyhow::Result<()> {
        let node = self.survey.node;
        ensure!(
            matches!(self.place, Place::Stopped { .. }),
            "node {node} was bootstrapped again, and has none of the data in --lost-shards-from: stop it, or restore \
             that location without a survivor"
        );
        reporter.note(&format!(
            "warning: node {node} has another store than --lost-shards-from knows. Unless it was repaired since the \
             last backup, it was bootstrapped again: then restore that location without it"
        ));
        Ok(())
    }

    /// Returns a shard's parts, and the last entry that they include. A halted replica ends before its log does.
    async fn open(&self, shard: u32) -> anyhow::Result<(LogId, Parts)> {
        let (v1::SavedMoment { term, index, .. }, parts) = self.open_with_moment(shard).await?;
        let surveyed = self
            .survey
            .replicas
            .iter()
            .find(|it| (it.shard, it.term, it.index) == (shard, term, index));
        let last = LogId { term, leader: surveyed.map(|it| it.leader), index };
        Ok((last, parts))
    }

    async fn open_with_moment(&self, shard: u32) -> anyhow::Result<(v1::SavedMoment, Parts)> {
        let mut parts = self.place.parts(shard).await?;
        let first = parts.try_next().await?.unwrap_or_default();
        let moment = first.moment.context("the node sent no snapshot")?;
        Ok((moment, stream::iter([Ok(first)]).chain(parts).boxed()))
    }
}

impl Place {
    /// Surveys the store again, for the checksum of one entry in each shard.
    async fn survey(&self, entry_indexes: Vec<u64>) -> anyhow::Result<v1::SurveyReply> {
        match self {
            Self::Running { addr } => {
                let request = v1::SurveyRequest { entry_indexes };
                admin::survey(addr, request).await?.map_err(admin::status_error)
            }
            Self::Stopped { data, copy } => {
                let flags: Vec<_> =
                    entry_indexes.iter().map(|index| format!("--entry-index={index}")).collect();
                let surveys: Vec<v1::SurveyReply> =
                    read_survivor(data, copy.path(), &flags)?.try_collect().await?;
                surveys.into_iter().next().context("rowlock-node printed nothing")
            }
        }
    }

    async fn parts(&self, shard: u32) -> anyhow::Result<Parts> {
        match self {
            Self::Running { addr } => {
                let request = v1::SaveSurvivorRequest { shard };
                let parts = admin::backup(addr).await?.save_survivor(request).await;
                Ok(parts
                    .map_err(admin::status_error)?
                    .into_inner()
                    .map_err(admin::status_error)
                    .boxed())
            }
            Self::Stopped { data, copy } => {
                read_survivor(data, copy.path(), &[format!("--shard={shard}")])
            }
        }
    }
}

/// A child process that ends when this is dropped.
struct Reader(Child);

impl Drop for Reader {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Runs `rowlock-node read-survivor`, and returns the messages that it prints. The stream ends with an error unless
/// the program succeeds.
fn read_survivor<M: Message + Default + 'static>(
    data: &Path,
    copy: &Path,
    flags: &[String],
) -> anyhow::Result<BoxStream<'static, anyhow::Result<M>>> {
    let errors = copy.join("errors");
    let mut command = Command::new(process::beside("rowlock-node")?);
    command.arg("read-survivor").arg("--data").arg(data).arg("--copy").arg(copy.join("store"));
    command.args(flags);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(File::create(&errors)?);
    let mut child = Reader(command.spawn().context("start rowlock-node")?);
    let printed = BufReader::new(child.0.stdout.take().context("read the output of rowlock-node")?);
    let messages = stream::try_unfold(
        (child, printed, errors),
        |(mut child, mut printed, errors)| async move {
            let read =
                tokio::task::spawn_blocking(move || (backup::read_chunk(&mut printed), printed));
            let (chunk, printed) = read.await?;
            if let Some(chunk) = chunk.context("read the output of rowlock-node")? {
                return Ok(Some((M::decode(&chunk[..])?, (child, printed, errors))));
            }
            let ended = child.0.wait()?;
            match std::fs::read_to_string(errors)?.trim() {
                _ if ended.success() => Ok(None),
                "" => bail!("rowlock-node failed: {ended}"),
                said => bail!("{said}"),
            }
        },
    );
    Ok(messages.boxed())
}

/// Chooses the most that a location has of the survivors' history.
fn earlier_of<'a>(
    catalog: &'a Catalog,
    cluster: &str,
    stores: &Stores,
    reporter: Reporter,
) -> anyhow::Result<Choice<'a>> {
    for problem in catalog.problems() {
        reporter.note(&format!("warning: {problem}"));
    }
    let mut candidates = catalog.lineage.candidates(cluster, stores).into_iter();
    let own = candidates.find(|it| catalog.newest_of(&it.name).is_some());
    let args = source::Args {
        from_cluster: Some(own.map_or(cluster, |it| &it.identity.id).to_owned()),
        allow_partial: true,
        ..source::Args::default()
    };
    source::choose(catalog, &args)
}

fn parts_of_file(dir: &Path, saved: &Shard) -> anyhow::Result<Parts> {
    let Shard { term, index, revision, clock, cluster_version, .. } = *saved;
    let clock_ms = u64::try_from(clock.as_millisecond())?;
    let moment = Some(v1::SavedMoment { term, index, revision, clock_ms });
    let first = v1::SavedPart { moment, cluster_version, ..v1::SavedPart::default() };
    let mut file = BufReader::new(File::open(dir.join(&saved.file))?);
    let chunks = std::iter::from_fn(move || backup::read_chunk(&mut file).transpose());
    let rest = chunks.map(|chunk| Ok(v1::SavedPart { chunk: chunk?.into(), ..Default::default() }));
    Ok(stream::iter(std::iter::once(Ok(first)).chain(rest)).boxed())
}
