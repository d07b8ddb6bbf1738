//! `rowctl backup merge`.

use std::path::PathBuf;

use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::log_archive::merge::{Merged, merge};
use rowlock_cluster_base::context::Context;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// The location of the backups: a directory or s3://bucket/prefix [default: the location in the
    /// cluster's folder].
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    location: Option<PathBuf>,
    /// Merge only segments that are older than this.
    #[arg(long, value_name = "N", default_value_t = 60)]
    older_than_minutes: u32,
}

pub(super) async fn run(
    args: &Args,
    defaults: &Defaults,
    context: &Context,
    output: Output,
) -> anyhow::Result<bool> {
    let location = defaults.location(args.location.as_deref())?;
    let progress = context.reporter.progress("segments");
    let merged = merge(&location, u64::from(args.older_than_minutes) * 60_000, &progress).await;
    progress.finish_and_clear();
    let merged = merged?;
    output.show(&merged, text)?;
    Ok(merged.problems.is_empty())
}

fn text(Merged { segments_written, segments_deleted, problems }: &Merged) -> String {
    let mut lines = vec![format!(
        "Merged segments written: {segments_written}. Old segments deleted: {segments_deleted}."
    )];
    lines.extend(problems.iter().map(|problem| format!("problem: {problem}")));
    lines.join("\n")
}
