//! `rowctl doctor`: what is wrong, why, and what to run.

use std::path::PathBuf;

use rowlock_cluster_admin::diagnosis::facts::{Facts, quoted};
use rowlock_cluster_admin::diagnosis::findings::Report;
use rowlock_cluster_admin::diagnosis::starting::settled_facts;
use rowlock_cluster_backup::log_archive::inspect;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_init::{cluster_file_of, read_succession};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Also read this location of backups, instead of relying on its archiver's last look. Needs no key.
    #[arg(long, value_name = "LOCATION")]
    backup_location: Option<PathBuf>,
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let collect = async || Box::pin(Facts::collect(context)).await;
    let mut facts = Box::pin(settled_facts(collect, context.reporter)).await?;
    if let Some(location) = args.backup_location.as_ref().filter(|_| facts.silent.is_empty()) {
        let found = inspect::restorable(location, &facts.map).await;
        facts.restorable = Some(found.map_err(|error| format!("{error:#}")));
    }

    if let Ok(Some(folder)) = context.folder() {
        let file = cluster_file_of(&folder.dir).ok().flatten();
        facts.target.folder.cluster_file = file.map(|it| quoted(&it.to_string_lossy()));
    }
    if Report::of(&facts).needs_succession() {
        Box::pin(look_for_successor(&mut facts)).await;
    }

    let report = Report::of(&facts);
    output.show(&report, Report::text)?;
    Ok(report.healthy)
}

/// A location that can't be read changes no finding. `rowctl cluster apply` warns of it before it starts anything.
async fn look_for_successor(facts: &mut Facts) {
    let Some(inventory) = &facts.target.inventory else { return };
    let read = read_succession(&inventory.backup, &inventory.cluster).await;
    if let Ok(succession) = read {
        facts.succession = succession;
    }
}
