//! `rowctl feed`: consumers of the change feeds and their positions, archives of the feeds, and events for brokers.

mod archive;
mod export;
mod publish;

use std::path::PathBuf;
use std::time::Duration;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_base::units::duration;
use rowlock_cluster_feeds::consumers::{self, Consumer};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Verb,
}

impl Args {
    pub(super) fn is_service(&self) -> bool {
        match &self.command {
            Verb::Archive(args) => !args.once,
            Verb::Export(args) => !args.once,
            Verb::Publish(args) => !args.once,
            Verb::Consumers | Verb::Unregister { .. } | Verb::Check { .. } | Verb::Republish(_) => {
                false
            }
        }
    }

    /// True if the command hands the cluster's changes to other systems.
    pub(super) fn writes_outside(&self) -> bool {
        match &self.command {
            Verb::Archive(_) | Verb::Export(_) | Verb::Publish(_) | Verb::Republish(_) => true,
            Verb::Consumers | Verb::Unregister { .. } | Verb::Check { .. } => false,
        }
    }
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Show the named consumers of every shard: a shard keeps its feed for them.
    Consumers,
    /// Remove a consumer that will not come back: its feed is no longer kept. Can be repeated.
    Unregister {
        /// The consumer's name, in all shards.
        name: String,
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Archive all changes on disk, so that audits can read them after the cluster has compacted them.
    Archive(archive::Args),
    /// Check whether anything in an archive is missing or damaged.
    Check {
        /// Directory of the archive.
        dir: PathBuf,
    },
    /// Write the funnel of all sales as Parquet files by day: who queued, held, paid, gave up and came.
    ///
    /// The files do not identify people. Continues where it stopped when it is started again.
    Export(export::Args),
    /// Publish changes to NATS JetStream or Kafka, as CloudEvents.
    ///
    /// Starts with the next change, and continues where it stopped when it is started again. Of several
    /// processes with the same name, one works at a time. While the broker is down, the cluster keeps the events.
    Publish(publish::Args),
    /// Publish events again: those that the broker refused, or past ones. They keep their ids.
    Republish(publish::AgainArgs),
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    match args.command {
        Verb::Consumers => {
            output.show(&consumers::list(context).await?, |all| text(all))?;
            Ok(true)
        }
        Verb::Unregister { name, yes } => {
            let warning =
                format!("the changes that {name} has not handled are no longer kept for it");
            context.reporter.confirm(&warning, "Remove the consumer?", yes)?;

            let done = consumers::unregister(context, name).await?;
            output.show(&done, |done| {
                format!("{} is unregistered from all {} shards", done.name, done.shards)
            })?;
            Ok(true)
        }
        Verb::Archive(args) => archive::run(args, context, output).await,
        Verb::Check { dir } => archive::check_dir(&dir, output),
        Verb::Export(args) => export::run(args, context, output).await,
        Verb::Publish(args) => publish::run(args, context, output).await,
        Verb::Republish(args) => publish::again(args, context, output).await,
    }
}

fn text(all: &[Consumer]) -> String {
    if all.is_empty() {
        return "no named consumers".to_owned();
    }
    let head = ["SHARD", "CONSUMER", "POSITION", "LAG", "STILL FOR", "HOLDER", "LEASE LEFT"];
    table(
        &head,
        all.iter().map(|consumer| {
            row![
                consumer.shard,
                consumer.name,
                consumer.position,
                consumer.lag,
                duration(Duration::from_millis(consumer.still_ms)),
                or_dash(consumer.holder.as_ref()),
                or_dash(consumer.lease_left_ms.map(Duration::from_millis).map(duration))
            ]
        }),
    )
}
