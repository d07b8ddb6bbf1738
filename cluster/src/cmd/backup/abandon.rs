//! `rowctl backup abandon`.

use std::ffi::OsString;
use std::path::Path;

use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::lineage;
use rowlock_cluster_base::context::Context;
use serde::Serialize;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "rowctl backup abandon [OPTIONS] [LOCATION] <HISTORY>")]
pub(super) struct Args {
    /// A directory or s3://bucket/prefix. Leave it out for the location in the cluster's folder.
    // A single word is the history. Clap's own rule for that misreads a flag between the two.
    location: OsString,
    /// The history's name or its first digits, as `rowctl backup list` shows it.
    history: Option<String>,
    /// Let an abandoned history count again.
    #[arg(long)]
    undo: bool,
    /// Do not ask for confirmation. Required without a terminal.
    #[arg(long, short)]
    yes: bool,
}

#[derive(Serialize)]
struct Changed {
    history: String,
    abandoned: bool,
    /// Addresses of the nodes that had sealed themselves for it.
    unsealed_nodes: Vec<String>,
}

pub(super) async fn run(
    args: &Args,
    defaults: &Defaults,
    context: &Context,
    output: Output,
) -> anyhow::Result<bool> {
    let (location, history) = match &args.history {
        Some(history) => (Some(Path::new(&args.location)), history.clone()),
        None => (None, args.location.to_string_lossy().into_owned()),
    };
    let location = defaults.location(location)?;

    let question = if args.undo { "Let it count again?" } else { "Abandon it?" };
    let confirm = |warning: &str| {
        // The warning may say that a cluster still sells, which a script's log should show too.
        if args.yes {
            context.reporter.note(&format!("warning: {warning}"));
        }
        context.reporter.confirm(warning, question, args.yes)
    };
    let history = lineage::abandon(&location, &history, args.undo, confirm).await?;

    let mut unsealed_nodes = Vec::new();
    if !args.undo {
        let lifted = Box::pin(lineage::lift_seals(&location, &history, context)).await;
        unsealed_nodes = lifted.unwrap_or_else(|error| {
            context.reporter.note(&format!("warning: no seal was lifted: {error:#}"));
            Vec::new()
        });
    }

    output.show(&Changed { history, abandoned: !args.undo, unsealed_nodes }, text)?;
    Ok(true)
}

fn text(Changed { history, abandoned, unsealed_nodes }: &Changed) -> String {
    if !abandoned {
        return format!("{history} is no longer abandoned.");
    }

    let lifted = match unsealed_nodes.is_empty() {
        true => String::new(),
        false => format!("The seal is lifted at {}. ", unsealed_nodes.join(", ")),
    };
    format!(
        "{history} is abandoned. Its backups expire like any others.\n{lifted}If a node is still sealed for it, its \
         backup service lifts that, and so does this command with that cluster's --context."
    )
}
