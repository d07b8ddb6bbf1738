//! Checks a backup or a whole location, without a cluster.

use std::path::Path;

use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_base::signals::until_signal;
use rowlock_location::Location;
use serde::Serialize;

use crate::api_files::{self, Saved};
use crate::catalog::Catalog;
use crate::check::{self, FileReport};
use crate::log_archive::recipients;
use crate::{Manifest, source};

#[derive(Debug, Serialize)]
pub struct Verified {
    pub ok: bool,
    pub cluster: String,
    pub began: jiff::Timestamp,
    pub shards: Vec<VerifiedShard>,
    pub problems: Vec<String>,
    /// Things that events refer to and no shard has: they were made in the moment of the backup.
    pub missing: Vec<String>,
}

#[derive(Debug, Default, Serialize)]
pub struct VerifiedShard {
    pub shard: u32,
    pub revision: u64,
    /// Hash of the file that was checked.
    pub(crate) sha256: String,
    /// `None`: the state was not looked at.
    pub events: Option<u64>,
    pub bookings: Option<u64>,
    pub seats_held: Option<u64>,
    pub seats_sold: Option<u64>,
}

pub async fn verify(
    location: &Path,
    source: &source::Args,
    files_only: bool,
    reporter: Reporter,
) -> anyhow::Result<Verified> {
    source::sweep(&source.scratch(), reporter);
    let check = async {
        if source::is_single(location, source) {
            verify_single(location, (!files_only).then(|| source.scratch()).as_deref(), reporter)
                .await
        } else {
            verify_location(location, source, files_only, reporter).await
        }
    };
    until_signal(check, "the check is incomplete").await
}

async fn verify_single(
    dir: &Path,
    scratch: Option<&Path>,
    reporter: Reporter,
) -> anyhow::Result<Verified> {
    let mut verified = verify_plain(dir, scratch, reporter).await?;
    let catalog = Catalog::of_backups(&Location::open(dir)?).await?;
    verified.problems.extend(api_files::damaged_files(&catalog).await?);
    reporter.note(&api_files::describe(&Manifest::read(dir)?));
    Ok(Verified { ok: verified.problems.is_empty(), ..verified })
}

/// Without a time, checks all files of a location, and the latest state. With one, checks what its restore needs.
async fn verify_location(
    place: &Path,
    args: &source::Args,
    files_only: bool,
    reporter: Reporter,
) -> anyhow::Result<Verified> {
    let checks_all = args.at.is_none() || files_only;
    let catalog = match checks_all {
        true => Catalog::read(&Location::open(place)?).await?,
        false => source::read_catalog(place, args, reporter).await?,
    };
    let mut problems = Vec::new();
    if checks_all {
        problems = [catalog.problems(), source::damaged_files(&catalog, reporter).await].concat();
    }
    let mut api_problems = api_files::damaged_files(&catalog).await?;
    let manifest = match catalog
        .choose_history(args.from_cluster.as_deref())
        .ok()
        .or(catalog.backups.last())
    {
        Some(newest) if !problems.is_empty() => &newest.manifest,
        Some(_) | None => {
            let choice = source::choose(&catalog, args)?;
            args.confirm(&catalog, choice.reach.backup, reporter)?;
            Box::pin(note_keys(&catalog, &choice, reporter)).await?;
            if !files_only {
                let plain = source::build(&catalog, &choice, args, reporter).await?;
                let mut verified =
                    verify_plain(plain.dir(), Some(&args.scratch()), reporter).await?;
                if api_problems.is_empty() {
                    let saved =
                        Saved::of_restore(place, &choice.reach.backup.manifest, args).await?;
                    if let Some(warning) = saved.missing_keys().warning() {
                        reporter.note(&format!("warning: {warning}"));
                    }
                    api_problems.extend(saved.keys().await.err().map(|error| format!("{error:#}")));
                }
                verified.problems.extend(api_problems);
                return Ok(Verified { ok: verified.problems.is_empty(), ..verified });
            }
            &choice.reach.backup.manifest
        }
    };
    problems.extend(api_problems);
    let shards = manifest.shards.iter().map(|it| VerifiedShard {
        shard: it.shard,
        revision: it.revision,
        sha256: it.sha256.clone(),
        ..VerifiedShard::default()
    });
    let (cluster, began, shards) = (manifest.cluster.clone(), manifest.began, shards.collect());
    Ok(Verified { ok: problems.is_empty(), cluster, began, shards, problems, missing: Vec::new() })
}

/// Says which of the API servers' files a restore would bring back, and whether it needs an earlier secret key.
async fn note_keys(
    catalog: &Catalog,
    choice: &source::Choice<'_>,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let backup = choice.reach.backup;
    let summary = api_files::with_additions(catalog).await?.remove(&backup.name);
    reporter
        .note(&api_files::describe(&Manifest { api_files: summary, ..backup.manifest.clone() }));

    if let Some(warning) = recipients::warning(catalog, choice).await? {
        reporter.note(&format!("warning: {warning}"));
    }
    Ok(())
}

async fn verify_plain(
    dir: &Path,
    scratch: Option<&Path>,
    reporter: Reporter,
) -> anyhow::Result<Verified> {
    let progress = reporter.progress_of_bytes();
    progress.set_message("files");
    let check::Files { manifest, problems } = check::files(dir, &progress)?;
    progress.finish_and_clear();
    if let Some(report) = &manifest.survivor {
        reporter.note(&report.to_string());
    }
    let is_whole = |file: &str| !problems.iter().any(|(damaged, _)| damaged == file);
    let whole: Vec<&str> =
        manifest.shards.iter().map(|it| &*it.file).filter(|file| is_whole(file)).collect();
    let (mut audited, mut missing) = (Vec::new(), Vec::new());
    if let Some(scratch) = scratch {
        let (progress, work) = (reporter.progress("states"), source::private_dir(scratch)?);
        (audited, missing) = check::audit(dir, &whole, work.path(), &progress).await?;
        progress.finish_and_clear();
        if whole.len() < manifest.shards.len() {
            missing.clear();
        }
    }
    let mut problems: Vec<String> =
        problems.iter().map(|(file, reason)| format!("{file} is damaged: {reason}")).collect();
    let of = |file: &str| whole.iter().position(|it| *it == file).and_then(|at| audited.get(at));
    let shards = manifest.shards.iter().map(|shard| {
        let found = of(&shard.file);
        let sound = found.filter(|found| found.error.is_none());
        if let Some(FileReport { error, violations, .. }) = found {
            problems
                .extend(error.iter().chain(violations).map(|it| format!("{}: {it}", shard.file)));
        }
        VerifiedShard {
            shard: shard.shard,
            revision: shard.revision,
            sha256: shard.sha256.clone(),
            events: sound.map(|found| found.events),
            bookings: sound.map(|found| found.bookings),
            seats_held: sound.map(|found| found.seats_held),
            seats_sold: sound.map(|found| found.seats_sold),
        }
    });
    let shards = shards.collect();
    let ok = problems.is_empty();
    let Manifest { cluster, began, .. } = manifest;
    Ok(Verified { ok, cluster, began, shards, problems, missing })
}
