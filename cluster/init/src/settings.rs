//! The settings of a machine's three services.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use rowlock_cluster_backup::keys::Recipients;
use toml::Value;

use super::file::{Port, Service};
use super::plan::{ClusterPlan, Machine, is_bucket};
use super::record::Record;
use super::variables;

pub(super) const HEADER: &str = "# Written by `rowctl cluster init`. Make changes in the cluster file, and run `rowctl cluster apply`.\n";
pub(super) const API_KEYS: [&str; 3] = ["token", "ticket", "webhook"];
pub(super) const RECIPIENTS: &str = "backup.key.pub";
/// Flags that follow from the rest of the file, or contradict it.
const NODE_RESERVED: &str = "data node cluster listen metrics-listen peers join join-token shards replicas bootstrap zone \
    tls-ca tls-cert tls-key help version";
const API_RESERVED: &str = "data listen metrics-listen extra-metrics-listen tls-ca tls-cert tls-key token-key \
    ticket-key webhook-key backup-recipient check-config";

/// A machine with its places on its host.
pub(super) struct Settings<'a> {
    pub(super) plan: &'a ClusterPlan,
    pub(super) machine: &'a Machine,
    pub(super) config: String,
    pub(super) data: String,
}

impl<'a> Settings<'a> {
    pub(super) fn new(plan: &'a ClusterPlan, machine: &'a Machine) -> Self {
        let config = machine.own_dir(&plan.file.install.config_dir);
        let data = machine.own_dir(&plan.file.install.data_dir);
        Self { plan, machine, config, data }
    }

    pub(super) fn node(&self, record: &Record) -> anyhow::Result<String> {
        let Self { plan, machine, config, .. } = self;
        let Record { cluster, shards, replicas, founders, .. } = record;

        let mut flags = vec![
            format!("--cluster {cluster}"),
            format!("--node {}", machine.node),
            format!("--listen {}", machine.listener(Port::Node)),
            format!("--metrics-listen {}", machine.listener(Port::NodeMetrics)),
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
        default("listen", machine.listener(Port::Api).to_string().into());
        if machine.has_given_metrics_port {
            default("metrics-listen", machine.listener(Port::ApiMetrics).to_string().into());
        }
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
        if let Some(place) = &plan.pictures {
            default("pictures", place.clone().into());
        }
        if let Some(ledger) = plan.sandbox_ledger() {
            default("sandbox-ledger", ledger.into());
        }

        Ok(format!("{HEADER}{}", toml::to_string(&table)?))
    }

    pub(super) fn api_variables(&self) -> String {
        let Self { plan, machine, .. } = self;

        // The default port must not take /metrics away from the shop's address.
        let metrics = (!machine.has_given_metrics_port).then(|| {
            ("ROWLOCK_EXTRA_METRICS_LISTEN", machine.listener(Port::ApiMetrics).to_string())
        });
        let given = variables::to_text(plan.api_variables().into_iter().flatten());
        format!("{HEADER}{}{given}", variables::to_text(metrics))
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
        format!("{HEADER}{}{}", variables::to_text(own), variables::to_text(&plan.file.backup.env))
    }
}

/// Returns the flag, variable and value of each setting of `backup run` that the file has.
pub(super) fn schedule(
    plan: &ClusterPlan,
) -> impl Iterator<Item = (&'static str, &'static str, String)> {
    let backup = &plan.file.backup;
    let all = [
        ("backup-every", "ROWLOCK_BACKUP_EVERY", backup.every.clone()),
        ("backup-at", "ROWLOCK_BACKUP_AT", backup.at.clone()),
        ("keep-days", "ROWLOCK_BACKUP_KEEP_DAYS", backup.keep_days.map(|it| it.to_string())),
    ];
    all.into_iter().filter_map(|(flag, variable, value)| Some((flag, variable, value?)))
}

/// Returns the directories that a service writes to besides its own data, each with its setting.
pub(super) fn shared_dirs(plan: &ClusterPlan, service: Service) -> Vec<(&'static str, String)> {
    let parent = |file: String| file.rsplit_once('/').map_or(&*file, |it| it.0).to_owned();
    let places = match service {
        Service::Node => Vec::new(),
        Service::Backup => vec![("location", Some(plan.file.backup.location.clone()))],
        Service::Api => vec![
            ("pictures", plan.pictures.clone()),
            ("sandbox-ledger", plan.sandbox_ledger().map(parent)),
            ("mail-dir", plan.api_text("mail-dir")),
            ("webhook-dir", plan.api_text("webhook-dir")),
            ("visits-dir", plan.api_text("visits-dir")),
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

/// The texts that the cluster file names by their paths.
pub(super) struct Attachments {
    /// By the names of their settings in `[api]`.
    pub(super) api_files: BTreeMap<String, String>,
    /// The public keys of `backup.recipients`, if the file has any.
    pub(super) recipients: Option<String>,
}

impl Attachments {
    /// Reads them relative to `base`.
    pub(super) fn read(plan: &ClusterPlan, base: &Path) -> anyhow::Result<Self> {
        let mut api_files = BTreeMap::new();
        for (name, value) in &plan.file.api.settings {
            let Some(path) = attachment(name, value) else { continue };
            let text = read_api_file(&base.join(path)).with_context(|| format!("api.{name}"))?;
            api_files.insert(name.clone(), text);
        }

        let given = &plan.file.backup.recipients;
        let recipients = (!given.is_empty()).then(|| Recipients::file_of(given, base));
        Ok(Self { api_files, recipients: recipients.transpose().context("backup.recipients")? })
    }
}

fn read_api_file(path: &Path) -> anyhow::Result<String> {
    let text = std::fs::read_to_string(path).with_context(|| format!("read {}", path.display()))?;
    ensure!(
        !text.contains("AGE-SECRET-KEY-") && !path.ends_with("ca.key"),
        "{} is the secret key of the backups or the CA, which no machine may have",
        path.display()
    );
    ensure!(!text.trim().is_empty(), "{} is empty", path.display());
    Ok(text)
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

pub(super) fn node_flags(plan: &ClusterPlan) -> anyhow::Result<Vec<String>> {
    let flag = |(name, value): (&String, &Value)| {
        check_unreserved(name, NODE_RESERVED)?;
        match value {
            Value::Integer(number) => Ok(Some(format!("--{name}={number}"))),
            Value::Boolean(is_set) => Ok(is_set.then(|| format!("--{name}"))),
            Value::String(word) if word.chars().all(|it| it.is_ascii_alphanumeric()) => {
                Ok(Some(format!("--{name}={word}")))
            }
            _ => bail!("{name} must be a whole number, one word, true or false"),
        }
    };
    plan.file.node.iter().map(flag).filter_map(Result::transpose).collect()
}
