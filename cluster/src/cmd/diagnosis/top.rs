//! `rowctl top`: the load of nodes, shards and events, refreshed until it is interrupted.

use std::io::IsTerminal as _;
use std::ops::ControlFlow;
use std::time::Duration;

use rowlock_cluster_admin::diagnosis::load::Load;
use rowlock_cluster_admin::diagnosis::monitor;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_base::units::{latency, size};

use crate::cmd::output::Output;

/// Moves the cursor home and clears the screen. The terminal needs no restoring after Ctrl-C.
const CLEAR: &str = "\x1b[H\x1b[2J";
const NAME_CHARS_MAX: usize = 40;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Measure one interval, print it and exit.
    #[arg(long)]
    once: bool,
    /// Seconds between refreshes.
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=3600))]
    interval: u64,
    /// Number of events to show. The live view of a terminal also shows only this many shards and API servers.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=100))]
    rows: u32,
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let is_live = !args.once
        && output == Output::Table
        && std::io::stdout().is_terminal()
        && std::env::var_os("TERM").is_none_or(|term| term != "dumb");
    let show = |load: &Load| {
        let frame = match output {
            Output::Json => serde_json::to_string(load)?,
            Output::Table if is_live => format!("{CLEAR}{}", text(load, args.rows as usize)),
            Output::Table if args.once => text(load, usize::MAX),
            Output::Table => text(load, usize::MAX) + "\n",
        };
        let goes_on = output.line_if_read(&frame)? && !args.once;
        Ok(if goes_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    };
    let has_answers =
        monitor::watch(context, Duration::from_secs(args.interval), args.rows, show).await?;
    Ok(has_answers || !args.once)
}

fn text(load: &Load, rows_max: usize) -> String {
    let number = |value: Option<f64>, digits: usize| {
        value.map_or_else(|| "-".to_owned(), |value| format!("{value:.digits$}"))
    };
    let nodes = load.nodes.iter().map(|node| {
        row![
            node.id,
            node.leads,
            or_dash(node.cpu_percent.map(|percent| format!("{percent:.0}%"))),
            or_dash(node.memory_bytes.map(size)),
            or_dash(node.disk_free_bytes.map(size)),
            or_dash(node.sync_ms.map(latency)),
            number(node.commands_per_s, 0),
            match (node.alive, node.alarms.is_empty()) {
                (false, _) => String::from("unreachable"),
                (true, false) => node.alarms.join(","),
                (true, true) if node.memory_bytes.is_none() => String::from("no metrics"),
                (true, true) => String::from("ok"),
            }
        ]
    });
    let head = ["NODE", "LEADS", "CPU", "MEMORY", "DISK FREE", "SYNC", "CMD/S", "STATE"];
    let nodes = table(&head, nodes);
    let shards = load.shards.iter().take(rows_max).map(|shard| {
        let slowest = shard.lag_node.map(|node| format!(" (node {node})")).unwrap_or_default();
        row![
            shard.id,
            or_dash(shard.leader),
            number(shard.commands_per_s, 0),
            number(shard.overloaded_per_s, 0),
            or_dash(shard.queue),
            or_dash(shard.queue_wait_ms.map(latency)),
            or_dash(shard.lag_entries) + &slowest
        ]
    });
    let head = ["SHARD", "LEADER", "CMD/S", "OVERLOADED/S", "QUEUE", "WAIT", "LAG"];
    let mut shards = table(&head, shards);
    if let Some(more @ 1..) = load.shards.len().checked_sub(rows_max) {
        shards += &format!("\n and {more} more; --rows shows them");
    }
    let events = load.events.iter().map(|event| {
        let name: String = event.name.chars().take(NAME_CHARS_MAX).collect();
        row![event.id, event.shard, number(Some(event.commands_per_s), 1), name]
    });
    let events = table(&["EVENT", "SHARD", "CMD/S", "NAME"], events);

    let summary = load.summary.as_ref();
    let api_servers = summary.map(|it| it.api_servers_text(rows_max)).unwrap_or_default();
    let verdict = summary.map(|it| it.verdict(false)).unwrap_or_default();
    format!("{:.0}\n\n{nodes}\n\n{shards}\n\n{api_servers}{events}\n\n{verdict}", load.time)
}
