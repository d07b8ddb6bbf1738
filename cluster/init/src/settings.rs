//! The settings of a machine's three services.
//!
//! The servers themselves judge the tables `[node]` and `[api]`, so that no list of their flags is kept here.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, anyhow, bail, ensure};
use clap::{Args as _, FromArgMatches as _};
use rowlock_cluster_backup::service;
use rowlock_cluster_base::process;
use rowlock_cluster_base::reporter::Reporter;
use toml::Value;

use super::file::Service;
use super::folder::Record;
use super::plan::{ClusterPlan, Machine, is_bucket};

pub(super) const HEADER: &str =
    "# Written by `rowctl cluster init`. Make changes in the cluster file, and run it again.\n";
pub(super) const API_KEYS: [&str; 3] = ["token", "ticket", "webhook"];
pub(super) const RECIPIENTS: &str = "backup.key.pub";
/// Flags that follow from the rest of the file, or contradict it.
const NODE_RESERVED: &str = "data node cluster listen metrics-listen peers join join-token shards replicas bootstrap zone \
    tls-ca tls-cert tls-key help version";
const API_RESERVED: &str = "data listen metrics-listen tls-ca tls-cert tls-key token-key ticket-key webhook-key \
    backup-recipient check-config";

/// Formats variables so that systemd and a shell both read exactly their values.
pub(super) fn variables<K: AsRef<str>, V: AsRef<str>>(
    all: impl IntoIterator<Item = (K, V)>,
) -> String {
    let line = |(name, value): (K, V)| {
        let escape = |text: String, it: char| text.replace(it, &format!("\\{it}"));
        let value = ['\\', '"', '$', '`'].into_iter().fold(value.as_ref().to_owned(), escape);
        format!("{}=\"{value}\"\n", name.as_ref())
    };
    all.into_iter().map(line).collect()
}

/// A machine with its places on its host.
pub(super) struct Settings<'a> {
    pub(super) plan: &'a ClusterPlan,
    pub(super) machine: &'a Machine,
    pub(super) config: String,
    pub(super) data: String,
}

impl<'a> Settings<'a> {
    pub(super) fn new(plan: &'a ClusterPlan, machine: &'a Machine) -> Self {
        let own = |dir: &str| match machine.shares_host {
            true => format!("{}/machine-{}", dir.trim_end_matches('/'), machine.name),
            false => dir.trim_end_matches('/').to_owned(),
        };
        let install = &plan.file.install;
        Self { plan, machine, config: own(&install.config_dir), data: own(&install.data_dir) }
    }

    pub(super) fn node(&self, record: &Record) -> anyhow::Result<String> {
        let Self { plan, machine, config, .. } = self;
        let Record { cluster, shards, replicas, founders, .. } = record;
        let mut flags = vec![
            format!("--cluster {cluster}"),
            format!("--node {}", machine.node),
            format!("--listen {}", machine.node_listen),
            format!("--metrics-listen {}", machine.node_metrics),
            format!("--tls-ca {config}/tls/ca.crt"),
            format!("--tls-cert {config}/tls/node.crt"),
            format!("--tls-key {config}/tls/node.key"),
        ];
        if founders.contains_key(&machine.node) {
            let peers: Vec<_> =
                founders.iter().map(|(id, it)| format!("{id}={}", it.endpoint)).collect();
            flags.push(format!("--peers {}", peers.join(",")));
            flags.push(format!("--shards {shards} --replicas {replicas}"));
        } else {
            let mut others = plan.endpoints();
            if others.len() > 1 {
                others.retain(|it| *it != machine.endpoint());
            }
            flags.push(format!("--join {}", others.join(",")));
        }
        flags.extend(machine.zone.iter().map(|zone| format!("--zone {zone}")));
        flags.extend(node_flags(plan)?);
        Ok(format!("{HEADER}ROWLOCK_NODE_FLAGS=\"\n  {}\n\"\n", flags.join("\n  ")))
    }

    pub(super) fn api(&self) -> anyhow::Result<String> {
        let Self { plan, machine, config, data } = self;
        let mut table = plan.file.api.settings.clone();
        for (name, value) in &mut table {
            check_unreserved(name, API_RESERVED)?;
            if attachment(name, value).is_some() {
                *value = format!("{config}/{name}").into();
            }
        }
        let mut default = |name: &str, value: Value| {
            table.entry(name).or_insert(value);
        };
        default("listen", machine.api_listen.to_string().into());
        default("cluster-endpoints", plan.endpoints().into());
        default("data", format!("{data}/api").into());
        default("stop-delay", 12.into());
        default("tls-ca", format!("{config}/tls/ca.crt").into());
        default("tls-cert", format!("{config}/tls/api.crt").into());
        default("tls-key", format!("{config}/tls/api.key").into());
        default("backup-recipient", format!("{config}/{RECIPIENTS}").into());
        for key in API_KEYS {
            default(&format!("{key}-key"), format!("{config}/{key}.key").into());
        }
        let optional = [
            ("pictures", plan.pictures.clone()),
            ("metrics-listen", machine.api_metrics.map(|it| it.to_string())),
            ("sandbox-ledger", ledger(plan)),
        ];
        for (name, value) in optional.into_iter().filter_map(|(name, it)| Some((name, it?))) {
            default(name, value.into());
        }
        Ok(format!("{HEADER}{}", toml::to_string(&table)?))
    }

    /// API servers get the bucket's credentials only if they need them.
    pub(super) fn api_variables(&self) -> String {
        let ClusterPlan { file, pictures, .. } = self.plan;
        let shared = pictures.as_deref().is_some_and(is_bucket).then_some(&file.backup.env);
        format!("{HEADER}{}", variables(file.api.env.as_ref().or(shared).into_iter().flatten()))
    }

    pub(super) fn backup(&self) -> String {
        let Self { plan, config, .. } = self;
        let mut own = vec![
            ("ROWLOCK_ENDPOINTS", plan.endpoints().join(",")),
            ("ROWLOCK_TLS_CA", format!("{config}/tls/ca.crt")),
            ("ROWLOCK_TLS_CERT", format!("{config}/tls/operator.crt")),
            ("ROWLOCK_TLS_KEY", format!("{config}/tls/operator.key")),
            ("ROWLOCK_BACKUP_LOCATION", plan.file.backup.location.clone()),
            ("ROWLOCK_BACKUP_RECIPIENT", format!("{config}/{RECIPIENTS}")),
        ];
        own.extend(schedule(plan).map(|(_, variable, value)| (variable, value)));
        format!("{HEADER}{}{}", variables(own), variables(&plan.file.backup.env))
    }
}

/// Returns the flag, variable and value of each setting of `backup run` that the file has.
fn schedule(plan: &ClusterPlan) -> impl Iterator<Item = (&'static str, &'static str, String)> {
    let backup = &plan.file.backup;
    let all = [
        ("backup-every", "ROWLOCK_BACKUP_EVERY", backup.every.clone()),
        ("backup-at", "ROWLOCK_BACKUP_AT", backup.at.clone()),
        ("keep-days", "ROWLOCK_BACKUP_KEEP_DAYS", backup.keep_days.map(|it| it.to_string())),
    ];
    all.into_iter().filter_map(|(flag, variable, value)| Some((flag, variable, value?)))
}

fn api_text(plan: &ClusterPlan, name: &str) -> Option<String> {
    plan.file.api.settings.get(name)?.as_str().map(str::to_owned)
}

/// The servers of one host share the ledger of test payments.
fn ledger(plan: &ClusterPlan) -> Option<String> {
    let default = format!("{}/sandbox/ledger.jsonl", plan.file.install.data_dir);
    api_text(plan, "sandbox-ledger").or_else(|| plan.uses_sandbox().then_some(default))
}

/// Returns the directories that a service writes to besides its own data, each with its setting.
pub(super) fn shared_dirs(plan: &ClusterPlan, service: Service) -> Vec<(&'static str, String)> {
    let parent = |file: String| file.rsplit_once('/').map_or(&*file, |it| it.0).to_owned();
    let places = match service {
        Service::Node => Vec::new(),
        Service::Backup => vec![("location", Some(plan.file.backup.location.clone()))],
        Service::Api => vec![
            ("pictures", plan.pictures.clone()),
            ("sandbox-ledger", ledger(plan).map(parent)),
            ("mail-dir", api_text(plan, "mail-dir")),
            ("webhook-dir", api_text(plan, "webhook-dir")),
            ("visits-dir", api_text(plan, "visits-dir")),
        ],
    };
    places
        .into_iter()
        .filter_map(|(name, it)| Some((name, it.filter(|it| !is_bucket(it))?)))
        .collect()
}

/// Returns the path of a file that lies beside the cluster file, and goes into the API servers' folders.
fn attachment<'a>(name: &str, value: &'a Value) -> Option<&'a Path> {
    let is_file = name.ends_with("-file") || name.starts_with("rate-limit-store-");
    value.as_str().map(Path::new).filter(|path| is_file && path.is_relative())
}

/// Reads those files, by the names of their settings.
pub(super) fn attachments(
    plan: &ClusterPlan,
    base: &Path,
) -> anyhow::Result<BTreeMap<String, String>> {
    let mut files = BTreeMap::new();
    for (name, value) in &plan.file.api.settings {
        let Some(path) = attachment(name, value).map(|it| base.join(it)) else { continue };
        let text = std::fs::read_to_string(&path)
            .with_context(|| format!("api.{name}: read {}", path.display()))?;
        ensure!(
            !text.contains("AGE-SECRET-KEY-") && !path.ends_with("ca.key"),
            "api.{name}: {} is the secret key of the backups or the CA, which no machine may have",
            path.display()
        );
        ensure!(!text.trim().is_empty(), "api.{name}: {} is empty", path.display());
        files.insert(name.clone(), text);
    }
    Ok(files)
}

fn check_unreserved(name: &str, reserved: &str) -> anyhow::Result<()> {
    let is_flag = name.starts_with(|it: char| it.is_ascii_lowercase())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '-');
    ensure!(is_flag, "there is no setting {name:?}: write the flag's name, such as stop-delay");
    ensure!(
        !reserved.split(' ').any(|it| it == name),
        "{name} can't be set here, since it follows from the rest of the file: remove it"
    );
    Ok(())
}

fn node_flags(plan: &ClusterPlan) -> anyhow::Result<Vec<String>> {
    let flag = |(name, value): (&String, &Value)| {
        check_unreserved(name, NODE_RESERVED)?;
        match value {
            Value::Integer(number) => Ok(format!("--{name}={number}")),
            Value::String(word) if word.chars().all(|it| it.is_ascii_alphanumeric()) => {
                Ok(format!("--{name}={word}"))
            }
            _ => bail!("{name} must be a whole number or one word"),
        }
    };
    plan.file.node.iter().map(flag).collect()
}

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
        super::plan::check_dir(&dir).with_context(|| format!("api.{name}"))?;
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
