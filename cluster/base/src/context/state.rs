//! `playground.json` (what runs) and `plan.json` (how it was begun).

use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rowlock_tls::{Files, Role};
use serde::{Deserialize, Serialize};

use crate::context::Directory;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    pub nodes: Vec<NodeProcess>,
    pub apis: Vec<ApiProcess>,
    /// Certificates that nodes require. `None`: they require none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<OperatorFiles>,
    /// Arguments of `rowctl playground` with which the API servers get the same settings again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api_arguments: Vec<String>,
}

/// An operator's certificate, for programs that call nodes themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorFiles {
    pub ca: PathBuf,
    pub cert: PathBuf,
    pub key: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProcess {
    pub id: u64,
    pub pid: u32,
    pub grpc: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiProcess {
    pub pid: u32,
    pub http: String,
}

/// Settings that are fixed when the cluster begins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaygroundPlan {
    /// The cluster's id: 32 hexadecimal digits.
    pub cluster: String,
    pub nodes: u64,
    pub shards: u32,
    pub replicas: u32,
    /// Zones that the nodes get in turn. They may change at a later start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
    /// The nodes' `--user-cache-mib` at the last start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_cache_mib: Option<u64>,
    /// The nodes' `--leaders-together` at the last start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub leaders_together: bool,
    pub grpc_port: u16,
    /// True until the restore of a backup is complete.
    #[serde(default)]
    pub restoring: bool,
    /// True if the playground began with a backup, as a copy that may not call the outside.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restored: bool,
    /// False for clusters that were begun before TLS was supported, until all their nodes start again.
    #[serde(default)]
    pub tls: bool,
}

impl PlaygroundPlan {
    pub fn grpc(&self, node: u64) -> String {
        format!("127.0.0.1:{}", u64::from(self.grpc_port) + node - 1)
    }

    pub fn zone(&self, node: u64) -> Option<&String> {
        self.zones.iter().cycle().nth(usize::try_from(node - 1).ok()?)
    }

    /// Returns the value of the nodes' `--peers`.
    pub fn peers(&self) -> String {
        let peer = |node| format!("{node}={}", self.grpc(node));
        (1..=self.nodes).map(peer).collect::<Vec<_>>().join(",")
    }

    pub fn endpoints(&self) -> Vec<String> {
        (1..=self.nodes).map(|node| self.grpc(node)).collect()
    }
}

/// Returns the processes that run, as far as the file knows; `None`: nothing runs.
pub fn read(directory: &Directory) -> anyhow::Result<Option<Running>> {
    read_json(&directory.state())
}

pub fn read_plan(directory: &Directory) -> anyhow::Result<Option<PlaygroundPlan>> {
    read_json(&directory.plan())
}

pub fn write(directory: &Directory, running: &Running) -> anyhow::Result<()> {
    write_json(&directory.state(), running)
}

pub fn write_plan(directory: &Directory, plan: &PlaygroundPlan) -> anyhow::Result<()> {
    write_json(&directory.plan(), plan)
}

fn read_json<T: for<'a> Deserialize<'a>>(path: &Path) -> anyhow::Result<Option<T>> {
    let text = match std::fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error).with_context(|| format!("read {}", path.display())),
    };
    serde_json::from_str(&text).with_context(|| format!("read {}", path.display())).map(Some)
}

/// Replaces a file atomically: readers see the old one or the new one. On a full disk it is overwritten in place, since
/// a process that the file does not name could not be stopped.
fn write_json<T: Serialize>(path: &Path, value: &T) -> anyhow::Result<()> {
    let beside = path.with_extension("json.new");
    let bytes = serde_json::to_vec(value)?;
    let written = match std::fs::write(&beside, &bytes) {
        Ok(()) => std::fs::rename(&beside, path),
        Err(error) if error.kind() == std::io::ErrorKind::StorageFull && path.exists() => {
            std::fs::OpenOptions::new().write(true).open(path).and_then(|mut file| {
                file.write_all(&bytes)?;
                file.set_len(bytes.len() as u64)
            })
        }
        Err(error) => Err(error),
    };
    written.with_context(|| format!("write {}", path.display()))
}

/// Name in the certificate of a playground's operator.
pub const OPERATOR: &str = "playground";

/// The operator's files. `None`: there is no playground, or it has no TLS.
pub fn operator(directory: &Directory) -> anyhow::Result<Option<Files>> {
    let has_tls = read_plan(directory)?.is_some_and(|plan| plan.tls);
    Ok(has_tls.then(|| directory.tls_files(Role::Operator, OPERATOR)))
}
