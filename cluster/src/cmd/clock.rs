//! `rowctl clock`: shows the nodes' clocks, and lets an operator accept a time that the nodes refuse.

use std::time::Duration;

use jiff::Timestamp;
use rowlock_cluster_admin::clock::{self, Node};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::Usage;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_base::units::duration;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Accept a time that the nodes refuse.
    ///
    /// Nodes stop selling when their clocks jump ahead by more than five minutes, because ended sales and holds can't
    /// be brought back. If the clocks were wrong before and are right now, enter the current time from a clock that
    /// you trust.
    Accept {
        /// Such as 2026-12-21T20:15Z. It may be up to five minutes off.
        time: String,
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let time = match &args.action {
        None => None,
        Some(Action::Accept { time, yes }) => {
            let unix_us = parse(time)?;
            let warning = format!("the sales and holds that end before {time} end for good");
            context.reporter.confirm(&warning, "Accept the time?", *yes)?;
            Some(unix_us)
        }
    };
    let nodes = clock::read(context, time).await?;
    output.show(&nodes, |nodes| text(nodes))?;
    Ok(nodes.iter().all(Node::is_sound))
}

/// A time to the minute, or with seconds.
pub fn parse(time: &str) -> anyhow::Result<u64> {
    let parsed: Result<Timestamp, _> = time.parse();
    let unix_us = parsed.ok().and_then(|time| u64::try_from(time.as_microsecond()).ok());
    let usage =
        || Usage(format!("invalid time {time:?}: expected a time such as 2026-12-21T20:15Z"));
    Ok(unix_us.ok_or_else(usage)?)
}

fn text(nodes: &[Node]) -> String {
    let rows = nodes.iter().map(|node| {
        row![
            node.id,
            or_dash(node.time.as_ref()),
            or_dash(node.checked),
            or_dash(node.jump_seconds.filter(|it| *it > 0).map(Duration::from_secs).map(duration)),
            node.error.clone().unwrap_or_default()
        ]
    });
    let nodes_table = table(&["NODE", "TIME", "CHECKED", "JUMP", ""], rows);
    let refused = nodes.iter().any(|node| node.jump_seconds.is_some_and(|seconds| seconds > 0));
    let hint = "\n\nThe clocks jumped ahead, so nothing is sold. If they are wrong, set them right. If they are \
                right: rowctl clock accept TIME";
    if refused { format!("{nodes_table}{hint}") } else { nodes_table }
}
