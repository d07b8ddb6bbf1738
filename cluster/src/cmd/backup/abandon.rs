//! `rowctl backup abandon`.

use std::path::PathBuf;

use rowlock_cluster_backup::lineage;
use rowlock_cluster_base::context::Context;
use serde::Serialize;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// A directory or s3://bucket/prefix.
    location: PathBuf,
    /// The history's name or its first digits, as `rowctl backup list` shows it.
    history: String,
    /// Let an abandoned history count again.
    #[arg(long)]
    undo: bool,
    /// Do not ask for confirmation. Only a terminal is asked; a script gets a warning.
    #[arg(long, short)]
    yes: bool,
}

#[derive(Serialize)]
struct Changed {
    history: String,
    abandoned: bool,
}

pub(super) async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let confirm = |warning: &str| context.reporter.confirm(warning, "Abandon it?", args.yes);
    let history = lineage::abandon(&args.location, &args.history, args.undo, confirm).await?;
    output.show(&Changed { history, abandoned: !args.undo }, |it| match it.abandoned {
        true => format!("{} is abandoned. Its backups expire like any others.", it.history),
        false => format!("{} is no longer abandoned.", it.history),
    })?;
    Ok(true)
}
