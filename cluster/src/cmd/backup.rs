//! `rowctl backup`: saves a cluster in a directory, and restores it into a new cluster.

use std::path::{Path, PathBuf};
use std::time::Instant;

use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use super::Context;
use crate::admin;
use crate::backup::check::{self, FileReport};
use crate::backup::create::{Plan, create};
use crate::backup::restore::{Restored, begin};
use crate::backup::{Manifest, mib};
use crate::output::{Output, table};

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Save the state of a running cluster.
    ///
    /// Sales continue meanwhile. Everything that was acknowledged before is in the backup. It contains names,
    /// addresses and password hashes: protect it like the disks of nodes.
    ///
    /// Example: rowctl backup create --endpoints 10.0.0.1:6800 /backup/2026-12-21
    #[command(verbatim_doc_comment)]
    Create {
        /// Directory that does not exist yet.
        dir: PathBuf,
        /// Read no faster than this from the cluster.
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
        mib_per_second: Option<u32>,
    },
    /// Check a backup, without a cluster: its files, and every invariant of the state in them.
    Verify {
        dir: PathBuf,
        /// Directory for unpacking the state of one shard at a time [default: the directory for temporary files].
        #[arg(long)]
        scratch: Option<PathBuf>,
        /// Only compare the files with their hashes.
        #[arg(long)]
        files_only: bool,
    },
    /// Begin a new cluster with the state of a backup.
    ///
    /// Start its nodes as usual, but without --bootstrap, with a new cluster id (--cluster) and with as many shards as
    /// the backup has (--shards). Any number of nodes will do.
    ///
    /// Example: rowctl backup restore --endpoints 10.0.1.1:6800 /backup/2026-12-21
    #[command(verbatim_doc_comment)]
    Restore { dir: PathBuf },
}

pub async fn run(args: Args, context: &Context) -> anyhow::Result<bool> {
    match args.action {
        Action::Create { dir, mib_per_second } => save(&dir, mib_per_second, context).await,
        Action::Verify { dir, scratch, files_only } => {
            let scratch = scratch.unwrap_or_else(std::env::temp_dir);
            verify(&dir, (!files_only).then_some(&*scratch), context)
        }
        Action::Restore { dir } => {
            let endpoints = context.endpoints()?;
            let restored = begin(&endpoints, &dir, context.output).await?;
            context.output.show(&restored, text_of_restored)?;
            Ok(true)
        }
    }
}

#[derive(Serialize)]
struct Created<'a> {
    dir: &'a Path,
    seconds: f64,
    bytes: u64,
    #[serde(flatten)]
    manifest: &'a Manifest,
}

async fn save(dir: &Path, mib_per_second: Option<u32>, context: &Context) -> anyhow::Result<bool> {
    let (mut interrupt, mut terminate) =
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let began = Instant::now();
    let progress = Output::count_of_bytes();
    let plan = Plan { mib_per_second, progress: progress.clone() };
    let work = async {
        let map = admin::map(&context.endpoints()?).await?;
        create(&context.connect().await?, &map, dir, &plan).await
    };
    // Dropping the work removes the partial backup.
    let manifest = tokio::select! {
        manifest = work => manifest?,
        _ = interrupt.recv() => anyhow::bail!("interrupted; there is no backup"),
        _ = terminate.recv() => anyhow::bail!("interrupted; there is no backup"),
    };
    progress.finish_and_clear();
    let (seconds, bytes) = (began.elapsed().as_secs_f64(), manifest.bytes());
    context.output.show(&Created { dir, seconds, bytes, manifest: &manifest }, text_of_created)?;
    Ok(true)
}

fn text_of_created(created: &Created<'_>) -> String {
    let rows = created.manifest.shards.iter().map(|shard| {
        vec![
            shard.shard.to_string(),
            shard.revision.to_string(),
            shard.clock.strftime("%FT%TZ").to_string(),
            mib(shard.bytes),
        ]
    });
    format!(
        "{}\n\n{} holds what was acknowledged before {} ({}, {:.1} s).",
        table(&["SHARD", "REVISION", "CLOCK", "SIZE"], rows),
        created.dir.display(),
        created.manifest.began.strftime("%FT%TZ"),
        mib(created.bytes),
        created.seconds,
    )
}

#[derive(Serialize)]
struct Verified {
    ok: bool,
    cluster: String,
    began: jiff::Timestamp,
    shards: Vec<VerifiedShard>,
    problems: Vec<String>,
    /// Things that events refer to and no shard has: they were made in the moment of the backup.
    missing: Vec<String>,
}

#[derive(Serialize)]
struct VerifiedShard {
    shard: u32,
    revision: u64,
    /// `None`: the state was not looked at.
    events: Option<u64>,
    bookings: Option<u64>,
    seats_held: Option<u64>,
    seats_sold: Option<u64>,
}

fn verify(dir: &Path, scratch: Option<&Path>, context: &Context) -> anyhow::Result<bool> {
    let progress = Output::progress_of_bytes();
    progress.set_message("files");
    let check::Files { manifest, problems } = check::files(dir, &progress)?;
    progress.finish_and_clear();
    let is_whole = |file: &str| !problems.iter().any(|(damaged, _)| damaged == file);
    let whole: Vec<&str> =
        manifest.shards.iter().map(|it| &*it.file).filter(|file| is_whole(file)).collect();
    let (mut audited, mut missing) = (Vec::new(), Vec::new());
    if let Some(scratch) = scratch {
        let progress = Output::progress("states");
        (audited, missing) = check::audit(dir, &whole, scratch, &progress)?;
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
            events: sound.map(|found| found.events),
            bookings: sound.map(|found| found.bookings),
            seats_held: sound.map(|found| found.seats_held),
            seats_sold: sound.map(|found| found.seats_sold),
        }
    });
    let shards = shards.collect();
    let ok = problems.is_empty();
    let Manifest { cluster, began, .. } = manifest;
    let verified = Verified { ok, cluster, began, shards, problems, missing };
    context.output.show(&verified, text_of_verified)?;
    Ok(ok)
}

fn text_of_verified(verified: &Verified) -> String {
    let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let rows = verified.shards.iter().map(|shard| {
        vec![
            shard.shard.to_string(),
            shard.revision.to_string(),
            number(shard.events),
            number(shard.bookings),
            number(shard.seats_held),
            number(shard.seats_sold),
        ]
    });
    let head = ["SHARD", "REVISION", "EVENTS", "BOOKINGS", "HELD", "SOLD"];
    let mut text = format!("{}\n\n", table(&head, rows));
    for missing in &verified.missing {
        text += &format!("Made in the moment of the backup, and not in it: {missing}.\n");
    }
    let looked = verified.shards.iter().all(|shard| shard.events.is_some());
    text += &match (verified.ok, looked) {
        (true, true) => "The files are whole and every invariant holds.".to_owned(),
        (true, false) => "The files are whole.".to_owned(),
        (false, _) => verified.problems.join("\n"),
    };
    text
}

fn text_of_restored(restored: &Restored) -> String {
    let rows = restored.shards.iter().map(|shard| {
        let nodes: Vec<_> = shard.nodes.iter().map(u64::to_string).collect();
        vec![shard.shard.to_string(), shard.revision.to_string(), nodes.join(", ")]
    });
    let shards = table(&["SHARD", "REVISION", "NODES"], rows);
    format!("{shards}\n\nThe cluster serves. `rowctl verify` compares its replicas.")
}
