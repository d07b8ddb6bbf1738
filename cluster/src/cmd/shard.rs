//! `rowctl shard`: where the replicas of each shard are, and where they should be.

use rowlock_cluster_admin::log::rebuild::{Copied, Rebuilt, rebuild};
use rowlock_cluster_admin::shards::{self, Listed, Replica, Shard};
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
    /// Show the leader and the replicas of every shard. Exit code 1 if some are not where they should be.
    List {
        /// Wait until all replicas are where they should be.
        #[arg(long)]
        wait: bool,
    },
    /// Show each replica of one shard, and how far it lags.
    Show {
        /// The shard's number, as `rowctl shard list` shows it.
        shard: u32,
    },
    /// Move a replica to another node.
    ///
    /// The new replica becomes a voter once it has caught up. Sales go on meanwhile. A move that puts more replicas of
    /// the shard into one zone is made with a warning.
    Move {
        /// The shard's number, as `rowctl shard list` shows it.
        shard: u32,
        /// The node that has the replica now.
        #[arg(long)]
        from: u64,
        /// The node that takes over.
        #[arg(long)]
        to: u64,
        /// Do not wait for the replicas to move.
        #[arg(long)]
        no_wait: bool,
    },
    /// Rebuild the halted replicas of a shard from one that has applied the entry.
    ///
    /// This needs no majority, loses no write, and restarts no node. If it is interrupted, run it again.
    Rebuild {
        /// The shard's number, as `rowctl shard list` shows it.
        shard: u32,
    },
    /// Transfer the leadership of a shard to another of its replicas.
    TransferLeader {
        /// The shard's number, as `rowctl shard list` shows it.
        shard: u32,
        /// The node that takes over.
        #[arg(long)]
        to: u64,
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    match args.action {
        Action::List { wait: false } => list(output, shards::list(context).await?),
        Action::List { wait: true } => list(output, shards::settled(context).await?),
        Action::Show { shard } => {
            let shown = shards::show(context, shard).await?;
            output.show(&shown.replicas, |replicas| details(replicas))?;
            Ok(shown.is_sound)
        }
        Action::Move { shard, from, to, no_wait } => {
            list(output, shards::move_replica(context, shard, from, to, no_wait).await?)
                .map(|_| true)
        }
        Action::Rebuild { shard } => {
            output.show(&rebuild(context, shard).await?, rebuilt)?;
            Ok(true)
        }
        Action::TransferLeader { shard, to } => {
            list(output, shards::transfer_leader(context, shard, to).await?).map(|_| true)
        }
    }
}

fn list(output: Output, Listed { shards, advice }: Listed) -> anyhow::Result<bool> {
    output.show(&shards, |shards| {
        let names = |nodes: &[u64]| nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
        let row = |it: &Shard| {
            row![it.id, or_dash(it.leader), names(&it.nodes), names(&it.wanted), it.state]
        };
        table(&["SHARD", "LEADER", "NODES", "WANTED", "STATE"], shards.iter().map(row))
    })?;
    if let Some(advice) = advice {
        output.note(&advice);
    }
    Ok(shards.iter().all(|shard| shard.sound))
}

fn details(replicas: &[Replica]) -> String {
    let row = |it: &Replica| row![it.replica, it.node, it.role, it.missing];
    table(&["REPLICA", "NODE", "ROLE", "MISSING ENTRIES"], replicas.iter().map(row))
}

fn rebuilt(Rebuilt { shard, rebuilt }: &Rebuilt) -> String {
    if rebuilt.is_empty() {
        return format!("No replica of shard {shard} is halted.");
    }
    let row = |it: &Copied| row![it.node, it.from_node, it.applied_index];
    format!(
        "{}\n\nShard {shard} runs on all its replicas again. Run `rowctl verify`, and make a backup: a restore from an \
         earlier one may halt at the same entry.",
        table(&["NODE", "FROM NODE", "APPLIED INDEX"], rebuilt.iter().map(row))
    )
}
