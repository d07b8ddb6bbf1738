//! `rowctl keys`: the API servers' keys, by the public halves that the cluster records.

use rowlock_cluster_admin::keys::{self, Keys};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{row, table};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Show the ids of the token, ticket and webhook keys.
    ///
    /// A key is `signing` or `accepted` if an API server has it. A `restored` ticket key is from before a restore: no
    /// server has it, but its tickets are admitted. Servers signed with a `missing` key, and none has it any more.
    List,
    /// Give up restored or missing keys.
    ///
    /// Within seconds, the tickets of a restored key are refused, and a missing key is no longer reported.
    Retire {
        /// Ids of keys, as `rowctl keys list` shows them.
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
        /// Do not ask for confirmation. Only a terminal is asked; a script gets a warning.
        #[arg(long, short)]
        yes: bool,
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let keys = match &args.action {
        Action::List => keys::list(context).await?,
        Action::Retire { ids, yes } => keys::retire(context, ids, *yes).await?,
    };
    output.show(&keys, text)?;
    Ok(true)
}

fn text(Keys { keys }: &Keys) -> String {
    if keys.is_empty() {
        return "No API server has recorded its keys.".to_owned();
    }
    table(&["KIND", "ID", "STATE"], keys.iter().map(|key| row![key.kind, key.id, key.state]))
}
