//! `rowctl backup archive`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use rowlock_location::Location;
use tokio::signal::unix::{SignalKind, signal};

use crate::backup::keys::{RecipientArgs, Recipients};
use crate::backup::log_archive::follow::{self, Archiver, Summary};
use crate::backup::time::shown;
use crate::cmd::Context;

/// Time for the last entries after a signal.
const STOP_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// The location of the backups: a directory or s3://bucket/prefix.
    location: PathBuf,
    #[command(flatten)]
    recipients: RecipientArgs,
    /// Interval at which a busy shard writes a file, in seconds. Losing the cluster loses up to twice this.
    #[arg(long, value_name = "SECONDS", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=120))]
    every: u64,
    /// Stop once everything from before the start is archived.
    #[arg(long)]
    once: bool,
    /// Archive nothing, and tell the nodes that this archive has ended: they keep no entries for it any more, and
    /// its alerts end. Stop its archivers first. No file is deleted.
    #[arg(long, conflicts_with_all = ["once", "every"])]
    forget: bool,
}

pub(super) async fn run(args: &Args, context: &Context) -> anyhow::Result<bool> {
    let (endpoints, output) = (context.endpoints()?, context.output);
    if args.forget {
        let location = rowlock_location::name_of(&args.location)?;
        follow::forget(&endpoints, &location).await?;
        let text = format!("The nodes keep no entries for {location} any more.");
        output.show(&serde_json::json!({ "forgotten": location }), |_| text)?;
        return Ok(true);
    }
    let recipients = Recipients::read(&args.recipients)?;
    let archiver = Archiver::open(Location::create(&args.location)?, recipients, endpoints).await?;
    if args.once {
        archiver.catch_up().await?;
    } else {
        let (mut interrupt, mut terminate) =
            (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
        output.note(&format!("archiving to {}; Ctrl-C ends it", args.location.display()));
        tokio::select! {
            result = archiver.follow(Duration::from_secs(args.every)) => result?,
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        let last = tokio::time::timeout(STOP_WAIT_MAX, archiver.catch_up()).await;
        if let Err(error) = last.context("the cluster or the location does not answer").flatten() {
            tracing::warn!(error = format!("{error:#}"), "archive the last entries");
        }
    }
    output.show(&archiver.summary(), text)?;
    Ok(!archiver.has_gap())
}

fn text(summary: &Summary) -> String {
    let entries: u64 = summary.shards.iter().map(|shard| shard.entries).sum();
    let covered =
        summary.covered.map(|time| format!(" Every shard is archived up to {}.", shown(time)));
    let problem = summary.problem.as_ref().map(|problem| format!("\nBut {problem}."));
    format!(
        "{entries} entries copied.{}{}",
        covered.unwrap_or_default(),
        problem.unwrap_or_default()
    )
}
