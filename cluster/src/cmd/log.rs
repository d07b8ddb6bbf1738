//! `rowctl log`: shows the log of a shard, and skips an entry that halts all of its replicas.

use rowlock_cluster_admin::log::{self, Entry};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Show entries of a shard's log: those around the one that halts it, or the last.
    Show {
        /// The shard's number, as `rowctl shard list` shows it.
        shard: u32,
        /// The first entry.
        #[arg(long)]
        from: Option<u64>,
        /// Number of entries to show.
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1_000))]
        count: u32,
        /// The node whose replica is asked, instead of the one that is furthest along.
        #[arg(long)]
        node: Option<u64>,
        /// Also show the commands' contents, which include names, addresses and password hashes of users.
        #[arg(long)]
        details: bool,
        /// Show the entries that later leaders have replaced on --node, which keeps them for a week.
        #[arg(long, requires = "node")]
        truncated: bool,
    },
    /// Skip an entry that no replica can apply. Its commands have no effect.
    ///
    /// It refuses if any replica has applied the entry: use `rowctl shard rebuild` then. Restart the nodes afterwards. A
    /// caller that repeats the same request may halt the shard again: install a fixed version as soon as there is one.
    Skip {
        /// The shard's number, as `rowctl shard list` shows it.
        shard: u32,
        /// The entry that `rowctl status` names.
        index: u64,
        /// Go on although a crashed or empty replica, or a silent non-voter, may have acknowledged the entry.
        #[arg(long)]
        accept_loss: bool,
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
}

pub(super) async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    match args.action {
        Action::Show { shard, from, count, node, details, truncated } => {
            let entries = match node.filter(|_| truncated) {
                Some(node) => {
                    log::read_truncated(context, node, shard, from.unwrap_or(0), count, details)
                        .await?
                }
                None => log::read(context, shard, from, count, node, details).await?,
            };
            output.show(&entries, |entries| text(entries))?;
            Ok(true)
        }
        Action::Skip { shard, index, accept_loss, yes } => {
            let warning =
                format!("the commands in entry {index} of shard {shard} are deleted for good");
            context.reporter.confirm(&warning, "Skip the entry?", yes)?;

            output.show(&log::skip(context, shard, index, accept_loss).await?, |skipped| {
                let nodes: Vec<_> = skipped.nodes.iter().map(u64::to_string).collect();
                format!(
                    "Entry {index} of shard {shard} was skipped. Restart these nodes, one at a time: {}",
                    nodes.join(", ")
                )
            })?;
            Ok(true)
        }
    }
}

fn text(entries: &[Entry]) -> String {
    let rows = entries.iter().flat_map(|entry| {
        let time = or_dash(entry.time.map(|time| time.strftime("%FT%T%.3fZ")));
        let row = |what: &str, user: &str, details: &str| {
            row![entry.index, entry.term, time, what, user, details]
        };
        if entry.commands.is_empty() {
            return vec![row(&entry.kind, "", &entry.error)];
        }
        let commands = entry.commands.iter();
        commands.map(|it| row(&it.name, it.user.as_deref().unwrap_or(""), &it.details)).collect()
    });
    table(&["ENTRY", "TERM", "TIME", "WHAT", "USER", ""], rows)
}
