//! `rowctl upgrade`: the versions of nodes and shards, and the step that ends an upgrade.

use rowlock_cluster_admin::upgrade::{self, Finalized, Survey};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table, yes_or_no};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Show each node's program, the cluster version in force, and the next step. Exits with 1 if a node does not
    /// answer.
    Status,
    /// Put the newest cluster version in force, with its features. There is no way back afterwards.
    ///
    /// All nodes must be up and run the new program. The cluster keeps selling. If the command is interrupted, run it
    /// again. Make a backup first: earlier programs can restore only backups from before this step.
    Finalize {
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
        /// Raise the cluster only to the minimum version, which this release's API servers need.
        ///
        /// This needs only a majority of each shard, and asks nothing: you can still go back to the previous release.
        #[arg(long)]
        minimum: bool,
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let Action::Finalize { yes, minimum } = args.action else {
        let survey = upgrade::status(context).await?;
        output.show(&survey, text)?;
        return Ok(survey.nodes.iter().all(|node| node.alive));
    };

    let finalized = match minimum {
        true => Box::pin(upgrade::finalize_minimum(context)).await?,
        false => Box::pin(upgrade::finalize(context, yes)).await?,
    };
    match finalized {
        Finalized::Already(survey) => output.show(&survey, Survey::advice)?,
        Finalized::Now(survey) => output.show(&survey, |it| {
            let version = it.cluster_version.unwrap_or(it.minimum_version);
            format!("Cluster version {version} is in force in all shards.")
        })?,
    }
    Ok(true)
}

fn text(survey: &Survey) -> String {
    let nodes = table(
        &["NODE", "ADDRESS", "ALIVE", "VERSION", "COMMIT", "SUPPORTS"],
        survey.nodes.iter().map(|node| {
            row![
                node.id,
                node.addr,
                yes_or_no(node.alive),
                or_dash(node.version.as_ref()),
                or_dash(node.commit.as_ref()),
                or_dash(node.cluster_version_max)
            ]
        }),
    );
    let shards = table(
        &["SHARD", "CLUSTER VERSION"],
        survey.shards.iter().map(|shard| row![shard.id, or_dash(shard.cluster_version)]),
    );
    let obstacles: String = survey.obstacles.iter().map(|it| format!("\n{it}")).collect();
    format!("{nodes}\n\n{shards}\n\n{}{obstacles}", survey.advice())
}
