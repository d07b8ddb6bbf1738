//! `rowctl log-level`: shows and changes what running nodes log.

use std::time::Duration;

use jiff::SignedDuration;
use rowlock_cluster_admin::log_level::{self, Change, Node};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_base::units::duration;
use rowlock_proto::log::{Filter, SECONDS_MAX};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// error, warn, info, debug or trace, or directives such as rowlock_node::net=debug,openraft=warn. Without it, the
    /// current levels are shown.
    filter: Option<Filter>,
    /// Return to the configured level after this time, such as 90s, 10m or 2h [default: at the next restart].
    #[arg(long = "for", value_name = "DURATION", requires = "filter", value_parser = seconds)]
    seconds: Option<u64>,
    /// Return to the configured level now.
    #[arg(long, conflicts_with_all = ["filter", "seconds"])]
    reset: bool,
    /// Only these nodes [default: all].
    #[arg(long = "node", value_name = "ID", value_delimiter = ',')]
    nodes: Vec<u64>,
}

fn seconds(text: &str) -> Result<u64, String> {
    let seconds = text.parse::<SignedDuration>().ok().and_then(|it| it.as_secs().try_into().ok());
    let seconds = seconds.filter(|seconds| (1..=SECONDS_MAX).contains(seconds));
    seconds.ok_or_else(|| {
        format!("expected a duration from 1s to {}h, such as 90s or 10m", SECONDS_MAX / 3600)
    })
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let change = Change { filter: args.filter.clone(), seconds: args.seconds };
    let change = (args.reset || args.filter.is_some()).then_some(&change);
    let nodes = log_level::apply(context, &args.nodes, change).await?;
    output.show(&nodes, |nodes| text(nodes))?;
    Ok(nodes.iter().all(|node| node.error.is_none()))
}

fn text(nodes: &[Node]) -> String {
    let rows = nodes.iter().map(|node| {
        row![
            node.id,
            or_dash(node.filter.as_ref()),
            or_dash(node.seconds_left.map(Duration::from_secs).map(duration)),
            or_dash(node.configured.as_ref()),
            node.error.clone().unwrap_or_default()
        ]
    });
    table(&["NODE", "LEVEL", "ENDS IN", "CONFIGURED", ""], rows)
}
