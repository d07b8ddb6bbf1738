//! Lets the servers judge the tables `[node]`, `[api]` and `[backup]`, so that no list of their flags is kept here.

use std::io::Write as _;
use std::process::Command;

use anyhow::{Context as _, anyhow, ensure};
use clap::{Args as _, FromArgMatches as _};
use rowlock_cluster_backup::service;
use rowlock_cluster_base::process;
use rowlock_cluster_base::reporter::Reporter;

use super::file::Service;
use super::plan::{ClusterPlan, check_dir};
use super::settings::{Settings, node_flags, schedule, shared_dirs};

/// Refuses settings with which a service would not start.
pub(super) fn check(plan: &ClusterPlan, reporter: Reporter) -> anyhow::Result<()> {
    check_backup(plan).context("[backup]")?;

    let mut flags = node_flags(plan).context("[node]")?;
    if !flags.is_empty() {
        // Flags are parsed in order, and this one ends the program.
        flags.push("--version".to_owned());
        ask("rowlock-node", &flags, reporter).context("[node]")?;
    }

    let Some(machine) = plan.running(Service::Api).next() else { return Ok(()) };
    ensure!(
        plan.file.api.settings.contains_key("payment"),
        "[api] lacks `payment`: choose \"stripe\", \"paypal\", \"none\", or \"sandbox\" for test mode"
    );
    for (name, dir) in shared_dirs(plan, Service::Api) {
        check_dir(&dir).with_context(|| format!("api.{name}"))?;
    }

    let mut file = tempfile::NamedTempFile::new().context("create a temporary file")?;
    file.write_all(Settings::new(plan, machine).api().context("[api]")?.as_bytes())?;
    let path = file.path().display();
    let flags = [format!("--config={path}"), "--check-config".to_owned()];
    ask("rowlock-api", &flags, reporter).map_err(|error| {
        anyhow!("[api]: {}", format!("{error:#}").replace(&format!("{path}: "), ""))
    })
}

fn check_backup(plan: &ClusterPlan) -> anyhow::Result<()> {
    let command = service::Args::augment_args(clap::Command::new("run"));
    let flags = schedule(plan).map(|(flag, _, value)| format!("--{flag}={value}"));
    let line = ["run".to_owned(), plan.file.backup.location.clone()].into_iter().chain(flags);

    let matches = command.mut_args(|it| it.env(None)).try_get_matches_from(line);
    let args = matches.and_then(|it| service::Args::from_arg_matches(&it));
    let checked = args.map_err(anyhow::Error::from).and_then(|it| it.check());
    checked.map_err(|error| anyhow!(summary(&error.to_string()).replace("--backup-", "backup.")))
}

/// Runs a server with flags that make it check its settings and exit.
fn ask(program: &str, flags: &[String], reporter: Reporter) -> anyhow::Result<()> {
    let Ok(path) = process::beside(program) else {
        reporter.note(&format!(
            "warning: {program} is not beside rowctl, so its settings are unchecked"
        ));
        return Ok(());
    };

    let kept =
        std::env::vars_os().filter(|(name, _)| !name.to_string_lossy().starts_with("ROWLOCK_"));
    let output = Command::new(path).args(flags).env_clear().envs(kept).output();
    let output = output.with_context(|| format!("run {program}"))?;
    ensure!(output.status.success(), summary(&String::from_utf8_lossy(&output.stderr)));
    Ok(())
}

/// Returns a usage error on one line, without the advice about the command line.
fn summary(error: &str) -> String {
    let lines =
        error.trim_start_matches("error: ").lines().map(str::trim).filter(|it| !it.is_empty());
    let lines = lines.take_while(|it| !it.starts_with("Usage:") && !it.starts_with("For more"));
    lines.collect::<Vec<_>>().join(" ")
}
