//! `rowctl backup archive`.

use std::path::PathBuf;
use std::time::Duration;

use rowlock_cluster_backup::api_files;
use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::keys::RecipientArgs;
use rowlock_cluster_backup::log_archive::follow::Summary;
use rowlock_cluster_backup::log_archive::service;
use rowlock_cluster_backup::time::shown;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// The location of the backups: a directory or s3://bucket/prefix [default: the location in the
    /// cluster's folder].
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    location: Option<PathBuf>,
    #[command(flatten)]
    recipients: RecipientArgs,
    #[command(flatten)]
    api_files: api_files::Args,
    /// Interval at which a busy shard writes a file, in seconds. Losing the cluster loses up to twice this.
    #[arg(long, value_name = "SECONDS", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=120))]
    every: u64,
    /// Stop once everything from before the start is archived.
    #[arg(long)]
    pub(super) once: bool,
    /// Archive nothing, and tell the nodes that this archive has ended: they keep no entries for it any more, and
    /// its alerts end. Stop its archivers first. No file is deleted.
    #[arg(long, conflicts_with_all = ["once", "every"])]
    pub(super) forget: bool,
    /// With --forget: do not ask for confirmation. Required without a terminal.
    #[arg(long, short, requires = "forget")]
    yes: bool,
}

pub(super) async fn run(
    args: &Args,
    defaults: &Defaults,
    context: &Context,
    output: Output,
) -> anyhow::Result<bool> {
    if args.forget {
        let Some(location) = &args.location else {
            usage!("--forget needs the location whose archive has ended");
        };
        let warning = format!(
            "the nodes delete the log entries that {} lacks, and no longer report that it is behind",
            location.display()
        );
        context.reporter.confirm(&warning, "End this archive?", args.yes)?;

        let location = service::forget(context, location).await?;
        let text = format!("The nodes keep no entries for {location} any more.");
        output.show(&serde_json::json!({ "forgotten": location }), |_| text)?;
        return Ok(true);
    }

    let location = defaults.location(args.location.as_deref())?;
    let recipients = defaults.recipients(&location, &args.recipients);
    let interval = (!args.once).then(|| Duration::from_secs(args.every));
    let archived = service::run(context, &location, &recipients, &args.api_files, interval).await?;
    output.show(&archived.summary, text)?;
    Ok(!archived.has_gap)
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
