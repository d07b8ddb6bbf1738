//! `rowctl sizing`: fills a playground of one node with users, and measures what they cost.

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{row, table};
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
        "MEM_MIB",
        "PEAK_MIB",
        "RESTARTED_MIB",
        "RESTART_MS",
        "SIGN_IN_P50_MS",
        "SIGN_IN_P99_MS",
        "DISK_BYTES/USER",
    ];
    let rows = report.sizes.iter().map(|it| {
        row![
            it.users,
            it.registered_per_s,
            it.memory_mib,
            it.memory_peak_mib,
            it.memory_restarted_mib,
            it.restart_ms,
            it.sign_in_p50_ms,
            it.sign_in_p99_ms,
            it.disk_bytes_per_user
        ]
    });
    let (table, empty) = (table(&head, rows), report.empty_mib);
    format!("{table}\nMemory is counted above the {empty} MiB of the empty node.")
}
