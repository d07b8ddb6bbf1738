//! `rowctl cluster`: setting up and changing a cluster, and tasks that concern all nodes and shards.

mod apply;
mod init;

use rowlock_cluster_admin::api_record;
use rowlock_cluster_admin::majority::named;
use rowlock_cluster_admin::rebalance::{self, Move, Node, Report};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

impl Args {
    pub(super) const fn is_init(&self) -> bool {
        matches!(self.action, Action::Init(_))
    }

    pub(super) const fn is_apply(&self) -> bool {
        matches!(self.action, Action::Apply(_))
    }
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Write a folder for each machine of a new cluster, with its certificates, keys, settings and systemd units.
    ///
    /// Each folder has a script, `install`. The secret keys of the CA and of the backups are in none of them. If the
    /// cluster exists, this updates its folder, and never replaces a key. --example prints a file to begin with, and
    /// docs/operate/install.md has all its settings.
    Init(init::Args),
    /// Make a running cluster match its file: its settings, machines, certificates and programs.
    ///
    /// It reaches the machines with ssh and sudo, and restarts one service at a time, only while the others can sell
    /// without it. To add, remove or replace a machine, edit `machines` in the file. It also starts stopped services,
    /// puts changed files back, and distributes revocations. It never creates a cluster or deletes data. If it fails or
    /// is interrupted, run it again.
    Apply(rowlock_cluster_apply::Args),
    /// Spread replicas over the zones, and replicas and leaders evenly over the nodes.
    ///
    /// It shows the fewest moves that do this, and makes them while sales go on. Shards with a replica on a node that
    /// is down stay where they are. If you interrupt this command, run it again for the rest. If the nodes run with
    /// --leaders-together, it gathers the leaders instead of spreading them. Exit code 1 if a move can't be finished.
    Rebalance {
        /// Only show the moves.
        #[arg(long)]
        dry_run: bool,
        /// Number of shards to move at the same time.
        #[arg(long, value_name = "SHARDS", default_value_t = rebalance::PARALLEL, value_parser = clap::value_parser!(u16).range(1..))]
        parallel: u16,
    },
    /// Record that all API servers are removed on purpose, so that `rowctl doctor` does not miss them.
    ///
    /// This lasts until a server runs again, and deletes nothing. A cluster with a folder does not need it: its cluster
    /// file says which servers it has.
    ForgetApiServers,
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let (dry_run, parallel) = match &args.action {
        Action::Init(args) => return init::run(args, context, output).await,
        Action::Apply(args) => return Box::pin(apply::run(args, context, output)).await,
        Action::ForgetApiServers => return forget_api_servers(context, output).await,
        Action::Rebalance { dry_run, parallel } => (*dry_run, *parallel),
    };
    let announce = |planned: &[Move]| {
        if output == Output::Table && !planned.is_empty() {
            let lines: Vec<String> = planned.iter().map(Move::to_string).collect();
            output.line(&format!("{}\n", lines.join("\n")))?;
        }
        Ok(())
    };
    let report = rebalance::rebalance(context, dry_run, parallel, announce).await?;
    output.show(&report, text)?;
    Ok(report.problems.is_empty())
}

async fn forget_api_servers(context: &Context, output: Output) -> anyhow::Result<bool> {
    Box::pin(api_record::forget_servers(context)).await?;
    output.show(&serde_json::json!({ "api_servers_expected": false }), |_| {
        "The cluster expects no API servers until one runs again.".to_owned()
    })?;
    Ok(true)
}

fn text(report: &Report) -> String {
    let row = |it: &Node| row![it.id, or_dash(it.zone.as_ref()), it.replicas, it.leads];
    let nodes = table(&["NODE", "ZONE", "REPLICAS", "LEADS"], report.nodes.iter().map(row));
    let mut lines = vec![nodes, String::new()];
    if !report.down.is_empty() {
        let down = named("node", &report.down);
        lines.push(format!("No answer from {down}: shards with a replica there stay as they are."));
    }
    if !report.majority_in_one_zone.is_empty() {
        let shards = named("shard", &report.majority_in_one_zone);
        lines.push(format!("One zone still has the majority of {shards}: see rowctl doctor."));
    }
    lines.extend(report.problems.iter().cloned());
    let moves = match report.moves.len() {
        1 => "1 move".to_owned(),
        moves => format!("{moves} moves"),
    };
    lines.push(match (report.moves.is_empty(), report.dry_run) {
        (true, _) if report.down.is_empty() && report.problems.is_empty() => {
            "The cluster is balanced: no moves are needed.".to_owned()
        }
        (true, _) => "No moves can be made now.".to_owned(),
        (false, true) => format!("{moves} would give this result. Nothing was changed."),
        (false, false) => format!("{moves} made."),
    });
    lines.join("\n")
}
