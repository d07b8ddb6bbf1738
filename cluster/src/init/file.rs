//! The cluster file, as its author wrote it.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::{NonZeroU16, NonZeroU32};

use anyhow::anyhow;
use serde::{Deserialize, Serialize};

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
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[serde(expecting = "a machine, such as { name = \"a\", address = \"10.0.0.1\" }")]
pub(super) struct Machine {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) zone: Option<String>,
    pub(super) runs: Option<Vec<Service>>,
    pub(super) listen: Option<IpAddr>,
    pub(super) node_port: Option<NonZeroU16>,
    pub(super) node_metrics_port: Option<NonZeroU16>,
    pub(super) api_port: Option<NonZeroU16>,
    pub(super) api_metrics_port: Option<NonZeroU16>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Service {
    Node,
    Api,
    Backup,
}

impl Service {
    pub(crate) const fn name(self) -> &'static str {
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
    pub(super) at: Option<String>,
    pub(super) keep_days: Option<NonZeroU32>,
    /// Public keys to encrypt for, instead of a new one.
    #[serde(default)]
    pub(super) recipients: Vec<String>,
    #[serde(default)]
    pub(super) env: Variables,
}

#[derive(Default, Deserialize)]
pub(super) struct Api {
    pub(super) pictures: Option<String>,
    /// Replaces the variables of the backups.
    pub(super) env: Option<Variables>,
    #[serde(flatten)]
    pub(super) settings: toml::Table,
}

/// Places on the machines.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Install {
    pub(super) user: String,
    pub(super) config_dir: String,
    pub(super) data_dir: String,
    pub(super) unit_dir: String,
}

impl Default for Install {
    fn default() -> Self {
        Self {
            user: "rowlock".to_owned(),
            config_dir: "/etc/rowlock".to_owned(),
            data_dir: "/var/lib/rowlock".to_owned(),
            unit_dir: "/etc/systemd/system".to_owned(),
        }
    }
}

impl File {
    /// The parser's own text is not shown, because it quotes the line, which may contain a secret.
    pub(super) fn parse(text: &str) -> anyhow::Result<Self> {
        toml::from_str(text).map_err(|error| {
            let before = text.bytes().take(error.span().map_or(0, |span| span.start));
            let line = before.filter(|byte| *byte == b'\n').count() + 1;
            anyhow!("line {line}: {}", error.message())
        })
    }
}
