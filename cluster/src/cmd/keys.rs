//! `rowctl keys`: lists, rotates and retires keys.

use rowlock_cluster_admin::keys::{self, Keys};
use rowlock_cluster_apply::keys::{KeyKind, Rotated, retire, rotate};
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
    /// Make new keys, and use them once all API servers and the backups have them.
    ///
    /// It needs a cluster from `rowctl cluster init`, and restarts the API servers twice, one at a time. The earlier keys
    /// stay accepted, so tickets, links, tokens and webhooks keep working. If it is interrupted, run it again: it
    /// finishes the same keys.
    Rotate {
        /// The keys to rotate [default: token, ticket and webhook].
        #[arg(value_enum, value_name = "KIND")]
        kinds: Vec<KeyKind>,
        /// Do not ask before signing with a new ticket key. Required for that without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Give up accepted, restored or missing keys.
    ///
    /// An accepted key of a cluster's folder is taken off all machines, which restarts the API servers one at a time.
    /// Within seconds, the tickets of a restored key are refused, and a missing key is no longer reported.
    Retire {
        /// Ids of keys, as `rowctl keys list` shows them.
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
        /// Do not ask for confirmation. Required without a terminal, except for a missing key.
        #[arg(long, short)]
        yes: bool,
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let keys = match &args.action {
        Action::List => keys::list(context).await?,
        Action::Retire { ids, yes } => Box::pin(retire(context, ids, *yes)).await?,
        Action::Rotate { kinds, yes } => {
            output.show(&Box::pin(rotate(context, kinds, *yes)).await?, text_of_rotated)?;
            return Ok(true);
        }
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

fn text_of_rotated(Rotated { keys, advice }: &Rotated) -> String {
    let rows = keys.iter().map(|key| row![key.kind, key.id, key.accepted.join(" ")]);
    let table = table(&["KIND", "NEW KEY", "STILL ACCEPTED"], rows);
    format!("{table}\n\n{}\nThe new keys are in use.", advice.join("\n"))
}
