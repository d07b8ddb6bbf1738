//! `rowctl cluster init`: the machines' folders, and the commands that install them.

use std::path::Path;

use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::until_signal;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_init::{self as init, Written};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// Only print a cluster file to begin with.
    #[arg(long, conflicts_with_all = ["file", "dir", "restore"])]
    example: bool,
    #[command(flatten)]
    init: init::Args,
}

pub(super) async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    if args.example {
        output.show(&init::EXAMPLE, |it| it.trim_end().to_owned())?;
        return Ok(true);
    }
    let written = Box::pin(init::init(&args.init, context.reporter));
    let written = until_signal(written, "nothing was written").await?;
    for warning in &written.warnings {
        output.note(&format!("warning: {warning}"));
    }
    output.show(&written, text)?;
    Ok(true)
}

fn text(written: &Written) -> String {
    let Written { name, cluster, dir, machines, .. } = written;
    let rows = machines.iter().map(|it| {
        let runs: Vec<_> = it.runs.iter().map(|service| service.name()).collect();
        let [zone, node, api] = [&it.zone, &it.node, &it.api].map(|it| or_dash(it.as_ref()));
        row![it.name, zone, runs.join(", "), node, api]
    });
    let word = |path: &Path| quoted(&path.to_string_lossy());
    let verb = if written.new { "Wrote" } else { "Updated" };
    let mut lines = vec![
        table(&["MACHINE", "ZONE", "RUNS", "NODE", "API"], rows),
        format!(
            "\n{verb} {} for cluster {cluster}. Keep it private, and off the machines.",
            word(dir)
        ),
    ];
    lines.extend(written.context.as_ref().map(|_| format!("The current context is {name}.")));
    lines.extend(written.backup_key.as_ref().map(|key| {
        format!("Copy {} to a safe place: without it, no backup can be restored.", word(key))
    }));
    lines.push("\nWith Rowlock's package on each machine, run:".to_owned());
    lines.extend(machines.iter().map(|it| match word(&it.folder.join("install")) {
        script if it.is_local => format!("  sudo {script}"),
        script => format!("  {script} --ssh {}", it.address),
    }));
    lines.extend(written.restore.as_ref().map(|script| format!("  {}", word(script))));
    lines.extend(written.context.as_ref().map(|_| format!("  rowctl --context {name} doctor")));
    lines.join("\n")
}
