//! `rowctl backup prune`.

use std::path::{Path, PathBuf};

use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::mib;
use rowlock_cluster_backup::prune::{Policy, Pruned, Summary, prune};

use crate::cmd::output::{Output, REPORTER};

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// A directory or s3://bucket/prefix [default: the location in the cluster's folder].
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    location: Option<PathBuf>,
    #[command(flatten)]
    policy: Policy,
    /// Only show what would be deleted.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation. Required without a terminal.
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn run(args: &Args, defaults: &Defaults, output: Output) -> anyhow::Result<bool> {
    let location = defaults.location(args.location.as_deref())?;
    if !args.dry_run && !args.yes {
        confirm(args, &location, &prune(&location, args.policy, true).await?.summary)?;
    }
    let pruned = prune(&location, args.policy, args.dry_run).await?;
    output.show(&pruned, text)?;
    Ok(pruned.problems.is_empty())
}

fn confirm(args: &Args, location: &Path, planned: &Summary) -> anyhow::Result<()> {
    let (backups, segments) = (planned.deleted.len(), planned.segments_deleted);
    if backups == 0 && segments == 0 {
        return Ok(());
    }
    let warning = format!(
        "this deletes {backups} of {} backups and {segments} log segments in {}; --dry-run lists the backups",
        backups + planned.kept.len(),
        location.display()
    );
    REPORTER.confirm(&warning, "Delete them?", args.yes)
}

fn text(pruned: &Pruned) -> String {
    let Summary { kept, kept_branches, deleted, segments_deleted, bytes_deleted } = &pruned.summary;
    let verb = if pruned.dry_run { "would delete" } else { "deleted" };
    let mut lines: Vec<_> = deleted.iter().map(|name| format!("{verb} {name}")).collect();
    lines.extend(kept.iter().map(|name| format!("kept {name}")));
    lines.extend(kept_branches.iter().map(|name| {
        format!("kept the newest backup of {name}, which may have data of its own: `rowctl backup abandon` lets it expire")
    }));
    lines.push(format!("{verb} {segments_deleted} log segments; {} in all", mib(*bytes_deleted)));
    lines.extend(pruned.problems.iter().map(|problem| {
        format!("Problem: {problem}. The log that a restore may need is kept until this backup is repaired or removed.")
    }));
    lines.join("\n")
}
