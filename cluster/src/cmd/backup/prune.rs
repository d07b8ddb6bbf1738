//! `rowctl backup prune`.

use std::path::PathBuf;

use crate::backup::mib;
use crate::backup::prune::{Policy, Pruned, Summary, prune};
use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// A directory or s3://bucket/prefix.
    location: PathBuf,
    #[command(flatten)]
    policy: Policy,
    /// Only show what would be deleted.
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn run(args: &Args, output: Output) -> anyhow::Result<bool> {
    let pruned = prune(&args.location, args.policy, args.dry_run).await?;
    output.show(&pruned, text)?;
    Ok(pruned.problems.is_empty())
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
        format!("Problem: {problem}. No log segment is deleted until this backup is repaired or removed.")
    }));
    lines.join("\n")
}
