//! `rowctl sizing`: fills a playground of one node with users, and measures what they cost.

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{row, table};
use rowlock_cluster_base::units::{latency, size};
use rowlock_cluster_load::sizing::{self, Args, Report};

use crate::cmd::output::Output;

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let report = sizing::measure(args, context, |so_far| output.note(&text(so_far))).await?;
    output.show(&report, text)?;
    Ok(true)
}

fn text(report: &Report) -> String {
    let head = [
        "USERS",
        "USERS/S",
        "MEMORY",
        "PEAK",
        "AFTER RESTART",
        "RESTART",
        "SIGN-IN P50",
        "SIGN-IN P99",
        "DISK/USER",
    ];
    let rows = report.sizes.iter().map(|it| {
        row![
            it.users,
            it.registered_per_s,
            size(it.memory_mib << 20),
            size(it.memory_peak_mib << 20),
            size(it.memory_restarted_mib << 20),
            format!("{} ms", it.restart_ms),
            latency(it.sign_in_p50_ms),
            latency(it.sign_in_p99_ms),
            size(it.disk_bytes_per_user)
        ]
    });
    let (table, empty) = (table(&head, rows), report.empty_mib);
    format!("{table}\nMemory is counted above the {empty} MiB of the empty node.")
}
