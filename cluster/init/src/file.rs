//! The cluster file, as its author wrote it.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::{NonZeroU16, NonZeroU32};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use anyhow::{Context as _, anyhow};
use rowlock_cluster_base::context::saved::check_name;
use rowlock_cluster_base::error::{Usage, causes};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use toml::Value;

/// A cluster file that was parsed. Of its values, only the name is checked yet.
pub struct ClusterFile {
    pub(super) path: PathBuf,
    pub(super) content: File,
}

/// Leaves out the content, which has secrets.
impl fmt::Debug for ClusterFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ClusterFile").field("path", &self.path).finish_non_exhaustive()
    }
}

impl ClusterFile {
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let text = fs::read_to_string(path).with_context(|| {
            format!("read {} (`rowctl cluster init --example` prints such a file)", path.display())
        })?;

        let content = File::parse(&text).map_err(|error| fault_in(path, &error))?;
        check_name(&content.name).context("name").map_err(|error| fault_in(path, &error))?;
        Ok(Self { path: path.to_owned(), content })
    }
}

/// Turns a fault of the cluster file into a usage error.
pub(super) fn fault_in(path: &Path, error: &anyhow::Error) -> Usage {
    Usage(format!("{}: {}", path.display(), causes(error)))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct File {
    pub(super) name: String,
    pub(super) machines: Vec<Machine>,
    pub(super) shards: Option<usize>,
    pub(super) replicas: Option<usize>,
    pub(super) backup: Backup,
    /// Flags of all nodes.
    #[serde(default)]
    pub(super) node: toml::Table,
    #[serde(default)]
    pub(super) api: Api,
    #[serde(default)]
    pub(super) install: Install,
    /// Set once the file has been turned into that of a rehearsal.
    #[serde(skip)]
    pub(super) isolation: Option<Isolation>,
}

/// The differences between a rehearsal and its cluster file.
#[derive(Clone, Debug, Serialize)]
pub struct Isolation {
    /// Names of the settings that don't apply.
    pub ignored: Vec<String>,
    /// The directory on each API server's machine with the emails, webhooks, pictures and test payments.
    pub dir: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[serde(expecting = "a machine, such as { name = \"a\", address = \"10.0.0.1\" }")]
pub(super) struct Machine {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) zone: Option<String>,
    pub(super) runs: Option<Vec<Service>>,
    /// The id of its node.
    pub(super) node: Option<usize>,
    /// The destination for `ssh`, if it is not the address.
    pub(super) ssh: Option<String>,
    pub(super) listen: Option<IpAddr>,
    pub(super) node_port: Option<NonZeroU16>,
    pub(super) node_metrics_port: Option<NonZeroU16>,
    pub(super) api_port: Option<NonZeroU16>,
    pub(super) api_metrics_port: Option<NonZeroU16>,
}

impl Machine {
    pub(super) fn port(&self, port: Port) -> Option<u16> {
        let given = match port {
            Port::Node => self.node_port,
            Port::NodeMetrics => self.node_metrics_port,
            Port::Api => self.api_port,
            Port::ApiMetrics => self.api_metrics_port,
        };
        given.map(NonZeroU16::get)
    }
}

/// The purpose of a machine's port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Port {
    Node,
    NodeMetrics,
    Api,
    ApiMetrics,
}

impl Port {
    pub(super) const ALL: [Self; 4] = [Self::Node, Self::NodeMetrics, Self::Api, Self::ApiMetrics];

    pub(super) const fn service(self) -> Service {
        match self {
            Self::Node | Self::NodeMetrics => Service::Node,
            Self::Api | Self::ApiMetrics => Service::Api,
        }
    }

    pub(super) const fn setting(self) -> &'static str {
        match self {
            Self::Node => "node-port",
            Self::NodeMetrics => "node-metrics-port",
            Self::Api => "api-port",
            Self::ApiMetrics => "api-metrics-port",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Service {
    Node,
    Api,
    Backup,
}

impl Service {
    /// In the order of an upgrade.
    pub const ALL: [Self; 3] = [Self::Node, Self::Api, Self::Backup];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Api => "api",
            Self::Backup => "backup",
        }
    }
}

pub(super) type Variables = BTreeMap<String, String>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[serde(expecting = "a table [backup] with a location")]
pub(super) struct Backup {
    pub(super) location: String,
    pub(super) every: Option<String>,
    #[serde(default, deserialize_with = "optional_text")]
    pub(super) at: Option<String>,
    pub(super) keep_days: Option<NonZeroU32>,
    /// Public keys to encrypt for, instead of a new one.
    #[serde(default)]
    pub(super) recipients: Vec<String>,
    #[serde(default, deserialize_with = "variables")]
    pub(super) env: Variables,
}

#[derive(Default, Deserialize)]
pub(super) struct Api {
    pub(super) pictures: Option<String>,
    /// Replaces the variables of the backups.
    #[serde(default, deserialize_with = "variables")]
    pub(super) env: Option<Variables>,
    #[serde(flatten)]
    pub(super) settings: toml::Table,
}

/// Places on the machines.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Install {
    /// The user that runs the services.
    pub(super) user: String,
    /// The user that `ssh` logs in as.
    pub(super) ssh_user: Option<String>,
    pub(super) config_dir: String,
    pub(super) data_dir: String,
    pub(super) unit_dir: String,
}

impl Default for Install {
    fn default() -> Self {
        Self {
            user: "rowlock".to_owned(),
            ssh_user: None,
            config_dir: "/etc/rowlock".to_owned(),
            data_dir: "/var/lib/rowlock".to_owned(),
            unit_dir: "/etc/systemd/system".to_owned(),
        }
    }
}

/// Takes a number or a truth value as its text.
fn text<E: Error>(value: Value) -> Result<String, E> {
    match value {
        Value::String(text) => Ok(text),
        Value::Integer(_) | Value::Boolean(_) => Ok(value.to_string()),
        _ => Err(E::custom(format!("found a {}: put the value in quotes", value.type_str()))),
    }
}

fn optional_text<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    text(Value::deserialize(from)?).map(Some)
}

fn variables<'de, D: Deserializer<'de>, T: From<Variables>>(from: D) -> Result<T, D::Error> {
    let all = toml::Table::deserialize(from)?.into_iter().map(|(name, it)| Ok((name, text(it)?)));
    all.collect::<Result<Variables, D::Error>>().map(T::from)
}

impl File {
    /// The parser's own text is not shown, because it quotes the line, which may contain a secret.
    fn parse(text: &str) -> anyhow::Result<Self> {
        toml::from_str(text).map_err(|error| {
            let before = text.bytes().take(error.span().map_or(0, |span| span.start));
            let line = before.filter(|byte| *byte == b'\n').count() + 1;
            anyhow!("line {line}: {}", error.message())
        })
    }
}
