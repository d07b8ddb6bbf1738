//! `rowctl backup seal`.

use std::path::{Path, PathBuf};

use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::keys::RecipientArgs;
use rowlock_cluster_backup::seal::{self, Sealed};
use rowlock_cluster_backup::time::shown;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{row, table};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// The location of the backups and the log archive: a directory or s3://bucket/prefix [default: the location in the
    /// cluster's folder].
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    location: Option<PathBuf>,
    #[command(flatten)]
    recipients: RecipientArgs,
    #[command(flatten)]
    sealing: seal::Args,
    /// Let the cluster sell again. Refused once a successor has taken over.
    #[arg(long, conflicts_with_all = ["abandon", "no_standby", "drain_seconds"])]
    undo: bool,
    /// With --undo: give up the successor with this id, and lose all that it has sold. Its nodes must be stopped.
    #[arg(long, value_name = "CLUSTER", requires = "undo")]
    discard: Option<String>,
    /// Do not ask for confirmation. Required without a terminal.
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn run(
    args: &Args,
    defaults: &Defaults,
    context: &Context,
    output: Output,
) -> anyhow::Result<bool> {
    let location = defaults.location(args.location.as_deref())?;
    if let Some(successor) = &args.discard {
        let warning = format!("everything that cluster {successor} has sold will be lost");
        context.reporter.confirm(&warning, "Discard it?", args.yes)?;
    }
    if args.undo {
        let opened = seal::undo(context, &location, args.discard.as_deref()).await?;
        let text = match opened.is_empty() {
            true => "No node was sealed.",
            false => "The seal is undone: the cluster sells again.",
        };
        output.show(&serde_json::json!({ "unsealed_nodes": opened }), |_| text.to_owned())?;
        return Ok(true);
    }

    let recipients = defaults.recipients(&location, &args.recipients);
    let sealed = seal::seal(context, &location, &recipients, &args.sealing, args.yes).await?;
    output.show(&sealed, |sealed| text(sealed, &location))?;
    Ok(true)
}

fn text(sealed: &Sealed, location: &Path) -> String {
    let rows = sealed.shards.iter();
    let rows = rows.map(|it| row![it.shard, it.index, it.revision]);
    let mut text = format!(
        "{}\n\nThe cluster is sealed, and has sold nothing since {}. The log archive has all its entries.\n",
        table(&["SHARD", "LAST ENTRY", "REVISION"], rows),
        shown(sealed.paused),
    );
    for (consumer, changes) in &sealed.unhandled {
        text += &format!("The consumer {consumer} has not handled the last {changes} changes.\n");
    }
    text + &format!(
        "Next: a running take-over continues by itself. If none runs, start `rowctl backup restore --take-over {}` at \
         the new cluster. When it finishes, switch the API servers.",
        location.display()
    )
}
