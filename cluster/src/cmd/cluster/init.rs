//! `rowctl cluster init`: the machines' folders, and the commands that install them.

use std::path::Path;

use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::until_signal;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_init::{self as init, Isolation, Written};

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
    let Written { cluster, dir, machines, .. } = written;
    let rows = machines.iter().map(|it| {
        let runs: Vec<_> = it.runs.iter().map(|service| service.name()).collect();
        let [zone, node, api] = [&it.zone, &it.node, &it.api].map(|it| or_dash(it.as_ref()));
        row![it.name, zone, runs.join(", "), node, api]
    });

    let verb = if written.new { "Wrote" } else { "Updated" };
    let mut lines = vec![
        table(&["MACHINE", "ZONE", "RUNS", "NODE", "API"], rows),
        format!(
            "\n{verb} {} for cluster {cluster}. Keep it private, and off the machines.",
            word(dir)
        ),
    ];
    lines.extend(match &written.rehearsal {
        Some(isolation) => about_rehearsal(written, isolation),
        None => about_cluster(written),
    });

    lines.extend(if written.new { first_installation(written) } else { update(written) });
    lines.join("\n")
}

fn about_cluster(written: &Written) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(written.context.as_ref().map(|name| format!("The current context is {name}.")));
    if written.new || written.backup_key.is_some() {
        lines.push(
            "Copy the folder and the cluster file to a safe place: no backup has them.".to_owned(),
        );
    }
    lines.extend(
        written
            .backup_key
            .as_ref()
            .map(|key| format!("Without {}, no backup can be restored.", word(key))),
    );
    lines.push(format!("The settings for Prometheus are in {}.", word(&written.prometheus)));
    lines
}

fn about_rehearsal(written: &Written, Isolation { ignored, dir }: &Isolation) -> Vec<String> {
    let mut lines = vec![
        "This is a rehearsal. It makes no backups, and takes only test payments.".to_owned(),
        format!("Its API servers write emails and webhooks to {dir} on their machines."),
    ];
    if !ignored.is_empty() {
        lines.push(format!("It ignores {}.", ignored.join(", ")));
    }
    lines.extend(
        written
            .context
            .as_ref()
            .map(|name| format!("Its context is {name}, and the current context stays as it is.")),
    );
    lines
}

fn first_installation(written: &Written) -> Vec<String> {
    let mut lines = vec!["\nWith Rowlock's package on each machine, run:".to_owned()];
    for machine in &written.machines {
        let script = word(&machine.folder.join("install"));
        lines.push(match &machine.ssh {
            Some(destination) => format!("  {script} --ssh {destination}"),
            None => format!("  sudo {script}"),
        });
    }

    let flag = if written.take_over { " --take-over" } else { "" };
    lines.extend(written.restore.as_ref().map(|script| format!("  {}{flag}", word(script))));
    lines.extend(written.context.as_ref().map(|name| format!("  rowctl --context {name} doctor")));
    if written.take_over {
        lines.push(
            "The old cluster still runs, so seal it when the take-over says that it is ready. Leave out --take-over \
             only if you have stopped the old cluster for good."
                .to_owned(),
        );
    }
    lines
}

fn update(written: &Written) -> Vec<String> {
    let apply = match &written.known_as {
        Some(context) => format!("rowctl --context {} cluster apply", quoted(context)),
        None => {
            format!("rowctl cluster apply {} --dir {}", word(&written.file), word(&written.dir))
        }
    };
    vec![
        "\nTo bring the running cluster up to date, run:".to_owned(),
        format!("  {apply}"),
        format!(
            "If the cluster has never run, use each machine's `install` in {} instead.",
            word(&written.dir.join("machines"))
        ),
    ]
}

fn word(path: &Path) -> String {
    quoted(&path.to_string_lossy())
}
