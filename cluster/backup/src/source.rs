//! Turns a location into a plain backup in a local directory, which `restore` and `verify` take: chooses the backup,
//! downloads and decrypts it, and replays the log archive on it.
//!
//! Invariants:
//! - The result is exactly the time that was asked for, or an error. It is never a nearby time, unless
//!   `--allow-partial` says so. Without a time, each shard gets the most that exists (`ends.rs`).
//! - For the same time, the result is the same bytes, so an interrupted restore can be repeated.
//! - Every file is compared with its hash before it is decrypted, so damage is never taken for a wrong key.

mod ends;
pub mod scratch;

use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context as _, bail, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_cluster_base::process;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::Location;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};

pub(super) use self::ends::ShardPlan;
pub use self::ends::{Choice, LogId, ShardEnd, Source};
pub use self::scratch::{PrivateDir, private_dir, sweep};
use super::catalog::{Backup, Catalog, Reach};
use super::keys::Identities;
use super::log_archive::{Archive, Segment};
use super::time::{self, At, shown};
use super::{MANIFEST, Manifest, SUMS, Shard, check, file_of, survivor};

/// Segments that are downloaded at a time.
const SEGMENTS_IN_FLIGHT: usize = 16;

#[derive(Clone, Debug, Default, clap::Args)]
#[group(id = "source")]
pub struct Args {
    /// Replay the log archive up to this time, which must have a zone: 2026-12-21T14:02:00Z,
    /// 2026-12-21T15:02:00+01:00 [default: latest, the most that the location has of each shard].
    #[arg(long, value_name = "TIME")]
    pub at: Option<At>,
    /// Take a shard whose log archive has a gap, or ends before --at, as far as it goes. The others are not cut.
    #[arg(long)]
    pub allow_partial: bool,
    /// File with the age secret key, for an encrypted backup.
    #[arg(long, env = "ROWLOCK_BACKUP_IDENTITY", value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// Id of the old cluster, or its first digits, if the location has backups of several. A history's name or id from
    /// `rowctl backup list` works too.
    #[arg(long, value_name = "ID")]
    pub from_cluster: Option<String>,
    /// Directory for the decrypted and replayed backup, and for unpacking one shard at a time [default: the directory
    /// for temporary files].
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
    /// True if a doubtful choice of history needs a confirmation.
    #[arg(skip)]
    pub asks: bool,
    /// True if the operator gives up the sales that the new cluster has made since an earlier restore.
    #[arg(skip)]
    pub drops_later_sales: bool,
    /// Id of the new cluster, if a restore into it has begun before. It may have backups of its own by now.
    #[arg(skip)]
    pub repeats_into: Option<String>,
}

impl Args {
    pub fn scratch(&self) -> PathBuf {
        self.scratch.clone().unwrap_or_else(std::env::temp_dir)
    }

    /// Warns if the choice of `backup` passes over a history that may be the real one.
    pub fn confirm(
        &self,
        catalog: &Catalog,
        backup: &Backup,
        reporter: Reporter,
    ) -> anyhow::Result<()> {
        let at = if let Some(At::Time(at)) = self.at { Some(at) } else { None };
        let doubt = catalog.doubt(&backup.history, self.from_cluster.as_deref(), at);
        let Some(doubt) = doubt else { return Ok(()) };

        reporter.note(&format!("warning: {doubt}"));
        if self.asks { reporter.agree("Restore this history?") } else { Ok(()) }
    }
}

/// A plain backup in a local directory.
#[derive(Debug)]
pub enum Plain {
    InPlace(PathBuf),
    /// Deleted when dropped.
    Temporary(PrivateDir),
}

impl Plain {
    pub fn dir(&self) -> &Path {
        match self {
            Self::InPlace(dir) => dir,
            Self::Temporary(dir) => dir.path(),
        }
    }
}

/// Returns true if `place` is one plain backup and nothing else, or no directory at all.
pub fn is_single(place: &Path, args: &Args) -> bool {
    let is_plain = || {
        place.join(MANIFEST).exists()
            && !Manifest::read(place).is_ok_and(|manifest| manifest.is_encrypted())
            && !super::destination::holds_many(place)
    };
    let chooses = args.at.is_some() || args.from_cluster.is_some();
    rowlock_location::url(place).is_none() && (!place.is_dir() || (!chooses && is_plain()))
}

/// Returns the state that `args` ask for.
pub async fn prepare(place: &Path, args: &Args, reporter: Reporter) -> anyhow::Result<Plain> {
    prepare_if(place, args, reporter, async |_| Ok(())).await
}

/// Like [`prepare`], but downloads nothing unless `fits` accepts the backup that was chosen.
pub async fn prepare_if(
    place: &Path,
    args: &Args,
    reporter: Reporter,
    fits: impl AsyncFnOnce(&Manifest) -> anyhow::Result<()>,
) -> anyhow::Result<Plain> {
    sweep(&args.scratch(), reporter);
    if is_single(place, args) {
        fits(&Manifest::read(place)?).await?;
        return Ok(Plain::InPlace(place.to_owned()));
    }
    let catalog = read_catalog(place, args, reporter).await?;
    let choice = choose(&catalog, args)?;
    args.confirm(&catalog, choice.reach.backup, reporter)?;
    fits(&choice.reach.backup.manifest).await?;
    build(&catalog, &choice, args, reporter).await
}

/// Lists what a restore with `args` may need.
pub async fn read_catalog(
    place: &Path,
    args: &Args,
    reporter: Reporter,
) -> anyhow::Result<Catalog> {
    catalog_of(Location::open(place)?, args, reporter).await
}

pub async fn catalog_of(
    location: Location,
    args: &Args,
    reporter: Reporter,
) -> anyhow::Result<Catalog> {
    let _listing = reporter.spinner("listing the location");
    let at = match args.at {
        Some(At::Time(at)) => Some(at),
        Some(At::Latest) | None => None,
    };
    let sources = |mut catalog: Catalog| {
        if let Some(cluster) = &args.repeats_into {
            catalog.leave_out_restored(cluster)?;
        }
        anyhow::Ok(catalog)
    };
    let recent = sources(Catalog::read_from(&location, at).await?)?;
    let chosen = choose(&recent, args).ok().map(|choice| choice.reach.backup);
    // A refusal names all times that can be restored, and an earlier backup needs more of the log.
    match chosen
        .is_some_and(|it| recent.base_at(&it.history, at).is_none_or(|base| base.name == it.name))
    {
        true => Ok(recent),
        false => sources(Catalog::read(&location).await?),
    }
}

pub fn choose<'a>(catalog: &'a Catalog, args: &Args) -> anyhow::Result<Choice<'a>> {
    let location = &catalog.location;
    let from_cluster = args.from_cluster.as_deref();
    let named = catalog.named(from_cluster);
    let backups =
        catalog.backups.iter().filter(|backup| named.iter().any(|it| it.name == backup.history));
    let backups: Vec<&Backup> = backups.collect();
    if backups.is_empty() {
        let prefix = from_cluster.unwrap_or_default();
        ensure!(catalog.unreadable.is_empty(), catalog.unreadable.join("; "));
        ensure!(catalog.backups.is_empty(), "{location} holds no backup of cluster {prefix}");
        ensure!(
            location.dir().is_some(),
            "{location} holds no backup: create one with `rowctl backup create`. If the bucket keeps versions, deleted \
             backups can be brought back: see docs/operate/backups.md#deleted-backups"
        );
        bail!("{location} holds no backup: create one with `rowctl backup create`");
    }
    let explained = |error| anyhow::anyhow!("{error}.\n{}", restorable(catalog));
    let Some(At::Time(at)) = args.at else {
        return latest(catalog, catalog.choose_history(from_cluster).map_err(explained)?, args);
    };
    let reaches = backups.iter().map(|backup| catalog.reach(backup));
    let covers_a_shard = |reach: &Reach<'_>| {
        reach.backup.earliest() <= at
            && reach.chains.iter().any(|it| time::to_ms(at) <= it.until_ms)
    };
    let covers = |reach: &Reach<'_>| {
        reach.window().is_some_and(|it| it.from <= at && at <= it.until)
            || (args.allow_partial && covers_a_shard(reach))
    };
    let mut covering: Vec<_> = reaches.filter(covers).collect();
    let histories: Vec<_> = covering.iter().map(|it| it.backup.history.as_str()).collect();
    let history = catalog.choose_history_at(from_cluster, at, &histories).map_err(explained)?;
    covering.retain(|it| Some(it.backup.history.as_str()) == history);
    if let Some(reach) = covering.pop() {
        return Ok(Choice::new(catalog, reach, Some(at)));
    }
    let mut reasons = vec![format!("{} can't be restored", shown(at))];
    match backups.iter().rfind(|backup| backup.earliest() <= at) {
        Some(base) => {
            let reach = catalog.reach(base);
            reasons.extend(reach.gaps().map(ToString::to_string));
            let archive =
                catalog.archives.get(&base.history).filter(|_| reach.gaps().next().is_none());
            reasons.extend(archive.and_then(|it| it.idle_note(time::to_ms(at))));
            let partly =
                "only some shards reach it, and --allow-partial takes the others as far as they go";
            reasons.extend(covers_a_shard(&reach).then(|| partly.to_owned()));
        }
        None => reasons.push("every backup is newer".to_owned()),
    }
    reasons.extend(catalog.unreadable.iter().cloned());
    reasons.extend(catalog.archives.values().filter_map(|archive| archive.problem.clone()));
    bail!("{}. {}", reasons.join(": "), restorable(catalog))
}

/// Chooses the newest state, unless something suggests that there was a newer one.
fn latest<'a>(catalog: &'a Catalog, newest: &'a Backup, args: &Args) -> anyhow::Result<Choice<'a>> {
    let choice = Choice::most(catalog, newest);
    let damaged = choice.archive.and_then(|it| it.problem.clone());
    let doubts: Vec<_> = catalog.unreadable.iter().cloned().chain(damaged).collect();
    ensure!(
        doubts.is_empty() || args.allow_partial,
        "{}. So the latest state can't be restored: take what is readable with --allow-partial, or name a time with \
         --at, or a backup such as {}. {}",
        doubts.join("; "),
        newest.files,
        restorable(catalog)
    );
    check_gaps(catalog, &Vec::from_iter(choice.estimates()), args)?;
    ensure!(args.at.is_none() || choice.archive.is_some(), restorable(catalog));
    if rowlock_proto::build::HAS_TEST_HOOKS
        && std::env::var("ROWLOCK_INJECTED_BUG").is_ok_and(|bug| bug == "restore-cut-at-slowest")
    {
        let mut choice = choice;
        choice.at = choice.ends().iter().map(|end| end.until).min();
        return Ok(choice);
    }
    Ok(choice)
}

pub(super) fn check_gaps(
    catalog: &Catalog,
    plans: &[ShardPlan<'_>],
    args: &Args,
) -> anyhow::Result<()> {
    let gaps: Vec<_> = plans.iter().filter_map(|plan| Some(plan.gap?.to_string())).collect();
    ensure!(
        gaps.is_empty() || args.allow_partial,
        "{}. So the latest state can't be restored: take each shard as far as it goes with --allow-partial, or name a \
         time with --at. {}",
        gaps.join("; "),
        restorable(catalog)
    );
    Ok(())
}

/// Says which times can be restored.
fn restorable(catalog: &Catalog) -> String {
    let location = &catalog.location;
    if catalog.archives.is_empty() {
        return format!(
            "{location} has no log archive: name the location that `rowctl backup archive` writes to, or restore a \
             backup without --at"
        );
    }
    let windows = catalog.windows().into_iter().map(|window| {
        format!(
            "from {} to {} (cluster {})",
            shown(window.from),
            shown(window.until),
            window.history
        )
    });
    match windows.collect::<Vec<_>>().join(", and ") {
        none if none.is_empty() => format!("The archive in {location} has no backup to start from"),
        windows => format!("The archive covers the times {windows}"),
    }
}

/// Downloads, decrypts and replays.
pub async fn build(
    catalog: &Catalog,
    choice: &Choice<'_>,
    args: &Args,
    reporter: Reporter,
) -> anyhow::Result<Plain> {
    let Choice { reach: Reach { backup, chains }, at, .. } = choice;
    let manifest = &backup.manifest;
    let keys = Identities::read(args.identity.as_deref())?;
    if manifest.is_encrypted() {
        keys.require(&backup.files.to_string())?;
    }
    let plans = choice.plans(&keys).await?;
    check_gaps(catalog, &plans, args)?;
    for problem in catalog.problems().iter().filter(|_| args.allow_partial) {
        reporter.note(&format!("warning: {problem}"));
    }
    let is_one_backup = chains.is_empty() && plans.iter().all(|it| it.backup.name == backup.name);
    reporter.note(&match (at, is_one_backup) {
        (Some(at), _) => format!(
            "building the state as of {} from backup {} and the log archive",
            shown(*at),
            backup.files
        ),
        (None, true) => format!(
            "building the state as of {} from backup {}",
            shown(manifest.began),
            backup.files
        ),
        (None, false) => {
            format!("building the latest state of each shard from backup {} on", backup.files)
        }
    });
    if let Some(dir) = backup.files.dir().filter(|_| is_one_backup && !manifest.is_encrypted()) {
        return Ok(Plain::InPlace(dir.to_owned()));
    }
    let progress = reporter.progress_of_bytes();
    progress.set_length(plans.iter().map(ShardPlan::work_bytes).sum());
    let result = private_dir(&args.scratch())?;
    let (mut shards, mut ends) = (Vec::new(), Vec::new());
    for plan in &plans {
        let state = Box::pin(build_shard(choice, plan, &keys, result.path(), &progress)).await?;
        let index = if at.is_some() { state.index } else { plan.end.index };
        let left_behind = plan.end.left_behind + plan.end.index.saturating_sub(index);
        ends.push(ShardEnd { index, left_behind, estimated: false, ..plan.end });
        shards.push(state);
    }
    progress.finish_and_clear();
    ShardEnd::note_left_behind(&ends, reporter);
    let earliest = ends.iter().map(|end| end.until).min().filter(|_| !is_one_backup);
    let survivor = survivor::Report::of_plans(&plans);
    let plain = Manifest {
        began: earliest.unwrap_or(manifest.began),
        survivor,
        shards,
        ends,
        ..manifest.clone()
    };
    let (text, sums) = plain.encrypted_for(Vec::new()).texts()?;
    fs::write(result.path().join(MANIFEST), text)?;
    fs::write(result.path().join(SUMS), sums)?;
    Ok(Plain::Temporary(result))
}

/// Writes the plain file of one shard into `dir`.
pub(super) async fn build_shard(
    choice: &Choice<'_>,
    plan: &ShardPlan<'_>,
    keys: &Identities,
    dir: &Path,
    progress: &ProgressBar,
) -> anyhow::Result<Shard> {
    let (number, mut state) = (plan.file.shard, plan.file.clone());
    let (work, to) = (private_dir(dir)?, dir.join(file_of(number)));
    progress.set_message(format!("reading shard {number}"));
    let base = fetch(plan.backup, plan.file, keys, work.path(), progress).await?;
    // For a time, the bytes must not depend on whether later segments exist.
    match choice.archive.filter(|_| choice.at.is_some() || !plan.segments.is_empty()) {
        Some(archive) => {
            let log = work.path().join("log");
            progress.set_message(format!("reading the log of shard {number}"));
            fetch_log(archive, plan.segments, keys, &log, progress).await?;
            progress.set_message(format!("replaying shard {number}"));
            let replayed = replay(plan.file, &base, &log, choice.at, &to).await;
            state = replayed.with_context(|| format!("replay shard {number}"))?;
        }
        None => fs::rename(base, &to)?,
    }
    let hashed = tokio::task::spawn_blocking(move || check::hash(&to, &ProgressBar::hidden()));
    let (bytes, sha256) = hashed.await??;
    progress.inc(plan.bytes());
    Ok(Shard { file: file_of(number), bytes, sha256, ..state })
}

/// Copies a shard's file as it is stored. Fails if it is not what the manifest says.
pub(super) async fn download(
    backup: &Backup,
    shard: &Shard,
    to: &mut impl Write,
    progress: &ProgressBar,
) -> anyhow::Result<()> {
    let name = format!("{}/{}", backup.files, shard.file);
    let pieces = backup.files.stream(&shard.file).await?;
    let mut pieces = pieces.with_context(|| format!("{name} is missing"))?;
    let (mut bytes, mut hash) = (0, Sha256::new());
    while let Some(piece) = pieces.try_next().await? {
        hash.update(&piece);
        bytes += piece.len() as u64;
        to.write_all(&piece).context("write to the scratch directory (--scratch)")?;
        progress.inc(piece.len() as u64);
    }
    match check::difference(shard, bytes, &hex::encode(hash.finalize())) {
        Some(reason) => bail!("{name} is damaged: {reason}"),
        None => Ok(()),
    }
}

/// Puts the plain file of a shard into `work`, and returns its path.
pub(super) async fn fetch(
    backup: &Backup,
    shard: &Shard,
    keys: &Identities,
    work: &Path,
    progress: &ProgressBar,
) -> anyhow::Result<PathBuf> {
    let (stored, plain) = (work.join(&shard.file), work.join(file_of(shard.shard)));
    download(backup, shard, &mut File::create(&stored)?, progress).await?;
    if backup.manifest.is_encrypted() {
        let (from, mut to) = (progress.wrap_read(File::open(&stored)?), File::create(&plain)?);
        progress.set_message(format!("decrypting shard {}", shard.shard));
        let (keys, name) = (keys.clone(), format!("{}/{}", backup.files, shard.file));
        let decrypted = tokio::task::spawn_blocking(move || keys.decrypt(&name, from, &mut to));
        let recipients = backup.manifest.recipients.join(", ");
        decrypted.await?.with_context(|| format!("the backup is encrypted for {recipients}"))?;
        fs::remove_file(stored)?;
    }
    Ok(plain)
}

/// Writes the entries of `segments` to a file, as `rowlock-node` reads them.
pub(super) async fn fetch_log(
    archive: &Archive,
    segments: &[&Segment],
    keys: &Identities,
    to: &Path,
    progress: &ProgressBar,
) -> anyhow::Result<()> {
    let mut file = BufWriter::new(File::create(to)?);
    let parts = segments.iter().map(|segment| async move {
        archive.parts(segment, keys).await.inspect(|_| progress.inc(segment.bytes))
    });
    let mut parts = stream::iter(parts).buffered(SEGMENTS_IN_FLIGHT);
    let writing = "write to the scratch directory (--scratch)";
    while let Some(segment) = parts.try_next().await? {
        for part in segment {
            rowlock_proto::backup::write_chunk(&part, &mut file).context(writing)?;
        }
    }
    file.flush().context(writing)
}

/// Report of `rowlock-node replay-log`.
#[derive(Deserialize)]
struct Replayed {
    term: u64,
    index: u64,
    revision: u64,
    clock_ms: u64,
    cluster_version: u32,
}

/// Writes the state at `at`, or at the end, to the file `to`, and returns its position. `rowlock-node` does the work.
async fn replay(
    shard: &Shard,
    base: &Path,
    log: &Path,
    at: Option<Timestamp>,
    to: &Path,
) -> anyhow::Result<Shard> {
    let mut command = tokio::process::Command::new(process::beside("rowlock-node")?);
    command.args(["replay-log", "--shard", &shard.shard.to_string()]);
    command.args(["--until-ms", &at.map_or(u64::MAX, time::to_ms).to_string()]);
    command.arg("--snapshot").arg(base).arg("--log").arg(log).arg("--to").arg(to);
    command.arg("--scratch").arg(log.with_file_name("store"));
    let ended = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
    let ended = ended.context("start rowlock-node")?;
    let said = String::from_utf8_lossy(&ended.stderr);
    ensure!(ended.status.success(), "{} (rowlock-node: {})", said.trim(), ended.status);
    let Replayed { term, index, revision, clock_ms, cluster_version } =
        serde_json::from_slice(&ended.stdout).context("read the output of rowlock-node")?;
    let clock = time::from_ms(clock_ms);
    Ok(Shard { term, index, revision, clock, cluster_version, ..shard.clone() })
}

/// Compares the stored files of all backups and archives with their hashes, and returns the faults.
pub async fn damaged_files(catalog: &Catalog, reporter: Reporter) -> Vec<String> {
    let segments =
        || catalog.archives.values().flat_map(|it| it.all().map(move |segment| (it, segment)));
    let progress = reporter.progress_of_bytes().with_message("files");
    let sizes = catalog.backups.iter().map(|backup| backup.manifest.bytes());
    progress.set_length(sizes.chain(segments().map(|(_, segment)| segment.bytes)).sum());
    let mut errors = Vec::new();
    for backup in &catalog.backups {
        for shard in &backup.manifest.shards {
            errors.extend(download(backup, shard, &mut std::io::sink(), &progress).await.err());
        }
    }
    let checks = segments().map(|(archive, segment)| {
        progress.inc(segment.bytes);
        archive.stored(segment)
    });
    let mut checks = stream::iter(checks).buffered(SEGMENTS_IN_FLIGHT);
    while let Some(checked) = checks.next().await {
        errors.extend(checked.err());
    }
    progress.finish_and_clear();
    errors.iter().map(|error| format!("{error:#}")).collect()
}
