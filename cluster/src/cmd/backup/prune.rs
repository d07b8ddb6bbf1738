//! `rowctl backup prune`.

use std::path::PathBuf;

use jiff::Timestamp;
use rowlock_location::Location;
use serde::Serialize;

use crate::backup::catalog::Catalog;
use crate::backup::mib;
use crate::backup::prune::{Plan, Policy, Summary};
use crate::cmd::Context;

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

#[derive(Serialize)]
struct Pruned<'a> {
    dry_run: bool,
    #[serde(flatten)]
    summary: Summary,
    problems: &'a [String],
}

pub(super) async fn run(args: &Args, context: &Context) -> anyhow::Result<bool> {
    let catalog = Catalog::read(&Location::open(&args.location)?).await?;
    let plan = Plan::of(&catalog, args.policy, Timestamp::now());
    if !args.dry_run {
        plan.carry_out().await?;
    }
    let pruned =
        Pruned { dry_run: args.dry_run, summary: plan.summary(), problems: &catalog.unreadable };
    context.output.show(&pruned, text)?;
    Ok(catalog.unreadable.is_empty())
}

fn text(pruned: &Pruned<'_>) -> String {
    let Summary { kept, deleted, segments_deleted, bytes_deleted } = &pruned.summary;
    let verb = if pruned.dry_run { "would delete" } else { "deleted" };
    let mut lines: Vec<_> = deleted.iter().map(|name| format!("{verb} {name}")).collect();
    lines.extend(kept.iter().map(|name| format!("kept {name}")));
    lines.push(format!("{verb} {segments_deleted} log segments; {} in all", mib(*bytes_deleted)));
    lines.extend(pruned.problems.iter().map(|problem| {
        format!("Problem: {problem}. No log segment is deleted until this backup is repaired or removed.")
    }));
    lines.join("\n")
}
