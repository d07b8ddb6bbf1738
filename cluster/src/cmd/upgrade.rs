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
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let Action::Finalize { yes } = args.action else {
        let survey = upgrade::status(context).await?;
        output.show(&survey, text)?;
        return Ok(survey.nodes.iter().all(|node| node.alive));
    };
    match upgrade::finalize(context, yes).await? {
        Finalized::Already(survey) => output.show(&survey, Survey::advice)?,
        Finalized::Now(survey) => output.show(&survey, |it| {
            format!("Cluster version {} is in force in all shards.", it.target_version)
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
